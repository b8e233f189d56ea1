//! What a test needs to reach a secure listener: certificates, tokens, TLS and SASL. None of it is the product's code.

mod access;
mod login;
pub mod stores;
mod tls;
pub mod tokens;

pub use access::Access;
pub use login::{Login, Mechanism};
pub use tls::Tls;
