//! The partitions of one fetcher, and which of them have changed since its last fetch, so that
//! building a fetch costs only what has changed.
//!
//! The thread that applies metadata adds and removes partitions while the fetcher's task works on
//! them, so everything is behind one lock.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::{replace, take};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use highwater_storage::LeaderEpoch;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::session::{Change, Key, Wanted};
use crate::runtime::condition::Obstacle;
use crate::runtime::leader_endpoint::{FetchPartition, TopicIdPartition};
use crate::runtime::partition::Partition;
use crate::state::follower::FollowerState;

/// How often a fetcher looks whether it is the turn of a partition that the throttle holds back, in
/// ms.
pub(super) const THROTTLE_CHECK_MS: i64 = 200;

/// One stay of a partition with a fetcher: from being added until it is removed or added again.
/// Updates that name an earlier stay have no effect.
#[derive(Debug)]
pub(super) struct Followed {
    pub(super) partition: Arc<Partition>,
    pub(super) leader_epoch: LeaderEpoch,
    /// When it was added, by the context's clock.
    pub(super) since_ms: i64,
    /// Notified when the partition has changed other than by a fetch, as by a flush or new
    /// settings, and when it is removed.
    pub(super) woken: Arc<Notify>,
    /// The last append has failed for lack of space, descriptors or memory. Until one succeeds, the
    /// fetches [tell the leader so](highwater_storage::tags::ROOM_TAG).
    pub(super) is_blocked: AtomicBool,
    /// No answer has been carried out since the last error.
    is_set_back: AtomicBool,
    /// The leader has named an offset to flush, and so will read how far this replica has synced.
    pub(super) has_named_flush: AtomicBool,
}

impl Followed {
    pub(super) fn on_answered(&self) {
        self.is_set_back.store(false, Ordering::Relaxed);
    }

    /// Whether the next fetch has to wait for a flush that is owed. A leader that does not read the
    /// synced offset takes a fetch for an acknowledgement of all, which `flush.messages` forbids.
    pub(super) fn has_to_flush_first(&self) -> bool {
        !self.has_named_flush.load(Ordering::Relaxed)
            && self.partition.log().config().has_flush_messages()
    }

    /// Notes that the log has taken a change, so that it no longer counts as blocked.
    pub(super) fn on_log_written(&self) {
        self.is_blocked.store(false, Ordering::Relaxed);
    }
}

/// The limits that apply to all partitions of a fetch.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Limits {
    /// `replica.fetch.max.bytes`.
    pub(super) max_bytes: i32,
    /// Whether throttled partitions have to wait.
    pub(super) is_throttle_exceeded: bool,
}

/// The partitions of one fetcher.
#[derive(Debug, Default)]
pub(super) struct FollowedPartitions {
    inner: Mutex<Inner>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct Inner {
    entries: BTreeMap<Key, Entry>,
    /// The partitions that were added and have no fetch position yet.
    new: BTreeSet<Key>,
    /// The partitions whose entry in the next fetch may differ from the last one.
    changed: BTreeSet<Key>,
    /// The partitions that are fetched only while the throttle is not exceeded, or in their turn.
    throttled: BTreeSet<Key>,
    /// When those were last looked at, in ms.
    throttled_checked_ms: i64,
    /// The highest [rank](Wanted::rank) so far.
    last_rank: u64,
    /// When back-offs end, in ms.
    back_offs: BTreeSet<(i64, Key)>,
    /// The limits of the last fetch.
    limits: Limits,
    /// Whether a slow step, a flush, or the storing of a log start has ended since the last fetch.
    has_returned: bool,
    has_ended: bool,
    /// Why the last fetch has failed as a whole.
    failure: Option<String>,
}

#[derive(Debug)]
struct Entry {
    followed: Arc<Followed>,
    /// `None` until the fetcher has looked at the log.
    state: Option<FollowerState>,
    is_in_slow_step: bool,
    /// See [`Wanted::is_joining`].
    is_joining: bool,
    /// See [`Wanted::rank`].
    rank: u64,
    /// The log start offset when the last fetch was built.
    log_start_offset: i64,
    /// The synced offset then, if a flush was owed.
    synced_offset: Option<i64>,
    /// The last error.
    setback: Option<Box<Obstacle>>,
}

impl FollowedPartitions {
    /// Adds a partition, or starts it over if it is there. Returns false when the fetcher has
    /// ended: the caller has to start another one.
    pub(super) fn add(
        &self,
        partition: Arc<Partition>,
        leader_epoch: LeaderEpoch,
        now_ms: i64,
    ) -> bool {
        {
            let mut inner = self.inner.lock();
            if inner.has_ended {
                return false;
            }
            inner.insert(partition, leader_epoch, now_ms);
        }
        self.changed.notify_one();
        true
    }

