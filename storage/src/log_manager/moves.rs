//! Moves logs between log directories (AlterReplicaLogDirs): starts, cancels and runs the moves.
//!
//! A move copies the log's files into a `-future` directory, step by step, while the log stays in use. When the copy
//! has nearly caught up, appends wait for the last bytes, and the open [`Log`] switches to the copy.
//!
//! # Invariants
//!
//! - A log has at most one move, and the cleaner begins no pass over a log that is moving.
//! - Logs move one at a time, in the order of the requests. A copy that does not gain on its log goes to the back, so a
//!   log that is written faster than it can be copied holds up no other for good.
//! - Until the switch, the original counts and the copy may be thrown away.
//! - The original stays as a `-moved` directory until the controller knows the new place.
//!
//! # Example
//!
//! `orders-0` ends at offset 500 in `/a`, and is moved to `/b`. The steps fill `/b/orders-0.<id>-future`, while
//! producers take the log to offset 520. The switch copies those last records, and renames `/a/orders-0` to
//! `orders-0.<id>-moved` and the copy to `/b/orders-0`. The next append gets offset 520, in `/b`.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use highwater_host::fs;
use parking_lot::Mutex;

use super::LogManager;
use super::folders::{MoveFolder, is_present, rename_away};
use super::names::{Removal, future_dir_name};
use super::types::{FutureReplica, MoveError, MoveStep};
use crate::errors::StorageError;
use crate::free_space::Appender;
use crate::log::{FutureLog, Log, Throttle};
use crate::log_dir::LogDir;
use crate::types::{CLUSTER_METADATA_TOPIC, TopicPartition};

/// The most that one step copies.
const STEP_BYTES: u64 = 1 << 20;
/// The most that is ever copied while appends wait.
const MAX_FINAL_BYTES: u64 = 256 << 20;
/// Bounds the remembered targets of logs that do not exist, since a client can name any partition.
const MAX_PREFERRED_DIRS: usize = 100_000;

/// The state of all moves. It is changed under the manager's `changing` lock.
#[derive(Debug)]
pub(super) struct Moves {
    pub(super) running: Mutex<BTreeMap<TopicPartition, Arc<Move>>>,
    /// All `-future` and `-moved` directories, also those of running moves.
    pub(super) folders: Mutex<Vec<MoveFolder>>,
    /// Where logs that do not exist yet are to be created.
    pub(super) preferred_dirs: Mutex<BTreeMap<TopicPartition, Arc<LogDir>>>,
    pub(super) throttle: Throttle,
    next_rank: AtomicU64,
}

impl Moves {
    /// The state of moves between log directories, with none running. Together they may copy `bytes_per_second`.
    pub(super) fn new(bytes_per_second: f64) -> Self {
        Self {
            running: Mutex::default(),
            folders: Mutex::default(),
            preferred_dirs: Mutex::default(),
            throttle: Throttle::new(bytes_per_second),
            next_rank: AtomicU64::new(0),
        }
    }

    /// The rank that puts a move behind all others.
    fn last_rank(&self) -> u64 {
        self.next_rank.fetch_add(1, Ordering::Relaxed)
    }

    /// The move whose turn it is.
    fn first(&self) -> Option<Arc<Move>> {
        let running = self.running.lock();
        let rank = |one: &&Arc<Move>| one.rank.load(Ordering::Relaxed);
        running.values().min_by_key(rank).cloned()
    }
}

/// One running move: the log, and the `-future` directory of its copy.
#[derive(Debug)]
pub(super) struct Move {
    log: Arc<Log>,
    folder: MoveFolder,
    /// Only [`LogManager::run_move`] takes this lock.
    work: Mutex<Work>,
    /// Size and end offset of the copy.
    progress: Mutex<(u64, Option<i64>)>,
    /// The move with the lowest rank runs.
    rank: AtomicU64,
}

/// The state of a move that its steps change.
#[derive(Debug)]
struct Work {
    future: FutureLog,
    /// What may be copied while appends wait. It grows with each attempt, so that a busy log moves too.
    final_bytes: u64,
    /// `None` until the move's turn begins.
    lap: Option<Lap>,
}

/// The copying of as many bytes as were missing when it began. What is missing afterwards was written meanwhile.
#[derive(Debug)]
struct Lap {
    missing_bytes: u64,
    copied_bytes: u64,
}

impl Lap {
    fn of(missing_bytes: u64) -> Self {
        Self {
            missing_bytes,
            copied_bytes: 0,
        }
    }

    /// Counts a step, after which `missing_bytes` are left. Returns false if the lap has ended without a gain.
    fn goes_on(&mut self, copied_bytes: u64, missing_bytes: u64) -> bool {
        self.copied_bytes += copied_bytes;
        if self.copied_bytes < self.missing_bytes {
            return true;
        }
        missing_bytes < std::mem::replace(self, Self::of(missing_bytes)).missing_bytes
    }
}

