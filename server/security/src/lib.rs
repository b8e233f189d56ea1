//! TLS, the HTTPS client, SASL and quotas.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod http_client;
pub mod quotas;
pub mod sasl;
pub mod tls;
