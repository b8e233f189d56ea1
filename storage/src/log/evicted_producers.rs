//! Writes the producers that are evicted from memory to [files](EvictedFile), and looks them up there, so that their
//! retries are still recognised.
//!
//! # Invariants
//!
//! - Each producer that has not expired is in memory or in a file, and a snapshot lacks it only once that file is on
//!   disk. The state in memory counts before that in any file, and a later file before an earlier one.
//! - Files change under the rewriting lock, and never under the writer lock except in a truncation. A look-up holds no
//!   lock.
//! - A producer whose id is outside the range of every file, as a new one's mostly is, costs no read. Any other costs a
//!   binary search in each file, and sweeps merge the files so that each has over twice the producers of all later ones.
//! - A producer's state outlasts its earlier states, even if it has an older timestamp: it is not forgotten while a file
//!   that has not expired may have the producer.
//! - If a start finds a file damaged or deleted, or a file has the state of truncated batches, it is removed together
//!   with the snapshots, which lack its producers. The replay then begins at the first segment.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use highwater_host::{aside, fs};
use parking_lot::MutexGuard;

use super::listing::{remove, sync_dir};
use super::lost_markers::remove_snapshots_after;
use super::producers::Replay;
use super::{Log, Writer};
use crate::errors::StorageError;
use crate::producer_state::evicted_file::{
    EVICTED_SUFFIX, EXPECTED_SUFFIX, EvictedFile, Producer, merged,
};
use crate::producer_state::{ProducerStateEntry, ProducerStateManager};
use crate::record_batch::BatchHeader;
use crate::segment::base_offset_of;
use crate::segment::list::SegmentList;

/// The most files in one merge, each of which takes a buffer.
const MAX_MERGED_FILES: usize = 32;

impl Log {
    /// Brings the producer of the batch `records` back into memory if it was evicted. An append does that too, but its
    /// caller may hold a lock.
    ///
    /// # Errors
    /// When the state of the evicted producers cannot be read.
    pub(crate) fn look_up_producer_of(
        &self,
        records: &[u8],
        now_ms: i64,
    ) -> Result<(), StorageError> {
        if self.has_evicted_files.load(Ordering::Relaxed)
            && let Ok(header) = BatchHeader::parse(records)
            && header.has_producer_id()
        {
            drop(self.lock_with_producer(header.producer_id, now_ms)?);
        }
        Ok(())
    }