impl LogManager {
    /// Starts to move a log to another of `log.dirs`, in place of any other move of it; naming the directory in which
    /// it is cancels. [`LogManager::run_move`] does the work.
    ///
    /// # Errors
    /// See [`MoveError`].
    pub fn move_log(
        &self,
        topic_partition: &TopicPartition,
        log_dir: &Path,
    ) -> Result<(), MoveError> {
        let name = future_dir_name(topic_partition).ok_or(MoveError::NameTooLong)?;
        let is_named = |path: &Path| {
            path == log_dir || std::path::absolute(path).is_ok_and(|path| path == log_dir)
        };
        let Some(target) = self.data_dirs().iter().find(|dir| is_named(dir.path())) else {
            return Err(if self.unusable.iter().any(|dir| is_named(&dir.path)) {
                MoveError::UnusableLogDir(log_dir.to_owned())
            } else {
                MoveError::UnknownLogDir
            });
        };
        if *topic_partition.topic == *CLUSTER_METADATA_TOPIC {
            return Err(MoveError::NoLog);
        }
        let _changing = self.changing.lock();
        let Some(log) = self.find(topic_partition) else {
            let mut preferred = self.moves.preferred_dirs.lock();
            if preferred.len() >= MAX_PREFERRED_DIRS {
                preferred.pop_first();
            }
            preferred.insert(topic_partition.clone(), Arc::clone(target));
            return Err(MoveError::NoLog);
        };
        log.check_open()?;
        let running = self.moves.running.lock().get(topic_partition).cloned();
        if let Some(running) = running {
            if Arc::ptr_eq(&running.folder.log_dir, target) {
                return Ok(());
            }
            self.cancel_move(&running)?;
            tracing::info!(%topic_partition, "cancelled the move of the log to another log directory");
        }
        if log.log_dir() == target.path() {
            return Ok(());
        }
        // Refused as in Kafka, since the unusable directory may hold another copy of the log.
        if let Some(unusable) = self.unusable.first() {
            return Err(MoveError::UnusableLogDir(unusable.path.clone()));
        }
        Ok(self.start_move(log, target, &name)?)
    }

    /// Creates the `-future` directory `name` in `target`, and registers the move of `log` into it.
    pub(super) fn start_move(
        &self,
        log: Arc<Log>,
        target: &Arc<LogDir>,
        name: &str,
    ) -> Result<(), StorageError> {
        let topic_partition = log.topic_partition().clone();
        target.check_not_gone()?;
        let final_dir = target.path().join(topic_partition.to_string());
        if is_present(&final_dir) {
            return Err(StorageError::io(
                "create",
                final_dir,
                ErrorKind::AlreadyExists,
            ));
        }
        let path = target.path().join(name);
        fs::create_dir(&path).map_err(|error| StorageError::io("create", &path, error))?;
        target.note_change();
        tracing::info!(%topic_partition, to = %target.path().display(), "moving the log to another log directory");
        let folder = MoveFolder {
            topic_partition: topic_partition.clone(),
            log_dir: Arc::clone(target),
            path: path.clone(),
            is_future: true,
        };
        self.moves.folders.lock().push(folder.clone());
        let started = Move {
            log,
            folder,
            work: Mutex::new(Work {
                future: FutureLog::new(path, target.upkeep.writeback_bytes() > 0),
                final_bytes: STEP_BYTES,
                lap: None,
            }),
            progress: Mutex::default(),
            rank: AtomicU64::new(self.moves.last_rank()),
        };
        self.moves
            .running
            .lock()
            .insert(topic_partition, Arc::new(started));
        Ok(())
    }

    /// Ends a move, deletes its copy, and removes the partition from the target's checkpoints.
    fn cancel_move(&self, running: &Move) -> Result<(), StorageError> {
        let MoveFolder {
            topic_partition,
            log_dir,
            ..
        } = &running.folder;
        self.moves.running.lock().remove(topic_partition);
        self.discard_move_folder(&running.folder, 0)?;
        log_dir.forget_or_warn(std::slice::from_ref(topic_partition));
        Ok(())
    }

    /// Renames a `-future` or `-moved` directory for removal after `delay_ms`, and forgets it.
    pub(super) fn discard_move_folder(
        &self,
        folder: &MoveFolder,
        delay_ms: i64,
    ) -> Result<(), StorageError> {
        if is_present(&folder.path) {
            rename_away(
                &folder.log_dir,
                &folder.path,
                &folder.topic_partition,
                Removal::Deleted,
                delay_ms,
            )?;
        }
        self.moves
            .folders
            .lock()
            .retain(|other| other.path != folder.path);
        Ok(())
    }

