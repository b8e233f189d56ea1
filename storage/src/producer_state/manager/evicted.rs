//! What a partition knows of the producers that it has evicted for lack of memory.
//!
//! An evicted producer first *waits* in memory, where it counts as known and is part of each snapshot. It leaves once
//! the log has written it to an [`EvictedFile`]. A producer that is looked up there waits again until its next batch.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::{ProducerStateEntry, ProducerStateManager};
use crate::producer_state::evicted_file::{EvictedFile, Producer};

/// So many waiting producers are written at once. Fewer wait for the next sweep.
const DUE_PRODUCERS: usize = 64;
/// So many producers that the files lack are remembered, so that the append that follows a look-up needs no other.
const REMEMBERED_ABSENT: usize = 64;

/// The files of a log, oldest first. Each change makes a new list.
pub(crate) type EvictedFiles = Arc<[EvictedFile]>;

/// Which producers the last check for expiry has forgotten in memory. The same ones have expired in the files.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Expiry {
    /// The latest timestamp that has expired; `None` before the first check.
    pub(super) up_to_ms: Option<i64>,
    /// Where the log ended that long ago. A later batch counts, whatever its timestamp is.
    pub(super) end_offset: i64,
}

impl Expiry {
    pub(crate) fn covers(self, entry: &ProducerStateEntry) -> bool {
        Some(entry.last_timestamp) <= self.up_to_ms
            && entry.last_data_offset() < Some(self.end_offset)
    }

    pub(crate) fn covers_file(self, file: &EvictedFile) -> bool {
        Some(file.last_timestamp) <= self.up_to_ms && file.end_offset <= self.end_offset
    }

    /// Whether one of `files` may have a state of this producer that has not expired. A later state must then be kept,
    /// or a look-up would bring the earlier one back.
    pub(crate) fn spares(self, id: i64, files: &[EvictedFile]) -> bool {
        (files.iter()).any(|file| file.producer_ids.contains(&id) && !self.covers_file(file))
    }
}

#[derive(Debug, Default)]
pub(super) struct Evicted {
    /// Whether there is a log to write them. If not, evicted producers are forgotten.
    is_kept: bool,
    pub(super) waiting: BTreeMap<i64, ProducerStateEntry>,
    /// The states of the waiting producers follow from the batches below this offset.
    end_offset: i64,
    /// How many were waiting when the last write began, if it has not succeeded.
    attempted: usize,
    /// The ids in the file of that write.
    attempted_ids: Option<RangeInclusive<i64>>,
    files: EvictedFiles,
    next_number: i64,
    absent: VecDeque<i64>,
    pub(super) expiry: Expiry,
    has_damaged_file: bool,
}

impl Evicted {
    /// Lets `entry` wait for a write. The log ends at `end_offset`.
    pub(super) fn add(&mut self, id: i64, entry: ProducerStateEntry, end_offset: i64) {
        if !self.is_kept {
            return;
        }
        // The offset of a producer's last marker is not known.
        let last_offset = entry.last_data_offset();
        if last_offset.is_none() || entry.coordinator_epoch >= 0 {
            self.end_offset = self.end_offset.max(end_offset);
        }
        self.end_offset = self.end_offset.max(last_offset.map_or(0, |it| it + 1));
        self.waiting.insert(id, entry);
    }

    /// Forgets the waiting producers.
    pub(super) fn clear(&mut self) {
        (self.waiting, self.end_offset, self.attempted) = (BTreeMap::new(), 0, 0);
        (self.attempted_ids, self.expiry) = (None, Expiry::default());
    }

    /// Whether the state of this producer has to be kept although it has expired: see [`Expiry::spares`].
    pub(super) fn spares(&self, id: i64) -> bool {
        let is_being_written = (self.attempted_ids.as_ref()).is_some_and(|ids| ids.contains(&id));
        is_being_written || self.expiry.spares(id, &self.files)
    }

    /// Forgets the waiting producers for which `has_expired` holds, unless they are [spared](Expiry::spares).
    pub(super) fn expire(
        &mut self,
        expiry: Expiry,
        has_expired: impl Fn(&ProducerStateEntry) -> bool,
    ) {
        self.expiry = expiry;
        let mut waiting = std::mem::take(&mut self.waiting);
        waiting.retain(|id, entry| !has_expired(entry) || self.spares(*id));
        self.waiting = waiting;
    }