    /// Takes the writer lock, at a moment when this producer's state is in memory if the log has any.
    pub(super) fn lock_with_producer(
        &self,
        producer_id: i64,
        now_ms: i64,
    ) -> Result<MutexGuard<'_, Writer>, StorageError> {
        let mut writer = aside::lock(&self.writer);
        while writer.producers.needs_look_up(producer_id) {
            let is_due = writer.producers.is_eviction_due();
            drop(writer);
            writer = aside::run(|| {
                if is_due {
                    self.write_evicted();
                }
                // A merge or a move may take a file away, but not under the rewriting lock.
                self.look_up(producer_id, now_ms).or_else(|_| {
                    let _rewriting = self.rewriting.lock();
                    self.look_up(producer_id, now_ms)
                })
            })
            .inspect_err(|error| self.report_damage(error))?;
        }
        Ok(writer)
    }

    /// Warns of the first damaged file that a look-up meets.
    fn report_damage(&self, error: &StorageError) {
        if matches!(error, StorageError::Corrupt { .. })
            && aside::lock(&self.writer).producers.note_damaged_file()
        {
            tracing::warn!(%error, "refusing the writes of the producers that cannot be looked up");
        }
    }

    /// Searches the files for a producer, and takes the writer lock to note the result.
    fn look_up(
        &self,
        producer_id: i64,
        now_ms: i64,
    ) -> Result<MutexGuard<'_, Writer>, StorageError> {
        self.check_open()?;
        let files = self.writer.lock().producers.evicted_files().clone();
        let found = {
            let _call = self.begin_call();
            find(&self.location().dir, &files, producer_id)?
        };
        let mut writer = self.writer.lock();
        (writer.producers).on_looked_up(producer_id, &files, found, now_ms);
        self.note_use();
        Ok(writer)
    }

    /// Writes the evicted producers that wait in memory to a new file. After an error they go on waiting.
    pub(super) fn write_evicted(&self) {
        if !self.writer.lock().producers.has_waiting() {
            return;
        }
        let _rewriting = self.rewriting.lock();
        let mut writer = self.writer.lock();
        if self.check_open().is_err() || !writer.producers.has_waiting() {
            return;
        }
        let number = writer.producers.next_evicted_number();
        let (waiting, end_offset) = writer.producers.begin_eviction();
        let write = || write_file(&self.location().dir, number, end_offset, &waiting);
        if let Some(file) = MutexGuard::unlocked(&mut writer, write) {
            writer.producers.finish_eviction(&waiting, file);
            self.has_evicted_files.store(true, Ordering::Relaxed);
        }
        self.note_use();
    }

    /// A sweep's work: writes the waiting producers, merges files, and removes those whose producers have all expired.
    pub(super) fn sweep_evicted(&self) -> Result<(), StorageError> {
        self.write_evicted();
        while self.has_evicted_files.load(Ordering::Relaxed) {
            let _rewriting = self.rewriting.lock();
            if self.check_open().is_err() {
                break;
            }
            let writer = self.writer.lock();
            let mut files = writer.producers.evicted_files().to_vec();
            let number = writer.producers.next_evicted_number();
            let expiry = writer.producers.last_expiry();
            drop(writer);
            let dir = &self.location().dir;
            let expired = files.iter().take_while(|it| expiry.covers_file(it));
            let (expired, kept) = (expired.count(), files.len() - files_to_merge(&files));
            let gone = if expired > 0 {
                Vec::from_iter(files.drain(..expired))
            } else if kept + 1 < files.len() {
                let sources = files.split_off(kept);
                let end_offset = sources.iter().map(|it| it.end_offset).max().unwrap_or(0);
                let is_gone =
                    |(id, entry): &Producer| expiry.covers(entry) && !expiry.spares(*id, &files);
                let live = merged(dir, &sources).filter(|it| !it.as_ref().is_ok_and(is_gone));
                let file = EvictedFile::write(dir, number, end_offset, live)?;
                files.push(file);
                sources
            } else {
                break;
            };
            (self.has_evicted_files).store(!files.is_empty(), Ordering::Relaxed);
            self.writer.lock().producers.set_evicted_files(files);
            remove_files(dir, gone.iter().map(|file| file.number))?;
        }
        Ok(())
    }

    /// Durably removes all files, before the log begins anew.
    pub(super) fn remove_evicted_files(&self) -> Result<(), StorageError> {
        let dir = &self.location().dir;
        let (present, expected) = list_files(dir)?;
        remove_files(dir, present.union(&expected).copied())
    }
}

/// How many of the last `files` to merge: up to the first one that is not much larger than all later ones together.
fn files_to_merge(files: &[EvictedFile]) -> usize {
    let (mut later, mut merged) = (0, 0);
    for (position, file) in files.iter().rev().take(MAX_MERGED_FILES).enumerate() {
        if file.count <= 2 * later {
            merged = position + 1;
        }
        later += file.count;
    }
    merged
}

/// A producer's latest state in `files`, and the end offset of the file that has it.
fn find(
    dir: &Path,
    files: &[EvictedFile],
    producer_id: i64,
) -> Result<Option<(ProducerStateEntry, i64)>, StorageError> {
    for file in files.iter().rev() {
        if let Some(entry) = file.find(dir, producer_id)? {
            return Ok(Some((entry, file.end_offset)));
        }
    }
    Ok(None)
}

/// Writes a new file. An error is logged, since it only keeps the producers in memory.
fn write_file(
    dir: &Path,
    number: i64,
    end_offset: i64,
    producers: &[Producer],
) -> Option<EvictedFile> {
    let written = EvictedFile::write(dir, number, end_offset, producers.iter().cloned().map(Ok));
    let warn = |error: &StorageError| {
        tracing::warn!(%error, "cannot write the state of evicted producers, which therefore stays in memory");
    };
    written.inspect_err(warn).ok()
}

