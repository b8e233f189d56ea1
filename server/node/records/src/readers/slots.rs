//! What one connection writes on the path of its requests, and a report reads, without a lock.

use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64};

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
