//! SCRAM (RFC 5802) without channel binding.
//!
//! It is implemented here on top of ring, because the existing SCRAM crates are either client-only or whole frameworks.

pub(crate) mod client;
mod keys;
mod made_up;
mod membership;
mod messages;
pub(crate) mod server;

pub use keys::{Algorithm, MIN_ITERATIONS, ScramCredential, random_salt, salted_password};
