//! Putting the tails that the [journal](crate::journal) has back into the segments, before log recovery.
//!
//! A replay only fills in what a crash has taken. It writes a batch if the segment has the batch before it, sound or
//! damaged, and no other batch in its place or at its offsets. So it can be interrupted and repeated, and leaves alone
//! what an operator, or a broker that knows no journal, has put there since. A [stale](is_stale) batch counts as damage.
//!
//! It runs on the same boot too: after a failed writeback, XFS even shortens the file.

use std::fs::File;
use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::Arc;

use highwater_host::salvage;

use super::open::OpenLog;
use crate::checkpoint::read_partition_metadata;
use crate::errors::{StorageError, if_found};
use crate::journal::{Place, Tail};
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::mapped_file::MappedFile;
use crate::record_batch::{BATCH_HEADER_BYTES, BatchHeader, BatchId, Batches, verify_crc};
use crate::segment::{LOG_SUFFIX, Segment, file_name};

impl OpenLog {
    /// The tails that the journal has of this log, and the offset below which it knows the log to have been synced.
    /// Entries of another topic with the same name do not count.
    pub(super) fn journaled(&self) -> Result<(Vec<Tail>, i64), StorageError> {
        let (journal, name) = (&self.log_dir.journal, &self.topic_partition);
        let (mut tails, mut synced) = (journal.tails_of(name), journal.synced_of(name));
        if !tails.is_empty() || synced.is_some() {
            match read_partition_metadata(&self.dir) {
                Ok(Some(topic_id)) => {
                    tails.retain(|tail| tail.topic_id == topic_id);
                    synced.take_if(|synced| synced.topic_id != topic_id);
                }
                Ok(None) | Err(StorageError::Corrupt { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        let tails_end = tails.last().map_or(0, |it| it.end().previous.next_offset);
        Ok((tails, tails_end.max(synced.map_or(0, |it| it.offset))))
    }
}

/// Replays those of the `tails` that end behind `whole_end`, the offset up to which the log is known to lack nothing.
/// Returns whether a segment has changed. It is synced then.
pub(super) fn replay(
    dir: &Arc<Path>,
    segments: &[Segment],
    tails: &[Tail],
    epochs: &LeaderEpochCache,
    whole_end: i64,
) -> Result<bool, StorageError> {
    let is_due = |tail: &&Tail| tail.end().previous.next_offset > whole_end;
    let due = Vec::from_iter(tails.iter().filter(is_due));
    let mut has_changed = false;
    for tails in due.chunk_by(|a, b| a.place.segment_base_offset == b.place.segment_base_offset) {
        let base_offset = tails[0].place.segment_base_offset;
        let segment = MappedFile::new(Arc::clone(dir), file_name(base_offset, LOG_SUFFIX));
        // An empty segment may be left from a roll that failed.
        let mut later = segments.iter().filter(|it| it.base_offset() > base_offset);
        let limit = (later.find(|it| it.size() > 0)).map_or(i64::MAX, Segment::base_offset);
        // Retention may have deleted the segment.
        let bytes = if_found(replay_into(&segment, tails, epochs, limit))
            .map_err(|error| StorageError::io("replay the journal into", segment.path(), error))?;
        if let Some(bytes @ 1..) = bytes {
            tracing::info!(segment = %segment.path().display(), bytes, "restored records from the journal");
            has_changed = true;
        }
    }
    Ok(has_changed)
}

/// Leaves out the batches that reach `limit`, where the next segment begins. Returns how many bytes it has written.
fn replay_into(
    segment: &MappedFile,
    tails: &[&Tail],
    epochs: &LeaderEpochCache,
    limit: i64,
) -> io::Result<usize> {
    // The page cache may show bytes whose writeback has failed.
    segment.read_from_disk_again(tails[0].place.position.into())?;
    let (file, mut written) = (segment.file()?, 0);
    for tail in tails {
        let start = u64::from(tail.place.position);
        let before = start.saturating_sub(tail.place.previous_size.into());
        let previous = header_at(&file, before)?.map(|it| BatchId::of(&it));
        if tail.place != Place::FIRST
            && previous != Some(tail.place.previous)
            && !follows_damage(&file, tail, epochs)?
        {
            continue;
        }
        let mut position = start;
        for batch in Batches::new(&tail.batches) {
            let (header, batch) = batch.map_err(io::Error::other)?;
            if read_at(&file, position, batch.len())?.as_deref() != Some(batch) {
                let found = intact_at(&file, position)?
                    .filter(|it| !is_stale(it, BatchId::of(&header), epochs));
                if header.last_offset() >= limit || found.is_some_and(|it| it.crc != header.crc) {
                    break;
                }
                // The offset may be torn. Of two epochs, the log's checkpoint has to tell the right one.
                let epoch = header.partition_leader_epoch;
                if found.is_none_or(|it| it.partition_leader_epoch == epoch) {
                    verify_crc(batch).map_err(io::Error::other)?;
                    segment.write_at(position, &mut [IoSlice::new(batch)])?;
                    written += batch.len();
                }
            }
            position += batch.len() as u64;
        }
    }
    if written > 0 {
        segment.sync().map_err(|error| error.into_source())?;
    }
    Ok(written)
}

/// The `len` bytes at `position`; `None` if the file ends before them.
fn read_at(file: &File, position: u64, len: usize) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = vec![0; len];
    match salvage::read_exact_at(file, &mut bytes, position) {
        Ok(()) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
        Err(error) => Err(error),
    }
}

fn header_at(file: &File, position: u64) -> io::Result<Option<BatchHeader>> {
    let bytes = read_at(file, position, BATCH_HEADER_BYTES)?;
    Ok(bytes.and_then(|bytes| BatchHeader::parse(&bytes).ok()))
}

/// The header of the batch at `position`, if that has its checksum.
fn intact_at(file: &File, position: u64) -> io::Result<Option<BatchHeader>> {
    let len = file.metadata()?.len();
    let is_inside = |it: &BatchHeader| position + it.size_in_bytes() as u64 <= len;
    let Some(header) = header_at(file, position)?.filter(is_inside) else {
        return Ok(None);
    };
    let batch = read_at(file, position, header.size_in_bytes())?;
    Ok(batch.and_then(|batch| verify_crc(&batch).ok().map(|()| header)))
}

/// Whether a lost write has left `found` in the place of the journal's `own` batch: it is of an earlier leader epoch,
/// and the checkpoint sides with the journal.
fn is_stale(found: &BatchHeader, own: BatchId, epochs: &LeaderEpochCache) -> bool {
    found.partition_leader_epoch < own.epoch
        && epochs.epoch_to_check(own.next_offset - 1) == Some(own.epoch)
        && epochs.epoch_to_check(found.base_offset) != Some(found.partition_leader_epoch)
}

/// Whether the batch before `tail` is stale, or is damaged rather than another one while nothing else is in the place of
/// the tail.
fn follows_damage(file: &File, tail: &Tail, epochs: &LeaderEpochCache) -> io::Result<bool> {
    let (start, place) = (u64::from(tail.place.position), &tail.place);
    let Some(behind) = file.metadata()?.len().checked_sub(start) else {
        return Ok(false);
    };
    let previous = intact_at(file, start.saturating_sub(place.previous_size.into()))?;
    if previous.is_some_and(|it| is_stale(&it, place.previous, epochs)) {
        return Ok(true);
    }
    let len = behind.min(tail.batches.len() as u64) as usize;
    let found = read_at(file, start, len)?.unwrap_or_default();
    let is_free = |(found, own): (&u8, &u8)| *found == 0 || found == own;
    Ok(previous.is_none_or(|it| it.crc == place.previous.crc)
        && found.iter().zip(&tail.batches).all(is_free))
}
