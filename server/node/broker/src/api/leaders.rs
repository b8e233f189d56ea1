//! Who leads a partition, as this broker tells clients.
//!
//! New metadata reaches the replicas first, and is published only when they have acted on it, so that a new partition
//! takes its first write. Meanwhile a replica may refuse a client because it has a new leader. That client asks for the
//! leader at once, and must not be sent back.

use std::sync::Arc;

use highwater_controller::ControllerHandle;
use highwater_network::RequestContext;
use highwater_records::advertised::Node;
use highwater_replication::cluster::{ClusterImage, PartitionImage, TopicImage};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::BrokerId;

use super::cluster_nodes::nodes;

/// The published metadata, with the changes of leaders that are being applied.
pub(super) struct Leaders<'a> {
    controller: &'a ControllerHandle,
    replicas: &'a ReplicaManager,
    pub(super) image: Arc<ClusterImage>,
    /// The replicas' image, if it is ahead.
    next: Option<Arc<ClusterImage>>,
}

impl<'a> Leaders<'a> {
    pub(super) fn new(controller: &'a ControllerHandle, replicas: &'a ReplicaManager) -> Self {
        let (image, next) = (controller.image(), replicas.image());
        let next = (next.offset() > image.offset()).then(|| Arc::clone(&next));
        Self {
            controller,
            replicas,
            image,
            next,
        }
    }

    /// The brokers that the client can reach, among them every new leader.
    pub(super) fn nodes(&self, ctx: &RequestContext) -> Vec<Node> {
        let mut all = nodes(self.controller, ctx, &self.image, false);
        if let Some(next) = &self.next {
            let mut unfenced = nodes(self.controller, ctx, next, false);
            unfenced.retain(|new| all.iter().all(|known| known.id != new.id));
            all.append(&mut unfenced);
        }
        all
    }

    /// The coordinator that `find` gives for the newest metadata, unless that is this broker, which may not lead yet.
    pub(super) fn coordinator(
        &self,
        find: impl Fn(&ClusterImage) -> Option<BrokerId>,
    ) -> Option<BrokerId> {
        let newer = self.next.as_deref().map(&find);
        (newer.filter(|found| *found != Some(self.controller.broker_id())))
            .unwrap_or_else(|| find(&self.image))
    }

    /// A partition of the published `topic`, with the image that it is taken from. This broker names itself as a new
    /// leader only once its replica leads.
    pub(super) fn partition<'b>(
        &'b self,
        topic: &'b TopicImage,
        index: i32,
    ) -> Option<(&'b PartitionImage, &'b ClusterImage)> {
        let published: &PartitionImage = topic.partition(index)?;
        let newer = self.next.as_deref().and_then(|next| {
            let partition: &PartitionImage = next.topic_by_id(topic.id)?.partition(index)?;
            let is_ready = || {
                let replica = self.replicas.partition(&topic.name, index);
                replica.is_ok_and(|replica| replica.leader_epoch() >= partition.leader_epoch)
            };
            (partition.leader_epoch > published.leader_epoch
                && (partition.leader != Some(self.controller.broker_id()) || is_ready()))
            .then_some((partition, next))
        });
        Some(newer.unwrap_or((published, &self.image)))
    }
}
