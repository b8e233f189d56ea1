//! The Kafka error code with which each of Highwater's errors is answered.
//!
//! The errors of storage and replication are mapped here, since those crates know nothing of the protocol. The crates
//! above implement [`ErrorCode`] for their own.

use highwater_replication::cluster::ClusterError;
use highwater_replication::cluster::delegation_tokens::TokenError;
use highwater_replication::cluster::scram::ScramError;
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::state::fencing::EpochFence;
use highwater_storage::{AppendError, ReadError, StorageError};
use kafka_protocol::ResponseError;

/// The Kafka error that a client is answered with.
pub trait ErrorCode {
    fn error_code(&self) -> ResponseError;
}

impl ErrorCode for ResponseError {
    fn error_code(&self) -> ResponseError {
        *self
    }
}

impl ErrorCode for StorageError {
    fn error_code(&self) -> ResponseError {
        match self {
            Self::UnknownPartition(_) | Self::Closed(_) => ResponseError::NotLeaderOrFollower,
            Self::OffsetOutOfRange { .. } => ResponseError::OffsetOutOfRange,
            Self::InconsistentTopicId { .. } => ResponseError::InconsistentTopicId,
            Self::Io { .. }
            | Self::NoSpace { .. }
            | Self::Corrupt { .. }
            | Self::Panicked { .. }
            | Self::DirectoryInUse { .. }
            | Self::Offline { .. } => ResponseError::KafkaStorageError,
        }
    }
}

impl ErrorCode for AppendError {
    fn error_code(&self) -> ResponseError {
        match self {
            Self::CorruptMessage(_) => ResponseError::CorruptMessage,
            Self::NotOneBatch(_) | Self::InvalidRecord { .. } => ResponseError::InvalidRecord,
            Self::InvalidTimestamp { .. } => ResponseError::InvalidTimestamp,
            Self::MessageTooLarge { .. } => ResponseError::MessageTooLarge,
            Self::RecordListTooLarge { .. } => ResponseError::RecordListTooLarge,
            Self::OutOfOrderSequence(_) => ResponseError::OutOfOrderSequenceNumber,
            Self::InvalidProducerEpoch(_) => ResponseError::InvalidProducerEpoch,
            Self::InvalidTxnState(_) => ResponseError::InvalidTxnState,
            Self::TransactionCoordinatorFenced(_) => ResponseError::TransactionCoordinatorFenced,
            // Only a follower appends at given offsets; no client ever receives it.
            Self::UnexpectedOffset(_) => ResponseError::UnknownServerError,
            Self::Storage(error) => error.error_code(),
        }
    }
}

impl ErrorCode for ReadError {
    fn error_code(&self) -> ResponseError {
        match self {
            Self::OffsetOutOfRange { .. } => ResponseError::OffsetOutOfRange,
            Self::CorruptMessage(_) => ResponseError::CorruptMessage,
            Self::Storage(error) => error.error_code(),
        }
    }
}

impl ErrorCode for PartitionError {
    fn error_code(&self) -> ResponseError {
        match self {
            Self::NotHosted
            | Self::NotLeader { .. }
            | Self::StaleBrokerEpoch(_)
            | Self::NotAReplica {
                names_leader_epoch: false,
                ..
            } => ResponseError::NotLeaderOrFollower,
            Self::NotAReplica {
                names_leader_epoch: true,
                ..
            } => ResponseError::UnknownLeaderEpoch,
            Self::OffsetNotAvailable { .. } => ResponseError::OffsetNotAvailable,
            Self::InconsistentTopicId => ResponseError::InconsistentTopicId,
            Self::Fenced(EpochFence::Fenced { .. }) => ResponseError::FencedLeaderEpoch,
            Self::Fenced(EpochFence::Unknown { .. }) => ResponseError::UnknownLeaderEpoch,
            Self::NotEnoughReplicas { .. } => ResponseError::NotEnoughReplicas,
            Self::NotEnoughReplicasAfterAppend => ResponseError::NotEnoughReplicasAfterAppend,
            Self::OffsetOutOfRange { .. } | Self::ConditionNotMet => {
                ResponseError::OffsetOutOfRange
            }
            Self::Offline(_) | Self::BeingRepaired(_) => ResponseError::KafkaStorageError,
            Self::DeletionNotAllowed => ResponseError::PolicyViolation,
            Self::Append(error) => error.error_code(),
            Self::Read(error) => error.error_code(),
            Self::Storage(error) => error.error_code(),
        }
    }
}

