//! What a member of a group does in either protocol.

use tokio::time::Instant;

use super::group::Membership;
use super::member::Member;
use crate::admin::{Committer, KafkaError};

/// A consumer's group membership, in one of the two group protocols.
pub(super) enum Protocol {
    Classic(Membership),
    Consumer(Member),
}

impl Protocol {
    pub(super) fn next_heartbeat(&self) -> Instant {
        match self {
            Protocol::Classic(member) => member.next_heartbeat(),
            Protocol::Consumer(member) => member.next_heartbeat(),
        }
    }

    pub(super) fn committer(&self) -> Committer {
        match self {
            Protocol::Classic(member) => member.committer(),
            Protocol::Consumer(member) => member.committer(),
        }
    }

    pub(super) async fn leave(&self) -> Result<(), KafkaError> {
        match self {
            Protocol::Classic(member) => member.leave().await,
            Protocol::Consumer(member) => member.leave().await,
        }
    }
}
