//! The contents of one file: in the page cache, on disk, and after a power cut. Pure.

use std::sync::Arc;

use fastrand::Rng;

const SECTOR_BYTES: usize = 512;

/// The bytes of a file. Zeros at the end need no memory, since the largest files hold nothing else.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Data {
    /// Followed by zeros up to `len`.
    pub(super) head: Vec<u8>,
    pub(super) len: usize,
}

impl Data {
    fn apply(&mut self, change: &Change) {
        match change {
            Change::Write(position, bytes) => self.write(*position, bytes),
            Change::Extend(len) => self.len = self.len.max(*len),
            Change::SetLen(len) => {
                self.head.truncate(*len);
                self.len = *len;
            }
        }
    }

    fn write(&mut self, position: usize, bytes: &[u8]) {
        if self.head.len() < position {
            self.head.resize(position, 0);
        }
        let (inside, beyond) = bytes.split_at(bytes.len().min(self.head.len() - position));
        self.head[position..][..inside.len()].copy_from_slice(inside);
        self.head.extend_from_slice(beyond);
        self.len = self.len.max(self.head.len());
    }
}

#[derive(Debug)]
enum Change {
    Write(usize, Vec<u8>),
    SetLen(usize),
    /// What is left of a write whose writeback failed.
    Extend(usize),
}

/// What a power cut does to the unsynced changes of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Kept,
    Lost,
    /// Kept up to some byte of some write.
    Partial,
    /// The length is kept, but some sectors were never written.
    Torn,
}

impl Outcome {
    pub(super) const ALL: [Self; 4] = [Self::Kept, Self::Lost, Self::Partial, Self::Torn];
}

#[derive(Debug, Default)]
pub(super) struct Contents {
    cached: Arc<Data>,
    durable: Arc<Data>,
    unsynced: Vec<Change>,
    /// How many changes came before `unsynced`.
    synced_version: usize,
    /// The disk has taken the changes before this one, so only a power cut can lose them.
    written_version: usize,
    /// The page cache has bytes that count as clean but are not on disk.
    has_dropped_writes: bool,
}

impl Contents {
    /// A file that is all on disk.
    pub(super) fn durable(data: Arc<Data>) -> Self {
        Self {
            cached: Arc::clone(&data),
            durable: data,
            ..Self::default()
        }
    }

    /// What a reader sees.
    pub(super) fn cached(&self) -> &Arc<Data> {
        &self.cached
    }

    /// What is on disk.
    pub(super) fn synced(&self) -> &Data {
        &self.durable
    }

    /// Counts the changes. An fsync covers the version at which it began.
    pub(super) fn version(&self) -> usize {
        self.synced_version + self.unsynced.len()
    }

    pub(super) fn is_durable(&self) -> bool {
        self.unsynced.is_empty() && !self.has_dropped_writes
    }

    pub(super) fn write(&mut self, position: usize, bytes: &[u8]) {
        Arc::make_mut(&mut self.cached).write(position, bytes);
        let (mut start, mut end) = (position, position + bytes.len());
        if self.has_dropped_writes {
            // Sectors are written whole, which saves the dropped bytes in them.
            start -= start % SECTOR_BYTES;
            end = end
                .next_multiple_of(SECTOR_BYTES)
                .min(self.cached.head.len());
        }
        self.unsynced
            .push(Change::Write(start, self.cached.head[start..end].to_vec()));
    }

    pub(super) fn set_len(&mut self, len: usize) {
        Arc::make_mut(&mut self.cached).apply(&Change::SetLen(len));
        self.unsynced.push(Change::SetLen(len));
    }

    pub(super) fn sync(&mut self, version: usize) {
        let count = version.saturating_sub(self.synced_version);
        for change in self.unsynced.drain(..count) {
            Arc::make_mut(&mut self.durable).apply(&change);
        }
        self.synced_version += count;
    }

    pub(super) fn awaits_writeback(&self) -> bool {
        self.written_version.max(self.synced_version) < self.version()
    }

    /// Whether bytes wait for it, and not only a new length.
    pub(super) fn has_dirty_bytes(&self) -> bool {
        let written = self.written_version.saturating_sub(self.synced_version);
        let mut waiting = self.unsynced.iter().skip(written);
        waiting.any(|change| matches!(change, Change::Write(..)))
    }

    /// The changes before `version` reach the disk's own cache.
    pub(super) fn write_back(&mut self, version: usize) {
        self.written_version = self.written_version.max(version);
    }

    /// Fails the writeback of the changes before `version`, and returns whether any were waiting for it. Linux marks the
    /// pages as clean then: they stay readable until they are evicted, and no later fsync writes them.
    pub(super) fn fail_sync(&mut self, version: usize) -> bool {
        let [written, count] =
            [self.written_version, version].map(|at| at.saturating_sub(self.synced_version));
        let mut has_failed = false;
        for change in self.unsynced[..count].iter_mut().skip(written) {
            if let Change::Write(position, bytes) = change {
                *change = Change::Extend(*position + bytes.len());
                has_failed = true;
            }
        }
        self.has_dropped_writes |= has_failed;
        has_failed
    }

