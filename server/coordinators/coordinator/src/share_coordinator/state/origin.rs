//! Which log the offsets of a stored state refer to, and how far the state goes back on a new leader's log.

use crate::share::{LogEpochs, StoredState};

/// How many epochs a state keeps. Logs that have diverged before all of them are taken to diverge at the oldest.
const KEPT_EPOCHS: usize = 8;

/// What is known of the log that a state's offsets refer to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The log has these epochs.
    Log(LogEpochs),
    /// Only the state's leader epoch is known: the leader or the coordinator ran Apache Kafka or an earlier release.
    LeaderEpoch,
    /// Such a coordinator has reset the state, and no leader has read it since.
    Unknown,
}

impl Origin {
    /// The origin of a state after a leader has read it, with the `epochs` of its log if it has sent them.
    pub(super) fn after_read(&self, epochs: Option<&LogEpochs>) -> Self {
        match epochs {
            Some(epochs) if self.is_newer_than(epochs) => self.clone(),
            Some(epochs) => Self::Log(epochs.latest(KEPT_EPOCHS)),
            None => Self::LeaderEpoch,
        }
    }

    /// The offset from which `state` is about other records than a log with `epochs` has, if it has such a part.
    pub(super) fn first_lost_offset(&self, state: &StoredState, epochs: &LogEpochs) -> Option<i64> {
        let is_passed = |offset: i64| offset < state.end_offset();
        let offset = match self {
            _ if self.is_newer_than(epochs) => return None,
            Self::Log(earlier) => epochs.divergence_from(earlier),
            Self::LeaderEpoch if is_passed(epochs.reach_of(state.leader_epoch)) => {
                epochs.end_of(state.leader_epoch)
            }
            Self::LeaderEpoch | Self::Unknown => return None,
        };
        is_passed(offset).then_some(offset)
    }

    /// Whether `epochs` are those of a leader that had been replaced when the state was last read or reset.
    fn is_newer_than(&self, epochs: &LogEpochs) -> bool {
        matches!(self, Self::Log(own) if own.leader_epoch() > epochs.leader_epoch())
    }

    /// The value of a snapshot's tagged field; `None` leaves the field out.
    pub(crate) fn encode(&self) -> Option<Vec<u8>> {
        match self {
            Self::Log(epochs) => Some(epochs.encode()),
            Self::LeaderEpoch => None,
            Self::Unknown => Some(Vec::new()),
        }
    }

    /// Reads a snapshot's tagged field; `None` if it is malformed.
    pub(crate) fn decode(field: &[u8]) -> Option<Self> {
        if field.is_empty() {
            return Some(Self::Unknown);
        }
        LogEpochs::decode(field).map(Self::Log)
    }

    /// The length of the tagged field.
    pub(crate) fn encoded_len(&self) -> usize {
        match self {
            Self::Log(epochs) => epochs.encoded_len(),
            Self::LeaderEpoch | Self::Unknown => 0,
        }
    }
}
