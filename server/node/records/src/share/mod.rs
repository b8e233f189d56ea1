//! The share partitions that this broker leads, and the share sessions that fetch from them (KIP-932).
//!
//! A *share partition* is the delivery state of one share group in one partition. Its *window* is the range of offsets
//! from the first unfinished record to the last delivered one. The rules are in `highwater_coordinator::share`; this module adds the
//! log reads, the timers and the writes to the share coordinator. A share partition is loaded at its first fetch, and
//! leaves memory with its group's last session on this broker, or with the leadership.
//!
//! A share partition leaves memory with the last session because only a new load sees offsets that have been altered.
//! Its successor waits for its writes, because a load that overtook a write would deliver a record whose acceptance is
//! about to be confirmed.
//!
//! As in Apache Kafka, deliveries are not stored, because each fetch would then wait for a round of replication. The
//! drawback is that a new leader does not know the acquisition locks.
//!
//! # Invariants
//! - At most one share partition for each key serves requests. Its successor loads only after it has finished writing.
//! - A share partition has at most one write under way, and an acknowledgement is answered only when it is stored.
//! - Acquisitions are not stored, so a new leader delivers unacknowledged records again.
//!
//! # Example
//! Broker 1 leads `jobs-0` in epoch 3, and the group `workers` starts at offset 100. Member A acquires 100 to 109, and
//! B acquires 110 to 119. A accepts its records, and is answered when the share coordinator has stored the start
//! offset 110. Then broker 2 becomes the leader in epoch 4. Broker 1 closes its share partition, and broker 2 loads the
//! start offset 110 and delivers 110 to 119 again.

mod context;
mod dead_letters;
mod led;
mod load;
mod read;
mod settings;
mod storing;
mod stuck_letters;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use highwater_config::{Budget, DynamicConfig};
use highwater_coordinator::share::{
    Failure, Member, Persister, Sessions, SharePartitionKey, TopicIdPartition,
};
use highwater_diagnosis::groups::StuckLetters;
use highwater_host::memory::{Growth, Usage};
use highwater_peer::share::DeadLetterWriter;
use highwater_replication::cluster::{ClusterDelta, ClusterImage};
use highwater_replication::runtime::partition::Partition;
use kafka_protocol::ResponseError;
use parking_lot::Mutex;
use uuid::Uuid;

use self::context::Context;
pub use self::context::ShareStats;
pub(crate) use self::led::{LedPartition, Stored};
pub(crate) use self::read::{Delivery, Reading};
pub(crate) use self::settings::Settings;
use crate::part::RecordsPart;

/// The memory of a share partition without its window.
const PARTITION_BYTES: usize = 2048;
/// The error of a share partition that does not fit into memory. Java's consumer logs a warning and fetches again. With
/// any other error of a partition it throws, stays silent, or warns of a missing topic.
pub(crate) const NO_MEMORY: ResponseError = ResponseError::UnknownServerError;

/// The share sessions and share partitions of this broker, and the components that ShareFetch and ShareAcknowledge use.
pub struct SharePart {
    pub(crate) context: Arc<Context>,
    /// Never held while the lock of a share partition is taken.
    pub(crate) registry: Mutex<Registry>,
}

/// The share sessions and the share partitions in memory.
#[derive(Default)]
pub(crate) struct Registry {
    pub(crate) sessions: Sessions,
    /// A retired share partition stays here until it has ended or has a successor.
    partitions: BTreeMap<SharePartitionKey, Arc<LedPartition>>,
}

impl SharePart {
    /// Creates the state with no sessions and no share partitions. It spawns no task.
    pub fn new(
        records: Arc<RecordsPart>,
        config: Arc<DynamicConfig>,
        persister: Arc<dyn Persister>,
        dead_letters: DeadLetterWriter,
    ) -> Self {
        Self {
            context: Arc::new(Context::new(records, config, persister, dead_letters)),
            registry: Mutex::default(),
        }
    }