    /// Whether a file may have this producer.
    pub(super) fn may_be_in_file(&self, id: i64) -> bool {
        self.files
            .iter()
            .any(|file| file.producer_ids.contains(&id))
            && !self.absent.contains(&id)
    }
}

impl ProducerStateManager {
    /// The files in which evicted producers are looked up.
    pub(crate) fn evicted_files(&self) -> &EvictedFiles {
        &self.evicted.files
    }

    /// Sets the files. From the first call on, evicted producers wait to be written.
    pub(crate) fn set_evicted_files(&mut self, files: impl IntoIterator<Item = EvictedFile>) {
        let evicted = &mut self.evicted;
        (evicted.is_kept, evicted.files) = (true, files.into_iter().collect());
        evicted.absent.clear();
        if let Some(last) = evicted.files.last() {
            evicted.next_number = evicted.next_number.max(last.number + 1);
        }
    }

    /// The number for a new file.
    pub(crate) fn next_evicted_number(&self) -> i64 {
        self.evicted.next_number
    }

    /// Whether any evicted producer waits to be written.
    pub(crate) fn has_waiting(&self) -> bool {
        !self.evicted.waiting.is_empty()
    }

    /// Whether so many wait that they should be written now. After a failure that takes twice as many.
    pub(crate) fn is_eviction_due(&self) -> bool {
        self.evicted.waiting.len() >= DUE_PRODUCERS.max(2 * self.evicted.attempted)
    }

    /// The waiting producers, and the offset below which their batches lie.
    pub(crate) fn begin_eviction(&mut self) -> (Vec<Producer>, i64) {
        let evicted = &mut self.evicted;
        evicted.attempted = evicted.waiting.len();
        let ids = || evicted.waiting.keys().copied();
        evicted.attempted_ids =
            (ids().next().zip(ids().next_back())).map(|(first, last)| first..=last);
        let waiting = evicted.waiting.iter().map(|(id, it)| (*id, it.clone()));
        (waiting.collect(), evicted.end_offset)
    }

    /// Frees the memory of the producers that were `written` to `file`, unless they have changed meanwhile.
    pub(crate) fn finish_eviction(&mut self, written: &[Producer], file: EvictedFile) {
        for (id, entry) in written {
            if self.evicted.waiting.get(id) == Some(entry) {
                self.evicted.waiting.remove(id);
            }
        }
        (self.evicted.attempted, self.evicted.attempted_ids) = (0, None);
        let files = Arc::clone(&self.evicted.files);
        self.set_evicted_files(files.iter().cloned().chain([file]));
    }

    /// Whether the files must be searched before a batch of this producer can be judged.
    pub(crate) fn needs_look_up(&self, id: i64) -> bool {
        self.evicted.may_be_in_file(id) && !self.has(id)
    }

    /// Takes the result of a search of `files`: the producer's state and the file's end offset, if one has it.
    pub(crate) fn on_looked_up(
        &mut self,
        id: i64,
        files: &EvictedFiles,
        found: Option<(ProducerStateEntry, i64)>,
        now_ms: i64,
    ) {
        if !Arc::ptr_eq(files, &self.evicted.files) || !self.needs_look_up(id) {
            return;
        }
        match found.filter(|(entry, _)| !self.evicted.expiry.covers(entry)) {
            Some((entry, end_offset)) => {
                // A leader refuses only new producers, so those that return have to displace others.
                self.thin_out(now_ms);
                self.evicted.end_offset = self.evicted.end_offset.max(end_offset);
                self.evicted.waiting.insert(id, entry);
            }
            None => {
                self.evicted.absent.truncate(REMEMBERED_ABSENT - 1);
                self.evicted.absent.push_front(id);
            }
        }
    }

    /// What the last check for expiry has covered.
    pub(crate) fn last_expiry(&self) -> Expiry {
        self.evicted.expiry
    }

    /// Notes that a file is damaged. Returns whether that is news.
    pub(crate) fn note_damaged_file(&mut self) -> bool {
        !std::mem::replace(&mut self.evicted.has_damaged_file, true)
    }
}
