//! One transactional id: its transitions run one at a time, and requests wait for their turn.
//!
//! A request waits until the id's previous transition is committed. Apache Kafka answers CONCURRENT_TRANSACTIONS
//! instead, and the client's backoff is then longer than a whole transaction.
//!
//! A transition takes effect when its record is committed, except for the completion (CompleteCommit or CompleteAbort).
//! That record only says that all markers are written: a coordinator that loads the log without it sends them again.
//! The next transaction's first record follows it in the same log, and so cannot be committed without it. No request
//! therefore waits for the completion record, which saves a round of replication in every transaction.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use highwater_replication::cluster::topic_name::is_internal;
use highwater_storage::TopicPartition;
use kafka_protocol::ResponseError;

use super::effects::{Action, Append, Step};
use super::first_offsets::FirstOffsets;
use super::transitions::{Context, Decision, Outcome, Request, complete, decide, fence};
use crate::ReplyToken;
use crate::transactions::markers::TxnMarker;
use crate::transactions::metadata::{TransactionMetadata, TransactionState, TransactionalId};
use crate::transactions::outcome::TxnOutcome;
use crate::transactions::records::TransactionRecord;

/// How long requests wait for a transition before they get CONCURRENT_TRANSACTIONS. The time counts from the start of
/// the transition, so a stuck transition does not block a connection on every retry.
pub(super) const MAX_WAIT_MS: i64 = 500;
/// How many requests may wait for one id.
pub(super) const MAX_WAITING: usize = 64;
/// The backoff before the coordinator retries one of its own operations, such as aborting a timed-out transaction.
pub(super) const RETRY_MS: i64 = 1000;
/// The timeout value of a two-phase commit (KIP-939). Its outcome is decided externally, so it never times out.
const NO_TIMEOUT: i32 = i32::MAX;

/// Timeouts that are further apart have nothing to do with each other.
const TIMED_OUT_SERIES_MS: i64 = 15 * 60_000;

enum Pending {
    /// Waits for the commit of a record, or for markers.
    Transition {
        wait_until_ms: i64,
    },
    ProducerId,
}

/// The transactions of one id that the coordinator has aborted for their timeout. Kept only for a diagnosis.
pub(super) struct TimedOut {
    pub(super) count: u64,
    /// When the last one was aborted, in milliseconds since 1970.
    pub(super) at_ms: i64,
    pub(super) timeout_ms: i32,
    pub(super) topic: Option<Arc<str>>,
}

pub(super) struct Entry {
    pub(super) id: TransactionalId,
    /// The committed state of the id. `None` until the first record is committed.
    pub(super) metadata: Option<TransactionMetadata>,
    /// The deadline under which this entry is registered in the shard's timers.
    pub(super) timer_ms: Option<i64>,
    pub(super) is_completion_unwritten: bool,
    /// What the markers of the last transaction have ended, until its completion is written.
    pub(super) ended: BTreeMap<TopicPartition, TxnOutcome>,
    pub(super) first_offsets: FirstOffsets,
    pub(super) timed_out: Option<Box<TimedOut>>,
    pending: Option<Pending>,
    waiting: VecDeque<(ReplyToken, Request)>,
    unused_producer_id: Option<i64>,
    /// When the ongoing transaction times out. All times here are monotonic.
    abort_at_ms: Option<i64>,
    retry_at_ms: i64,
}

impl Entry {
    pub(super) fn new(id: TransactionalId, metadata: Option<TransactionMetadata>) -> Self {
        Entry {
            id,
            metadata,
            timer_ms: None,
            is_completion_unwritten: false,
            ended: BTreeMap::new(),
            first_offsets: FirstOffsets::default(),
            timed_out: None,
            pending: None,
            waiting: VecDeque::new(),
            unused_producer_id: None,
            abort_at_ms: None,
            retry_at_ms: i64::MIN,
        }
    }

    pub(super) fn is_vacant(&self) -> bool {
        self.metadata.is_none() && self.pending.is_none()
    }

    pub(super) fn enqueue(&mut self, token: ReplyToken, request: Request, step: &mut Step) {
        if self.waiting.len() < MAX_WAITING {
            self.waiting.push_back((token, request));
        } else {
            step.replies
                .push((token, Err(ResponseError::ConcurrentTransactions)));
        }
    }

