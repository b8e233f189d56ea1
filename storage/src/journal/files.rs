//! The files of a journal: writing a round, and passing from one file to the next.

use std::collections::VecDeque;
use std::fs::File;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use highwater_host::{clock, fs, random};

use super::format::{Contents, Entry, Numbers, Tail, encode_round};
use crate::errors::{StorageError, if_found};
use crate::free_space::Appender;
use crate::log_dir::LogDir;
use crate::types::TopicPartition;

const NAME_PREFIX: &str = "journal-";
/// Like a partition's directory, a file is closed to other users.
const MODE: u32 = 0o660;
const MAX_FILE_BYTES: u64 = 32 << 20;
/// A file has at most so many times the distance between recovery marks, which limits what a start has to read.
const MARKS_PER_FILE: u64 = 32;
/// A file takes at most the size of its disk divided by this.
const DISK_DIVISOR: u64 = 128;
/// A file is filled with zeros ahead of its rounds, by as much as it has, within these limits. The sync of a round that
/// overwrites them needs no change of the file system's metadata.
const GROWTH_BYTES: (u64, u64) = (16 << 10, 1 << 20);

/// A file grows by writes of this size. The kernel caches a large write in one piece, all of which each later round
/// would dirty.
const GROWTH_PIECE_BYTES: usize = 16 << 10;

/// A file that takes rounds.
#[derive(Debug)]
pub(super) struct OpenFile {
    id: u64,
    file: File,
    /// Where the next round goes.
    position: u64,
    len: u64,
    max_bytes: u64,
    /// Whether it has nothing but zeros, not even rounds of an earlier use.
    is_blank: bool,
    /// Since when it is known that it may have deleted records.
    deleted_since_ms: Option<i64>,
}

/// A file that takes no more rounds, and waits until the segments have what it holds.
#[derive(Debug, Clone, Copy)]
pub(super) struct FullFile {
    id: u64,
    pub(super) last_round: u64,
    /// How much of the file its rounds took.
    used_bytes: u64,
    has_deleted_records: bool,
    /// It is kept for the operator, since a replay may have left some of its records out.
    is_damaged: bool,
}

/// Whether a round counts towards the size at which its file is full.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RoundKind {
    Counted,
    /// For what a release carries over, which would otherwise fill the next file, and call for the next release.
    Extra,
}

#[derive(Debug, Default)]
pub(super) struct Files {
    /// The first takes the next round.
    open: VecDeque<OpenFile>,
    /// The oldest comes first.
    pub(super) full: VecDeque<FullFile>,
    numbers: Numbers,
}

fn path_of(log_dir: &Path, id: u64) -> PathBuf {
    log_dir.join(name_of(id))
}

pub(super) fn name_of(id: u64) -> String {
    format!("{NAME_PREFIX}{id:016x}")
}

pub(super) fn id_of(name: &str) -> Option<u64> {
    let id = u64::from_str_radix(name.strip_prefix(NAME_PREFIX)?, 16).ok()?;
    (name == name_of(id)).then_some(id)
}

impl Files {
    /// The files of an earlier process, with these `contents`.
    pub(super) fn found(contents: &Contents) -> Self {
        let full = contents.ends.iter().map(|end| FullFile {
            id: end.file_id,
            last_round: end.last_round,
            used_bytes: 0,
            // Nobody knows what lies behind their rounds.
            has_deleted_records: true,
            is_damaged: contents.is_damaged && end.last_round > 0,
        });
        let mut files = Self {
            full: full.collect(),
            ..Self::default()
        };
        files.numbers.own = files.full.back().map_or(0, |file| file.last_round);
        files
    }

    /// The number of the next round.
    pub(super) fn next_round(&mut self) -> u64 {
        if self.numbers.last_synced == 0 {
            // Numbers go on from the time of day, so that the rounds of a restored backup are older than these.
            self.numbers.own = self.numbers.own.max(clock::now_ms().unsigned_abs() << 10);
        }
        self.numbers.own + 1
    }