    /// Resets all partitions as if just added, so that their fetch positions are taken from their
    /// logs again. For a fetcher that restarts after a panic, and has lost its fetch session and
    /// its unfinished work.
    pub(super) fn begin_anew(&self, now_ms: i64) {
        let mut inner = self.inner.lock();
        for entry in take(&mut inner.entries).into_values() {
            let followed = &entry.followed;
            let partition = Arc::clone(&followed.partition);
            inner.insert(partition, followed.leader_epoch, now_ms);
        }
    }

    /// Removes a partition. An answer for it that is still on its way will be dropped.
    pub(super) fn remove(&self, key: &Key) {
        self.inner.lock().remove(key);
        self.changed.notify_one();
    }

    /// Removes the partition of `stale`, which cannot be followed. Does nothing if the partition
    /// has been added again since that handle was made, as for a new leader epoch.
    pub(super) fn remove_stale(&self, stale: &Followed) {
        let mut inner = self.inner.lock();
        if inner.entry(stale).is_some() {
            inner.remove(&key_of(&stale.partition));
        }
    }

    /// Marks the fetcher as ended if it has no partitions, and returns whether it has ended.
    /// Nothing can be added afterwards.
    pub(super) fn end_if_empty(&self) -> bool {
        let mut inner = self.inner.lock();
        inner.has_ended |= inner.entries.is_empty();
        inner.has_ended
    }

    pub(super) fn count(&self) -> usize {
        self.inner.lock().entries.len()
    }

    /// Whether `followed` is still current: its partition was neither removed nor added again.
    pub(super) fn has(&self, followed: &Followed) -> bool {
        self.inner.lock().entry(followed).is_some()
    }

    /// The partition with this topic id and index, and its follower state. `None` if a fetch answer
    /// for it must be dropped: it is not followed, has no fetch position yet, or is still busy with
    /// a slow step (a truncation or a look-up at the leader, for example).
    pub(super) fn get(&self, key: &Key) -> Option<(Arc<Followed>, FollowerState)> {
        let inner = self.inner.lock();
        let entry = inner
            .entries
            .get(key)
            .filter(|entry| !entry.is_in_slow_step)?;
        Some((Arc::clone(&entry.followed), entry.state.clone()?))
    }

    /// The partitions that were added since the last call. Each is to be [started](Self::start) or removed.
    pub(super) fn take_new_ones(&self) -> Vec<Arc<Followed>> {
        let mut inner = self.inner.lock();
        let keys = take(&mut inner.new);
        let entries = keys.iter().filter_map(|key| inner.entries.get(key));
        entries.map(|entry| Arc::clone(&entry.followed)).collect()
    }

    /// Gives a newly added partition its first fetch position.
    pub(super) fn start(&self, followed: &Followed, state: FollowerState) {
        let mut inner = self.inner.lock();
        inner.change(followed, |entry| entry.state = Some(state));
    }

    /// Applies `change` to a partition's follower state, and schedules the end of a back-off that
    /// it sets. Does nothing if `followed` is no longer current.
    pub(super) fn update(&self, followed: &Followed, change: impl FnOnce(&mut FollowerState)) {
        let mut inner = self.inner.lock();
        let backed_off = inner.change(followed, |entry| {
            let state = entry.state.as_mut()?;
            change(state);
            state.backed_off_until_ms()
        });
        if let Some(until_ms) = backed_off.flatten() {
            let key = key_of(&followed.partition);
            inner.back_offs.insert((until_ms, key));
        }
    }

    /// Puts a partition for which the leader has sent records behind all others.
    pub(super) fn on_served(&self, followed: &Followed) {
        let mut inner = self.inner.lock();
        inner.last_rank += 1;
        let rank = inner.last_rank;
        inner.change(followed, |entry| entry.rank = rank);
    }

    /// Marks a partition as changed, so that the next fetch reads its log and settings again.
    /// Returns whether it is still followed.
    pub(super) fn on_woken(&self, followed: &Followed) -> bool {
        let is_followed = {
            let mut inner = self.inner.lock();
            let is_followed = inner.change(followed, |_| ()).is_some();
            // A DeleteRecords may be waiting for the log start that has now been stored, or a producer for the flush.
            let stored = followed.partition.stored_log_start.get();
            let synced = followed.partition.synced_offset_if_owing();
            let is_news = inner.entry(followed).is_some_and(|it| {
                let has_flushed = it.synced_offset.is_some() && it.synced_offset != synced;
                it.state.is_some() && (it.log_start_offset < stored || has_flushed)
            });
            inner.has_returned |= is_news;
            is_followed
        };
        self.changed.notify_one();
        is_followed
    }

