//! [`Coordinator`]: a shard for each partition of the topic that this broker leads.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::time::Duration;

use highwater_host::{clock, task};
use highwater_replication::cluster::{ClusterDelta, ClusterImage, PartitionImage};
use highwater_storage::BrokerId;
use highwater_wire::java::java_hash;
use kafka_protocol::ResponseError;
use parking_lot::{Mutex, RwLock};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use crate::budget::StateBudget;
use crate::log::CoordinatorLog;
use crate::shard::{Shard, Shared};
use crate::state_machine::StateMachine;
use crate::time::{Clock, LoadTimes};

/// The initial backoff before a partition is reloaded in the same leader epoch. It doubles while loading fails.
const FIRST_BACKOFF: Duration = Duration::from_millis(100);
const MAX_BACKOFF: Duration = Duration::from_secs(10);

/// The partition that a group or a transactional id belongs to: Java's `String.hashCode` without its sign, modulo the
/// number of partitions. Apache Kafka uses the same formula, so the groups and ids in its data directories stay in
/// their partitions.
pub fn partition_for(key: &str, partitions: i32) -> i32 {
    // `i32::MIN` has no absolute value and counts as 0, as in Kafka.
    java_hash(key).checked_abs().unwrap_or(0) % partitions.max(1)
}

/// The broker that leads the partition of a coordinator's `topic` that `key` belongs to, if there is one.
pub(crate) fn leader_for(image: &ClusterImage, topic: &str, key: &str) -> Option<BrokerId> {
    let topic = image.topic(topic)?;
    let partitions = i32::try_from(topic.partitions.len()).ok()?;
    topic.partition(partition_for(key, partitions))?.leader
}

/// Returns the takeover factor of each partition that `broker` leads: the multiple of the partition's state to reserve
/// in memory for a failover.
///
/// A broker's *share* is the number of partitions for which it is the preferred leader. When other brokers stop, it
/// takes over partitions that it follows, so memory is reserved for up to two more shares. A partition that it leads
/// beyond its share has already been taken over. Its factor is -1, because it uses up that reserve.
fn takeovers(image: &ClusterImage, topic: &str, broker: BrokerId) -> BTreeMap<i32, isize> {
    let is_preferred = |it: &PartitionImage| it.replicas.first() == Some(&broker);
    let partitions = image.topic(topic).into_iter().flat_map(|it| &it.partitions);
    let mut all = Vec::from_iter((0..).zip(partitions));
    let share = all.iter().filter(|(_, it)| is_preferred(it)).count();
    let hosted = all
        .iter()
        .filter(|(_, it)| it.replicas.contains(&broker))
        .count();
    let others = ((hosted - share + share / 2) / share.max(1)).min(2) as isize;
    all.retain(|(_, it)| it.leader == Some(broker));
    all.sort_by_key(|(_, it)| !is_preferred(it));
    let factors = std::iter::repeat_n(others, share).chain(std::iter::repeat(-1));
    all.iter().map(|(number, _)| *number).zip(factors).collect()
}

/// Serves the partitions of [`StateMachine::TOPIC`] that this broker leads.
pub struct Coordinator<S: StateMachine> {
    shared: Arc<Shared<S>>,
    tasks: Handle,
    partitions: AtomicI32,
    has_seen_topic: AtomicBool,
    /// The shards by partition; `None` after shutdown.
    shards: RwLock<Option<BTreeMap<i32, Arc<Shard<S>>>>>,
    /// One partition is read at a time, which bounds threads and buffers.
    reading: Semaphore,
    load_times: Mutex<LoadTimes>,
}

impl<S: StateMachine> Coordinator<S> {
    /// A coordinator that leads no partition yet. Must be called within a tokio runtime.
    ///
    /// `partitions` is the topic's partition count, or the count that it will be created with. `new_state` creates the
    /// empty state of a partition in a leader epoch. `perform` starts an action without blocking; no lock is held, so
    /// it may run operations on the shard.
    pub fn new(
        log: Arc<dyn CoordinatorLog<S>>,
        partitions: i32,
        new_state: impl Fn(i32, i32) -> S + Send + Sync + 'static,
        perform: impl Fn(&Arc<Shard<S>>, S::Action) + Send + Sync + 'static,
    ) -> Arc<Self> {
        Arc::new(Coordinator {
            shared: Arc::new(Shared {
                log,
                new_state: Box::new(new_state),
                perform: Box::new(perform),
                clock: Clock {
                    start: clock::now(),
                },
                budget: Default::default(),
                takeovers: Mutex::default(),
            }),
            tasks: Handle::current(),
            partitions: AtomicI32::new(partitions),
            has_seen_topic: AtomicBool::new(false),
            shards: RwLock::new(Some(BTreeMap::new())),
            reading: Semaphore::new(1),
            load_times: Mutex::default(),
        })
    }

