//! Making the small tails of many logs durable with one sync of their directory's [journal](crate::journal).

use std::sync::{Arc, Weak};

use super::Log;
use crate::errors::StorageError;
use crate::journal::{Journaled, Place, Tail, Waiting};
use crate::log_dir::LogDir;
use crate::mapped_file::unless_absent;
use crate::record_batch::{Batches, verify_crc};
use crate::segment::Segment;
use crate::types::TopicPartition;

/// A larger tail is synced in its own segment, so that bulk is not written twice.
const MAX_TAIL_BYTES: u32 = 64 << 10;
/// A round takes no further tail once it has so many bytes.
const MAX_ROUND_BYTES: usize = 1 << 20;

/// What has become of a log in [`flush_owed_together`].
#[derive(Debug, Clone)]
pub enum RoundOutcome {
    /// What the log owed when the call began is on disk.
    Synced,
    /// The journal cannot take the log's tail, which is left to [`Log::flush_owed`].
    Refused,
    /// The disk has failed, and the log is offline.
    Failed(StorageError),
}

/// The release of a journal's full files, which waits for the disk.
#[derive(Debug)]
#[must_use = "the journal has no room until this has run"]
pub struct JournalRelease(Arc<LogDir>);

impl JournalRelease {
    pub fn run(self) {
        self.0.journal.release_full_files(&self.0);
    }
}

/// The tail of the log at `index` among those of a call.
struct CopiedTail<'a> {
    index: usize,
    log: &'a Arc<Log>,
    resets: u64,
    tail: Tail,
}

impl Waiting for CopiedTail<'_> {
    fn name(&self) -> &TopicPartition {
        &self.log.topic_partition
    }

    fn log(&self) -> Weak<dyn Journaled> {
        Arc::<Log>::downgrade(self.log)
    }

    fn tail(&self) -> &Tail {
        &self.tail
    }

    fn is_current(&self) -> bool {
        self.log.syncs.synced_place().resets == self.resets && self.log.check_open().is_ok()
    }
}

/// Makes the flushes that the `logs` of one log directory [owe](Log::is_flush_owed) through its journal, and returns
/// the outcome of each. It waits for no lock of a log, so one that rolls or truncates holds up no other.
pub fn flush_owed_together(logs: &[Arc<Log>]) -> Vec<RoundOutcome> {
    let mut outcomes = vec![RoundOutcome::Refused; logs.len()];
    let Some(location) = logs.first().map(|log| log.location()) else {
        return outcomes;
    };
    let (log_dir, mut round, mut bytes) = (&location.log_dir, Vec::new(), 0);
    for (index, log) in logs.iter().enumerate() {
        if !log.is_flush_owed() {
            outcomes[index] = RoundOutcome::Synced;
        } else if let Some(copied) = log.copy_tail(index).filter(|_| log.lies_in(log_dir)) {
            bytes += copied.tail.batches.len();
            round.push(copied);
        }
        if bytes >= MAX_ROUND_BYTES || (bytes > 0 && index + 1 == logs.len()) {
            write_round(log_dir, std::mem::take(&mut round), &mut outcomes);
            bytes = 0;
        }
    }
    outcomes
}

fn write_round(log_dir: &LogDir, mut round: Vec<CopiedTail<'_>>, outcomes: &mut [RoundOutcome]) {
    let written = log_dir.journal.write_round(log_dir, &mut round);
    for copied in round {
        outcomes[copied.index] = match &written {
            Ok(true) => {
                let end = copied.tail.end();
                (copied.log.syncs).on_durable(copied.resets, end.previous.next_offset, Some(end));
                RoundOutcome::Synced
            }
            Ok(false) => RoundOutcome::Refused,
            Err(error) => {
                copied.log.set_failed(error.clone());
                RoundOutcome::Failed(error.clone())
            }
        };
    }
}

