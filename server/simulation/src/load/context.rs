//! What all clients share: the topics, the history, and the switch for quiet times.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use simulation_machine::now_ms;
use tokio::sync::watch;

use super::topics::{OFFSETS_TOPIC, Partition, PartitionId, TRANSACTIONS_TOPIC, Topic};
use crate::exposure::Exposure;
use crate::history::{
    ClusterHistory, GroupHistory, MayHaveLost, PartitionHistory, TransactionHistory,
};
use crate::plan::Plan;
use crate::story;
use crate::verdict::Verdict;

pub(super) struct Context {
    pub(super) brokers: Vec<i32>,
    pub(super) topics: Vec<Arc<Topic>>,
    /// Whether the members of the group speak the consumer protocol, beside the classic one.
    pub(super) has_consumer_protocol: bool,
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
        let lost = |since_ms| self.exposure.may_have_lost(partition.topic.name, since_ms);
        enforce(
            partition,
            self.history(partition, |history| check(history, &lost)),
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
        let lost = |since_ms| self.exposure.may_have_lost(OFFSETS_TOPIC, since_ms);
        let verdict = check(&mut self.group.lock(), &lost);
        enforce("group", verdict);
    }

    /// A lost marker or epoch also harms later transactions, so this excuse does not end.
    pub(super) fn may_have_lost_transactions(&self) -> bool {
        let topics = self.topics.iter().filter(|topic| topic.is_transactional);
        topics
            .map(|topic| topic.name)
            .chain([OFFSETS_TOPIC, TRANSACTIONS_TOPIC])
            .any(|name| self.exposure.may_have_lost(name, 0))
    }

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

/// Ends the seed if the verdict is a violation.
pub(super) fn enforce(subject: impl Display, verdict: Verdict) {
    if let Err(violation) = verdict {
        story::fail(
            violation.invariant,
            format_args!("{subject}: {}", violation.message),
        );
    }
}