    /// Leaves a partition out of fetches while a slow step runs for it: work that waits for the
    /// disk or the leader, such as a truncation. `on_slow_step_ended` lets it back in.
    pub(super) fn on_slow_step_begun(&self, followed: &Followed) {
        let mut inner = self.inner.lock();
        inner.change(followed, |entry| {
            debug_assert!(!entry.is_in_slow_step, "one slow step at a time");
            entry.is_in_slow_step = true;
        });
    }

    /// Lets a partition join the fetches again after its slow step (work that waited for the disk
    /// or the leader, such as a truncation), and wakes the fetcher.
    pub(super) fn on_slow_step_ended(&self, followed: &Followed) {
        {
            let mut inner = self.inner.lock();
            let returned = inner.change(followed, |entry| {
                entry.is_in_slow_step = false;
                entry.is_joining = true;
            });
            inner.has_returned |= returned.is_some();
        }
        self.changed.notify_one();
    }

    /// Returns, in the order of their keys, the partitions that may have changed since the last
    /// call, each with its entry for the next fetch or `None` if it is to be left out.
    pub(super) fn take_changes(&self, limits: Limits, now_ms: i64) -> Vec<Change> {
        let inner = &mut *self.inner.lock();
        inner.has_returned = false;
        inner.end_back_offs(now_ms);
        let before = replace(&mut inner.limits, limits);
        if before.max_bytes != limits.max_bytes {
            inner.changed.extend(inner.entries.keys());
        }
        // The throttle may have opened and closed again unseen, since all fetchers share it.
        let is_check_due = now_ms - inner.throttled_checked_ms >= THROTTLE_CHECK_MS;
        if before.is_throttle_exceeded != limits.is_throttle_exceeded
            || (limits.is_throttle_exceeded && is_check_due)
        {
            inner.throttled_checked_ms = now_ms;
            inner.changed.extend(&inner.throttled);
        }
        let changed = take(&mut inner.changed).into_iter();
        changed
            .map(|key| (key, inner.wanted(key, now_ms)))
            .collect()
    }

    /// The earliest time, in ms, at which a partition that is left out of fetches becomes ready:
    /// the end of the first back-off, or 0 if a partition is new or back from a slow step such as a
    /// truncation. `None` if no partition waits so. The time may have passed.
    pub(super) fn next_joining_ms(&self) -> Option<i64> {
        let inner = self.inner.lock();
        if inner.has_returned || !inner.new.is_empty() {
            return Some(0);
        }
        inner.back_offs.first().map(|(until_ms, _)| *until_ms)
    }

    /// Whether the follower's replication throttle has kept a partition out of the last fetch.
    pub(super) fn is_any_held_back(&self) -> bool {
        let inner = self.inner.lock();
        inner.limits.is_throttle_exceeded && !inner.throttled.is_empty()
    }

    /// Notes why a fetch has failed as a whole, or that one has been answered again.
    pub(super) fn set_failure(&self, failure: Option<String>) {
        self.inner.lock().failure = failure;
    }

    /// Notes an error of one partition, until it is [answered](Followed::on_answered) again.
    pub(super) fn on_setback(&self, followed: &Followed, obstacle: Obstacle) {
        followed.is_set_back.store(true, Ordering::Relaxed);
        if let Some(entry) = self.inner.lock().entry(followed) {
            entry.setback = Some(Box::new(obstacle));
        }
    }

    /// See [`ReplicaFetcherManager::obstacle`](super::ReplicaFetcherManager::obstacle).
    pub(super) fn obstacle(&self, key: &Key, is_in_sync: bool) -> Option<Obstacle> {
        let inner = self.inner.lock();
        let entry = inner.entries.get(key)?;
        let followed = &entry.followed;
        // Each change of leader brings a few refusals, which matter only once the replica has left the ISR.
        let matters = !is_in_sync || entry.state.as_ref().is_some_and(FollowerState::is_failed);
        let lasts = followed.is_blocked.load(Ordering::Relaxed)
            || (matters && followed.is_set_back.load(Ordering::Relaxed));
        let setback = entry.setback.as_deref().filter(|_| lasts);
        (inner.failure.clone().map(Obstacle::FetchFails)).or_else(|| setback.cloned())
    }

    /// Calls `look` with the follower state of each partition that has been started.
    pub(super) fn for_each_state(&self, look: impl FnMut(&FollowerState)) {
        let inner = self.inner.lock();
        let states = inner.entries.values().flat_map(|entry| &entry.state);
        states.for_each(look);
    }

