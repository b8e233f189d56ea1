//! [`TransactionShard`]: the transactional ids of one partition, with their timers and their expiry.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicI16, Ordering};

use highwater_config::settings::TransactionConfig;
use highwater_diagnosis::groups::TimedOutTransaction;
use highwater_diagnosis::text::clip;
use highwater_replication::cluster::topic_name::TRANSACTION_STATE_TOPIC;
use highwater_storage::{LeaderEpoch, TopicPartition};
use kafka_protocol::ResponseError;

use super::effects::{Action, Append, Step};
use super::entry::Entry;
use super::first_offsets::{TxnPosition, VerificationSwitch};
use super::outcomes::Outcomes;
use super::transitions::{Outcome, Request, check_producer};
use crate::transactions::markers::{MARKER_BYTES, MarkerTarget};
use crate::transactions::metadata::{ProducerIdAndEpoch, TransactionMetadata, TransactionalId};
use crate::transactions::outcome::{TxnIdentity, TxnOutcome};
use crate::transactions::records::TransactionRecord;
use crate::{
    Charge, Count, Effects, Growth, NO_ROOM, Now, ReplyToken, StateMachine, coordinator_error,
    weigh,
};

/// The estimated memory of an entry, excluding the id string and the transaction's partitions.
const ENTRY_BYTES: usize = 640;
/// The copies of each id to reserve for listing all transactions.
const ID_COPIES: usize = 3;

pub(crate) struct TransactionShard {
    config: TransactionConfig,
    coordinator_epoch: i32,
    /// The finalized `transaction.version`; only read here.
    feature_level: Arc<AtomicI16>,
    pub(super) verification: VerificationSwitch,
    entries: BTreeMap<TransactionalId, Entry>,
    outcomes: Outcomes,
    /// The ids whose last record was written by a newer release. They are not served: a new producer id would neither
    /// fence the old producer nor end its transaction.
    unreadable: BTreeSet<TransactionalId>,
    /// At most one timer for each entry, never later than its deadline. A timer that is too early is left in place, so
    /// that a producer's next transaction need not touch this set.
    timers: BTreeSet<(i64, TransactionalId)>,
    expire_at_ms: i64,
    charge: Charge,
}

impl TransactionShard {
    pub(crate) fn new(
        config: TransactionConfig,
        coordinator_epoch: i32,
        feature_level: Arc<AtomicI16>,
        verification: VerificationSwitch,
    ) -> Self {
        TransactionShard {
            config,
            coordinator_epoch,
            feature_level,
            verification,
            entries: BTreeMap::new(),
            outcomes: Outcomes::default(),
            unreadable: BTreeSet::new(),
            timers: BTreeSet::new(),
            expire_at_ms: 0,
            charge: Charge::default(),
        }
    }

