//! Who leads a partition, who is in sync, what is committed.
//!
//! * [`state`]: the rules as pure functions.
//! * [`cluster`]: what the cluster is, as an immutable image that metadata records change.
//! * [`primitives`]: the decoder of Kafka's primitive types.
//! * [`runtime`]: what drives the rules against `storage`.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod cluster;
pub mod primitives;
pub mod runtime;
pub mod state;
