//! The share partitions that this broker leads and the share sessions that fetch from them (KIP-932).
//!
//! The rules are in `highwater_share`. A share partition is loaded at its first fetch. It leaves memory with its group's
//! last session on this broker, or with the leadership.

mod dead_letters;
mod led;
mod load;
mod read;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use highwater_config::share::OffsetReset;
use highwater_config::{Budget, DynamicConfig};
use highwater_host::{clock, process_memory};
use highwater_peer::share::DeadLetterWriter;
use highwater_replication::cluster::{ClusterDelta, ClusterImage};
use highwater_replication::runtime::partition::Partition;
use highwater_replication::runtime::read::ReadIsolation;
use highwater_share::{
    Failure, Limits, Member, Persister, Sessions, SharePartitionKey, Tally, TopicIdPartition,
};
use kafka_protocol::ResponseError;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use uuid::Uuid;

pub(crate) use self::led::{Led, Stored};
pub(crate) use self::read::{Delivery, Reading};
use crate::part::RecordsPart;

/// The memory of a share partition without its window.
const PARTITION_BYTES: usize = 2048;

/// For ShareFetch and ShareAcknowledge.
pub struct SharePart {
    pub(crate) records: Arc<RecordsPart>,
    config: Arc<DynamicConfig>,
    persister: Arc<dyn Persister>,
    dead_letters: DeadLetterWriter,
    /// The zero of the locks' clock.
    began: Instant,
    /// Never held while the lock of a share partition is taken.
    pub(crate) registry: Mutex<Registry>,
    counts: Mutex<ShareStats>,
    /// `share.sessions.max.bytes`. The sessions may have half of it.
    pub(crate) max_bytes: usize,
    /// Of all share partitions.
    window_bytes: Arc<AtomicUsize>,
    /// For the records that are copied into dead letters, in KiB.
    copies: Semaphore,
}

#[derive(Default)]
pub(crate) struct Registry {
    pub(crate) sessions: Sessions,
    /// One that is retired stays until it has ended or has a successor.
    partitions: BTreeMap<SharePartitionKey, Arc<Led>>,
}

/// For the metrics. The counts of records only grow.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct ShareStats {
    /// What has happened to records.
    pub records: Tally,
    /// Dead letters that their topics have committed.
    pub dead_letters_written: u64,
    /// Records that were archived without their dead letters.
    pub dead_letters_lost: u64,
    /// Records that wait for their dead letters now.
    pub dead_letters_waiting: u64,
    /// Open share sessions.
    pub sessions: u64,
    /// Share partitions in memory.
    pub share_partitions: u64,
    /// The sizes of their windows.
    pub records_in_window: u64,
}

/// The settings of one group, as of now.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    pub(crate) limits: Limits,
    isolation: ReadIsolation,
    offset_reset: OffsetReset,
    dead_letter_topic: Option<String>,
    copies_dead_letters: bool,
}

impl SharePart {
    /// Without sessions, and so without tasks.
    pub fn new(
        records: Arc<RecordsPart>,
        config: Arc<DynamicConfig>,
        persister: Arc<dyn Persister>,
        dead_letters: DeadLetterWriter,
    ) -> Self {
        let max_bytes = (config.static_config()).budget(Budget::SHARE_SESSIONS, process_memory());
        Self {
            max_bytes,
            window_bytes: Arc::default(),
            copies: Semaphore::new(dead_letters::copies_kib(max_bytes) as usize),
            records,
            config,
            persister,
            dead_letters,
            began: clock::now(),
            registry: Mutex::default(),
            counts: Mutex::default(),
        }
    }

    /// The counts, and the state as of now.
    pub fn stats(&self) -> ShareStats {
        let mut stats = *self.counts.lock();
        stats.sessions = self.registry.lock().sessions.count() as u64;
        for led in self.all() {
            led.look(|partition| {
                stats.share_partitions += 1;
                let window = partition.window_len().unsigned_abs();
                stats.records_in_window = stats.records_in_window.saturating_add(window);
                let waiting = partition.given_up().map(|given_up| given_up.count());
                stats.dead_letters_waiting =
                    waiting.fold(stats.dead_letters_waiting, u64::saturating_add);
            });
        }
        stats
    }

    /// Ends the sessions that the connection has opened.
    pub fn on_connection_end(self: &Arc<Self>, connection_id: u64) {
        let mut registry = self.registry.lock();
        let members = registry.sessions.of_connection(connection_id);
        let closed: Vec<_> = members
            .iter()
            .map(|member| registry.close(member))
            .collect();
        drop(registry);
        for (member, partitions) in members.iter().zip(closed) {
            self.release(member, &partitions);
        }
    }

    /// Drops the share partitions that this broker no longer leads, and all when share groups are turned off. The
    /// replicas have their new roles already.
    pub fn on_metadata(&self, image: &ClusterImage, delta: &ClusterDelta) {
        if delta.features_changed && image.share_version() == 0 {
            self.registry.lock().sessions = Sessions::default();
            let cause = "Share groups have been turned off.";
            let failure = Failure::new(ResponseError::NotLeaderOrFollower, cause);
            self.all().iter().for_each(|led| led.close(self, &failure));
        } else if !delta.changed_partitions.is_empty() || !delta.deleted_topics.is_empty() {
            for led in self.all() {
                led.follow_leadership(self);
            }
        }
    }

