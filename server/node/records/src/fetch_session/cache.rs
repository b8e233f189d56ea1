//! The bounded set of fetch sessions of one broker.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicUsize, Ordering::Relaxed};

use arc_swap::ArcSwap;
use highwater_config::Budget;
use highwater_host::memory::{Growth, NodeMemory, Usage};
use parking_lot::Mutex;
use rpds::RedBlackTreeMapSync;

use super::session::FetchSession;

/// The memory of a partition in a session, with the longest name.
const PARTITION_BYTES: usize = 512;

/// A session shared by the requests that use it.
pub type SharedSession = Arc<Mutex<FetchSession>>;

/// The fetch sessions of a broker, by id. Clones share the sessions.
///
/// It holds at most `max.incremental.fetch.session.cache.slots` sessions, with a bounded number of partitions in all. A
/// new session may evict one that has been unused for `min.incremental.fetch.session.eviction.ms`, or one of its own
/// kind that is that old and has fewer partitions. A follower's session may also evict any consumer's. If there is no
/// room, the fetch is answered without a session, which is not an error.
#[derive(Debug, Clone)]
pub struct FetchSessionCache {
    max_slots: usize,
    max_partitions: usize,
    memory: Arc<NodeMemory>,
    eviction_ms: i64,
    /// Replaced as a whole on each change, so that a fetch finds its session without a lock.
    slots: Arc<ArcSwap<Slots>>,
    /// Held by whoever adds, removes or resizes a session.
    totals: Arc<Mutex<Totals>>,
}

type Slots = RedBlackTreeMapSync<i32, Slot>;

#[derive(Debug, Default)]
struct Totals {
    partitions: usize,
    evictions: u64,
}

#[derive(Debug)]
struct Slot {
    session: SharedSession,
    /// Whether the session is a follower's.
    privileged: bool,
    partitions: AtomicUsize,
    created_ms: i64,
    last_used_ms: AtomicI64,
}

impl FetchSessionCache {
    /// An empty cache of at most `max_slots` sessions, in which a session may be evicted after `eviction_ms`.
    ///
    /// All sessions together take about `max_bytes` at most. Consumers fetch without a session while the node is short
    /// of `memory`.
    #[must_use]
    pub fn new(
        max_slots: usize,
        eviction_ms: i64,
        max_bytes: usize,
        memory: Arc<NodeMemory>,
    ) -> Self {
        Self {
            max_slots,
            max_partitions: max_bytes / PARTITION_BYTES,
            memory,
            eviction_ms,
            slots: Arc::new(ArcSwap::from_pointee(Slots::new_sync())),
            totals: Arc::default(),
        }
    }

    /// Whether the node has room for so many more partitions of a consumer.
    fn has_room(&self, partitions: usize) -> bool {
        let bytes = partitions * PARTITION_BYTES;
        self.memory.note(bytes);
        self.memory.has_room(bytes, Growth::Minor)
    }

    /// How much of `fetch.sessions.max.bytes` is in use.
    pub fn usage(&self) -> Usage {
        Usage {
            budget: Budget::FETCH_SESSIONS.key,
            used: self.totals.lock().partitions * PARTITION_BYTES,
            limit: Some(self.max_partitions * PARTITION_BYTES),
        }
    }

    /// The session of this id, marked as used now.
    pub fn get(&self, id: i32, now_ms: i64) -> Option<SharedSession> {
        let slots = self.slots.load();
        let slot = slots.get(&id)?;
        slot.last_used_ms.store(now_ms, Relaxed);
        Some(Arc::clone(&slot.session))
    }

