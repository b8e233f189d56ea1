//! The background scrub: [reads](crate::Log::scrub) all logs of a log directory from the device once in an interval.
//!
//! It has no timer. The server calls [`Scrub::run`], which says when to call it again. [`pass`] has the pace, and [`record`]
//! what survives a restart.

mod pass;
mod record;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_host::clock;

use self::pass::{Pass, STEP_BYTES, Work};
pub(crate) use self::record::ScrubRecord;
use crate::errors::StorageError;
use crate::log::{Log, ScrubCursor};
use crate::log_dir::LogDir;
use crate::log_manager::LogManager;
use crate::types::{CLUSTER_METADATA_TOPIC, TopicPartition};

/// A log with any data counts as so many bytes, for its files and the seeks to them.
const MIN_LOG_BYTES: u64 = 64 << 10;
/// After a step, the scrub rests at least so many times as long as that took. A step takes longer while clients keep the
/// disk or the processors busy.
const REST_FACTOR: u32 = 4;
/// Likewise, on a disk whose syncs are slow.
const SLOW_DISK_REST_FACTOR: u32 = 100;
const MAX_LOOK_INTERVAL_MS: i64 = 300_000;

/// The scrub of one log directory.
#[derive(Debug)]
pub struct Scrub {
    log_dir: Arc<LogDir>,
    /// In the log of the pass.
    cursor: ScrubCursor,
    /// The logs behind that one, the next last.
    queue: Vec<TopicPartition>,
    work: Work,
    /// When `queue` and `work` were last made.
    looked_ms: Option<i64>,
}

/// The damage, the repairs and the scrub of a log directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScrubStatus<'a> {
    pub log_dir: &'a Path,
    /// The logs with damage that is not repaired.
    pub damaged_logs: usize,
    /// Also those before the start.
    pub repairs: u64,
    pub last_repair_age: Option<Duration>,
    /// Since the last pass has ended that read everything; before that, since the first began.
    pub full_scrub_age: Duration,
    /// By the background scrub, since the start.
    pub bytes_read: u64,
}

impl LogManager {
    /// A scrub for each directory, with that of the metadata log. Run them once the logs are loaded.
    pub fn scrubs(&self) -> impl Iterator<Item = Scrub> {
        self.dirs().iter().map(|log_dir| {
            let known = log_dir.scrub.known.lock();
            let log = (known.stored.pass.as_ref()).and_then(|pass| pass.log.as_ref());
            Scrub {
                log_dir: Arc::clone(log_dir),
                cursor: ScrubCursor::at(log.map_or(0, |(_, offsets)| offsets.start)),
                queue: Vec::new(),
                work: Work::default(),
                looked_ms: None,
            }
        })
    }

    /// The status of each directory, with that of the metadata log. Does not touch the disk.
    pub fn scrub_statuses(&self, now_ms: i64) -> Vec<ScrubStatus<'_>> {
        let damaged = self.logs_where(|log| log.first_damage().is_some());
        let age = |ms: i64| millis(now_ms.saturating_sub(ms));
        let statuses = self.dirs().iter().map(|log_dir| {
            let known = log_dir.scrub.known.lock();
            let stored = &known.stored;
            ScrubStatus {
                log_dir: log_dir.path(),
                damaged_logs: damaged.iter().filter(|log| log.lies_in(log_dir)).count(),
                repairs: stored.repairs,
                last_repair_age: (stored.repairs > 0).then(|| age(stored.repaired_ms)),
                full_scrub_age: age(stored.pass.as_ref().map_or(now_ms, |it| it.completed_ms)),
                bytes_read: known.bytes_read,
            }
        });
        statuses.collect()
    }
}

impl Scrub {
    /// How often the scrub lists the logs and saves its progress, if a pass takes `interval_ms`. It also waits so long
    /// after a start.
    pub fn look_interval(interval_ms: i64) -> Duration {
        millis((interval_ms / 100).clamp(10, MAX_LOOK_INTERVAL_MS))
    }

