//! The journal of a log directory, by which one sync makes the appends to many logs durable.
//!
//! A *round* copies the unsynced tails of the waiting logs into the journal, and syncs that. Nothing reads the copies
//! but the next start after a crash, which [puts back](crate::log) what the segments have lost. Rounds go into one of
//! two files. When that is full, its logs sync their segments, and the file is *released* for new rounds.
//!
//! The journal also says [how far each log was synced](synced), and [erases deleted records](erasure).
//!
//! # Invariants
//!
//! - A tail continues what is durable already, in a segment whose name is durable. So a replay creates no file.
//! - Before a log gives offsets to other records, and before another log takes its name, the journal has a *cut* that
//!   ends the earlier entries there.
//! - Files are released from the oldest on, so no entry outlasts its cut.
//! - A file is released only when the segments of all its logs are synced. A log that cannot be opened or synced keeps
//!   it until the next start. The other logs then sync their own segments.
//!
//! # Locks
//!
//! The lock of the files is held during a round, and taken before that of the logs. Whoever holds either takes no lock
//! of a log but the one around its synced place.

mod erasure;
mod files;
mod format;
mod reading;
mod synced;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use erasure::Copied;
use files::{Files, RoundKind};
use format::{Contents, Entry, Synced};
pub(crate) use format::{Place, Tail};
use parking_lot::Mutex;

use crate::errors::StorageError;
use crate::log_dir::LogDir;
use crate::types::TopicPartition;

/// A release writes its logs in so many steps. A round has to wait for all that the disk has been given before it.
const RELEASE_STEPS: usize = 32;

/// A log, as the journal sees it.
pub(crate) trait Journaled: Send + Sync + std::fmt::Debug {
    fn name(&self) -> &TopicPartition;

    /// How far the log is synced, if it is open in `log_dir` and that is beyond its recovery point. Takes no lock. It
    /// must be lowered before the [cut](Journal::cut) that takes it back.
    fn synced_beyond_recovery_point(&self, log_dir: &LogDir) -> Option<i64>;

    /// Asks the kernel to write the segments, so that the syncs of many logs have little to wait for.
    fn start_segment_writeback(&self);

    /// Syncs the segments that have batches below `offset`.
    fn sync_segments_below(&self, offset: i64) -> Result<(), StorageError>;
}

/// A log, and the offset at which its tails in the journal end.
type LogWithTails = (Arc<dyn Journaled>, i64);

/// A tail that waits for a round.
pub(crate) trait Waiting {
    fn name(&self) -> &TopicPartition;
    fn log(&self) -> Weak<dyn Journaled>;
    fn tail(&self) -> &Tail;
    /// Whether the tail is still in its log. It must say no from before the [cut](Journal::cut) that removes it.
    fn is_current(&self) -> bool;
}

/// What the journal's files may hold of one partition.
#[derive(Debug, Default)]
struct Held {
    last_round: u64,
    /// No entry goes beyond this offset.
    end_offset: i64,
    /// Whether there are tails that the segments may not have on disk.
    has_tails: bool,
    /// What the latest entry says.
    synced: Option<Synced>,
    /// The round of that entry; 0 if an earlier process has written it.
    synced_round: u64,
    owner: Owner,
}

impl Held {
    /// Notes that the round `number` is about to say that the log is `synced`.
    fn on_entry(&mut self, number: u64, synced: Synced) {
        (self.last_round, self.synced_round) = (number, number);
        self.end_offset = self.end_offset.max(synced.offset);
        self.synced = Some(synced);
    }
}

#[derive(Debug, Default)]
enum Owner {
    /// The log has yet to replay these tails of an earlier process.
    Unopened(Vec<Tail>),
    Open(Weak<dyn Journaled>),
    /// The log has left the directory.
    #[default]
    Gone,
}

#[derive(Debug)]
pub(crate) struct Journal {
    files: Mutex<Files>,
    logs: Mutex<BTreeMap<TopicPartition, Held>>,
    /// Held for moments only, and no other lock is taken meanwhile.
    copied: Mutex<Copied>,
    /// Held to release files.
    releasing: Mutex<()>,
    /// Whether a file has become full since the last [`Self::take_release_due`].
    is_release_due: AtomicBool,
    /// Whether the last release has failed.
    is_stuck: AtomicBool,
    was_damaged: bool,
}