    /// Charges shards that are loaded from now on to `budget`. Only the first call has an effect.
    pub fn set_budget(&self, budget: &StateBudget) {
        let mut own = budget.clone();
        own.account = budget.account.sibling();
        self.shared.budget.get_or_init(|| own);
    }

    /// How long partitions with records took to load.
    pub fn load_times(&self) -> LoadTimes {
        *self.load_times.lock()
    }

    /// Sets the topic's partition count, which determines the partition of each key.
    pub fn set_partitions(&self, partitions: i32) {
        self.partitions.store(partitions, Ordering::Relaxed);
    }

    pub fn partition_for(&self, key: &str) -> i32 {
        partition_for(key, self.partitions.load(Ordering::Relaxed))
    }

    pub fn shard_for(&self, key: &str) -> Result<Arc<Shard<S>>, ResponseError> {
        self.shard(self.partition_for(key))
    }

    /// The shard of a partition: NOT_COORDINATOR if it is led elsewhere, COORDINATOR_NOT_AVAILABLE after the shutdown.
    pub fn shard(&self, partition: i32) -> Result<Arc<Shard<S>>, ResponseError> {
        let shards = self.shards.read();
        let shards = shards
            .as_ref()
            .ok_or(ResponseError::CoordinatorNotAvailable)?;
        shards
            .get(&partition)
            .cloned()
            .ok_or(ResponseError::NotCoordinator)
    }

    /// All shards, loaded or not.
    pub fn shards(&self) -> Vec<Arc<Shard<S>>> {
        self.shards
            .read()
            .iter()
            .flat_map(BTreeMap::values)
            .cloned()
            .collect()
    }

    /// Calls `look` with the state of every shard. Fails while a shard is loading, and after shutdown.
    pub fn read_all(&self, mut look: impl FnMut(&S)) -> Result<(), ResponseError> {
        for shard in self.shards() {
            match shard.read(&mut look) {
                Ok(()) | Err(ResponseError::NotCoordinator) => {}
                Err(error) => return Err(error),
            }
        }
        if self.shards.read().is_none() {
            return Err(ResponseError::CoordinatorNotAvailable);
        }
        Ok(())
    }

    /// Loads the partitions that `local_broker` leads at startup.
    pub fn on_start(self: &Arc<Self>, image: &ClusterImage, local_broker: BrokerId) {
        let partitions = image
            .topic(S::TOPIC)
            .map_or(0, |topic| topic.partitions.len());
        *self.shared.takeovers.lock() = takeovers(image, S::TOPIC, local_broker);
        for partition in 0..partitions {
            self.follow(image, local_broker, partition as i32);
        }
    }

    /// Loads and unloads partitions after a metadata change. The replica manager must have applied the change first.
    pub fn on_metadata(
        self: &Arc<Self>,
        image: &ClusterImage,
        delta: &ClusterDelta,
        local_broker: BrokerId,
    ) {
        if delta
            .deleted_topics
            .iter()
            .any(|topic| &*topic.name == S::TOPIC)
        {
            self.has_seen_topic.store(false, Ordering::Relaxed);
            for shard in self.shards() {
                self.on_resigned(shard.partition());
            }
        }
        let topic = image.topic(S::TOPIC);
        let changed = topic.and_then(|topic| delta.changed_partitions.get(&topic.id));
        if changed.is_some() {
            *self.shared.takeovers.lock() = takeovers(image, S::TOPIC, local_broker);
        }
        for partition in changed.into_iter().flatten() {
            self.follow(image, local_broker, *partition);
        }
    }