    /// Records that the session `id` now holds this many partitions. Returns false if it has grown and all sessions
    /// together are above their limit.
    pub(super) fn resize_within_limit(&self, id: i32, partitions: usize) -> bool {
        let is_resized = |slot: &Slot| slot.partitions.load(Relaxed) != partitions;
        if !self.slots.load().get(&id).is_some_and(is_resized) {
            return true;
        }
        let (mut totals, slots) = (self.totals.lock(), self.slots.load());
        let Some(slot) = slots.get(&id) else {
            return true;
        };
        let before = slot.partitions.swap(partitions, Relaxed);
        totals.partitions = totals.partitions - before + partitions;
        partitions <= before
            || totals.partitions <= self.max_partitions
                && (slot.privileged || self.has_room(partitions - before))
    }

    /// Closes a session; unknown ids are ignored.
    pub fn remove(&self, id: i32) {
        let mut totals = self.totals.lock();
        let before = self.slots.load_full();
        if let Some(slot) = before.get(&id) {
            totals.partitions -= slot.partitions.load(Relaxed);
            self.slots.store(Arc::new(before.remove(&id)));
        }
        // Unlock first: dropping `before` frees the session, which takes time for each of its partitions.
        drop(totals);
    }

    /// Stores `session`, evicting others if the rules allow it, and returns its new id; 0 if there is no room.
    ///
    /// `privileged` marks a follower's session. `random_id` proposes ids until one is positive and free.
    pub fn insert(
        &self,
        session: FetchSession,
        privileged: bool,
        now_ms: i64,
        mut random_id: impl FnMut() -> i32,
    ) -> i32 {
        let partitions = session.len();
        if partitions > self.max_partitions
            || session.has_overlong_name()
            || !(privileged || self.has_room(partitions))
        {
            return 0;
        }
        let mut totals = self.totals.lock();
        let before = self.slots.load_full();
        // Evict from a copy, so that no session is lost if the new one does not fit after all.
        let (mut slots, mut all) = (Slots::clone(&before), totals.partitions + partitions);
        while slots.size() >= self.max_slots || all > self.max_partitions {
            let Some(victim) = self.victim(&slots, privileged, partitions, now_ms) else {
                return 0;
            };
            all -= slots[&victim].partitions.load(Relaxed);
            slots.remove_mut(&victim);
        }
        totals.partitions = all;
        totals.evictions += (before.size() - slots.size()) as u64;
        let id = loop {
            let id = random_id();
            if id > 0 && !slots.contains_key(&id) {
                break id;
            }
        };
        let slot = Slot {
            session: Arc::new(Mutex::new(session)),
            privileged,
            partitions: partitions.into(),
            created_ms: now_ms,
            last_used_ms: now_ms.into(),
        };
        slots.insert_mut(id, slot);
        self.slots.store(Arc::new(slots));
        drop(totals);
        id
    }

    pub fn len(&self) -> usize {
        self.slots.load().size()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// How many sessions have been evicted to make room for others.
    pub fn evictions(&self) -> u64 {
        self.totals.lock().evictions
    }

    /// The id of the session to evict for a new one with this many `partitions`, or `None` if none has to yield. The
    /// first choice is the session that has been unused for longest, if that exceeds the eviction time.
    fn victim(
        &self,
        slots: &Slots,
        privileged: bool,
        partitions: usize,
        now_ms: i64,
    ) -> Option<i32> {
        let idle = slots
            .iter()
            .filter(|(_, slot)| now_ms - slot.last_used_ms.load(Relaxed) > self.eviction_ms)
            .min_by_key(|(_, slot)| slot.last_used_ms.load(Relaxed));
        if let Some((id, _)) = idle {
            return Some(*id);
        }
        // A follower's session may evict any consumer's. Among sessions of one kind, a smaller one yields once it is
        // older than the eviction time.
        let rank = |slot: &Slot| {
            (
                slot.privileged,
                slot.partitions.load(Relaxed),
                slot.created_ms,
            )
        };
        let (id, weakest) = slots.iter().min_by_key(|(_, slot)| rank(slot))?;
        let yields = (privileged && !weakest.privileged)
            || (privileged == weakest.privileged
                && weakest.partitions.load(Relaxed) < partitions
                && now_ms - weakest.created_ms > self.eviction_ms);
        yields.then_some(*id)
    }
}

#[cfg(test)]
mod tests {
    use super::super::session::tests::target;
    use super::*;

