//! How many replicas have to be in sync for a commit.

use highwater_replication::cluster::{PartitionImage, TopicRules};

/// A reassignment keeps the minimum of the original replicas until it completes.
pub(crate) fn promised(rules: &TopicRules, state: &PartitionImage) -> usize {
    let mut original = state.replicas.clone();
    original.retain(|id| !state.adding_replicas.contains(id));
    rules.effective_min_isr(&original)
}
