//! Why a controller refuses a quorum request.
//!
//! A refusal travels as its text, in [`Answer::Refused`]. The sender logs that text, and searches it for the two hints
//! to choose the log level. The sender may run another release, so the texts are part of the wire format.

use super::message::{Answer, NO_RIGHT_HINT, OTHER_CLUSTER_HINT};
use crate::metadata::RECOVERY_HINT;

type Cause = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("{principal} {hint}", hint = NO_RIGHT_HINT)]
    Unauthorized { principal: String },
    #[error("this is cluster {own}, not {other}: {hint}", hint = OTHER_CLUSTER_HINT)]
    OtherCluster { own: String, other: String },
    /// The request is addressed to another `node.id`.
    #[error("this is node {own}")]
    OtherNode { own: i32 },
    /// This node is not admitted under the Raft id to which the request is addressed.
    #[error("node {own} runs on a new or copied directory")]
    NotAdmitted { own: i32 },
    #[error(
        "controller {sender} has another history than controller {own} from {divergence} on. If new nodes have started \
         a cluster of their own, empty them and start them while the old ones run. If controllers were emptied or \
         restored from a backup, {hint}",
        hint = RECOVERY_HINT
    )]
    OtherHistory {
        sender: i32,
        own: i32,
        divergence: Divergence,
    },
    #[error("the entries have a gap")]
    EntryGap,
    /// Disk space for the entries could not be reserved.
    #[error("{0}")]
    NoSpace(Cause),
    /// openraft or a blocking task has stopped or failed.
    #[error("{0}")]
    Failed(Cause),
}

impl Refusal {
    pub(super) fn failed(cause: impl std::error::Error + Send + Sync + 'static) -> Self {
        Self::Failed(Box::new(cause))
    }
}

impl From<Refusal> for Answer {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal.to_string())
    }
}

/// Where the histories of two controllers begin to differ.
#[derive(Debug, Clone, Copy, thiserror::Error)]
pub(super) enum Divergence {
    /// An offset of the metadata log.
    #[error("offset {0}")]
    Offset(i64),
    /// An index of the quorum log.
    #[error("entry {0}")]
    Entry(u64),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_encoded_as_earlier_releases_read_it() {
        let answer = Answer::from(Refusal::OtherNode { own: 3 });
        let bytes = postcard::to_vec(&answer).expect("encoded");
        assert_eq!(bytes, b"\x05\x0ethis is node 3");
    }
}
