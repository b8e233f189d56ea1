//! The switch behind a test cluster's `--kafka-timing`.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// Whether Fetch and Metadata make clients wait as long as Apache Kafka does. Clones share the choice.
#[derive(Debug, Clone, Default)]
pub struct Timing(Arc<AtomicBool>);

impl Timing {
    pub fn use_kafkas(&self) {
        self.0.store(true, Relaxed);
    }

    pub fn is_kafkas(&self) -> bool {
        self.0.load(Relaxed)
    }

    /// Whether a consumer's fetch may be answered empty before its deadline. One that asks for batching may not.
    pub(crate) fn may_answer_early(&self, min_bytes: i32) -> bool {
        min_bytes <= 1 && !self.is_kafkas()
    }
}