    /// Ends a member's session, and releases what it holds.
    pub(crate) fn close_session(self: &Arc<Self>, member: &Member) {
        let partitions = self.registry.lock().close(member);
        self.release(member, &partitions);
    }

    fn release(self: &Arc<Self>, member: &Member, partitions: &[Arc<Led>]) {
        let settings = self.settings(&member.group_id);
        for led in partitions {
            led.release_all(self, &member.member_id, &settings);
        }
    }

    pub(crate) fn is_full(&self, registry: &Registry) -> bool {
        let partitions = registry.partitions.len() * PARTITION_BYTES;
        registry.sessions.bytes() + partitions + self.window_bytes.load(Relaxed) > self.max_bytes
    }

    pub(crate) fn refusal(&self, cause: &str) -> String {
        let (key, limit) = (Budget::SHARE_SESSIONS.key, self.max_bytes);
        format!("ShareFetch is refused by {key}={limit}: {cause}.")
    }

    pub(crate) fn max_sessions(&self) -> usize {
        self.config.share().partitions.max_sessions
    }

    pub(crate) fn settings(&self, group_id: &str) -> Settings {
        let image = self.records.controller.publisher().peek();
        let group = (self.config.share().partitions).of_group(image.group_settings(group_id));
        let dead_letter_topic = (group.dead_letter_topic).filter(|_| image.share_version() >= 2);
        Settings {
            limits: Limits {
                lock_duration_ms: group.lock_duration_ms.into(),
                delivery_count_limit: group.delivery_count_limit,
                max_record_locks: group.max_record_locks.into(),
                is_renew_enabled: group.is_renew_enabled,
                has_dead_letters: dead_letter_topic.is_some(),
            },
            isolation: if group.is_read_committed {
                ReadIsolation::LastStable
            } else {
                ReadIsolation::HighWatermark
            },
            offset_reset: group.offset_reset,
            dead_letter_topic,
            copies_dead_letters: group.copies_dead_letters,
        }
    }

    /// The member's share partition, if it is in memory.
    pub(crate) fn find(&self, member: &Member, id: TopicIdPartition) -> Option<Arc<Led>> {
        let registry = self.registry.lock();
        let found = registry.partitions.get(&key(member, id));
        found.filter(|led| !led.is_retired()).cloned()
    }

    /// The member's share partition of `partition`, which this broker leads. One that is not in memory begins to load.
    pub(crate) fn find_or_load(
        self: &Arc<Self>,
        member: &Member,
        id: TopicIdPartition,
        partition: Arc<Partition>,
    ) -> Result<Arc<Led>, Failure> {
        let key = key(member, id);
        let mut registry = self.registry.lock();
        if let Some(led) = registry
            .partitions
            .get(&key)
            .filter(|led| !led.is_retired())
        {
            return Ok(Arc::clone(led));
        }
        // Nothing would retire it.
        if !registry.sessions.has_group(&member.group_id) {
            let cause = "The share session has ended.";
            return Err(Failure::new(ResponseError::NotLeaderOrFollower, cause));
        }
        if self.is_full(&registry) {
            let cause = self.refusal("the broker has no memory for another share partition");
            return Err(Failure::new(ResponseError::UnknownServerError, cause));
        }
        let led = Arc::new(Led::new(key.clone(), partition, &self.window_bytes));
        let predecessor = registry.partitions.insert(key, Arc::clone(&led));
        drop(registry);
        load::start(Arc::clone(self), Arc::clone(&led), predecessor);
        Ok(led)
    }

    fn all(&self) -> Vec<Arc<Led>> {
        self.registry.lock().partitions.values().cloned().collect()
    }

    /// Whether `led` is the latest share partition of its key.
    fn is_latest(&self, led: &Led) -> bool {
        self.registry.lock().is_latest(led)
    }

    fn now_ms(&self) -> i64 {
        i64::try_from((clock::now() - self.began).as_millis()).unwrap_or(i64::MAX)
    }
}

impl Registry {
    /// Ends a session, and returns the share partitions in which its member may hold records. They are retired if it
    /// was the group's last: an operator may then alter the group's offsets, which only a new load would see.
    fn close(&mut self, member: &Member) -> Vec<Arc<Led>> {
        self.sessions.close(member);
        let from = self
            .partitions
            .range(key(member, (Uuid::nil(), i32::MIN))..);
        let of_group = from.take_while(|(key, _)| key.group_id == member.group_id);
        let partitions: Vec<_> = of_group.map(|(_, led)| Arc::clone(led)).collect();
        if !self.sessions.has_group(&member.group_id) {
            partitions.iter().for_each(|led| led.retire());
        }
        partitions
    }

    fn is_latest(&self, led: &Led) -> bool {
        let latest = self.partitions.get(&led.key);
        latest.is_some_and(|latest| std::ptr::eq(&**latest, led))
    }
}

fn key(member: &Member, (topic_id, partition): TopicIdPartition) -> SharePartitionKey {
    SharePartitionKey {
        group_id: Arc::clone(&member.group_id),
        topic_id,
        partition,
    }
}