/// The periodic work on the journal of `log_dir`, whose `logs` are in use: it learns how far they are synced and what
/// they have deleted, and releases files.
pub(crate) fn sweep_journal(log_dir: &LogDir, logs: &[Arc<Log>], now_ms: i64) {
    let mut with_ids = Vec::<(_, Arc<dyn Journaled>)>::new();
    for log in logs {
        (log_dir.journal).on_deleted_below(&log.topic_partition, log.log_start_offset());
        if let Some(topic_id) = log.topic_id() {
            with_ids.push((topic_id, Arc::<Log>::clone(log)));
        }
    }
    log_dir.journal.record_synced(log_dir, &with_ids);
    log_dir.journal.sweep(log_dir, now_ms);
}

impl Log {
    /// Whether [`flush_owed_together`] would leave no flush owed now, if the journal has room.
    pub fn fits_journal(&self) -> bool {
        let (place, segments) = (self.syncs.synced_place().place, self.segments.load());
        (place.zip(segments.active())).is_some_and(|(place, active)| tail_bytes(place, active) > 0)
            || !self.is_flush_owed()
    }

    /// The release that the journal of the log's directory needs, if nobody has taken that on yet.
    pub fn take_journal_release(&self) -> Option<JournalRelease> {
        let log_dir = &self.location.load().log_dir;
        (log_dir.journal.take_release_due()).then(|| JournalRelease(Arc::clone(log_dir)))
    }

    /// Reads the batches behind the synced place. `None` leaves them to a sync of the segment, which also reports
    /// whatever has kept them from being read.
    fn copy_tail(self: &Arc<Self>, index: usize) -> Option<CopiedTail<'_>> {
        let (synced, segments) = (self.syncs.synced_place(), self.segments.load_full());
        let (place, active) = synced.place.zip(segments.active())?;
        let len = Some(tail_bytes(place, active)).filter(|len| *len > 0)?;
        let _call = self.begin_call();
        let batches = active.copy(place.position, len).ok()?;
        // Pages whose writeback has failed may have been replaced by what the disk has.
        let whole = Batches::new(&batches).map_while(Result::ok);
        let whole = whole.take_while(|(_, batch)| verify_crc(batch).is_ok());
        if whole.map(|(_, batch)| batch.len()).sum::<usize>() < batches.len() {
            return None;
        }
        Some(CopiedTail {
            index,
            log: self,
            resets: synced.resets,
            tail: Tail {
                topic_id: self.topic_id()?,
                place,
                batches: batches.into(),
            },
        })
    }

    fn unsynced_segments(&self) -> Vec<Arc<Segment>> {
        let segments = self.segments.load();
        segments.as_slice()[segments.index_for(self.recovery_point())..].to_vec()
    }
}

/// How many bytes `active` has behind `place`; 0 if the journal does not take them.
fn tail_bytes(place: Place, active: &Segment) -> u32 {
    let bytes = active.size().saturating_sub(place.position);
    let fits = active.base_offset() == place.segment_base_offset && bytes <= MAX_TAIL_BYTES;
    if fits { bytes } else { 0 }
}

impl Journaled for Log {
    fn name(&self) -> &TopicPartition {
        &self.topic_partition
    }

    fn synced_beyond_recovery_point(&self, log_dir: &LogDir) -> Option<i64> {
        let is_here = self.lies_in(log_dir) && self.check_open().is_ok();
        (self.syncs.synced_beyond_recovery_point()).filter(|_| is_here)
    }

    fn start_segment_writeback(&self) {
        (self.unsynced_segments().iter()).for_each(|segment| segment.start_all_writeback());
    }

    /// An offline log is synced too. If its own writes have failed, this fails as well, and the next start replays them.
    fn sync_segments_below(&self, offset: i64) -> Result<(), StorageError> {
        // A segment that is being replaced or deleted is durable only when that is over.
        let _rewriting = self.rewriting.lock();
        if self.recovery_point() >= offset.min(self.log_end_offset()) {
            return Ok(());
        }
        self.confirm_epoch_before(self.log_end_offset());
        let location = self.location();
        for segment in self.unsynced_segments() {
            let sync = || unless_absent(location.log_dir.disk().sync_batches(&segment));
            let (synced, path) = (segment.use_briefly(sync), segment.path());
            if self.failure().is_none() {
                self.on_synced(&path, synced)?;
            } else {
                synced.map_err(|error| StorageError::io("flush", path, error.into_source()))?;
            }
        }
        Ok(())
    }
}
