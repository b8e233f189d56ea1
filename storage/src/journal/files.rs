//! The files of a journal: writing a round, and passing from one file to the next.

use std::collections::VecDeque;
use std::fs::File;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use highwater_host::{clock, fs, random};

use super::format::{Contents, Entry, Numbers, Tail, encode_round};
use crate::errors::{StorageError, if_found};
use crate::free_space::Appender;
use crate::log_dir::LogDir;
use crate::mapped_file::MappedFile;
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
}

/// A file that takes no more rounds, and waits until the segments have what it holds.
#[derive(Debug, Clone, Copy)]
pub(super) struct FullFile {
    id: u64,
    pub(super) last_round: u64,
    /// It is kept for the operator, since a replay may have left some of its records out.
    is_damaged: bool,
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

fn name_of(id: u64) -> String {
    format!("{NAME_PREFIX}{id:016x}")
}

fn id_of(name: &str) -> Option<u64> {
    let id = u64::from_str_radix(name.strip_prefix(NAME_PREFIX)?, 16).ok()?;
    (name == name_of(id)).then_some(id)
}

/// Maps the file `id` of `log_dir`. The file tells later whether all of it could be read.
fn map(log_dir: &Arc<Path>, id: u64) -> Result<(MappedFile, Bytes), StorageError> {
    let file = MappedFile::new(Arc::clone(log_dir), name_of(id));
    let bytes = file.file_len().and_then(|len| {
        let map = file.map_sequential(len, false)?;
        Ok(map.slice(0..len as usize))
    });
    match bytes {
        Ok(bytes) => Ok((file, bytes)),
        Err(error) => Err(StorageError::io("read", file.path(), error)),
    }
}

impl Files {
    /// Reads the files that an earlier process has left in `log_dir`, and changes none.
    pub(super) fn read(log_dir: &Path) -> Result<(Self, Contents), StorageError> {
        let failed = |error| StorageError::io("list", log_dir, error);
        let (dir, mut mapped, mut found) = (Arc::from(log_dir), Vec::new(), Vec::new());
        for entry in fs::read_dir(log_dir).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            if let Some(id) = entry.file_name().to_str().and_then(id_of)
                && entry.path().is_file()
            {
                let (file, bytes) = map(&dir, id)?;
                mapped.push(file);
                found.push((id, bytes));
            }
        }
        let contents = Contents::of(&found);
        if let Some(file) = mapped.iter().find(|file| file.is_unreadable()) {
            let error = highwater_host::read_errors::unreadable();
            return Err(StorageError::io("read", file.path(), error));
        }
        let full = contents
            .last_rounds
            .iter()
            .map(|&(id, last_round)| FullFile {
                id,
                last_round,
                is_damaged: contents.is_damaged && last_round > 0,
            });
        let mut files = Self {
            full: full.collect(),
            ..Self::default()
        };
        files.numbers.own = files.full.back().map_or(0, |file| file.last_round);
        Ok((files, contents))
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
            // A third file is only for cuts.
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
        number: u64,
        entries: impl Iterator<Item = (&'a TopicPartition, Entry<&'a Tail>)>,
    ) -> Result<(), StorageError> {
        log_dir.check_not_gone()?;
        self.numbers.own = number;
        let mut file = match self.open.pop_front() {
            Some(file) => file,
            None => OpenFile::begin(log_dir, None)?,
        };
        let written = file.write(log_dir, encode_round(file.id, self.numbers, entries));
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
            is_damaged: false,
        });
    }

    /// Makes all files full ones.
    pub(super) fn close_all(&mut self) {
        while let Some(file) = self.open.pop_front() {
            self.close(&file);
        }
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
            match OpenFile::begin(log_dir, Some(&path)) {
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
        })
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
        (self.position, self.len) = (position + bytes, len);
        let mut pieces = (position..)
            .step_by(piece_bytes)
            .zip(round.chunks(piece_bytes));
        (pieces.try_for_each(|(at, piece)| fs::write_all_at(&self.file, piece, at)))
            .and_then(|()| log_dir.time_sync(|| log_dir.disk().sync_journal(&self.file)))
            .map_err(|error| StorageError::io("write", path_of(log_dir.path(), self.id), error))
    }
}