    pub(crate) fn metadata(&self, id: &str) -> Option<&TransactionMetadata> {
        self.entries.get(id)?.metadata.as_ref()
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = (&TransactionalId, &TransactionMetadata)> {
        self.entries
            .iter()
            .filter_map(|(id, entry)| Some((id, entry.metadata.as_ref()?)))
    }

    /// The ids of which a transaction has timed out within `kept_ms` before `now_ms`.
    pub(crate) fn timed_out(
        &self,
        now_ms: i64,
        kept_ms: u64,
    ) -> impl Iterator<Item = TimedOutTransaction> {
        self.entries.iter().filter_map(move |(id, entry)| {
            let last = entry.timed_out.as_ref()?;
            let age_ms = now_ms.abs_diff(last.at_ms);
            (age_ms <= kept_ms).then(|| TimedOutTransaction {
                id: clip(id),
                topic: last.topic.as_deref().map(str::to_owned),
                timeout_ms: last.timeout_ms.unsigned_abs().into(),
                count: last.count,
                age_ms,
            })
        })
    }

    pub(crate) fn unwritten_completions(&self) -> usize {
        self.entries
            .values()
            .filter(|entry| entry.is_completion_unwritten)
            .count()
    }

    /// Whether each partition is in the ongoing transaction, according to the committed state. A pending transition is
    /// no reason to refuse: it may only be adding another partition.
    pub(crate) fn verify(
        &self,
        id: &str,
        producer: ProducerIdAndEpoch,
        partitions: &[(TopicPartition, TxnPosition)],
    ) -> Result<Vec<Result<(), ResponseError>>, ResponseError> {
        let metadata = self
            .metadata(id)
            .ok_or(ResponseError::InvalidProducerIdMapping)?;
        check_producer(metadata, producer)?;
        if metadata.state.is_prepared() {
            return Err(ResponseError::ConcurrentTransactions);
        }
        let first_offsets = &self.entries[id].first_offsets;
        let period = self.verification.period();
        let verify = |(partition, position): &(TopicPartition, TxnPosition)| {
            if metadata.partitions.contains(partition)
                && first_offsets.admits(partition, *position, period)
            {
                Ok(())
            } else {
                Err(ResponseError::TransactionAbortable)
            }
        };
        Ok(partitions.iter().map(verify).collect())
    }

    pub(crate) fn request(
        &mut self,
        id: &str,
        request: Request,
        token: ReplyToken,
        now: Now,
    ) -> Effects<Self> {
        let is_known = self.entries.contains_key(id);
        let is_new = |partition| {
            self.metadata(id)
                .is_some_and(|it| !it.partitions.contains(partition))
        };
        let (api, bytes, growth) = match &request {
            Request::InitProducerId { .. } if !is_known => (
                "InitProducerId",
                ENTRY_BYTES + (1 + ID_COPIES) * id.len(),
                Growth::New,
            ),
            Request::AddPartitions { partitions, .. } if partitions.iter().any(is_new) => (
                "AddPartitionsToTxn",
                MARKER_BYTES + weigh(partitions),
                Growth::Change,
            ),
            _ => ("", 0, Growth::Change),
        };
        let refusal = if self.unreadable.contains(id) {
            Some(ResponseError::CoordinatorNotAvailable)
        } else {
            self.charge.admit(api, bytes, growth).err().map(|_| NO_ROOM)
        };
        if let Some(error) = refusal {
            let replies = vec![(token, Err(error))];
            return Effects {
                replies,
                ..Effects::default()
            };
        }
        if !is_known {
            let id = TransactionalId::from(id);
            self.entries.insert(id.clone(), Entry::new(id, None));
        }
        self.on_event(id, now, |entry, step| entry.enqueue(token, request, step))
    }

    pub(crate) fn time_out(&mut self, id: &str, now: Now) -> Effects<Self> {
        self.on_event(id, now, |entry, step| entry.time_out(step))
    }

    /// Results of [`Action::SendMarkers`]; each partition is reported once.
    pub(crate) fn on_markers_written(
        &mut self,
        id: &str,
        partitions: &[TopicPartition],
        now: Now,
    ) -> Effects<Self> {
        self.on_event(id, now, |entry, step| {
            entry.on_markers_written(partitions, step)
        })
    }

    /// Notes which transactions the markers of `id` have ended, before they are reported as written.
    pub(crate) fn on_ended(
        &mut self,
        id: &str,
        producer_id: i64,
        ended: BTreeMap<TopicPartition, TxnOutcome>,
    ) {
        self.outcomes.remember(producer_id, &ended);
        if let Some(entry) = self.entries.get_mut(id) {
            entry.ended.extend(ended);
        }
    }

    pub(crate) fn marker_target(
        &self,
        partition: TopicPartition,
        producer_id: i64,
    ) -> MarkerTarget {
        self.outcomes.target(partition, producer_id)
    }

    /// Repeats markers for partitions that may have new leaders.
    pub(crate) fn on_leader_epochs(
        &mut self,
        epochs: &[(TopicPartition, LeaderEpoch)],
        now: Now,
    ) -> Effects<Self> {
        for (partition, leader_epoch) in epochs {
            self.outcomes.repeat_before(partition, *leader_epoch);
        }
        self.with_repeats(self.step(now))
    }

    /// Repeats the markers of those `open` transactions that have ended, and returns whether there are any.
    pub(crate) fn repeat_lost_markers(
        &mut self,
        producer_id: i64,
        open: &[(TopicPartition, TxnIdentity)],
        now: Now,
    ) -> (bool, Effects<Self>) {
        let mut is_any_lost = false;
        for (partition, identity) in open {
            is_any_lost |= self
                .outcomes
                .repeat_for(partition.clone(), producer_id, *identity);
        }
        (is_any_lost, self.with_repeats(self.step(now)))
    }

    /// The result of [`Action::RepeatMarker`].
    pub(crate) fn on_repeated(
        &mut self,
        partition: TopicPartition,
        producer_id: i64,
        now: Now,
    ) -> Effects<Self> {
        self.outcomes.on_repeated(partition, producer_id);
        self.with_repeats(self.step(now))
    }

    /// The effects of `step`, and the repeats that may be sent now.
    fn with_repeats(&mut self, mut step: Step) -> Effects<Self> {
        while let Some((producer_id, target)) = self.outcomes.next_repeat() {
            step.actions.push(Action::RepeatMarker {
                producer_id,
                coordinator_epoch: self.coordinator_epoch,
                target,
            });
        }
        effects(step)
    }

    /// The result of [`Action::AllocateProducerId`].
    pub(crate) fn on_producer_id(
        &mut self,
        id: &str,
        producer_id: Option<i64>,
        now: Now,
    ) -> Effects<Self> {
        self.on_event(id, now, |entry, step| {
            entry.on_producer_id(producer_id, step)
        })
    }

    /// Runs an operation that is one event for one id.
    fn on_event(
        &mut self,
        id: &str,
        now: Now,
        event: impl FnOnce(&mut Entry, &mut Step),
    ) -> Effects<Self> {
        let mut step = self.step(now);
        self.update(id, &mut step, event);
        effects(step)
    }

    fn step(&self, now: Now) -> Step {
        Step {
            config: self.config,
            coordinator_epoch: self.coordinator_epoch,
            feature_level: self.feature_level.load(Ordering::Relaxed),
            verification_period: self.verification.period(),
            now,
            replies: Vec::new(),
            appends: Vec::new(),
            actions: Vec::new(),
        }
    }

    /// Passes an event to an entry, advances the entry, and updates its timer.
    fn update(&mut self, id: &str, step: &mut Step, event: impl FnOnce(&mut Entry, &mut Step)) {
        let Some(entry) = self.entries.get_mut(id) else {
            return;
        };
        event(entry, step);
        entry.advance(step);
        let deadline_ms = entry.deadline_ms();
        if entry.is_vacant() || deadline_ms.unwrap_or(i64::MAX) < entry.timer_ms.unwrap_or(i64::MAX)
        {
            if let Some(old_ms) = std::mem::replace(&mut entry.timer_ms, deadline_ms) {
                self.timers.remove(&(old_ms, entry.id.clone()));
            }
            self.timers
                .extend(deadline_ms.map(|at_ms| (at_ms, entry.id.clone())));
        }
        if entry.is_vacant() {
            self.entries.remove(id);
        }
    }

    fn expire_ids(&mut self, step: &mut Step) {
        self.expire_at_ms = step.now.monotonic_ms + self.config.expiration_interval_ms;
        let tombstones: Vec<_> = self
            .entries
            .values_mut()
            .filter_map(|entry| entry.expire(step))
            .collect();
        if !tombstones.is_empty() {
            let expired = tombstones
                .iter()
                .filter_map(|record| self.metadata(&record.id));
            let producer_ids = expired.map(|metadata| metadata.producer.id).collect();
            self.outcomes.forget(&producer_ids);
            step.appends.push(Append {
                completion: None,
                transitions: tombstones,
                replies: Vec::new(),
            });
        }
    }
}

fn effects(step: Step) -> Effects<TransactionShard> {
    Effects {
        replies: step.replies,
        appends: step.appends,
        actions: step.actions,
        ..Effects::default()
    }
}

impl StateMachine for TransactionShard {
    type Record = TransactionRecord;
    type Append = Append;
    type Reply = Outcome;
    type Action = Action;

