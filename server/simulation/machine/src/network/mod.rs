//! TCP between simulated machines, as a program sees it: ordered bytes that may be late, stuck, or end in a reset.

mod fabric;
mod handle;
mod hold;
mod socket;

pub use fabric::{ConnectionFault, LinkFault, Route};
pub use handle::Network;
pub use hold::{Held, Trap};
pub use socket::Interface;
