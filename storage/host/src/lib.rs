//! What a node takes from its machine. The other crates read the time, draw random numbers, start work and open files
//! and sockets only through this one; `clippy.toml` refuses the direct calls.
//!
//! Each function asks the [`Host`] of the current thread, which is the operating system unless whoever starts the node
//! has called [`enter`]. Threads, runtimes and blocking work that are started through this crate inherit it.
//!
//! The host is inherited rather than passed as an argument, so the code that starts a node chooses it once, and it
//! appears in no library's signatures. The monotonic clock is the tokio runtime's.

#[cfg(feature = "tokio")]
mod addresses;
pub mod aside;
pub mod clock;
pub mod disk_calls;
pub mod fs;
pub mod guarded;
#[cfg(feature = "tokio")]
pub mod held_port;
mod host;
pub mod java;
pub mod memory;
#[cfg(feature = "tokio")]
pub mod net;
pub mod random;
pub mod read_errors;
pub mod salvage;
#[cfg(feature = "tokio")]
pub mod signals;
#[cfg(feature = "tokio")]
mod socket;
#[cfg(feature = "tokio")]
mod stream;
pub mod system;
#[cfg(feature = "tokio")]
pub mod task;
#[cfg(feature = "testing")]
pub mod testing;
pub mod text;

pub use host::node_name;
pub use host::{Entered, Host, enter, inherit, memory_limit, process_memory};