    const TOPIC: &'static str = TRANSACTION_STATE_TOPIC;
    const LOADS_UNTIL_COMMITTED: bool = true;
    const HAS_FIXED_PARTITIONS: bool = true;

    fn replay(&mut self, _offset: i64, record: TransactionRecord, _now: Now) {
        // Remove first: `insert` would keep the old key, which would be a second copy of the id.
        self.entries.remove(&record.id);
        self.unreadable.remove(&record.id);
        if record.is_unreadable {
            self.unreadable.insert(record.id);
        } else if let Some(metadata) = &record.metadata {
            // A completion that has replaced the producer id follows the markers of the previous one.
            let producer_id = metadata
                .previous_producer_id
                .unwrap_or(metadata.producer.id);
            self.outcomes.remember(producer_id, &record.ended);
            (self.entries).insert(record.id.clone(), Entry::new(record.id, record.metadata));
        }
    }

    fn charge(&mut self) -> Option<&mut Charge> {
        Some(&mut self.charge)
    }

    fn count(&self) -> Count {
        let mut count = Count::default();
        for (id, entry) in &self.entries {
            let open = (entry.metadata.iter().map(|it| &it.partitions)).find(|it| !it.is_empty());
            count.held += ENTRY_BYTES + id.len() + open.map_or(0, weigh);
            count.held += entry.first_offsets.bytes();
            // Reserve one marker per open transaction, because each may always have one in flight.
            count.copies += ID_COPIES * id.len() + open.map_or(0, |_| MARKER_BYTES);
        }
        count.held += self.outcomes.bytes();
        count
    }

