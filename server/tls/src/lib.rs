//! Key stores, certificates and TLS streams.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]