    /// Acts on `metadata`, which was just committed or loaded.
    pub(super) fn on_committed(&mut self, step: &mut Step) {
        self.pending = None;
        self.retry_at_ms = i64::MIN;
        let abort_at_ms = self.abort_at_ms.take();
        let Some(metadata) = &self.metadata else {
            return;
        };
        if metadata.state == TransactionState::Ongoing && metadata.timeout_ms != NO_TIMEOUT {
            // The transaction's start time may come from the clock of another broker, and lie in the future.
            let elapsed_ms = step.now.wall_ms.saturating_sub(metadata.start_ms).max(0);
            let left_ms = i64::from(metadata.timeout_ms).saturating_sub(elapsed_ms);
            self.abort_at_ms = abort_at_ms.or(Some(step.now.monotonic_ms + left_ms + 1));
        } else if metadata.state.is_prepared() {
            if !metadata.partitions.is_empty() {
                step.actions.push(Action::SendMarkers {
                    id: self.id.clone(),
                    marker: TxnMarker {
                        producer: metadata.producer,
                        is_commit: metadata.state == TransactionState::PrepareCommit,
                        coordinator_epoch: step.coordinator_epoch,
                        transaction_version: metadata.transaction_version,
                    },
                    partitions: metadata.partitions.iter().cloned().collect(),
                });
            }
            self.begin_transition(step);
            self.on_markers_written(&[], step);
        }
    }

    pub(super) fn on_markers_written(&mut self, partitions: &[TopicPartition], step: &Step) {
        let Some(metadata) = self
            .metadata
            .as_mut()
            .filter(|metadata| metadata.state.is_prepared())
        else {
            return;
        };
        for partition in partitions {
            metadata.partitions.remove(partition);
        }
        if metadata.partitions.is_empty() {
            complete(metadata, step.now.wall_ms);
            self.is_completion_unwritten = true;
            self.pending = None;
        }
    }

    /// Handles a failed append or producer id allocation. The coordinator retries its own operations after a backoff.
    pub(super) fn on_failed(&mut self, step: &Step) {
        self.pending = None;
        self.retry_at_ms = step.now.monotonic_ms + RETRY_MS.min(step.config.abort_interval_ms);
    }

    pub(super) fn on_completion_refused(&mut self, step: &Step) {
        self.is_completion_unwritten = true;
        self.retry_at_ms = step.now.monotonic_ms + RETRY_MS;
    }

    pub(super) fn on_producer_id(&mut self, producer_id: Option<i64>, step: &mut Step) {
        self.pending = None;
        self.unused_producer_id = producer_id;
        if producer_id.is_none() {
            self.on_failed(step);
            self.refuse_waiting(ResponseError::CoordinatorLoadInProgress, step);
        }
    }

    /// Returns a tombstone if the id has expired, and marks the id as pending.
    pub(super) fn expire(&mut self, step: &Step) -> Option<TransactionRecord> {
        let metadata = self.metadata.as_ref()?;
        let is_idle = self.pending.is_none()
            && !self.is_completion_unwritten
            && metadata.state != TransactionState::Ongoing;
        if !is_idle || metadata.last_update_ms > step.now.wall_ms - step.config.id_expiration_ms {
            return None;
        }
        self.begin_transition(step);
        Some(step.record(&self.id, None))
    }

    /// Lets an ongoing transaction time out now.
    pub(super) fn time_out(&mut self, step: &Step) {
        if self
            .metadata
            .as_ref()
            .is_some_and(|it| it.state == TransactionState::Ongoing)
        {
            self.abort_at_ms = Some(step.now.monotonic_ms);
        }
    }

    /// When [`advance`](Self::advance) has something to do without an event.
    pub(super) fn deadline_ms(&self) -> Option<i64> {
        match self.pending {
            Some(Pending::Transition { wait_until_ms }) if !self.waiting.is_empty() => {
                Some(wait_until_ms)
            }
            Some(_) => None,
            None if self.is_completion_unwritten => Some(self.retry_at_ms),
            None => self.abort_at_ms.map(|at_ms| at_ms.max(self.retry_at_ms)),
        }
    }

    fn is_due(&self, step: &Step) -> bool {
        self.deadline_ms()
            .is_some_and(|deadline_ms| deadline_ms <= step.now.monotonic_ms)
    }