    fn on_loaded(&mut self, now: Now) -> Effects<Self> {
        self.expire_at_ms = now.monotonic_ms + self.config.expiration_interval_ms;
        let mut step = self.step(now);
        for id in Vec::from_iter(self.entries.keys().cloned()) {
            self.update(&id, &mut step, Entry::on_committed);
        }
        self.outcomes.repeat_all();
        self.with_repeats(step)
    }

    fn next_deadline_ms(&self) -> Option<i64> {
        let timer_ms = self.timers.first().map_or(i64::MAX, |(at_ms, _)| *at_ms);
        (!self.entries.is_empty()).then_some(timer_ms.min(self.expire_at_ms))
    }

    fn on_time(&mut self, now: Now) -> Effects<Self> {
        let mut step = self.step(now);
        // Expiry comes first, so that no id has two appends in one step: the refusal of one would be mistaken for the
        // other's.
        if self.expire_at_ms <= now.monotonic_ms {
            self.expire_ids(&mut step);
        }
        // The due timers are taken out first, so that one which is set in this pass does not fire in it.
        let mut due = Vec::new();
        while self
            .timers
            .first()
            .is_some_and(|(at_ms, _)| *at_ms <= now.monotonic_ms)
            && let Some((_, id)) = self.timers.pop_first()
        {
            due.push(id);
        }
        for id in due {
            self.update(&id, &mut step, |entry, _| entry.timer_ms = None);
        }
        effects(step)
    }

    fn on_appended(
        &mut self,
        append: Append,
        result: Result<i64, ResponseError>,
        now: Now,
    ) -> Effects<Self> {
        let mut step = self.step(now);
        step.replies = append.replies;
        if let Err(error) = result {
            for (_, outcome) in &mut step.replies {
                *outcome = Err(coordinator_error(error));
            }
            if let Some(record) = append.completion {
                self.update(&record.id, &mut step, |entry, step| {
                    entry.ended = record.ended;
                    entry.on_completion_refused(step)
                });
            }
        }
        for record in append.transitions {
            self.update(&record.id, &mut step, |entry, step| match result {
                Ok(_) => {
                    entry.metadata = record.metadata;
                    entry.on_committed(step);
                }
                Err(_) => entry.on_failed(step),
            });
        }
        effects(step)
    }
}
