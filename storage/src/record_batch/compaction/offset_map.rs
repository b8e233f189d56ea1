//! The latest offset of each key.

use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hasher, RandomState};

use crate::record_batch::stream::PIECE_BYTES;

/// Maps keys to the latest offset they were seen at, up to a bound on memory.
///
/// It holds no keys but 128-bit hashes of them, under seeds that are drawn for each map: that two
/// keys of a log share one is not to be expected, and cannot be brought about.
#[derive(Debug)]
pub struct OffsetMap {
    /// The keys are spread over many tables, because a table that grows needs its memory twice for a moment.
    tables: [HashMap<KeyHash, i64, BuildHasherDefault<HashOfHash>>; TABLES],
    len: usize,
    seeds: [RandomState; 2],
    max_entries: usize,
    latest_offset: i64,
}

/// Bytes of memory for each entry. A slot takes 25, and 7 of 16 are in use in a table that has just grown.
const ENTRY_BYTES: usize = 64;
const TABLES: usize = 64;

/// The 128-bit hash of a key. Not a `u128`, whose alignment would make each slot a third larger.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct KeyHash(u64, u64);

impl KeyHash {
    /// The index of the table that holds this hash.
    fn table(self) -> usize {
        self.0 as usize % TABLES
    }
}

/// Hashes a key that comes in pieces of [`PIECE_BYTES`].
pub(super) struct KeyHasher([DefaultHasher; 2]);

impl KeyHasher {
    /// Feeds the next `piece` of a record's key into the hash.
    pub(super) fn write(&mut self, piece: &[u8]) {
        self.0.iter_mut().for_each(|half| half.write(piece));
    }

    /// The 128-bit hash of the key so far, which stands for the key in compaction's offset map.
    pub(super) fn finish(&self) -> KeyHash {
        KeyHash(self.0[0].finish(), self.0[1].finish())
    }
}

impl OffsetMap {
    /// An empty map of at most this many bytes (`log.cleaner.dedupe.buffer.size`).
    pub fn new(max_bytes: usize) -> Self {
        Self {
            tables: std::array::from_fn(|_| HashMap::default()),
            len: 0,
            seeds: [RandomState::new(), RandomState::new()],
            max_entries: (max_bytes / ENTRY_BYTES).max(1),
            latest_offset: -1,
        }
    }

    /// Notes that `key` is at `offset`, which must not be below what was noted before. Gives `false`
    /// if the map is full and the key is new: nothing is noted then.
    pub fn put(&mut self, key: &[u8], offset: i64) -> bool {
        self.put_hash(self.hash(key), offset)
    }

    /// Like [`Self::put`], for a key that is hashed already.
    pub(super) fn put_hash(&mut self, hash: KeyHash, offset: i64) -> bool {
        let table = &mut self.tables[hash.table()];
        if self.len >= self.max_entries && !table.contains_key(&hash) {
            return false;
        }
        self.len += usize::from(table.insert(hash, offset).is_none());
        self.advance_to(offset);
        true
    }

    /// The latest offset of `key`.
    #[cfg(test)]
    fn latest_of(&self, key: &[u8]) -> Option<i64> {
        self.latest_of_hash(self.hash(key))
    }

    /// The latest offset that was noted for the key with this `hash`, if any.
    pub(super) fn latest_of_hash(&self, hash: KeyHash) -> Option<i64> {
        self.tables[hash.table()].get(&hash).copied()
    }

    /// The offset up to which (inclusive) the map knows the log; -1 at first.
    pub fn latest_offset(&self) -> i64 {
        self.latest_offset
    }

    /// Raises [`Self::latest_offset`] to `offset`, without adding a key.
    pub(super) fn advance_to(&mut self, offset: i64) {
        self.latest_offset = self.latest_offset.max(offset);
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// A hasher with this map's random seeds, for a record key that is read in pieces.
    pub(super) fn key_hasher(&self) -> KeyHasher {
        KeyHasher(self.seeds.each_ref().map(RandomState::build_hasher))
    }

    /// The 128-bit hash under which the map stores `key`.
    fn hash(&self, key: &[u8]) -> KeyHash {
        let mut hasher = self.key_hasher();
        key.chunks(PIECE_BYTES)
            .for_each(|piece| hasher.write(piece));
        hasher.finish()
    }
}

/// The hasher of the tables, which passes its input through, since their keys are hashes already.
#[derive(Debug, Default)]
struct HashOfHash(u64);

impl Hasher for HashOfHash {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = self.0.rotate_left(8) ^ u64::from(*byte);
        }
    }

    /// The second half stays; the first has chosen the table.
    fn write_u64(&mut self, half: u64) {
        self.0 = half;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_offset_of_a_key_counts() {
        let mut map = OffsetMap::new(1 << 20);
        assert_eq!(map.latest_offset(), -1);
        for (offset, key) in [b"a", b"b", b"a"].into_iter().enumerate() {
            assert!(map.put(key, offset as i64));
        }
        assert_eq!(map.latest_of(b"a"), Some(2));
        assert_eq!(map.latest_of(b"b"), Some(1));
        assert_eq!(map.latest_of(b"c"), None);
        assert_eq!(map.latest_offset(), 2);
        assert_eq!(map.len(), 2);
    }

    #[test]
    fn a_full_map_takes_known_keys_only() {
        let mut map = OffsetMap::new(2 * ENTRY_BYTES);
        assert!(map.put(b"a", 0));
        assert!(map.put(b"b", 1));
        assert!(!map.put(b"c", 2));
        assert_eq!(map.latest_offset(), 1);
        assert!(map.put(b"a", 2));
        assert_eq!(map.latest_of(b"a"), Some(2));
    }

    #[test]
    fn a_full_map_is_within_its_bytes_even_while_a_table_grows() {
        for max_bytes in [1 << 20, 1_900_000] {
            let mut map = OffsetMap::new(max_bytes);
            let mut key = 0i64;
            while map.put(&key.to_be_bytes(), key) {
                key += 1;
            }
            let slot_bytes = size_of::<(KeyHash, i64)>() + 1;
            let sizes = map
                .tables
                .iter()
                .map(|table| table.capacity().next_power_of_two() * slot_bytes);
            let largest = sizes.clone().max().unwrap();
            assert!(sizes.sum::<usize>() + largest <= max_bytes);
        }
    }
}