    pub fn stats(&self) -> ShareStats {
        let mut stats = *self.context.counts.lock();
        stats.sessions = self.registry.lock().sessions.count() as u64;
        for led in self.all() {
            led.with_state(|partition| {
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

    /// The share partitions whose dead letters have lately failed, and have not been written since.
    pub fn stuck_letters(&self) -> Vec<StuckLetters> {
        self.context.stuck_letters.report()
    }

    /// Ends the sessions that the connection has opened.
    pub fn on_connection_end(&self, connection_id: u64) {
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

    /// Closes the share partitions that this broker no longer leads, and all of them when share groups are turned off.
    /// The replicas must have their new roles already.
    pub fn on_metadata(&self, image: &ClusterImage, delta: &ClusterDelta) {
        if delta.features_changed && image.share_version() == 0 {
            self.registry.lock().sessions = Sessions::default();
            let cause = "Share groups have been turned off.";
            let failure = Failure::new(ResponseError::NotLeaderOrFollower, cause);
            self.all().iter().for_each(|led| led.close(&failure));
        } else if !delta.changed_partitions.is_empty() || !delta.deleted_topics.is_empty() {
            for led in self.all() {
                led.follow_leadership();
            }
        }
    }

    /// Ends the session of `member`, and releases the records that it has acquired.
    pub(crate) fn close_session(&self, member: &Member) {
        let partitions = self.registry.lock().close(member);
        self.release(member, &partitions);
    }

    /// Releases the records that `member` has acquired in each of `partitions`.
    fn release(&self, member: &Member, partitions: &[Arc<LedPartition>]) {
        let settings = self.context.settings(&member.group_id);
        for led in partitions {
            led.release_all(&member.member_id, &settings);
        }
    }

    /// The memory of sessions, share partitions and the state of their in-flight records.
    fn bytes(&self, registry: &Registry) -> usize {
        let partitions = registry.partitions.len() * PARTITION_BYTES;
        registry.sessions.bytes() + partitions + self.context.window_bytes.load(Relaxed)
    }

    /// Whether that exceeds `share.sessions.max.bytes`, or the node is short of memory.
    pub(crate) fn is_full(&self, registry: &Registry) -> bool {
        let memory = &self.context.records.memory;
        self.bytes(registry) > self.context.max_bytes || !memory.has_room(0, Growth::Addition)
    }

    /// How much of `share.sessions.max.bytes` is in use.
    pub fn usage(&self) -> Usage {
        Usage {
            budget: Budget::SHARE_SESSIONS.key,
            used: self.bytes(&self.registry.lock()),
            limit: Some(self.context.max_bytes),
        }
    }

    /// The error message for a ShareFetch that is refused for lack of memory, with the setting to raise and the
    /// `cause`.
    pub(crate) fn refusal(&self, cause: &str) -> String {
        if !self.context.records.memory.has_room(0, Growth::Addition) {
            return format!("ShareFetch is refused because the node is short of memory: {cause}.");
        }
        let (key, limit) = (Budget::SHARE_SESSIONS.key, self.context.max_bytes);
        format!("ShareFetch is refused by {key}={limit}: {cause}.")
    }

    /// The most share sessions that this broker may have, by its current configuration.
    pub(crate) fn max_sessions(&self) -> usize {
        self.context.config.current().share.partitions.max_sessions
    }

    /// The share partition of the member's group for the partition `id`, if it is in memory and still takes requests.
    pub(crate) fn find(&self, member: &Member, id: TopicIdPartition) -> Option<Arc<LedPartition>> {
        let registry = self.registry.lock();
        let found = registry.partitions.get(&key(member, id));
        found.filter(|led| !led.is_retired()).cloned()
    }

    /// The share partition of the member's group for `partition`, which this broker leads. If it is not in memory, it
    /// is created and starts to load. That fails if the group has no session here any more, or memory is short.
    pub(crate) fn find_or_load(
        self: &Arc<Self>,
        member: &Member,
        id: TopicIdPartition,
        partition: Arc<Partition>,
    ) -> Result<Arc<LedPartition>, Failure> {
        let key = key(member, id);
        let mut registry = self.registry.lock();
        if let Some(led) = registry
            .partitions
            .get(&key)
            .filter(|led| !led.is_retired())
        {
            return Ok(Arc::clone(led));
        }
        // Without a session of the group, nothing would ever retire the share partition.
        if !registry.sessions.has_group(&member.group_id) {
            let cause = "The share session has ended.";
            return Err(Failure::new(ResponseError::NotLeaderOrFollower, cause));
        }
        self.context.records.memory.note(PARTITION_BYTES);
        if self.is_full(&registry) {
            let cause = self.refusal("the broker has no memory for another share partition");
            return Err(Failure::new(NO_MEMORY, cause));
        }
        // A strong reference would be a cycle, since the registry holds the share partition.
        let part = Arc::downgrade(self);
        let on_end = Box::new(move |led: &LedPartition| {
            if let Some(part) = part.upgrade() {
                part.registry.lock().remove(led);
            }
        });
        let context = Arc::clone(&self.context);
        let led = Arc::new(LedPartition::new(context, key.clone(), partition, on_end));
        let predecessor = registry.partitions.insert(key, Arc::clone(&led));
        drop(registry);
        load::start(Arc::clone(&led), predecessor);
        Ok(led)
    }

    /// A copy of the list of share partitions, so that they can be locked without holding the registry.
    fn all(&self) -> Vec<Arc<LedPartition>> {
        self.registry.lock().partitions.values().cloned().collect()
    }
}

impl Registry {
    /// Ends the session of `member`, and returns its group's share partitions, in which it may hold records. They are
    /// retired if that was the group's last session: an operator may then alter the group's offsets, which only a new
    /// load would see.
    fn close(&mut self, member: &Member) -> Vec<Arc<LedPartition>> {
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

    /// Removes `led`, unless a successor has taken its place.
    fn remove(&mut self, led: &LedPartition) {
        let latest = self.partitions.get(&led.key);
        if latest.is_some_and(|latest| std::ptr::eq(&**latest, led)) {
            self.partitions.remove(&led.key);
        }
    }
}

/// The key of the share partition that the group of `member` has in a partition.
fn key(member: &Member, (topic_id, partition): TopicIdPartition) -> SharePartitionKey {
    SharePartitionKey {
        group_id: Arc::clone(&member.group_id),
        topic_id,
        partition,
    }
}