    /// Waits until a partition was added, removed or woken, or a slow step has ended. May complete
    /// without a change.
    pub(super) async fn changed(&self) {
        self.changed.notified().await;
    }
}

impl Inner {
    /// Adds a partition as new, in place of any earlier entry for it.
    fn insert(&mut self, partition: Arc<Partition>, leader_epoch: LeaderEpoch, now_ms: i64) {
        let key = key_of(&partition);
        let entry = Entry {
            followed: Arc::new(Followed {
                partition,
                leader_epoch,
                since_ms: now_ms,
                woken: Arc::default(),
                is_blocked: AtomicBool::new(false),
                is_set_back: AtomicBool::new(false),
                has_named_flush: AtomicBool::new(false),
            }),
            state: None,
            is_in_slow_step: false,
            is_joining: true,
            rank: self.last_rank,
            log_start_offset: 0,
            synced_offset: None,
            setback: None,
        };
        self.remove(&key);
        self.entries.insert(key, entry);
        self.new.insert(key);
    }

    /// Removes a partition, marks it as changed so that the fetch session forgets it, and wakes the
    /// task that watches it, which then ends.
    fn remove(&mut self, key: &Key) {
        if let Some(entry) = self.entries.remove(key) {
            entry.followed.woken.notify_one();
            self.new.remove(key);
            self.throttled.remove(key);
            self.changed.insert(*key);
        }
    }

    /// The entry of `followed`; `None` if its partition was removed or added again since.
    fn entry(&mut self, followed: &Followed) -> Option<&mut Entry> {
        let entry = self.entries.get_mut(&key_of(&followed.partition))?;
        std::ptr::eq(&*entry.followed, followed).then_some(entry)
    }

    /// Applies `change` to the entry of `followed`, if that is still current, and marks it as
    /// changed for the next fetch.
    fn change<T>(
        &mut self,
        followed: &Followed,
        change: impl FnOnce(&mut Entry) -> T,
    ) -> Option<T> {
        let outcome = change(self.entry(followed)?);
        self.changed.insert(key_of(&followed.partition));
        Some(outcome)
    }

    /// Lets the partitions whose back-off has ended by `now_ms` join the fetches again.
    fn end_back_offs(&mut self, now_ms: i64) {
        while let Some(&(until_ms, key)) = self.back_offs.first()
            && until_ms <= now_ms
        {
            self.back_offs.pop_first();
            if let Some(entry) = self.entries.get_mut(&key)
                && let Some(state) = &entry.state
                && state.backed_off_until_ms() == Some(until_ms)
            {
                entry.is_joining = true;
                self.changed.insert(key);
            }
        }
    }

    /// The partition's entry for the next fetch; `None` while it is throttled, backing off, in a
    /// slow step, waiting for a flush, failed or removed. When such a reason ends, the partition is
    /// marked as changed again.
    fn wanted(&mut self, key: Key, now_ms: i64) -> Option<Wanted> {
        let entry = self.entries.get_mut(&key)?;
        let (partition, state) = (&entry.followed.partition, entry.state.as_ref()?);
        let log = partition.log();
        let is_throttled = !state.is_in_sync() && partition.is_follower_throttled();
        if is_throttled {
            self.throttled.insert(key);
        } else if self.throttled.remove(&key) {
            partition.leave_throttle();
        }
        entry.synced_offset = partition.synced_offset_if_owing();
        // A failed flush schedules its own retry. Until one succeeds, the replica lags.
        let has_failed = partition.flush_error().is_some();
        if entry.synced_offset.is_some() && !has_failed {
            partition.flush_soon();
        }
        entry.log_start_offset = partition.log_start_to_report();
        let waits_for_flush =
            entry.synced_offset.is_some() && (has_failed || entry.followed.has_to_flush_first());
        let is_ready = !waits_for_flush && state.is_ready(now_ms) && !entry.is_in_slow_step;
        let is_held_back = || {
            is_throttled
                && self.limits.is_throttle_exceeded
                && partition.waits_for_throttle(state.position().fetch_offset, now_ms)
        };
        let max_bytes = if entry.followed.is_blocked.load(Ordering::Relaxed) {
            0
        } else {
            self.limits.max_bytes.max(1)
        };
        (is_ready && !is_held_back()).then(|| Wanted {
            partition: FetchPartition {
                partition: topic_id_partition(partition),
                position: state.position(),
                log_start_offset: entry.log_start_offset,
                synced_offset: entry.synced_offset,
                high_watermark: log.high_watermark(),
                max_bytes,
            },
            is_joining: take(&mut entry.is_joining),
            rank: entry.rank,
        })
    }
}

/// The topic id and index of `partition`.
pub(super) fn key_of(partition: &Partition) -> Key {
    (partition.topic_id(), partition.topic_partition().partition)
}

/// The topic name, topic id and index by which a request to the leader names `partition`.
pub(super) fn topic_id_partition(partition: &Partition) -> TopicIdPartition {
    TopicIdPartition {
        topic_id: partition.topic_id(),
        topic_partition: partition.topic_partition().clone(),
    }
}