    /// Copies the next piece of a log that is moving to another log directory, and switches the log over once the copy
    /// has caught up. Returns whether a log has moved, more may be left to do, or nothing is. Logs move one after the
    /// other. Waits for the disk and for the throttle. A move that fails is logged and given up.
    pub fn run_move(&self) -> MoveStep {
        let Some(running) = self.moves.first() else {
            return MoveStep::Idle;
        };
        // A tenth of a second's worth, so that a low rate has no bursts.
        let max_bytes = ((self.moves.throttle.rate() / 10.0) as u64).clamp(1, STEP_BYTES);
        let (copied, step) = self.step(&running, max_bytes).unwrap_or_else(|error| {
            self.give_up_move(&running, &error);
            (0, MoveStep::Busy)
        });
        match self.moves.throttle.pay(copied as usize) {
            Err(_) if step == MoveStep::Busy => MoveStep::Idle,
            _ => step,
        }
    }

    /// Copies up to `max_bytes` for the move, and tries to switch the log over if the copy has caught up. Returns the
    /// bytes copied and the outcome.
    fn step(&self, running: &Arc<Move>, max_bytes: u64) -> Result<(u64, MoveStep), StorageError> {
        let Move { log, folder, .. } = &**running;
        let Work {
            future,
            final_bytes,
            lap,
        } = &mut *running.work.lock();
        let missing = |copy: &FutureLog| log.size_in_bytes().saturating_sub(copy.size_in_bytes());
        let this_lap = lap.get_or_insert_with(|| Lap::of(missing(future)));
        let bytes = missing(future).min(max_bytes) as usize;
        folder.log_dir.claim(Appender::Producer, bytes)?;
        let copied = log.copy_to(future, max_bytes)?;
        if !this_lap.goes_on(copied, missing(future)) {
            *lap = None;
            (running.rank).store(self.moves.last_rank(), Ordering::Relaxed);
        }
        *running.progress.lock() = (future.size_in_bytes(), future.end_offset());
        if copied == max_bytes {
            return Ok((copied, MoveStep::Busy));
        }
        let _changing = self.changing.lock();
        if !self.is_running(running) {
            return Ok((copied, MoveStep::Busy));
        }
        let moved = folder.moved_from(&log.location().log_dir);
        let relocated = log.relocate(future, &folder.log_dir, &moved.path, *final_bytes);
        if is_present(&moved.path) {
            self.moves.folders.lock().push(moved.clone());
        }
        if !relocated? {
            *final_bytes = (*final_bytes * 2).min(MAX_FINAL_BYTES);
            return Ok((copied, MoveStep::Busy));
        }
        let topic_partition = log.topic_partition();
        self.moves.running.lock().remove(topic_partition);
        self.moves
            .folders
            .lock()
            .retain(|other| other.path != folder.path);
        moved
            .log_dir
            .forget_or_warn(std::slice::from_ref(topic_partition));
        tracing::info!(
            %topic_partition, to = %folder.log_dir.path().display(),
            "moved the log to another log directory"
        );
        Ok((copied, MoveStep::Moved))
    }

    /// Whether `asked` is still its log's current move, and was not cancelled or replaced.
    fn is_running(&self, asked: &Arc<Move>) -> bool {
        let running = self.moves.running.lock();
        let found = running.get(asked.log.topic_partition());
        found.is_some_and(|found| Arc::ptr_eq(found, asked))
    }

    /// Ends a move after a step has failed with `error`. The copy is deleted, unless the log is closed or offline.
    fn give_up_move(&self, running: &Arc<Move>, error: &StorageError) {
        running.log.fail_if_unreadable();
        let _changing = self.changing.lock();
        // The step may have failed because a cancellation removed its directory.
        if !self.is_running(running) {
            return;
        }
        let topic_partition = running.log.topic_partition();
        if running.log.check_open().is_err() {
            // The switch may have got halfway, so the copy stays for the next start to judge.
            tracing::warn!(
                %topic_partition, %error,
                "the move of the log to another log directory will continue after a restart"
            );
            self.moves.running.lock().remove(topic_partition);
            return;
        }
        tracing::error!(
            %topic_partition, %error,
            "cannot move the log to another log directory; it stays in its current directory"
        );
        running.folder.log_dir.note_error(error);
        if let Err(error) = self.cancel_move(running) {
            tracing::error!(
                %topic_partition, %error,
                "cannot remove the copy (future replica) that was made to move the log"
            );
        }
    }

    /// The copies of the logs that are being moved to another log directory, each with its size and offset lag.
    pub fn future_replicas(&self) -> Vec<FutureReplica> {
        let describe = |running: &Arc<Move>| {
            let (log, (size_bytes, end_offset)) = (&running.log, *running.progress.lock());
            let end_offset = end_offset.unwrap_or(0).max(log.log_start_offset());
            FutureReplica {
                topic_partition: log.topic_partition().clone(),
                log_dir: PathBuf::from(running.folder.log_dir.path()),
                size_bytes,
                offset_lag: (log.log_end_offset() - end_offset).max(0),
            }
        };
        self.moves.running.lock().values().map(describe).collect()
    }

    /// Stops the moves between log directories, as at shutdown: [`LogManager::run_move`] no longer sleeps for the
    /// throttle or asks to be called again. The next start begins unfinished moves anew.
    pub fn stop_moves(&self) {
        self.moves.throttle.stop();
    }
}
