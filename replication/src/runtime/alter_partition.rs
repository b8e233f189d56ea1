//! Sends the leaders' ISR proposals to the controller. At most one AlterPartition request is in
//! flight, and it carries the proposals of all partitions that wait.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use highwater_storage::TopicId;
use parking_lot::Mutex;
use thiserror::Error;
use tokio::sync::Notify;

use super::BoxFuture;
use super::outage::Outage;
use crate::cluster::deletions::Deletion;
use crate::log_at;
use crate::runtime::log_names;
use crate::state::alter_partition::{AlterPartitionError, AlteredPartition};
use crate::state::isr::IsrProposal;

/// The pause before failed proposals are sent again.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);
/// Stands for the result of a partition that the controller's reply leaves out.
const UNKNOWN_SERVER_ERROR: i16 = -1;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AlterPartition {
    pub topic_id: TopicId,
    pub partition: i32,
    /// The ISR that the leader asks for. The leader recovery state is always RECOVERED.
    pub proposal: IsrProposal,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AlteredPartitionResponse {
    pub topic_id: TopicId,
    pub partition: i32,
    /// The partition as it is now, or why nothing changed.
    pub result: Result<AlteredPartition, AlterPartitionError>,
}

/// Why the controller gave no answer: not active, not reachable, or it refuses the whole request
/// (NOT_CONTROLLER, STALE_BROKER_EPOCH, …). All proposals are sent again a little later.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct AlterPartitionChannelError(pub String);

/// The connection to the active controller, for AlterPartition.
///
/// The implementation adds this broker's id and its current broker epoch to the request.
pub trait AlterPartitionChannel: Send + Sync + fmt::Debug {
    /// Sends one AlterPartition request (v2 or later). At most one is in flight.
    ///
    /// # Errors
    /// When the request as a whole failed.
    fn alter_partitions(
        &self,
        partitions: Vec<AlterPartition>,
    ) -> BoxFuture<'_, Result<Vec<AlteredPartitionResponse>, AlterPartitionChannelError>>;

    /// Asks the controller to record deletions that a replica has missed. Returns for each whether it
    /// was accepted; `None` if the controller does not record deletions.
    fn record_deletions(
        &self,
        deletions: Vec<(Key, Deletion)>,
    ) -> BoxFuture<'_, Result<Option<Vec<bool>>, AlterPartitionChannelError>>;
}

type Key = (TopicId, i32);

/// A partition that proposes ISR changes, as the queue sees it.
pub trait Proposer: fmt::Debug + Send + Sync + 'static {
    /// Topic id and index of its partition.
    fn key(&self) -> (TopicId, i32);

    /// Hands the controller's reply to the partition. Returns the proposal if it is to be sent
    /// again.
    fn on_reply(
        self: Arc<Self>,
        proposal: &IsrProposal,
        reply: Result<AlteredPartition, AlterPartitionError>,
    ) -> Option<IsrProposal>;
}

impl<P: Proposer> Proposer for Arc<P> {
    fn key(&self) -> (TopicId, i32) {
        P::key(self)
    }

    fn on_reply(
        self: Arc<Self>,
        proposal: &IsrProposal,
        reply: Result<AlteredPartition, AlterPartitionError>,
    ) -> Option<IsrProposal> {
        P::on_reply(Arc::unwrap_or_clone(self), proposal, reply)
    }
}

/// Proposals that wait for the controller: the latest one of each partition.
#[derive(Debug, Default)]
pub struct AlterPartitionQueue {
    waiting: Mutex<BTreeMap<Key, Waiting>>,
    notify: Notify,
}

#[derive(Debug)]
struct Waiting {
    partition: Arc<dyn Proposer>,
    proposal: IsrProposal,
}

impl AlterPartitionQueue {
    /// Queues a proposed ISR change for the next AlterPartition request. It replaces an older
    /// queued proposal of the partition, whose reply the leader would ignore.
    pub fn submit(&self, partition: Arc<impl Proposer>, proposal: IsrProposal) {
        let waiting = Waiting {
            partition,
            proposal,
        };
        self.waiting.lock().insert(waiting.key(), waiting);
        self.notify.notify_one();
    }

    /// How many partitions wait to have their proposal sent.
    pub fn len(&self) -> usize {
        self.waiting.lock().len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The proposal of a partition that waits to be sent.
    pub fn latest(&self, partition: &impl Proposer) -> Option<IsrProposal> {
        let key = partition.key();
        let waiting = self.waiting.lock();
        waiting.get(&key).map(|waiting| waiting.proposal.clone())
    }

    /// Sends the queued proposals over `channel`, one request at a time, and retries those that
    /// fail. Never returns: drop the future to stop it.
    pub async fn run(&self, channel: Arc<dyn AlterPartitionChannel>) {
        let mut outage = Outage::default();
        loop {
            let batch = std::mem::take(&mut *self.waiting.lock());
            if batch.is_empty() {
                self.notify.notified().await;
                continue;
            }
            let request = batch.values().map(Waiting::to_request).collect();
            match channel.alter_partitions(request).await {
                Ok(answers) => {
                    outage.end();
                    let refused = answers
                        .iter()
                        .filter(|answer| answer.result.is_err())
                        .count();
                    tracing::info!(
                        changed = answers.len() - refused,
                        refused,
                        "the controller responded to this broker's ISR changes (AlterPartition)"
                    );
                    if self.on_answers(batch, answers) {
                        tokio::time::sleep(RETRY_BACKOFF).await;
                    }
                }
                Err(error) => {
                    let level = outage.on_failure(clock::now());
                    log_at!(
                        level, name: log_names::OUTAGE, %error, partitions = batch.len(),
                        "the controller did not respond to an ISR change (AlterPartition); retrying"
                    );
                    self.put_back(batch.into_values());
                    tokio::time::sleep(RETRY_BACKOFF).await;
                }
            }
        }
    }

    /// Hands each answer to its partition, and queues again the proposals that are to be retried.
    /// Returns whether there are any.
    fn on_answers(
        &self,
        mut batch: BTreeMap<Key, Waiting>,
        answers: Vec<AlteredPartitionResponse>,
    ) -> bool {
        let mut again = Vec::new();
        let mut tell = |waiting: Waiting, result| {
            let Waiting {
                partition,
                proposal,
            } = waiting;
            if let Some(proposal) = Arc::clone(&partition).on_reply(&proposal, result) {
                again.push(Waiting {
                    partition,
                    proposal,
                });
            }
        };
        for answer in answers {
            if let Some(waiting) = batch.remove(&(answer.topic_id, answer.partition)) {
                tell(waiting, answer.result);
            }
        }
        for waiting in batch.into_values() {
            tell(
                waiting,
                Err(AlterPartitionError::Other(UNKNOWN_SERVER_ERROR)),
            );
        }
        let is_any = !again.is_empty();
        self.put_back(again);
        is_any
    }

    /// Queues proposals again, unless newer ones of their partitions wait by now.
    fn put_back(&self, proposals: impl IntoIterator<Item = Waiting>) {
        let mut queue = self.waiting.lock();
        for waiting in proposals {
            queue.entry(waiting.key()).or_insert(waiting);
        }
    }
}

impl Waiting {
    fn key(&self) -> Key {
        self.partition.key()
    }

    fn to_request(&self) -> AlterPartition {
        let (topic_id, partition) = self.key();
        AlterPartition {
            topic_id,
            partition,
            proposal: self.proposal.clone(),
        }
    }
}

#[cfg(test)]
mod tests;
