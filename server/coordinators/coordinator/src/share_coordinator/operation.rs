//! The five calls to the share coordinator.

use kafka_protocol::ResponseError;

use crate::share::{
    Failure, LogEpochs, MAX_STATE_BATCHES, SharePartitionKey, StateBatch, StoredState,
    UNKNOWN_OFFSET,
};

/// The longest group id that a record's key can hold.
const MAX_GROUP_ID_BYTES: usize = i16::MAX as usize;

/// The summary of a share partition without state, with Kafka's numbers.
pub const NO_STATE: StoredState = StoredState {
    state_epoch: 0,
    leader_epoch: 0,
    start_offset: UNKNOWN_OFFSET,
    delivery_complete_count: -1,
    batches: Vec::new(),
};

/// A call to the share coordinator for one share partition. [`Persister`](crate::share::Persister) describes each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// InitializeShareGroupState.
    Initialize {
        /// The new state epoch. If it equals the stored epoch, the call is a retry and changes nothing.
        state_epoch: i32,
        /// May be [`UNKNOWN_OFFSET`].
        start_offset: i64,
    },
    /// ReadShareGroupState.
    Read {
        /// The epoch of the partition leader that asks.
        leader_epoch: i32,
        /// The epochs of its log. Apache Kafka sends none.
        epochs: Option<LogEpochs>,
    },
    /// WriteShareGroupState.
    Write(StoredState),
    /// DeleteShareGroupState.
    Delete,
    /// ReadShareGroupStateSummary, perhaps with the epochs of the leader's log.
    Summary(Option<LogEpochs>),
}

/// The state after an [`Operation`]. Only a read returns the batches.
pub type Outcome = Result<StoredState, Failure>;

/// Pairs `error` with Kafka's message for it, if it is an error that a share coordinator returns.
pub fn failure(error: ResponseError) -> Failure {
    use ResponseError::*;
    let message = match error {
        UnknownTopicOrPartition => "This server does not host this topic-partition.",
        CoordinatorLoadInProgress => "The coordinator is loading and hence can't process requests.",
        CoordinatorNotAvailable => "The coordinator is not available.",
        NotCoordinator => "This is not the correct coordinator.",
        ClusterAuthorizationFailed => "Cluster authorization failed.",
        FencedLeaderEpoch => {
            "The leader epoch in the request is older than the epoch on the broker."
        }
        FencedStateEpoch => {
            "The coordinator rejected the request because the state epoch did not match."
        }
        _ => return Failure::new(error, error.to_string()),
    };
    Failure::new(error, message)
}

pub(crate) fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(ResponseError::InvalidRequest, message)
}

pub(crate) fn check_batch_count(batches: &[StateBatch]) -> Result<(), Failure> {
    if batches.len() > MAX_STATE_BATCHES {
        return Err(invalid(format!(
            "A share partition cannot have more than {MAX_STATE_BATCHES} state batches."
        )));
    }
    Ok(())
}

impl Operation {
    /// Runs the checks that do not depend on the stored state.
    pub(crate) fn check(&self, key: &SharePartitionKey) -> Result<(), Failure> {
        let not_negative = |name: &str, number: i32| match number {
            0.. => Ok(()),
            _ => Err(invalid(format!("The {name} cannot be a negative number."))),
        };
        let check_start = |offset: i64| match offset {
            UNKNOWN_OFFSET.. => Ok(()),
            _ => Err(invalid("The start offset cannot be less than -1.")),
        };
        if !(1..=MAX_GROUP_ID_BYTES).contains(&key.group_id.len()) {
            return Err(invalid(format!(
                "The group id must be 1 to {MAX_GROUP_ID_BYTES} bytes long."
            )));
        }
        not_negative("partition id", key.partition)?;
        match self {
            Self::Initialize {
                state_epoch,
                start_offset,
            } => not_negative("state epoch", *state_epoch).and(check_start(*start_offset)),
            Self::Read { leader_epoch, .. } => not_negative("leader epoch", *leader_epoch),
            Self::Write(change) => {
                not_negative("leader epoch", change.leader_epoch)?;
                not_negative("state epoch", change.state_epoch)?;
                check_start(change.start_offset)?;
                check_batch_count(&change.batches)?;
                change.batches.iter().try_for_each(|batch| {
                    let (first, last) = (batch.first_offset, batch.last_offset);
                    if !(0..=last).contains(&first) {
                        return Err(invalid(format!(
                            "{first} to {last} is not a valid offset range for a state batch."
                        )));
                    }
                    not_negative("delivery count", batch.delivery_count.into())
                })
            }
            Self::Delete | Self::Summary(_) => Ok(()),
        }
    }
}
