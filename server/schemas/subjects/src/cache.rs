//! Keeps the results of parsing, printing and comparing schemas.
//!
//! A key is a digest of everything that the result depends on, including the texts of all references. So no change of
//! the state can make an entry wrong, and entries leave only to make room.

use std::hash::{BuildHasher as _, Hash, RandomState};
use std::sync::Arc;

use lru::LruCache;
use parking_lot::Mutex;

use crate::budget::Effort;
use crate::error::{Error, Result};
use crate::parser::{Parsed, Parser};
use crate::sent::Printed;

/// The memory of an entry besides its texts.
const ENTRY_BYTES: usize = 400;
/// Room for the largest stored text in any format.
const MIN_TEXT_BYTES: usize = 2 << 20;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Key([u64; 2]);

pub struct Cache {
    hasher: RandomState,
    pub(crate) parsed: Lru<Arc<Parsed>>,
    pub(crate) printed: Memo<Printed>,
    /// Stored schemas in another `format`.
    pub(crate) formatted: Memo<String>,
    /// How a schema conflicts with some versions.
    pub(crate) verdicts: Memo<Vec<String>>,
}

impl Cache {
    /// It takes up to about `max_bytes`, or a few megabytes if that is more.
    pub fn new(max_bytes: usize) -> Self {
        let text_bytes = (max_bytes / 5).max(MIN_TEXT_BYTES);
        Self {
            hasher: RandomState::new(),
            parsed: Lru::new(max_bytes / 2),
            printed: Memo::new(text_bytes, |it| it.text.capacity()),
            formatted: Memo::new(text_bytes, String::capacity),
            verdicts: Memo::new(text_bytes / 4, |it| it.iter().map(String::capacity).sum()),
        }
    }

    /// Frees the memory of the parsed schemas.
    pub fn shrink(&self) {
        self.parsed.entries.lock().shrink_to(0);
    }

    pub(crate) fn key(&self, inputs: impl Hash) -> Key {
        Key([0, 1].map(|half| self.hasher.hash_one((half, &inputs))))
    }
}

/// The outcomes of one function.
pub(crate) struct Memo<T> {
    outcomes: Lru<(Effort, Result<Arc<T>>)>,
    bytes_of: fn(&T) -> usize,
}

impl<T> Memo<T> {
    fn new(capacity: usize, bytes_of: fn(&T) -> usize) -> Self {
        Self {
            outcomes: Lru::new(capacity),
            bytes_of,
        }
    }

    /// Failures are kept too, also that an effort was too small, since a crowd of clients repeats those as well.
    pub(crate) fn get_or_compute<'a>(
        &self,
        key: Key,
        parser: &mut Parser<'a>,
        compute: impl FnOnce(&mut Parser<'a>) -> Result<T>,
    ) -> Result<Arc<T>> {
        let effort = parser.budget.effort();
        let known = || match self.outcomes.get(key)? {
            (tried, Err(Error::NeedsMoreEffort)) if tried < effort => None,
            (_, outcome) => Some(outcome),
        };
        if let Some(outcome) = known() {
            return outcome;
        }
        let outcome = compute(parser).map(Arc::new);
        let bytes = match &outcome {
            Ok(value) => (self.bytes_of)(value),
            // More may be free next time.
            Err(Error::OutOfMemory { .. }) => return outcome,
            // Another thread has got further meanwhile.
            Err(Error::NeedsMoreEffort) if known().is_some() => return outcome,
            Err(error) => error.to_string().len(),
        };
        self.outcomes.insert(key, (effort, outcome.clone()), bytes);
        outcome
    }
}

/// A map that drops its least recently used entries to stay within `capacity` bytes.
pub(crate) struct Lru<T> {
    capacity: usize,
    entries: Mutex<Entries<T>>,
}

struct Entries<T> {
    /// Each value with its size.
    values: LruCache<Key, (T, usize)>,
    bytes: usize,
}

impl<T: Clone> Lru<T> {
    fn new(capacity: usize) -> Self {
        let values = LruCache::unbounded();
        Self {
            capacity,
            entries: Entries { values, bytes: 0 }.into(),
        }
    }

    pub(crate) fn get(&self, key: Key) -> Option<T> {
        Some(self.entries.lock().values.get(&key)?.0.clone())
    }

    pub(crate) fn insert(&self, key: Key, value: T, bytes: usize) {
        let bytes = bytes + ENTRY_BYTES;
        if bytes <= self.capacity {
            let mut entries = self.entries.lock();
            let replaced = entries.values.put(key, (value, bytes));
            entries.bytes = entries.bytes + bytes - replaced.map_or(0, |(_, bytes)| bytes);
            entries.shrink_to(self.capacity);
        }
    }
}

impl<T> Entries<T> {
    fn shrink_to(&mut self, bytes: usize) {
        while self.bytes > bytes
            && let Some((_, (_, freed))) = self.values.pop_lru()
        {
            self.bytes -= freed;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_recently_used_entry_makes_room_but_not_for_one_that_cannot_fit() {
        let lru = Lru::new(2 * ENTRY_BYTES);
        let keys = [0, 1, 2, 3].map(|it| Key([it; 2]));
        lru.insert(keys[0], 'a', 0);
        lru.insert(keys[1], 'b', 0);
        lru.get(keys[0]);
        lru.insert(keys[2], 'c', 0);
        lru.insert(keys[3], 'd', 2 * ENTRY_BYTES);
        assert_eq!(
            keys.map(|it| lru.get(it)),
            [Some('a'), None, Some('c'), None]
        );
    }
}
