//! What the test programs share. Cargo gives them no common module, so each includes this one by its path.

pub(crate) mod brokers;
pub(crate) mod child;
pub(crate) mod client;
pub(crate) mod node;