    fn session(partitions: i32) -> FetchSession {
        let target = |partition| target("t", partition, 0);
        FetchSession::new(false, (0..partitions).map(target).collect())
    }

    fn ids() -> impl FnMut() -> i32 {
        let mut next = -1;
        move || {
            next += 1;
            next
        }
    }

    const PLENTY: usize = 1 << 30;

    fn with_slots(max_slots: usize) -> FetchSessionCache {
        FetchSessionCache::new(max_slots, 1000, PLENTY, NodeMemory::new(PLENTY))
    }

    #[test]
    fn a_full_cache_answers_without_a_session() {
        let cache = with_slots(1);
        let mut id = ids();
        assert_eq!(cache.insert(session(1), false, 0, &mut id), 1);
        assert_eq!(cache.insert(session(1), false, 10, &mut id), 0);
        assert_eq!(cache.len(), 1);
    }

    #[test]
    fn all_sessions_together_have_a_bounded_number_of_partitions() {
        let cache =
            FetchSessionCache::new(100, 1000, 10 * PARTITION_BYTES, NodeMemory::new(PLENTY));
        let mut id = ids();
        let first = cache.insert(session(6), false, 0, &mut id);
        assert_eq!(cache.insert(session(5), false, 0, &mut id), 0);
        assert!(cache.resize_within_limit(first, 10));
        assert!(!cache.resize_within_limit(first, 11));
        assert_ne!(cache.insert(session(5), true, 0, &mut id), 0, "a follower");
        assert_eq!(cache.insert(session(11), true, 5000, &mut id), 0);
        assert_eq!((cache.len(), cache.usage().used), (1, 5 * PARTITION_BYTES));
    }

    #[test]
    fn a_node_that_is_short_of_memory_opens_sessions_only_for_followers() {
        let cache = FetchSessionCache::new(
            100,
            1000,
            PLENTY,
            NodeMemory::new(100 * PARTITION_BYTES - 1),
        );
        let mut id = ids();
        let consumer = cache.insert(session(67), false, 0, &mut id);
        assert!(consumer != 0 && !cache.resize_within_limit(consumer, 150));
        assert_eq!(cache.insert(session(68), false, 0, &mut id), 0);
        assert_ne!(cache.insert(session(68), true, 0, &mut id), 0);
    }

    #[test]
    fn the_longest_idle_session_is_evicted_first() {
        let cache = with_slots(2);
        let mut id = ids();
        let first = cache.insert(session(1), false, 0, &mut id);
        let second = cache.insert(session(1), false, 1, &mut id);
        assert!(cache.get(first, 2).is_some());
        assert_ne!(cache.insert(session(1), false, 1500, &mut id), 0);
        assert!(cache.get(second, 1500).is_none());
        assert!(cache.get(first, 1500).is_some());
        assert_eq!(cache.evictions(), 1);
    }

    #[test]
    fn a_follower_pushes_out_a_consumer_but_not_the_reverse() {
        let cache = with_slots(1);
        let mut id = ids();
        let consumer = cache.insert(session(5), false, 0, &mut id);
        let follower = cache.insert(session(1), true, 1, &mut id);
        assert_ne!(follower, 0);
        assert!(cache.get(consumer, 1).is_none());
        assert_eq!(cache.insert(session(50), false, 2, &mut id), 0);
    }

    #[test]
    fn a_larger_session_takes_the_place_of_a_smaller_one_that_had_its_time() {
        let cache = with_slots(1);
        let mut id = ids();
        let small = cache.insert(session(1), false, 0, &mut id);
        let _ = cache.get(small, 1200);
        assert_eq!(cache.insert(session(1), false, 1300, &mut id), 0);
        assert_ne!(cache.insert(session(2), false, 1300, &mut id), 0);
    }
}