    /// Whether a round of about `bytes` may be written: it needs no third file, and no space that producers lack.
    pub(super) fn claim_room(&self, log_dir: &LogDir, bytes: usize) -> bool {
        let growth = match self.open.front() {
            // A third file is only for cuts, and for what a release carries over.
            _ if self.full.len() >= 2 => return false,
            Some(file) => file.len_after(bytes as u64) - file.len,
            None => GROWTH_BYTES.0 + bytes as u64,
        };
        !log_dir.is_full()
            && (growth == 0 || log_dir.claim(Appender::Producer, growth as usize).is_ok())
    }

    /// Writes the round `number` and syncs it. After an error its file takes no other round, since a later sync could
    /// succeed without the bytes that this one has lost.
    pub(super) fn write_round<'a>(
        &mut self,
        log_dir: &LogDir,
        (number, room): (u64, RoundKind),
        entries: impl Iterator<Item = (&'a TopicPartition, Entry<&'a Tail>)>,
    ) -> Result<(), StorageError> {
        log_dir.check_not_gone()?;
        self.numbers.own = number;
        let mut file = match self.open.pop_front() {
            Some(file) => file,
            None => OpenFile::begin(log_dir, None)?,
        };
        let round = encode_round(file.id, self.numbers, entries);
        if room == RoundKind::Extra {
            file.max_bytes += round.len() as u64;
        }
        let written = file.write(log_dir, round);
        if written.is_ok() {
            self.numbers.last_synced = number;
        }
        if written.is_ok() && file.position < file.max_bytes {
            self.open.push_front(file);
        } else {
            self.close(&file);
        }
        written
    }

    fn close(&mut self, file: &OpenFile) {
        self.full.push_back(FullFile {
            id: file.id,
            last_round: self.numbers.own,
            used_bytes: file.position,
            has_deleted_records: file.deleted_since_ms.is_some(),
            is_damaged: false,
        });
    }

    /// Makes all files full ones.
    pub(super) fn close_all(&mut self) {
        while let Some(file) = self.open.pop_front() {
            self.close(&file);
        }
    }

    /// Notes that any file may have deleted records, which its release must not leave in it.
    pub(super) fn on_records_deleted(&mut self, now_ms: i64) {
        for file in self.open.iter_mut().filter(|file| !file.is_blank) {
            file.deleted_since_ms.get_or_insert(now_ms);
        }
        for file in &mut self.full {
            file.has_deleted_records = true;
        }
    }

    /// Makes the first open file a full one, if it or the next has had deleted records since a time that `is_long_ago`.
    /// Returns whether it has. It waits while another file is full, since the rounds need one.
    pub(super) fn close_for_erasure(&mut self, is_long_ago: impl Fn(i64) -> bool) -> bool {
        let mut times = self.open.iter().filter_map(|file| file.deleted_since_ms);
        let is_due = self.full.is_empty() && times.any(is_long_ago);
        if is_due && let Some(file) = self.open.pop_front() {
            self.close(&file);
        }
        is_due
    }

    /// Whether the oldest full file is needed again once it is released.
    pub(super) fn needs_another(&self) -> bool {
        self.open.len() + self.full.len() <= 2
    }

    /// Notes that the oldest full file is released, and has become `reused` or is gone.
    pub(super) fn on_released(&mut self, reused: Option<OpenFile>) {
        self.full.pop_front();
        self.open.extend(reused);
    }
}

impl FullFile {
    /// Takes the file's rounds out of the journal for good. With `reuses` it returns the file, ready for new ones.
    pub(super) fn release(
        self,
        log_dir: &LogDir,
        reuses: bool,
    ) -> Result<Option<OpenFile>, StorageError> {
        let path = path_of(log_dir.path(), self.id);
        if self.is_damaged {
            if_found(fs::rename(&path, path.with_extension("damaged")))
                .map_err(|error| StorageError::io("rename", &path, error))?;
        } else if reuses {
            match self.reuse(log_dir, &path) {
                Ok(file) => return Ok(Some(file)),
                Err(error) => {
                    tracing::warn!(%error, "cannot use a journal file again, removing it")
                }
            }
        }
        if_found(fs::remove_file(&path))
            .map_err(|error| StorageError::io("remove", &path, error))?;
        log_dir.sync_names().map(|()| None)
    }

