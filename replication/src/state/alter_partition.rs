//! The controller's replies to AlterPartition, the request by which a leader proposes a new ISR,
//! and what the leader does about each error.

use highwater_storage::{BrokerId, LeaderEpoch, PartitionEpoch};

/// A partition as it is after the controller accepted a proposal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AlteredPartition {
    pub leader: Option<BrokerId>,
    pub leader_epoch: LeaderEpoch,
    /// The version of the partition's metadata.
    pub partition_epoch: PartitionEpoch,
    /// The ISR as the controller has committed it.
    pub isr: Vec<BrokerId>,
}

/// Why the controller did not accept a proposal; named as Kafka's errors.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AlterPartitionError {
    /// The controller did not look at the proposal.
    #[error("OPERATION_NOT_ATTEMPTED")]
    OperationNotAttempted,
    /// A proposed member is fenced or shutting down, or has restarted since the fetch for which it
    /// was proposed.
    #[error("INELIGIBLE_REPLICA")]
    IneligibleReplica,
    /// The controller knows a newer leader epoch than the proposal's.
    #[error("FENCED_LEADER_EPOCH")]
    FencedLeaderEpoch,
    /// The partition epoch is not the current one: the partition changed, maybe by this very
    /// proposal whose answer was lost.
    #[error("INVALID_UPDATE_VERSION")]
    InvalidUpdateVersion,
    /// The partition does not exist (any more).
    #[error("UNKNOWN_TOPIC_OR_PARTITION")]
    UnknownTopicOrPartition,
    /// The topic does not exist (any more).
    #[error("UNKNOWN_TOPIC_ID")]
    UnknownTopicId,
    /// The proposal is malformed, or its sender is not the leader.
    #[error("INVALID_REQUEST")]
    InvalidRequest,
    /// The proposal was applied, and completed a reassignment that made another broker the leader.
    #[error("NEW_LEADER_ELECTED")]
    NewLeaderElected,
    /// Any other error, by its code.
    #[error("error code {0}")]
    Other(i16),
}

/// What a leader does with its pending proposal after an [`AlterPartitionError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorAction {
    /// The proposal was certainly not applied: back to the committed in-sync replicas.
    RollBack,
    /// The proposal may have been applied. The leader keeps waiting for the maximal ISR until new
    /// metadata shows the outcome.
    AwaitMetadata,
    /// Send the same proposal again.
    Retry,
}

impl AlterPartitionError {
    /// Whether the error only means that the controller's metadata is newer than the leader's. That
    /// is usual while brokers start and stop, so it is not logged as a warning.
    pub(crate) fn is_overtaken(self) -> bool {
        !matches!(self, Self::InvalidRequest | Self::Other(_))
    }

    /// What the leader does with an ISR proposal that the controller answered with this error: roll
    /// it back, keep it pending until new metadata shows the outcome, or send it again.
    ///
    /// Rolling back is safe only where the controller says that the partition epoch of the proposal
    /// is current *and* that it refused the proposal: then no controller before or after can have
    /// applied it.
    #[must_use]
    pub fn action(self) -> ErrorAction {
        match self {
            Self::OperationNotAttempted | Self::IneligibleReplica => ErrorAction::RollBack,
            Self::FencedLeaderEpoch
            | Self::InvalidUpdateVersion
            | Self::UnknownTopicOrPartition
            | Self::UnknownTopicId
            | Self::InvalidRequest
            | Self::NewLeaderElected => ErrorAction::AwaitMetadata,
            Self::Other(_) => ErrorAction::Retry,
        }
    }
}
