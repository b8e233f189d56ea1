//! Tells a client that called the wrong broker who leads a partition, and at which address (KIP-951).

use std::collections::BTreeMap;
use std::sync::Arc;

use highwater_network::RequestContext;
use highwater_replication::cluster::{ClusterImage, TopicImage};
use highwater_storage::TopicId;
use kafka_protocol::ResponseError;
use uuid::Uuid;

use crate::advertised::{Node, node};
use crate::part::RecordsPart;

/// The leader of a partition and its epoch. The id is -1 if the partition has no leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct CurrentLeader {
    pub(super) leader_id: i32,
    pub(super) leader_epoch: i32,
}

/// Looks up the leaders that one response points to, and collects their addresses for it.
pub(super) struct CurrentLeaders<'a> {
    part: &'a RecordsPart,
    ctx: &'a RequestContext,
    /// Taken at the first look-up, since most responses need none.
    image: Option<Arc<ClusterImage>>,
    nodes: BTreeMap<i32, Node>,
}

impl<'a> CurrentLeaders<'a> {
    /// Begins to collect the current leaders, and their addresses, for the response to the request `ctx` (KIP-951).
    pub(super) fn new(part: &'a RecordsPart, ctx: &'a RequestContext) -> Self {
        Self {
            part,
            ctx,
            image: None,
            nodes: BTreeMap::new(),
        }
    }

    /// The current leader of a partition, whose topic is given by `topic_id` or, if that is nil, by name. `None` if the
    /// partition is unknown, or if this broker would name itself without a session: a client that is told the leader
    /// need not ask for metadata. The address of an unfenced leader is kept for [`Self::into_nodes`].
    pub(super) fn of(
        &mut self,
        topic_name: &str,
        topic_id: Uuid,
        partition: i32,
    ) -> Option<CurrentLeader> {
        // The error comes from the replicas' image, which is ahead of the published one during a change. A hint from the
        // latter would name the former leader, and librdkafka would believe it and not ask for metadata.
        let image = self
            .image
            .get_or_insert_with(|| Arc::clone(&self.part.replicas.image()));
        let topic: &TopicImage = if topic_id.is_nil() {
            image.topic(topic_name)?
        } else {
            image.topic_by_id(TopicId(topic_id))?
        };
        let partition = topic.partition(partition)?;
        let leader_epoch = partition.leader_epoch.0;
        let Some(leader) = partition.leader else {
            return Some(CurrentLeader {
                leader_id: -1,
                leader_epoch,
            });
        };
        let context = self.part.replicas.context();
        if leader == context.local_broker() && context.is_session_expired() {
            return None;
        }
        let registration = image.broker(leader);
        let reachable = registration.filter(|registration| !registration.fenced);
        if let Some(node) = reachable.and_then(|found| node(&self.part.controller, self.ctx, found))
        {
            self.nodes.insert(leader.0, node);
        }
        Some(CurrentLeader {
            leader_id: leader.0,
            leader_epoch,
        })
    }

    /// The addresses of the leaders that were looked up, each once.
    pub(super) fn into_nodes(self) -> impl Iterator<Item = Node> {
        self.nodes.into_values()
    }
}

/// Whether `error_code` tells the client that the partition has another leader or a newer leader epoch.
pub(super) fn means_another_leader(error_code: i16) -> bool {
    error_code == ResponseError::NotLeaderOrFollower.code()
        || error_code == ResponseError::FencedLeaderEpoch.code()
}