    /// Does a step if one is due for a pass that takes `interval_ms`, and returns the time until the next call. Waits for
    /// the disk. Errors are only logged.
    pub fn run(&mut self, logs: &LogManager, interval_ms: i64, now_ms: i64) -> Duration {
        let look_interval = Self::look_interval(interval_ms);
        if self.log_dir.check_not_gone().is_err() || self.log_dir.calls.hangs() {
            return look_interval;
        }
        let stored = self.log_dir.scrub.known.lock().stored.pass.clone();
        let mut pass = stored.unwrap_or_else(|| Pass::first(now_ms));
        pass.limit_to(now_ms);
        let is_recent = |ms: i64| Duration::from_millis(ms.abs_diff(now_ms)) < look_interval;
        let mut saves = !self.looked_ms.is_some_and(is_recent);
        if saves {
            self.look(logs, &pass, now_ms);
        }
        let mut rest = Duration::ZERO;
        if pass.due_ms(interval_ms, self.work) <= now_ms {
            let began = clock::now();
            pass.stepped_ms = now_ms;
            if self.step(logs, &mut pass) {
                (pass, saves) = (pass.next(now_ms), true);
                self.look(logs, &pass, now_ms);
            }
            rest = if self.log_dir.is_slow.load(Relaxed) {
                began.elapsed() * SLOW_DISK_REST_FACTOR
            } else {
                began.elapsed() * REST_FACTOR
            };
        }
        let until_due = millis(pass.due_ms(interval_ms, self.work) - now_ms);
        self.log_dir.scrub.known.lock().stored.pass = Some(pass);
        if saves {
            self.log_dir.save_scrub();
        }
        until_due.min(look_interval).max(rest)
    }

    /// Lists the logs that `pass` has yet to read, with their size.
    fn look(&mut self, logs: &LogManager, pass: &Pass, now_ms: i64) {
        (self.queue, self.work, self.looked_ms) = (Vec::new(), Work::default(), Some(now_ms));
        for log in logs.logs_where(|log| log.lies_in(&self.log_dir)) {
            let (name, bytes) = (log.topic_partition(), cost(log.size_in_bytes()));
            self.work.total_bytes += bytes;
            self.work.left_bytes += match &pass.log {
                Some((current, _)) if name < current => 0,
                Some((current, offsets)) if name == current => {
                    log.bytes_to_scrub(&self.cursor, offsets.end)
                }
                _ => {
                    self.queue.extend((bytes > 0).then(|| name.clone()));
                    bytes
                }
            };
        }
        self.queue.sort_unstable_by(|one, other| other.cmp(one));
    }

    /// Reads the next [`STEP_BYTES`] of `pass`. Returns whether that has ended it.
    fn step(&mut self, logs: &LogManager, pass: &mut Pass) -> bool {
        let mut spent = 0;
        loop {
            let Some((name, offsets)) = pass.log.as_mut().filter(|(_, left)| !left.is_empty())
            else {
                let Some(name) = self.queue.pop() else {
                    return true;
                };
                let log = logs.get(&name);
                if let Some(log) = log
                    .as_ref()
                    .filter(|_| *name.topic == *CLUSTER_METADATA_TOPIC)
                {
                    log.scrub_snapshots();
                }
                let end_offset = log.map_or(0, |log| log.log_end_offset());
                (pass.log, self.cursor) = (Some((name, 0..end_offset)), ScrubCursor::default());
                continue;
            };
            if spent >= STEP_BYTES {
                return false;
            }
            // One that is offline, deleted or moved is no longer this directory's to read.
            let Some(log) = logs.get(name).filter(|log| log.lies_in(&self.log_dir)) else {
                offsets.start = offsets.end;
                continue;
            };
            let (bytes, is_done) =
                match log.scrub(&mut self.cursor, offsets.end, STEP_BYTES - spent) {
                    Ok(scrubbed) => {
                        self.log_dir.scrub.known.lock().bytes_read += scrubbed.bytes_read;
                        (cost(scrubbed.bytes_read), scrubbed.is_done)
                    }
                    Err(StorageError::Closed(_) | StorageError::Offline { .. }) => (0, true),
                    Err(error) => {
                        pass.has_skipped |= self.skip_after(&log, &error);
                        (STEP_BYTES, false)
                    }
                };
            offsets.start = if is_done {
                offsets.end
            } else {
                self.cursor.offset()
            };
            spent += bytes;
            self.work.left_bytes = self.work.left_bytes.saturating_sub(bytes);
        }
    }

    /// Moves on to the next segment of `log` and returns true, unless another try may succeed after `error`.
    fn skip_after(&mut self, log: &Log, error: &StorageError) -> bool {
        let topic_partition = log.topic_partition();
        if error.is_shortage() && !error.is_storage_full() {
            tracing::warn!(%topic_partition, %error, "cannot scrub the log for now");
            return false;
        }
        tracing::error!(%topic_partition, %error, "the scrub leaves out the rest of a segment");
        self.cursor = ScrubCursor::at(log.segment_end_offset(self.cursor.offset()));
        true
    }
}

/// What it counts to read so many `bytes` of one log.
fn cost(bytes: u64) -> u64 {
    if bytes == 0 {
        0
    } else {
        bytes.max(MIN_LOG_BYTES)
    }
}

fn millis(ms: i64) -> Duration {
    Duration::from_millis(ms.max(0).unsigned_abs())
}
