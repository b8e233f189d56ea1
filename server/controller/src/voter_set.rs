//! The voters as a node knows them now, and the requests that change them (KIP-853).

use std::collections::BTreeMap;

use highwater_config::QuorumVoter;
use highwater_error_code::ErrorCode;
use kafka_protocol::ResponseError;
use uuid::Uuid;

/// The controllers of the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VoterSet {
    /// During a change, the old and the new voters. The port is 0 where no address is known.
    pub voters: Vec<QuorumVoter>,
    /// Whether a request has changed the voters, so that `controller.quorum.voters` no longer counts.
    pub is_dynamic: bool,
    /// Controllers that follow without a vote. Not known to brokers.
    pub learners: Vec<i32>,
    /// The directories that DescribeQuorum reports. Not known to brokers.
    pub directory_ids: BTreeMap<i32, Uuid>,
}

impl VoterSet {
    pub fn contains(&self, id: i32) -> bool {
        self.voters.iter().any(|voter| voter.id == id)
    }

    /// Encodes the voters and `is_dynamic` as the value of the tagged field `VOTERS_TAG`.
    pub fn encode(&self) -> std::io::Result<Vec<u8>> {
        let voters = self.voters.iter();
        let voters = Vec::from_iter(voters.map(|voter| (voter.id, &voter.host, voter.port)));
        postcard::to_vec(&(voters, self.is_dynamic)).map_err(std::io::Error::other)
    }

    /// Reads the value of `VOTERS_TAG`.
    pub fn decode(field: &[u8]) -> std::io::Result<Self> {
        let (voters, is_dynamic): (Vec<_>, _) = crate::decode(field)?;
        let voter = |(id, host, port)| QuorumVoter { id, host, port };
        Ok(Self {
            voters: voters.into_iter().map(voter).collect(),
            is_dynamic,
            ..Self::default()
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VoterChange {
    /// AddRaftVoter.
    Add {
        /// The controller, and where it listens.
        voter: QuorumVoter,
        /// The directory of its metadata log.
        directory_id: Uuid,
    },
    /// RemoveRaftVoter.
    Remove {
        /// Its `node.id`.
        id: i32,
        /// The directory of its metadata log.
        directory_id: Uuid,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VoterChangeError {
    /// This node is not the active controller.
    #[error("This node is not the active controller.")]
    NotLeader,
    /// The controller is a voter already.
    #[error("{0}")]
    Duplicate(String),
    /// No voter has this id and directory, or it is the last one.
    #[error("{0}")]
    NotFound(String),
    /// The request can never be granted.
    #[error("{0}")]
    Invalid(String),
    /// The change cannot be made now, or was not committed in time.
    #[error("{0}")]
    TimedOut(String),
}

impl ErrorCode for VoterChangeError {
    fn error_code(&self) -> ResponseError {
        match self {
            Self::NotLeader => ResponseError::NotLeaderOrFollower,
            Self::Duplicate(_) => ResponseError::DuplicateVoter,
            Self::NotFound(_) => ResponseError::VoterNotFound,
            Self::Invalid(_) => ResponseError::InvalidRequest,
            Self::TimedOut(_) => ResponseError::RequestTimedOut,
        }
    }
}
