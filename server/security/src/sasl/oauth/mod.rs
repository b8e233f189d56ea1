//! OAUTHBEARER (RFC 7628): JSON web tokens, unsecured or signed by a provider.
//!
//! Signed tokens are verified here with ring, because jsonwebtoken would bring in a second cryptography library.

pub(crate) mod client;
mod endpoint;
mod jwks;
mod jwt;
pub(crate) mod key_set;
mod message;
mod provider;
pub(crate) mod server;
mod signed;
mod unsecured;
