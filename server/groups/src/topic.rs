//! What changes of the cluster's metadata mean to the group coordinator.

use std::sync::Arc;

use highwater_replication::cluster::{ClusterDelta, ClusterImage};
use highwater_storage::BrokerId;

use crate::runtime::GroupCoordinator;

impl GroupCoordinator {
    /// Takes up the partitions of `__consumer_offsets` that `local_broker` leads when the broker starts.
    pub fn on_start(self: &Arc<Self>, image: &ClusterImage, local_broker: BrokerId) {
        self.shards.on_start(image, local_broker);
    }

    /// Follows a change of the metadata, after the replica manager has: partitions of `__consumer_offsets` that were
    /// won or lost, and offsets of topics that are gone.
    pub fn on_metadata(
        self: &Arc<Self>,
        image: &ClusterImage,
        delta: &ClusterDelta,
        local_broker: BrokerId,
    ) {
        self.shards.on_metadata(image, delta, local_broker);
        let deleted = delta.deleted_topics.iter();
        let deleted: Vec<_> = deleted
            .map(|topic| (topic.name.clone(), topic.id.0))
            .collect();
        if !deleted.is_empty() {
            self.on_topics_deleted(&deleted);
        }
    }
}