    /// Aborts a timed-out transaction, serves waiting requests, and writes an outstanding completion record. Runs after
    /// every event.
    pub(super) fn advance(&mut self, step: &mut Step) {
        if self.pending.is_none() && self.abort_at_ms.is_some() && self.is_due(step) {
            self.abort_by_timeout(step);
        }
        while self.pending.is_none()
            && let Some((token, request)) = self.waiting.pop_front()
        {
            match decide(self.metadata.as_ref(), &request, self.context(step)) {
                Decision::Answer(outcome) => step.replies.push((token, outcome)),
                Decision::Write(next, outcome) => self.write(next, vec![(token, outcome)], step),
                Decision::NeedsProducerId => {
                    self.waiting.push_front((token, request));
                    self.allocate_producer_id(step);
                }
            }
        }
        if !self.is_due(step) {
            return;
        }
        if self.pending.is_some() {
            self.refuse_waiting(ResponseError::ConcurrentTransactions, step);
        } else {
            self.append(Vec::new(), Vec::new(), step);
        }
    }

    fn context(&self, step: &Step) -> Context {
        Context {
            now_ms: step.now.wall_ms,
            feature_level: step.feature_level,
            unused_producer_id: self.unused_producer_id,
        }
    }

    fn abort_by_timeout(&mut self, step: &mut Step) {
        let context = self.context(step);
        match self
            .metadata
            .as_ref()
            .map(|metadata| fence(metadata, context))
        {
            Some(Decision::Write(next, _)) => {
                tracing::info!(
                    transactional_id = &*self.id,
                    timeout_ms = next.timeout_ms,
                    "aborting a transaction that has timed out"
                );
                // A refused append repeats the abort of the same transaction.
                let earlier = (self.timed_out.take())
                    .filter(|it| step.now.wall_ms - it.at_ms < TIMED_OUT_SERIES_MS);
                let count = earlier.map_or(1, |it| it.count + u64::from(it.at_ms < next.start_ms));
                let mut topics = next.partitions.iter().map(|it| &it.topic);
                self.timed_out = Some(Box::new(TimedOut {
                    count,
                    at_ms: step.now.wall_ms,
                    timeout_ms: next.timeout_ms,
                    topic: topics.find(|topic| !is_internal(topic)).cloned(),
                }));
                self.write(next, Vec::new(), step);
            }
            _ => self.allocate_producer_id(step),
        }
    }

    fn allocate_producer_id(&mut self, step: &mut Step) {
        self.pending = Some(Pending::ProducerId);
        step.actions.push(Action::AllocateProducerId {
            id: self.id.clone(),
        });
    }

    fn write(
        &mut self,
        mut next: TransactionMetadata,
        mut replies: Vec<(ReplyToken, Outcome)>,
        step: &mut Step,
    ) {
        self.unused_producer_id = None;
        // Partition leaders send AddPartitionsToTxn at about the same time, so merge the waiting requests into one
        // record.
        while next.state == TransactionState::Ongoing
            && let Some((token, request @ Request::AddPartitions { .. })) = self.waiting.front()
            && let Decision::Write(merged, outcome) =
                decide(Some(&next), request, self.context(step))
        {
            next = merged;
            replies.push((*token, outcome));
            self.waiting.pop_front();
        }
        self.first_offsets
            .on_write(self.metadata.as_ref(), &next, step.verification_period);
        self.begin_transition(step);
        let record = step.record(&self.id, Some(next));
        self.append(vec![record], replies, step);
    }

    fn append(
        &mut self,
        transitions: Vec<TransactionRecord>,
        replies: Vec<(ReplyToken, Outcome)>,
        step: &mut Step,
    ) {
        let completion =
            std::mem::take(&mut self.is_completion_unwritten).then(|| TransactionRecord {
                ended: std::mem::take(&mut self.ended),
                ..step.record(&self.id, self.metadata.clone())
            });
        step.appends.push(Append {
            completion,
            transitions,
            replies,
        });
    }

    fn begin_transition(&mut self, step: &Step) {
        let wait_until_ms = step.now.monotonic_ms + MAX_WAIT_MS;
        self.pending = Some(Pending::Transition { wait_until_ms });
    }

    fn refuse_waiting(&mut self, error: ResponseError, step: &mut Step) {
        let refused = self.waiting.drain(..).map(|(token, _)| (token, Err(error)));
        step.replies.extend(refused);
    }
}