    fn follow(self: &Arc<Self>, image: &ClusterImage, local_broker: BrokerId, partition: i32) {
        let Some(topic) = image.topic(S::TOPIC) else {
            return;
        };
        let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        if !(self.has_seen_topic.swap(true, Ordering::Relaxed) && S::HAS_FIXED_PARTITIONS) {
            self.set_partitions(partitions);
        }
        let led = topic
            .partition(partition)
            .filter(|state| state.leader == Some(local_broker));
        let Some(leader_epoch) = led.map(|state| state.leader_epoch.0) else {
            self.on_resigned(partition);
            return;
        };
        let before = self.partitions.load(Ordering::Relaxed);
        if partitions == before {
            self.on_elected(partition, leader_epoch);
        } else if !self
            .shard(partition)
            .is_ok_and(|shard| shard.leader_epoch() == leader_epoch)
        {
            tracing::error!(
                topic = S::TOPIC,
                partition,
                "not loading a coordinator's partition: the topic had {before} partitions and now has {partitions}; \
                 the partition count of this internal topic must not change"
            );
            self.on_resigned(partition);
        }
    }

    /// Loads a partition whose leader this broker has become. Loading runs in the background unless the log is empty.
    pub fn on_elected(self: &Arc<Self>, partition: i32, leader_epoch: i32) {
        let is_newer =
            |old: Option<&Arc<Shard<S>>>| old.is_none_or(|old| old.leader_epoch() < leader_epoch);
        let Some(shard) = self.replace_shard(partition, leader_epoch, is_newer) else {
            return;
        };
        let is_empty = self.shared.log.is_empty(partition);
        if is_empty {
            shard.activate(shard.new_state(), None);
        }
        // The caller may be a thread outside the runtime.
        self.tasks
            .spawn(task::boxed(self.clone().serve(shard, is_empty)));
    }

    /// Unloads a partition that this broker no longer leads. Parked requests fail, so their clients find the new
    /// leader.
    pub fn on_resigned(&self, partition: i32) {
        let shard = self
            .shards
            .write()
            .as_mut()
            .and_then(|shards| shards.remove(&partition));
        if let Some(shard) = shard {
            shard.unload();
        }
    }

    /// Answers all parked requests and refuses all later ones.
    pub fn shutdown(&self) {
        let shards = self.shards.write().take();
        for shard in shards.unwrap_or_default().into_values() {
            shard.unload();
        }
    }

    fn replace_shard(
        &self,
        partition: i32,
        leader_epoch: i32,
        may_replace: impl FnOnce(Option<&Arc<Shard<S>>>) -> bool,
    ) -> Option<Arc<Shard<S>>> {
        let mut guard = self.shards.write();
        let shards = guard
            .as_mut()
            .filter(|shards| may_replace(shards.get(&partition)))?;
        let shard = Shard::new(partition, leader_epoch, self.shared.clone());
        let old = shards.insert(partition, shard.clone());
        drop(guard);
        if let Some(old) = old {
            old.unload();
        }
        Some(shard)
    }

    /// Runs a partition's task for one leader epoch: loads the shard, drives it, and reloads it after a failure.
    async fn serve(mut self: Arc<Self>, mut shard: Arc<Shard<S>>, mut is_loaded: bool) {
        let (partition, leader_epoch) = (shard.partition(), shard.leader_epoch());
        let mut backoff = FIRST_BACKOFF;
        loop {
            if is_loaded || self.load(&shard).await {
                backoff = FIRST_BACKOFF;
                shard.drive().await;
            }
            // Hold only weak references during the backoff, so that the logs of a stopped broker can close.
            let (coordinator, ended) = (Arc::downgrade(&self), Arc::downgrade(&shard));
            drop((self, shard));
            tokio::time::sleep(backoff).await;
            backoff = MAX_BACKOFF.min(backoff * 2);
            let Some(coordinator) = coordinator.upgrade() else {
                return;
            };
            let is_same =
                |old: Option<&Arc<Shard<S>>>| old.map(Arc::as_ptr) == Some(ended.as_ptr());
            let Some(next) = coordinator.replace_shard(partition, leader_epoch, is_same) else {
                return;
            };
            (self, shard, is_loaded) = (coordinator, next, false);
        }
    }

    /// Loads the shard and returns whether that succeeded. A partition that cannot be read to its end is not served.
    async fn load(&self, shard: &Arc<Shard<S>>) -> bool {
        let (topic, partition) = (S::TOPIC, shard.partition());
        let loaded = self.try_load(shard).await;
        match loaded {
            Ok(()) => tracing::debug!(topic, partition, "loaded a coordinator's partition"),
            Err(
                ResponseError::NotCoordinator
                | ResponseError::NotLeaderOrFollower
                | ResponseError::FencedLeaderEpoch,
            ) => {
                tracing::debug!(
                    topic,
                    partition,
                    "this broker lost leadership of a coordinator's partition while loading it"
                );
            }
            Err(error) => {
                tracing::error!(topic, partition, %error, "a coordinator's partition cannot be loaded");
            }
        }
        loaded.inspect_err(|_| shard.unload()).is_ok()
    }