    /// The clean pages leave the cache. Returns whether a reader may see other bytes now.
    pub(super) fn evict(&mut self) -> bool {
        if !std::mem::take(&mut self.has_dropped_writes) {
            return false;
        }
        let mut data = Data::clone(&self.durable);
        self.unsynced.iter().for_each(|change| data.apply(change));
        self.cached = Arc::new(data);
        true
    }

    pub(super) fn cut_power(&mut self, outcome: Outcome, rng: &mut Rng) {
        match outcome {
            _ if self.unsynced.is_empty() => {}
            Outcome::Kept => self.sync(self.version()),
            Outcome::Lost => {}
            Outcome::Partial => {
                self.sync(rng.usize(self.synced_version..self.version()));
                if let Change::Write(position, bytes) = &self.unsynced[0] {
                    Arc::make_mut(&mut self.durable)
                        .write(*position, &bytes[..rng.usize(..=bytes.len())]);
                }
            }
            Outcome::Torn => self.tear(rng),
        }
        *self = Self::durable(Arc::clone(&self.durable));
    }

    fn tear(&mut self, rng: &mut Rng) {
        // What a truncation freed does not come back inside later data.
        let mut old = self.durable.head.clone();
        for change in &self.unsynced {
            if let Change::SetLen(len) = change {
                old.truncate(*len);
            }
        }
        self.sync(self.version());
        let new = &mut Arc::make_mut(&mut self.durable).head;
        old.resize(new.len(), 0);
        for (new, old) in new.chunks_mut(SECTOR_BYTES).zip(old.chunks(SECTOR_BYTES)) {
            if rng.bool() {
                new.copy_from_slice(old);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// All that may be left of 100 synced ones after `change`, as runs of (byte, count).
    fn left(outcome: Outcome, change: impl Fn(&mut Contents)) -> Vec<Vec<(u8, usize)>> {
        let cut = |seed| {
            let mut file = Contents::default();
            file.write(0, &[1; 100]);
            file.sync(file.version());
            change(&mut file);
            file.cut_power(outcome, &mut Rng::with_seed(seed));
            assert!(file.is_durable());
            let mut bytes = file.cached.head.clone();
            bytes.resize(file.cached.len, 0);
            bytes
                .chunk_by(u8::eq)
                .map(|run| (run[0], run.len()))
                .collect()
        };
        Vec::from_iter((0..100).map(cut).collect::<BTreeSet<_>>())
    }

    #[test]
    fn an_unsynced_write_is_kept_lost_or_cut_at_any_byte() {
        let append = |file: &mut Contents| file.write(100, &[2; 2]);
        assert_eq!(left(Outcome::Kept, append), [[(1, 100), (2, 2)]]);
        assert_eq!(left(Outcome::Lost, append), [[(1, 100)]]);
        assert_eq!(
            left(Outcome::Partial, append),
            [
                vec![(1, 100)],
                vec![(1, 100), (2, 1)],
                vec![(1, 100), (2, 2)]
            ]
        );
    }

    #[test]
    fn a_torn_sector_keeps_its_synced_bytes() {
        assert_eq!(
            left(Outcome::Torn, |file| file.write(100, &[2; 500])),
            [
                vec![(1, 100), (0, 412), (2, 88)],
                vec![(1, 100), (0, 500)],
                vec![(1, 100), (2, 412), (0, 88)],
                vec![(1, 100), (2, 500)]
            ]
        );
    }

    #[test]
    fn a_truncation_is_undone_only_with_the_writes_after_it() {
        let replace = |file: &mut Contents| {
            file.set_len(10);
            file.write(10, &[2; 5]);
        };
        assert_eq!(left(Outcome::Lost, replace), [[(1, 100)]]);
        assert_eq!(
            left(Outcome::Torn, replace),
            [[(1, 10), (0, 5)], [(1, 10), (2, 5)]]
        );
    }

    #[test]
    fn overlapping_syncs_cover_what_came_before_them() {
        let overlap = |file: &mut Contents| {
            let first = file.version();
            file.write(100, &[2]);
            let second = file.version();
            file.write(101, &[3]);
            file.sync(second);
            file.sync(first);
        };
        assert_eq!(left(Outcome::Lost, overlap), [[(1, 100), (2, 1)]]);
    }

    #[test]
    fn a_sync_after_a_failed_one_saves_only_sectors_written_again() {
        let retry = |file: &mut Contents| {
            file.write(100, &[2; 500]);
            file.fail_sync(file.version());
            file.write(600, &[3]);
            file.sync(file.version());
        };
        assert_eq!(
            left(Outcome::Kept, retry),
            [[(1, 100), (0, 412), (2, 88), (3, 1)]]
        );
    }
}
