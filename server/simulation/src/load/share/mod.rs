//! The consumers of a share group (KIP-932), which reads all topics.

mod consumer;
mod crowd;
mod finish;
mod group;
mod records;
mod session;

pub(super) use consumer::ShareConsumer;
pub(super) use finish::finish;
pub(super) use group::{DEAD_LETTER_TOPIC, ShareGroup};
