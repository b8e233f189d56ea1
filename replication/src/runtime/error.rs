//! The errors with which a partition refuses a request.

use highwater_storage::{AppendError, BrokerId, LeaderEpoch, ReadError, StorageError};
use thiserror::Error;

use crate::state::fencing::EpochFence;
use crate::state::replica_progress::StaleBrokerEpoch;

#[derive(Debug, Error)]
pub enum PartitionError {
    /// This broker has no replica of the partition.
    #[error("this broker does not host the partition")]
    NotHosted,
    /// The topic exists under another id than the request's.
    #[error("the topic id does not match the partition's topic id")]
    InconsistentTopicId,
    /// Another broker leads it, or none, or this broker has no session and its followers do not confirm it.
    #[error("not the leader; the leader is {} in epoch {leader_epoch}", leader.map_or(-1, |id| id.0))]
    NotLeader {
        /// Who leads as far as this broker knows.
        leader: Option<BrokerId>,
        /// The leader epoch that this broker knows.
        leader_epoch: LeaderEpoch,
    },
    /// The leader epoch of the request is not ours.
    #[error(transparent)]
    Fenced(#[from] EpochFence),
    /// The broker that fetches is not among the replicas, as far as this broker has heard.
    #[error("broker {replica} is not a replica of the partition")]
    NotAReplica {
        /// The broker that fetches.
        replica: BrokerId,
        /// Whether the fetch named a leader epoch. If so, the fetcher's metadata may be newer than
        /// this broker's, and it is told to try again.
        names_leader_epoch: bool,
    },
    /// The broker that fetches has restarted since it sent the fetch.
    #[error(transparent)]
    StaleBrokerEpoch(#[from] StaleBrokerEpoch),
    /// `acks=all` with too few in-sync replicas; nothing was written.
    #[error("the partition has {isr} in-sync replicas, but min.insync.replicas requires {min_isr}")]
    NotEnoughReplicas {
        /// Size of the in-sync replicas.
        isr: usize,
        /// `min.insync.replicas`, capped by the number of replicas.
        min_isr: usize,
    },
    /// `acks=all`: written, but to too few in-sync replicas.
    #[error("the records were appended, but replicated to too few in-sync replicas")]
    NotEnoughReplicasAfterAppend,
    /// A [conditional](crate::state::conditional) batch does not fit the log end, or it is another writer's turn.
    #[error("the condition of the append does not hold")]
    ConditionNotMet,
    /// The offset lies outside of the log.
    #[error("offset {offset} is out of range [{log_start_offset}, {end_offset}]")]
    OffsetOutOfRange {
        /// The offset asked for.
        offset: i64,
        /// First offset of the log.
        log_start_offset: i64,
        /// Largest offset that may be asked for.
        end_offset: i64,
    },
    /// A new leader does not know yet how much its predecessor committed. Its high watermark could
    /// make the latest offset seem to go back (KIP-207).
    #[error(
        "the high watermark {high_watermark} has not yet reached offset {epoch_start_offset}, the start of the \
         current leader epoch"
    )]
    OffsetNotAvailable {
        high_watermark: i64,
        /// The log end offset when the leader epoch began.
        epoch_start_offset: i64,
    },
    /// The replica's log directory has failed, or its log could not be opened.
    #[error("the partition is offline: {0}")]
    Offline(String),
    /// The batches are damaged, and another replica may have a sound copy.
    #[error("{0}; they are being repaired")]
    BeingRepaired(String),
    /// Records of a topic that is only compacted cannot be deleted.
    #[error("the topic's cleanup.policy does not allow deleting records")]
    DeletionNotAllowed,
    #[error(transparent)]
    Append(#[from] AppendError),
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The disk failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
}
