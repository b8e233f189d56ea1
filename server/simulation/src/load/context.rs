//! What all clients share: the topics, the history, and the switch for quiet times.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use highwater_storage::TopicId;
use parking_lot::Mutex;
use simulation_machine::now_ms;
use tokio::sync::watch;

use super::member::GROUP;
use super::topics::{OFFSETS_TOPIC, Partition, PartitionId, TRANSACTIONS_TOPIC, Topic};
use crate::exposure::Exposure;
use crate::history::{
    ClusterHistory, GroupHistory, MayHaveLost, PartitionHistory, TransactionHistory,
};
use crate::plan::Plan;
use crate::settings::{OFFSETS_PARTITIONS, runs_defaults};
use crate::story;
use crate::verdict::Verdict;

pub(super) struct Context {
    pub(super) brokers: Vec<i32>,
    pub(super) topics: Vec<Arc<Topic>>,
    /// Whether the members of the group speak the consumer protocol, beside the classic one.
    pub(super) has_consumer_protocol: bool,
    /// Whether they are the threads of a Kafka Streams application instead.
    pub(super) has_streams_group: bool,
    /// Faults last longer with the shipped time-outs, so the clients are slower by this factor.
    pub(super) slowness: u64,
    pub(super) exposure: Exposure,
    pub(super) cluster: Mutex<ClusterHistory>,
    pub(super) group: Mutex<GroupHistory>,
    pub(super) transactions: Mutex<TransactionHistory>,
    partitions: Mutex<BTreeMap<PartitionId, PartitionHistory>>,
    /// When a partition was last judged.
    judged_ms: AtomicU64,
    next_unique: AtomicU64,
    is_paused: watch::Sender<bool>,
}

impl Context {
    pub(super) fn new(plan: &Plan, topics: Vec<Arc<Topic>>, exposure: Exposure) -> Self {
        Context {
            brokers: plan.brokers().collect(),
            topics,
            has_consumer_protocol: plan.has_consumer_protocol(),
            has_streams_group: plan.has_streams_group(),
            slowness: if runs_defaults(plan.seed) { 2 } else { 1 },
            exposure,
            cluster: Mutex::default(),
            group: Mutex::default(),
            transactions: Mutex::default(),
            partitions: Mutex::default(),
            judged_ms: AtomicU64::new(0),
            next_unique: AtomicU64::new(1),
            is_paused: watch::Sender::new(false),
        }
    }

    pub(super) fn topic(&self, name: &str) -> Option<&Arc<Topic>> {
        self.topics.iter().find(|topic| topic.name == name)
    }

    pub(super) fn unique(&self) -> u64 {
        self.next_unique.fetch_add(1, Ordering::Relaxed)
    }

    pub(super) fn is_paused(&self) -> bool {
        *self.is_paused.borrow()
    }

    pub(super) fn set_paused(&self, is_paused: bool) {
        self.is_paused.send_replace(is_paused);
    }

    /// Waits between two operations, and through quiet times.
    pub(super) async fn idle(&self, ms: u64) {
        tokio::time::sleep(Duration::from_millis(ms)).await;
        let mut is_paused = self.is_paused.subscribe();
        is_paused
            .wait_for(|is_paused| !is_paused)
            .await
            .expect("the sender is in self");
    }

    pub(super) fn history<T>(
        &self,
        partition: &Partition,
        access: impl FnOnce(&mut PartitionHistory) -> T,
    ) -> T {
        let mut partitions = self.partitions.lock();
        access(
            partitions
                .entry(partition.id())
                .or_insert_with(|| PartitionHistory::new(partition.topic.cleanup)),
        )
    }

    pub(super) fn judge(
        &self,
        partition: &Partition,
        check: impl FnOnce(&mut PartitionHistory, MayHaveLost<'_>) -> Verdict,
    ) {
        self.note_data_loss();
        let lost = |since_ms| self.may_have_lost(partition, since_ms);
        let topic = TopicId(partition.topic_id);
        let restores = (self.exposure).restores(topic, partition.index, |it| it.clone());
        enforce(
            partition,
            self.history(partition, |history| {
                history.on_restores(restores);
                check(history, &lost)
            }),
        );
    }

    fn note_data_loss(&self) {
        // A node can lose data and catch up between two answers.
        let since_ms = self.judged_ms.swap(now_ms(), Ordering::Relaxed);
        for broker in self.exposure.damaged_since(since_ms) {
            self.partitions
                .lock()
                .values_mut()
                .for_each(|history| history.on_data_loss(broker));
        }
    }

    pub(super) fn judge_group(
        &self,
        check: impl FnOnce(&mut GroupHistory, MayHaveLost<'_>) -> Verdict,
    ) {
        let lost = |since_ms| self.may_have_lost_group(GROUP, since_ms);
        let verdict = check(&mut self.group.lock(), &lost);
        enforce("group", verdict);
    }

    pub(super) fn may_have_lost(&self, partition: &Partition, since_ms: u64) -> bool {
        let topic = TopicId(partition.topic_id);
        self.exposure
            .may_have_lost(topic, partition.index, since_ms)
    }

    /// Whether the partition of `__consumer_offsets` that has the group may have lost records.
    pub(super) fn may_have_lost_group(&self, group: &str, since_ms: u64) -> bool {
        let is_own = |index| index == partition_for(group, OFFSETS_PARTITIONS);
        self.exposure
            .may_have_lost_in(OFFSETS_TOPIC, is_own, since_ms)
    }

    /// A coordinator that has lost an epoch or a decision also harms later transactions, so this excuse does not end.
    pub(super) fn may_have_lost_transactions(&self) -> bool {
        self.exposure
            .may_have_lost_in(TRANSACTIONS_TOPIC, |_| true, 0)
    }

    /// Judges what a coordinator of transactions has said.
    pub(super) fn judge_transactions(
        &self,
        subject: impl Display,
        check: impl FnOnce(&mut TransactionHistory) -> Verdict,
    ) {
        if !self.may_have_lost_transactions() {
            let verdict = check(&mut self.transactions.lock());
            enforce(subject, verdict);
        }
    }
}

/// The partition of a coordinator's topic that has `key`.
pub(super) fn partition_for(key: &str, partitions: i32) -> i32 {
    let java_hash = |hash: i32, byte| hash.wrapping_mul(31).wrapping_add(i32::from(byte));
    key.bytes().fold(0, java_hash).checked_abs().unwrap_or(0) % partitions
}

/// Ends the seed if the verdict is a violation.
pub(super) fn enforce(subject: impl Display, verdict: Verdict) {
    if let Err(violation) = verdict {
        story::fail(
            violation.invariant,
            format_args!("{subject}: {}", violation.message),
        );
    }
}
