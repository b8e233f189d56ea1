//! JAAS entries and the SASL mechanisms, as server and as client.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]