impl Journal {
    /// Reads the journal of `log_dir`. One that is there after a clean shutdown is outdated: a broker that knows no
    /// journal has run since.
    pub(crate) fn open(log_dir: &Path, was_clean: bool) -> Result<Self, StorageError> {
        let mut contents = reading::read(log_dir)?;
        let files = Files::found(&contents);
        if was_clean {
            contents = Contents::default();
        }
        if contents.is_damaged {
            tracing::error!(
                log_dir = %log_dir.display(),
                "the journal is damaged; if this machine has lost power, its logs may lack acknowledged records"
            );
        }
        let last_round = files.full.back().map_or(0, |file| file.last_round);
        let logs = contents.tails.into_iter().map(|(name, tails)| {
            let held = Held {
                last_round,
                // The last cut may not have been synced.
                end_offset: i64::MAX,
                has_tails: !tails.is_empty(),
                synced: contents.synced.get(&name).copied(),
                synced_round: 0,
                owner: Owner::Unopened(tails),
            };
            (name, held)
        });
        Ok(Self {
            logs: Mutex::new(logs.collect()),
            copied: Mutex::default(),
            is_release_due: AtomicBool::new(!files.full.is_empty()),
            files: Mutex::new(files),
            releasing: Mutex::default(),
            is_stuck: AtomicBool::new(false),
            was_damaged: contents.is_damaged,
        })
    }

    /// Whether the start has found a synced round missing, which may have been of any log.
    pub(crate) fn was_damaged(&self) -> bool {
        self.was_damaged
    }

    /// What the log `name` has to replay, oldest first.
    pub(crate) fn tails_of(&self, name: &TopicPartition) -> Vec<Tail> {
        match self.logs.lock().get(name).map(|held| &held.owner) {
            Some(Owner::Unopened(tails)) => tails.clone(),
            _ => Vec::new(),
        }
    }

    /// Notes that the log `name` has replayed its tails.
    pub(crate) fn on_opened(&self, name: &TopicPartition, log: Weak<dyn Journaled>) {
        if let Some(held) = self.logs.lock().get_mut(name) {
            held.owner = Owner::Open(log);
        }
    }

    /// Drops the tails of the logs that the start has not found, unless they are offline.
    pub(crate) fn on_all_opened(&self, is_offline: impl Fn(&TopicPartition) -> bool) {
        for (name, held) in &mut *self.logs.lock() {
            if matches!(held.owner, Owner::Unopened(_)) && !is_offline(name) {
                held.owner = Owner::Gone;
            }
        }
    }

    /// Makes the tails that are still current durable with one sync, and drops the others from `waiting`. Returns
    /// `false` if the journal has no room for them.
    ///
    /// # Errors
    /// When the disk has failed. The tails may or may not be on it.
    pub(crate) fn write_round(
        &self,
        log_dir: &LogDir,
        waiting: &mut Vec<impl Waiting>,
    ) -> Result<bool, StorageError> {
        let _call = log_dir.calls.begin();
        let mut files = self.files.lock();
        let bytes = waiting.iter().map(|it| it.tail().batches.len()).sum();
        if !files.claim_room(log_dir, bytes) {
            return Ok(false);
        }
        let number = files.next_round();
        let mut logs = self.logs.lock();
        waiting.retain(Waiting::is_current);
        for it in &*waiting {
            let held = logs.entry(it.name().clone()).or_default();
            held.on_entry(number, it.tail().synced());
            (held.has_tails, held.owner) = (true, Owner::Open(it.log()));
            (self.copied.lock()).add(it.name(), it.tail().place.previous.next_offset);
        }
        drop(logs);
        if waiting.is_empty() {
            return Ok(true);
        }
        let entries = waiting.iter().map(|it| (it.name(), Entry::Tail(it.tail())));
        match self.write(&mut files, log_dir, (number, RoundKind::Counted), entries) {
            Err(error) if error.is_shortage() => Ok(false),
            written => written.map(|()| true),
        }
    }

