//! What one connection writes on the path of its requests, and a report reads, without a lock.

use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize};

/// A number with one writer. A reader may see some numbers of a structure from before a request, and some from after.
#[derive(Debug, Default)]
pub(super) struct Number(AtomicI64);

impl Number {
    pub(super) fn new(value: i64) -> Self {
        Self(AtomicI64::new(value))
    }

    #[inline]
    pub(super) fn get(&self) -> i64 {
        self.0.load(Relaxed)
    }

    #[inline]
    pub(super) fn set(&self, value: i64) {
        self.0.store(value, Relaxed);
    }

    /// The number as a count or a size.
    pub(super) fn count(&self) -> u64 {
        u64::try_from(self.get()).unwrap_or(0)
    }

    /// How long before `now_ms` the time in this number is.
    pub(super) fn age_ms(&self, now_ms: i64) -> u64 {
        u64::try_from(now_ms.saturating_sub(self.get())).unwrap_or(0)
    }
}

/// Tells with one load that a full table lacks an item, which a search finds out only after many slots.
#[derive(Default)]
pub(super) struct Filter {
    /// One bit for each value of a hash's top ten bits.
    bits: [AtomicU64; 16],
    count: AtomicUsize,
}

impl Filter {
    /// Notes an item that is about to be added to the table.
    pub(super) fn add(&self, hash: u64) {
        let (word, bit) = self.place(hash);
        word.fetch_or(bit, Relaxed);
        self.count.fetch_add(1, Relaxed);
    }

    /// Whether a table of `capacity` items neither has the item nor room for it.
    #[inline]
    pub(super) fn excludes(&self, hash: u64, capacity: usize) -> bool {
        let (word, bit) = self.place(hash);
        self.count.load(Relaxed) >= capacity && word.load(Relaxed) & bit == 0
    }

    #[inline]
    fn place(&self, hash: u64) -> (&AtomicU64, u64) {
        (&self.bits[(hash >> 60) as usize], 1 << ((hash >> 54) % 64))
    }
}

/// A table of at most `N` items, which are added once and never removed.
pub(super) struct Slots<T, const N: usize> {
    slots: [OnceLock<Box<T>>; N],
    has_overflowed: AtomicBool,
}

impl<T, const N: usize> Default for Slots<T, N> {
    fn default() -> Self {
        Self {
            slots: [const { OnceLock::new() }; N],
            has_overflowed: AtomicBool::new(false),
        }
    }
}

impl<T, const N: usize> Slots<T, N> {
    /// The item that `is_wanted`, which `make` may make if there is none. The search begins at `place`, and gives up
    /// after a few slots, so that a request with many more items than fit costs little.
    #[inline]
    pub(super) fn find_or_add(
        &self,
        place: usize,
        is_wanted: impl Fn(&T) -> bool,
        make: impl Fn() -> Option<T>,
    ) -> Option<&T> {
        const MAX_PROBES: usize = 16;
        for step in 0..MAX_PROBES.min(N) {
            let slot = &self.slots[(place + step) % N];
            let added = || make().map(|new| slot.get_or_init(|| Box::new(new)));
            let Some(item) = slot.get().or_else(added) else {
                break;
            };
            if is_wanted(item) {
                return Some(item);
            }
        }
        self.has_overflowed.store(true, Relaxed);
        None
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.slots.iter().filter_map(|slot| Some(&**slot.get()?))
    }

    /// Whether an item has found no room.
    pub(super) fn has_overflowed(&self) -> bool {
        self.has_overflowed.load(Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_excludes_only_what_a_full_table_lacks() {
        let hash = |key: u64| key.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let filter = Filter::default();
        for key in 0..64 {
            assert!(!filter.excludes(hash(key), 64));
            filter.add(hash(key));
        }
        assert!((0..64).all(|key| !filter.excludes(hash(key), 64)));
        let excluded = (64..1064).filter(|key| filter.excludes(hash(*key), 64));
        assert!(excluded.count() > 900);
    }
}
