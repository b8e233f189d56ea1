//! What changes of the cluster's metadata mean to the group coordinator.

use std::sync::Arc;

use highwater_replication::cluster::{ClusterDelta, ClusterImage};
use highwater_storage::BrokerId;

use crate::runtime::GroupCoordinator;
use crate::state::Cluster;

impl GroupCoordinator {
    /// Loads the partitions of `__consumer_offsets` that `local_broker` leads at startup.
    pub fn on_start(self: &Arc<Self>, image: &ClusterImage, local_broker: BrokerId) {
        self.set_image(image, true);
        self.shards.on_start(image, local_broker);
    }

    /// Applies a metadata change: loads and unloads partitions of `__consumer_offsets`, updates the topics and settings
    /// that groups see, and deletes the offsets of deleted topics. The replica manager must have applied the change
    /// first.
    pub fn on_metadata(
        self: &Arc<Self>,
        image: &ClusterImage,
        delta: &ClusterDelta,
        local_broker: BrokerId,
    ) {
        self.set_image(image, !delta.created_topics.is_empty());
        self.shards.on_metadata(image, delta, local_broker);
        let deleted = delta.deleted_topics.iter();
        let deleted: Vec<_> = deleted
            .map(|topic| (topic.name.clone(), topic.id.0))
            .collect();
        if !deleted.is_empty() {
            self.on_topics_deleted(&deleted);
        }
    }

    fn set_image(&self, image: &ClusterImage, has_new_topics: bool) {
        self.cluster.rcu(|cluster| {
            let mut next = Cluster::clone(cluster);
            if image.offset() >= next.image.offset() {
                next.image = image.clone();
            }
            if has_new_topics {
                next.topics_created_at = next.image.offset();
            }
            next
        });
    }
}