    fn write<'a>(
        &self,
        files: &mut Files,
        log_dir: &LogDir,
        round: (u64, RoundKind),
        entries: impl Iterator<Item = (&'a TopicPartition, Entry<&'a Tail>)>,
    ) -> Result<(), StorageError> {
        let full = files.full.len();
        let written = files.write_round(log_dir, round, entries);
        if files.full.len() > full {
            self.is_release_due.store(true, Ordering::Release);
        }
        written.inspect_err(|error| log_dir.note_error(error))
    }

    /// Makes sure that no replay brings back batches of the logs `names` that reach `offset`, and that no start
    /// expects them. It writes only if the journal may have such entries.
    pub(crate) fn cut(
        &self,
        log_dir: &LogDir,
        names: &[TopicPartition],
        offset: i64,
    ) -> Result<(), StorageError> {
        let names = {
            let logs = self.logs.lock();
            let has_more = |name: &&TopicPartition| {
                logs.get(name).is_some_and(|held| held.end_offset > offset)
            };
            Vec::from_iter(names.iter().filter(has_more))
        };
        if names.is_empty() {
            return Ok(());
        }
        let mut files = self.files.lock();
        let number = files.next_round();
        let entries = names.iter().map(|name| (*name, Entry::Cut(offset)));
        self.write(&mut files, log_dir, (number, RoundKind::Counted), entries)?;
        let mut logs = self.logs.lock();
        for name in names {
            if let Some(held) = logs.get_mut(name) {
                held.end_offset = held.end_offset.min(offset);
                held.synced.iter_mut().for_each(|synced| synced.cut(offset));
            }
        }
        Ok(())
    }

    /// Removes all tails of logs that have left the directory, or are about to come into it.
    pub(crate) fn forget(
        &self,
        log_dir: &LogDir,
        names: &[TopicPartition],
    ) -> Result<(), StorageError> {
        let mut logs = self.logs.lock();
        for name in names {
            if let Some(held) = logs.get_mut(name) {
                held.owner = Owner::Gone;
            }
            self.on_deleted_below(name, i64::MAX);
        }
        drop(logs);
        self.cut(log_dir, names, 0)
    }

    /// Whether the caller is to see to it that the full files are [released](Self::release_full_files).
    pub(crate) fn take_release_due(&self) -> bool {
        self.is_release_due.load(Ordering::Relaxed)
            && self.is_release_due.swap(false, Ordering::AcqRel)
    }

    /// Releases the full files, while rounds go on. An error is only logged, and the next call tries again.
    pub(crate) fn release_full_files(&self, log_dir: &LogDir) {
        let released = self.release(log_dir, !log_dir.is_full());
        let was_stuck = self.is_stuck.swap(released.is_err(), Ordering::Relaxed);
        if let (Err(error), false) = (released, was_stuck) {
            tracing::warn!(
                log_dir = %log_dir.path().display(), %error,
                "the journal has to keep its records; when it is full, each log syncs its own segment, which is slower"
            );
        }
    }

    /// Removes the journal, once the segments have all that it holds.
    pub(crate) fn remove(&self, log_dir: &LogDir) -> Result<(), StorageError> {
        self.files.lock().close_all();
        self.release(log_dir, false)
    }

    fn release(&self, log_dir: &LogDir, reuses: bool) -> Result<(), StorageError> {
        let _releasing = self.releasing.lock();
        loop {
            let Some(oldest) = self.files.lock().full.front().copied() else {
                return Ok(());
            };
            log_dir.check_not_gone()?;
            let logs = self.owners(log_dir)?;
            for step in logs.chunks(logs.len().div_ceil(RELEASE_STEPS).max(1)) {
                (step.iter()).for_each(|(log, _)| log.start_segment_writeback());
                for (log, end_offset) in step {
                    log.sync_segments_below(*end_offset)?;
                }
            }
            self.carry_over(log_dir, oldest.last_round);
            let reuses = reuses && self.files.lock().needs_another();
            let reused = oldest.release(log_dir, reuses)?;
            self.files.lock().on_released(reused);
            (self.logs.lock()).retain(|_, held| held.last_round > oldest.last_round);
        }
    }

    /// The logs that have tails in the journal. Fails if one of them is not open.
    fn owners(&self, log_dir: &LogDir) -> Result<Vec<LogWithTails>, StorageError> {
        let mut owners = Vec::new();
        for (name, held) in self.logs.lock().iter().filter(|(_, held)| held.has_tails) {
            let log = match &held.owner {
                Owner::Gone => continue,
                Owner::Unopened(_) => None,
                Owner::Open(log) => log.upgrade(),
            };
            let is_not_open = || StorageError::Offline {
                topic_partition: name.clone(),
                reason: format!("its log in {} is not open", log_dir.path().display()),
            };
            owners.push((log.ok_or_else(is_not_open)?, held.end_offset));
        }
        Ok(owners)
    }
}

#[cfg(test)]
mod tests;