/// Advice for the operator if `error_code`, from another node, says that this node is not authorized.
pub fn missing_cluster_action(error_code: i16) -> Option<&'static str> {
    (error_code == ResponseError::ClusterAuthorizationFailed.code()).then_some(
        "this node's principal lacks ClusterAction on the cluster: add it to super.users on every node",
    )
}

impl ErrorCode for ClusterError {
    fn error_code(&self) -> ResponseError {
        match self {
            Self::InvalidRequest(_) => ResponseError::InvalidRequest,
            Self::InvalidTopic(_) => ResponseError::InvalidTopicException,
            Self::TopicAlreadyExists(_) => ResponseError::TopicAlreadyExists,
            Self::InvalidPartitions(_) => ResponseError::InvalidPartitions,
            Self::InvalidReplicationFactor(_) => ResponseError::InvalidReplicationFactor,
            Self::InvalidReplicaAssignment(_) => ResponseError::InvalidReplicaAssignment,
            Self::InvalidConfig(_) => ResponseError::InvalidConfig,
            Self::PolicyViolation(_) => ResponseError::PolicyViolation,
            Self::UnknownTopicOrPartition(_) => ResponseError::UnknownTopicOrPartition,
            Self::UnknownTopicId => ResponseError::UnknownTopicId,
            Self::BrokerIdNotRegistered(_) => ResponseError::BrokerIdNotRegistered,
            Self::StaleBrokerEpoch(_) => ResponseError::StaleBrokerEpoch,
            Self::InconsistentClusterId(_) => ResponseError::InconsistentClusterId,
            Self::DuplicateBrokerRegistration(_) => ResponseError::DuplicateBrokerRegistration,
            Self::InvalidRegistration(_) => ResponseError::InvalidRegistration,
            Self::UnsupportedVersion(_) => ResponseError::UnsupportedVersion,
            Self::NotController(_) => ResponseError::NotController,
            Self::FencedLeaderEpoch(_) => ResponseError::FencedLeaderEpoch,
            Self::InvalidUpdateVersion(_) => ResponseError::InvalidUpdateVersion,
            Self::IneligibleReplica(_) => ResponseError::IneligibleReplica,
            Self::NewLeaderElected(_) => ResponseError::NewLeaderElected,
            Self::NotLeaderOrFollower(_) => ResponseError::NotLeaderOrFollower,
            Self::ThrottlingQuotaExceeded => ResponseError::ThrottlingQuotaExceeded,
            Self::ElectionNotNeeded => ResponseError::ElectionNotNeeded,
            Self::PreferredLeaderNotAvailable => ResponseError::PreferredLeaderNotAvailable,
            Self::EligibleLeadersNotAvailable => ResponseError::EligibleLeadersNotAvailable,
            Self::NoReassignmentInProgress => ResponseError::NoReassignmentInProgress,
            Self::UnknownServerError(_) => ResponseError::UnknownServerError,
        }
    }
}

impl ErrorCode for ScramError {
    fn error_code(&self) -> ResponseError {
        match self {
            Self::AlteredTwice => ResponseError::DuplicateResource,
            Self::NothingToDelete => ResponseError::ResourceNotFound,
            Self::UnknownMechanism => ResponseError::UnsupportedSaslMechanism,
            Self::Unacceptable(_) => ResponseError::UnacceptableCredential,
        }
    }
}

impl ErrorCode for TokenError {
    fn error_code(&self) -> ResponseError {
        match self {
            Self::NotFound => ResponseError::DelegationTokenNotFound,
            Self::OwnerMismatch => ResponseError::DelegationTokenOwnerMismatch,
            Self::Expired => ResponseError::DelegationTokenExpired,
            Self::InvalidPrincipalType => ResponseError::InvalidPrincipalType,
            Self::PrincipalTooLong => ResponseError::InvalidRequest,
        }
    }
}