    /// Gives the file at `path` a new id, and erases it if it has deleted records.
    fn reuse(self, log_dir: &LogDir, path: &Path) -> Result<OpenFile, StorageError> {
        let mut file = OpenFile::begin(log_dir, Some(path))?;
        if self.has_deleted_records
            && let Err(error) = file.erase(self.used_bytes)
        {
            let path = path_of(log_dir.path(), file.id);
            let removed = fs::remove_file(&path);
            return Err(StorageError::io(
                "erase",
                &path,
                removed.err().unwrap_or(error),
            ));
        }
        Ok(file)
    }
}

impl OpenFile {
    /// Creates a file with a new id, or gives such an id to the file `used`.
    fn begin(log_dir: &LogDir, used: Option<&Path>) -> Result<Self, StorageError> {
        let id = u64::from(random::u32()) << 32 | u64::from(random::u32());
        let path = path_of(log_dir.path(), id);
        let open = || {
            used.map_or(Ok(()), |used| fs::rename(used, &path))?;
            let mut options = File::options();
            options.read(true).write(true).create(true).truncate(false);
            let file = fs::open_with(&path, options.mode(MODE))?;
            let len = file.metadata()?.len();
            Ok((file, len))
        };
        let opened = open().map_err(|error: std::io::Error| StorageError::io("open", &path, error));
        let synced = opened.and_then(|opened| log_dir.sync_names().map(|()| opened));
        let (file, len) = synced.inspect_err(|_| {
            // If the file stays, the next start finds no round in it.
            let _ = fs::remove_file(&path);
        })?;
        let marks = log_dir.upkeep.settings.get();
        let limits = [
            marks.map_or(0, |it| u64::from(it.recovery_mark_bytes) * MARKS_PER_FILE),
            log_dir.space().0 / DISK_DIVISOR,
        ];
        let limits = limits.into_iter().filter(|bytes| *bytes > 0);
        Ok(Self {
            id,
            file,
            position: 0,
            len,
            max_bytes: limits.fold(MAX_FILE_BYTES, u64::min),
            is_blank: len == 0,
            deleted_since_ms: None,
        })
    }

    /// Leaves nothing in the file but up to `len` zeros, which spare its next rounds the growth.
    fn erase(&mut self, len: u64) -> std::io::Result<()> {
        self.len = self.len.min(len);
        fs::set_len(&self.file, self.len)?;
        let zeros = [0; GROWTH_PIECE_BYTES];
        for at in (0..self.len).step_by(zeros.len()) {
            // A round waits for all that the disk has been given before it.
            if at > 0 && at.is_multiple_of(GROWTH_BYTES.1) {
                fs::sync_data(&self.file)?;
            }
            let bytes = zeros.len().min((self.len - at) as usize);
            fs::write_all_at(&self.file, &zeros[..bytes], at)?;
        }
        self.is_blank = true;
        fs::sync_data(&self.file)
    }

    /// The length of the file once it has a further round of `bytes`.
    fn len_after(&self, bytes: u64) -> u64 {
        let end = self.position + bytes;
        if end <= self.len {
            return self.len;
        }
        let ahead = self.len.clamp(GROWTH_BYTES.0, GROWTH_BYTES.1);
        (end + ahead).min(self.max_bytes).max(end)
    }

    fn write(&mut self, log_dir: &LogDir, mut round: Vec<u8>) -> Result<(), StorageError> {
        let (position, bytes) = (self.position, round.len() as u64);
        let len = self.len_after(bytes);
        let mut piece_bytes = round.len();
        if len > self.len {
            round.resize((len - position) as usize, 0);
            piece_bytes = GROWTH_PIECE_BYTES;
        }
        (self.position, self.len, self.is_blank) = (position + bytes, len, false);
        let mut pieces = (position..)
            .step_by(piece_bytes)
            .zip(round.chunks(piece_bytes));
        (pieces.try_for_each(|(at, piece)| fs::write_all_at(&self.file, piece, at)))
            .and_then(|()| log_dir.time_sync(|| log_dir.disk().sync_journal(&self.file)))
            .map_err(|error| StorageError::io("write", path_of(log_dir.path(), self.id), error))
    }
}