    async fn try_load(&self, shard: &Arc<Shard<S>>) -> Result<(), ResponseError> {
        let started = clock::now();
        // Leadership is checked before reading, because a follower's log may be truncated meanwhile.
        let mut commit = self
            .shared
            .log
            .commit_of_end(shard.partition(), shard.leader_epoch())?;
        let state = {
            let _turn = self.reading.acquire().await;
            let shard = shard.clone();
            let replayed = task::spawn_blocking(move || shard.replay()).await;
            replayed.unwrap_or(Err(ResponseError::UnknownServerError))?
        };
        // Checked again after reading: what was read is valid only if the leadership lasted.
        self.shared
            .log
            .commit_of_end(shard.partition(), shard.leader_epoch())?;
        if let Some(commit) = commit.take_if(|_| S::LOADS_UNTIL_COMMITTED) {
            tokio::select! {
                biased;
                () = shard.unloaded() => return Err(ResponseError::NotCoordinator),
                committed = commit => committed?,
            }
        }
        self.load_times.lock().record(started.elapsed());
        shard.activate(state, commit);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partition_is_that_of_java() {
        // "g1".hashCode() == 3242, "polygenelubricants".hashCode() == Integer.MIN_VALUE, as Java computes them.
        assert_eq!(partition_for("g1", 50), 3242 % 50);
        assert_eq!(partition_for("", 50), 0);
        // A negative one: "movers".hashCode() == -1068262958; Kafka 4.4.0 keeps that group in partition 8 of 50.
        assert_eq!(partition_for("movers", 50), 8);
        assert_eq!(partition_for("polygenelubricants", 50), 0);
        // Two UTF-16 units: 0xD83D * 31 + 0xDE00.
        assert_eq!(
            partition_for("\u{1F600}", 1_000_000),
            (0xD83D * 31 + 0xDE00) % 1_000_000
        );
    }

    /// The partitions have these replicas and leaders.
    fn takeovers_of_broker_1(partitions: &[(&[i32], i32)]) -> Vec<(i32, isize)> {
        use highwater_replication::cluster::records::{PartitionRecord, TopicRecord};
        let (name, topic_id) = ("t".to_owned(), uuid::Uuid::from_u128(7));
        let mut records = vec![TopicRecord { name, topic_id }.into()];
        records.extend(
            (0..)
                .zip(partitions)
                .map(|(partition_id, (replicas, leader))| {
                    let (replicas, isr) = (replicas.to_vec(), replicas.to_vec());
                    PartitionRecord {
                        topic_id,
                        partition_id,
                        replicas,
                        isr,
                        leader: *leader,
                        ..PartitionRecord::default()
                    }
                    .into()
                }),
        );
        let (image, _) = ClusterImage::empty("c").apply(&records, 1, 1).unwrap();
        Vec::from_iter(takeovers(&image, "t", BrokerId(1)))
    }

    #[test]
    fn a_brokers_own_share_keeps_room_for_a_takeover_and_the_rest_uses_it() {
        let led_by = |[first, second, third]: [i32; 3]| {
            takeovers_of_broker_1(&[
                (&[2, 3, 1], first),
                (&[1, 2, 3], second),
                (&[3, 1, 2], third),
            ])
        };
        assert_eq!(led_by([2, 1, 3]), [(1, 2)]);
        assert_eq!(led_by([1, 1, 1]), [(0, -1), (1, 2), (2, -1)]);
        // After a rolling restart, each broker may lead another's share.
        assert_eq!(led_by([3, 2, 1]), [(2, 2)]);
        assert_eq!(
            takeovers_of_broker_1(&[(&[1, 2], 1), (&[2, 1], 2), (&[2, 3], 2)]),
            [(0, 1)]
        );
        // A broker that leads all has nothing to take over.
        assert_eq!(
            takeovers_of_broker_1(&[(&[1, 2, 3], 1), (&[1, 3, 2], 1)]),
            [(0, 0), (1, 0)]
        );
    }
}
