//! Sends the share coordinator calls of one round of a share group.

use futures_util::future::join_all;
use highwater_coordinator::share::{
    Failure, Persister, SharePartitionKey, StateSummary, UNKNOWN_OFFSET,
};
use kafka_protocol::ResponseError;

use crate::ids::TopicIdPartition;
use crate::state::{Call, Outcome, Round};

/// How the calls for one partition have ended.
enum Ended {
    AsExpected,
    NoState,
    FencedBy(i32),
    Initialize(Result<(), Failure>),
}

impl Round {
    /// Makes all calls at once: the persister puts them into few requests.
    pub(crate) async fn make_calls(&self, persister: &dyn Persister) -> Outcome {
        let calls = self.calls.iter();
        let results = calls.map(|(partition, call)| self.make_call(persister, *partition, *call));
        let mut outcome = Outcome::default();
        for (partition, result) in self.calls.keys().zip(join_all(results).await) {
            match result {
                Ok(Ended::AsExpected) => {}
                Ok(Ended::Initialize(result)) => {
                    outcome.has_used_epoch = true;
                    outcome
                        .failures
                        .extend(result.err().map(|failure| (*partition, failure)));
                }
                Ok(Ended::NoState) => _ = outcome.lost.insert(*partition),
                Ok(Ended::FencedBy(epoch)) => {
                    outcome.fenced_by = outcome.fenced_by.max(Some(epoch));
                    let message = format!(
                        "The share partition cannot be initialized because its state epoch is already {epoch}."
                    );
                    let failure = Failure::new(ResponseError::FencedStateEpoch, message);
                    outcome.failures.insert(*partition, failure);
                }
                Err(failure) => _ = outcome.failures.insert(*partition, failure),
            }
        }
        outcome
    }

    /// The outcome of a round whose first records were refused.
    pub(crate) fn not_begun(&self, error: ResponseError) -> Outcome {
        let failure = Failure::new(
            error,
            "The group could not be stored in __consumer_offsets.",
        );
        let failures = self.calls.keys().map(|each| (*each, failure.clone()));
        Outcome {
            failures: failures.collect(),
            ..Outcome::default()
        }
    }

    async fn make_call(
        &self,
        persister: &dyn Persister,
        (topic_id, partition): TopicIdPartition,
        call: Call,
    ) -> Result<Ended, Failure> {
        let key = SharePartitionKey {
            group_id: self.group_id.clone(),
            topic_id,
            partition,
        };
        if call == Call::Delete {
            return persister.delete(&key).await.map(|()| Ended::AsExpected);
        }
        // Read the stored epoch first. State left by an earlier group with this id may have any epoch, and an
        // Initialize with an equal epoch would leave that state unchanged.
        let stored = persister.summary(&key, None).await?;
        let start_offset = match call {
            Call::Check if is_missing(&stored) => return Ok(Ended::NoState),
            Call::Check => return Ok(Ended::AsExpected),
            _ if stored.state_epoch >= self.state_epoch => {
                return Ok(Ended::FencedBy(stored.state_epoch));
            }
            Call::Initialize(start_offset) => start_offset,
            _ if is_missing(&stored) => 0,
            _ => stored.start_offset,
        };
        let initialized = persister.initialize(&key, self.state_epoch, start_offset);
        Ok(Ended::Initialize(initialized.await))
    }
}

fn is_missing(summary: &StateSummary) -> bool {
    summary.state_epoch == 0 && summary.start_offset == UNKNOWN_OFFSET
}
