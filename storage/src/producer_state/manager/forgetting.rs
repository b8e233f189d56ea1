//! When producers leave a partition's memory: they are forgotten once they have expired, and
//! [evicted](super::evicted) earlier if memory is short.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use highwater_host::memory::Growth;

use super::evicted::Expiry;
use super::{ProducerStateEntry, ProducerStateManager, count_of, is_expired};

/// [`thin_out`](ProducerStateManager::thin_out) spares at least so many of a log's latest producers.
const ALWAYS_SPARED: usize = 16;
/// So many of the latest stay until the next sweep even if they have expired: they may be at work with old timestamps, as a
/// mirror of another cluster is.
const EXPIRED_SPARED: usize = 1024;

/// Why producers leave the memory.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Removal {
    Expiry,
    Eviction,
}

impl ProducerStateManager {
    /// Forgets the producers without an open transaction whose last batch is `producer.id.expiration.ms` old, by its
    /// timestamp and by lying below the offset `old_end`. Gives how many there were.
    pub(crate) fn remove_expired(
        &mut self,
        now_ms: i64,
        expiration_ms: i64,
        old_end: i64,
    ) -> usize {
        self.verifications.remove_expired(now_ms, expiration_ms);
        let expiry = Expiry {
            up_to_ms: Some(now_ms.saturating_sub(expiration_ms)),
            end_offset: self.map_end_offset.min(old_end),
        };
        let has_expired = |entry: &ProducerStateEntry| {
            entry.current_txn_first_offset.is_none() && expiry.covers(entry)
        };
        self.evicted.expire(expiry, has_expired);
        self.remove(Removal::Expiry, has_expired)
    }

    /// When memory is short: evicts the producers without an open transaction that have written nothing since a call at
    /// least `idle_ms` ago. Offsets tell that, since the timestamps of batches are the clients' own.
    pub(crate) fn remove_idle(&mut self, now_ms: i64, idle_ms: i64) -> usize {
        let now = (now_ms, self.map_end_offset);
        let (since_ms, end_offset) = *self.watched_since.get_or_insert(now);
        if now_ms - since_ms < idle_ms {
            return 0;
        }
        self.watched_since = Some(now);
        self.verifications.remove_expired(now_ms, idle_ms);
        self.remove(Removal::Eviction, |entry| match entry.last_batch() {
            Some(batch) => {
                batch.last_offset < end_offset && entry.current_txn_first_offset.is_none()
            }
            None => is_expired(entry, now_ms, idle_ms),
        })
    }

    /// Keeps the producers within bounds where batches cannot be refused: in replication and recovery. To be called after
    /// each batch; it looks again whenever the producers have grown by an eighth. Its mark is above those at which a
    /// leader refuses, so that a restart evicts nobody who may be at work.
    pub(crate) fn thin_out(&mut self, now_ms: i64) {
        let is_due = self.len() > self.thinned_len + self.thinned_len / 8 + ALWAYS_SPARED;
        if !is_due {
            return;
        }
        let Some((memory, _)) = &self.memory else {
            return self.remove_unneeded();
        };
        let memory = Arc::clone(memory);
        self.remove_oldest(
            Removal::Expiry,
            EXPIRED_SPARED,
            now_ms,
            memory.expiration_ms.load(Relaxed),
        );
        if memory.are_too_many(Growth::Member) {
            memory.needs_room.store(true, Relaxed);
            // A log with few producers waits for the large ones to make room, for as long as there is any.
            let is_large = count_of(self.len()).total() >= memory.account.used() / 64;
            if is_large || memory.are_too_many(Growth::Change) {
                self.remove_older_half();
            }
        }
        self.thinned_len = self.len();
    }

    /// Forgets the producers that a replay [does not keep](Self::keeping).
    pub(crate) fn remove_unneeded(&mut self) {
        if let Some(needed) = &self.needed {
            (self.producers)
                .retain(|id, it| it.current_txn_first_offset.is_some() || needed.contains(id));
            self.thinned_len = self.len();
        }
    }

    /// For want of memory: evicts the older half of the producers, but not this log's part of those that are assured.
    pub(crate) fn remove_older_half(&mut self) {
        let Some(memory) = self.memory.as_ref().map(|(memory, _)| Arc::clone(memory)) else {
            return;
        };
        let spared = (self.len() / 2).max(memory.assured_in_a_log());
        let removed = self.remove_oldest(Removal::Eviction, spared.max(ALWAYS_SPARED), 0, i64::MIN);
        memory.forgotten_at_work.fetch_add(removed, Relaxed);
    }

    /// Removes the producers that have [expired](is_expired), except the `spared` latest. Offsets tell which those are,
    /// since timestamps are the clients' own. A producer whose epoch began with its last marker has only a timestamp.
    fn remove_oldest(
        &mut self,
        removal: Removal,
        spared: usize,
        now_ms: i64,
        expiration_ms: i64,
    ) -> usize {
        let Some(last_unspared) = self.len().checked_sub(spared + 1) else {
            return 0;
        };
        let age =
            |it: &ProducerStateEntry| (it.last_data_offset().unwrap_or(-1), it.last_timestamp);
        let mut ages = Vec::from_iter(self.producers.values().map(age));
        let last_unspared = *ages.select_nth_unstable(last_unspared).1;
        self.remove(removal, |it| {
            age(it) <= last_unspared && is_expired(it, now_ms, expiration_ms)
        })
    }

    /// Removes the producers for which `is_meant` holds, and returns their number.
    fn remove(
        &mut self,
        removal: Removal,
        is_meant: impl Fn(&ProducerStateEntry) -> bool,
    ) -> usize {
        let before = self.producers.len();
        for (id, entry) in self.producers.extract_if(.., |_, entry| is_meant(entry)) {
            if removal == Removal::Eviction || self.evicted.spares(id) {
                self.evicted.add(id, entry, self.map_end_offset);
            }
        }
        self.thinned_len = self.thinned_len.min(self.producers.len());
        self.count();
        before - self.producers.len()
    }
}
