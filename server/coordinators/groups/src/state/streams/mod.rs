//! Streams groups (KIP-1071): the threads of a Kafka Streams application, and the tasks that each of them runs.
//!
//! A Streams group is a [consumer group](super::consumer) whose members have tasks in place of partitions. It is kept
//! among the consumer groups of its shard and shares their code for epochs, sessions, static members, offset commits,
//! heartbeat intervals and undo, so a bug in these is fixed once. The protocols differ only in the records' fields, the
//! assignor and the rule for when a task is free. The code specific to Streams is here:
//!
//! | file | |
//! |---|---|
//! | [`stored`], [`live`] | what its records add to a consumer group's, and what is only in memory |
//! | [`topology`], [`topics`] | what the application reads and writes, and the tasks and internal topics that follow |
//! | [`request`], [`heartbeat`], [`answer`] | a heartbeat: its checks, its changes, and its response |
//! | [`target`], [`sticky`] | the group epoch, and the target assignment |
//! | [`reconcile`] | one step of a member towards its target |

mod answer;
mod describe;
mod heartbeat;
mod live;
mod reconcile;
mod request;
mod sticky;
mod stored;
mod target;
mod topics;
mod topology;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use arc_swap::ArcSwap;
use highwater_config::streams::{StreamsConfig, StreamsGroupSettings};

pub use self::answer::{EndpointPartitions, StreamsReply, StreamsStatus};
pub use self::describe::{StreamsGroupDescription, StreamsMemberDescription};
pub(super) use self::live::Live;
pub use self::live::ReportedOffsets;
pub(crate) use self::request::MAX_LISTED_TASKS;
pub use self::request::StreamsHeartbeat;
pub(super) use self::stored::StreamsParts;
pub use self::topology::MAX_SUBTOPOLOGY_ID_BYTES;
use super::GroupShard;
use super::change::Change;
pub use crate::topology::{
    CopartitionGroup, Subtopology, SubtopologyId, TaskId, TaskOffsets, Tasks, TopicInfo, Topology,
    by_subtopology,
};

/// What the Streams groups of all shards have in common.
#[derive(Debug, Default)]
pub(crate) struct StreamsCommon {
    pub(crate) config: ArcSwap<StreamsConfig>,
    /// The number of new group epochs that were committed, for the metrics.
    pub(crate) rebalances: AtomicU64,
}

impl GroupShard {
    pub(crate) fn with_streams_common(mut self, common: Arc<StreamsCommon>) -> Self {
        self.streams = common;
        self
    }
}

impl Change<'_> {
    /// The broker's settings for Streams groups, with this group's overrides applied.
    pub(super) fn streams_settings(&self) -> StreamsGroupSettings {
        let own = self.cluster.image.group_settings(&self.id);
        self.shard.streams.config.load().of_group(own)
    }
}