/// In a replay, writes the evicted producers that wait in memory if they are many.
pub(super) fn write_evicted_if_due(producers: &mut ProducerStateManager, dir: &Path) {
    if producers.is_eviction_due() {
        let (waiting, end_offset) = producers.begin_eviction();
        if let Some(file) = write_file(dir, producers.next_evicted_number(), end_offset, &waiting) {
            producers.finish_eviction(&waiting, file);
        }
    }
}

/// Before `replay`, gives `producers` the files that fit the log, which consists of `segments`. The files that it does
/// not have yet are read whole. If one is unusable, the snapshots and the recovery mark go with it.
pub(super) fn load_evicted_files(
    producers: &mut ProducerStateManager,
    replay: &mut Replay<'_>,
    segments: &SegmentList,
) -> Result<(), StorageError> {
    let (dir, mut files) = (replay.dir, Vec::new());
    let (present, expected) = list_files(dir)?;
    let mut unusable = Vec::from_iter(expected.difference(&present).copied());
    for number in present {
        let checked = EvictedFile::open(dir, number).and_then(|file| {
            if !producers.evicted_files().contains(&file) {
                file.verify(dir)?;
            }
            Ok(file)
        });
        match checked {
            Ok(file) if file.end_offset <= replay.end_offset => files.push(file),
            Ok(_) | Err(StorageError::Corrupt { .. }) => unusable.push(number),
            Err(error) => return Err(error),
        }
    }
    if !unusable.is_empty() {
        tracing::warn!(
            dir = %dir.display(),
            "the state of evicted producers is damaged, deleted or ahead of the log; rebuilding it from the whole log"
        );
        let first_offset = segments.as_slice()[0].base_offset();
        (replay.mark, replay.latest_snapshot) = (None, first_offset);
        remove_snapshots_after(dir, segments.as_slice(), first_offset)?;
        remove_files(dir, unusable)?;
    }
    for file in files.iter().filter(|it| !expected.contains(&it.number)) {
        EvictedFile::expect(dir, file.number);
    }
    producers.set_evicted_files(files);
    Ok(())
}

/// The paths of the files of evicted producers in `dir`.
pub(super) fn evicted_paths(dir: &Path) -> Result<Vec<PathBuf>, StorageError> {
    let (present, expected) = list_files(dir)?;
    let files = present.iter().map(|it| EvictedFile::path(dir, *it));
    let notes = (expected.iter()).map(|it| EvictedFile::expected_path(dir, *it));
    Ok(notes.chain(files).collect())
}

/// The numbers of the files that are in `dir`, and of those that are [expected](EvictedFile::expect) there.
fn list_files(dir: &Path) -> Result<(BTreeSet<i64>, BTreeSet<i64>), StorageError> {
    let failed = |error| StorageError::io("list", dir, error);
    let (mut present, mut expected) = (BTreeSet::new(), BTreeSet::new());
    for file in fs::read_dir(dir).map_err(failed)? {
        let name = file.map_err(failed)?.file_name();
        let name = name.to_str().unwrap_or_default();
        present.extend(base_offset_of(name, EVICTED_SUFFIX));
        expected.extend(base_offset_of(name, EXPECTED_SUFFIX));
    }
    Ok((present, expected))
}

/// Durably removes the files with these `numbers`. They are first no longer expected, so that a crash looks like no loss.
fn remove_files(dir: &Path, numbers: impl IntoIterator<Item = i64>) -> Result<(), StorageError> {
    let numbers = Vec::from_iter(numbers);
    if numbers.is_empty() {
        return Ok(());
    }
    for path in [EvictedFile::expected_path, EvictedFile::path] {
        (numbers.iter()).try_for_each(|number| remove(&path(dir, *number)))?;
        sync_dir(dir)?;
    }
    Ok(())
}
