//! Tells a controller's own files from a copy of them, which may be old or run beside the original.
//!
//! An empty file has in its name its own creation time, which no copy of it has, and the index of the last applied
//! entry. It is made anew whenever that moves on. A backup that is laid over the directory leaves it there, with an
//! index that is ahead of the log. A name, unlike contents, survives a power cut whole without a sync.
//!
//! Without such a file the directory counts as the original: that is how earlier releases left it, and how an operator
//! vouches for a copy.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use highwater_host::fs;
use highwater_metadata::MetadataError;
use highwater_storage::StorageError;

const PREFIX: &str = "quorum-place.";

/// One of the files, with what its name says. Earlier releases added a third part, which is ignored.
struct Note {
    path: PathBuf,
    index: u64,
    birth: u32,
}

impl Note {
    fn parse(path: PathBuf) -> Option<Self> {
        let mut parts = path.file_name()?.to_str()?.strip_prefix(PREFIX)?.split('.');
        let index = parts.next()?.parse().ok()?;
        let birth = u32::from_str_radix(parts.next()?, 16).ok()?;
        Some(Self { path, index, birth })
    }
}

/// Where a controller's log is.
pub(super) struct Place {
    dir: PathBuf,
    /// The files that are there. A crash or a backup leaves more than one.
    files: Vec<Note>,
    /// Whether this run has put one of them on disk for sure.
    is_synced: bool,
}

impl Place {
    pub(super) fn open(metadata_dir: &Path) -> Result<Self, MetadataError> {
        let failed = |error| StorageError::io("list", metadata_dir, error);
        let mut files = Vec::new();
        for entry in fs::read_dir(metadata_dir).map_err(failed)? {
            files.extend(Note::parse(entry.map_err(failed)?.path()));
        }
        Ok(Self {
            dir: metadata_dir.to_owned(),
            files,
            is_synced: false,
        })
    }

    /// The files as a shell names them.
    pub(super) fn pattern(&self) -> PathBuf {
        self.dir.join(format!("{PREFIX}*"))
    }

    /// Whether the log, whose last entry is `last_index`, is known to be a copy. Doubt alone takes no voter's seat.
    pub(super) fn is_copy(&self, last_index: u64) -> Result<bool, MetadataError> {
        for note @ Note { path, .. } in &self.files {
            let birth = birth(path).map_err(|error| StorageError::io("read", path, error))?;
            if note.index > last_index || birth.is_some_and(|birth| birth != note.birth) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Notes that the log is used here, and has every entry up to `index` on disk for good. If that fails, as on a full
    /// disk, the note before it stays.
    pub(super) fn advance(&mut self, index: u64) {
        if self.files.iter().all(|note| note.index < index)
            && let Err(error) = self.replace(index)
        {
            tracing::debug!(dir = %self.dir.display(), %error, "the place of the quorum's log is not noted");
        }
    }

    fn replace(&mut self, index: u64) -> io::Result<()> {
        let temporary = self.dir.join(format!("{PREFIX}tmp"));
        drop(fs::create_private(&temporary)?);
        let birth = birth(&temporary)?.unwrap_or(0);
        let path = self.dir.join(format!("{PREFIX}{index}.{birth:x}"));
        fs::rename(&temporary, &path)?;
        let removed = self.remove_all();
        self.files.push(Note { path, index, birth });
        removed?;
        // A later power cut brings an older file back, but not none. The start of a single node does not wait for this.
        if index > 0 && !self.is_synced {
            fs::sync_dir(&self.dir)?;
            self.is_synced = true;
        }
        Ok(())
    }

    /// Makes a copy the original, for good.
    pub(super) fn adopt(&mut self) -> Result<(), MetadataError> {
        if self.files.is_empty() {
            return Ok(());
        }
        let removed = self.remove_all().and_then(|()| fs::sync_dir(&self.dir));
        removed.map_err(|error| StorageError::io("remove", self.pattern(), error).into())
    }

    fn remove_all(&mut self) -> io::Result<()> {
        while let Some(note) = self.files.last() {
            match fs::remove_file(&note.path) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                _ => drop(self.files.pop()),
            }
        }
        Ok(())
    }
}

/// A checksum of the file's creation time, if its file system has one.
fn birth(path: &Path) -> io::Result<Option<u32>> {
    match fs::birth(path) {
        Err(error) if error.kind() == ErrorKind::Unsupported => Ok(None),
        birth => Ok(Some(crc32c::crc32c(birth?.as_bytes()))),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn place(dir: &Path) -> Place {
        Place::open(dir).expect("listed")
    }

    fn is_copy(dir: &Path, last_index: u64) -> bool {
        place(dir).is_copy(last_index).expect("read")
    }

    #[test]
    fn a_copy_and_a_log_that_was_set_back_are_noticed_and_a_rename_is_not() {
        let root = tempfile::tempdir().expect("a directory");
        let [first, renamed, copy] = ["first", "renamed", "copy"].map(|it| root.path().join(it));
        std::fs::create_dir(&first).expect("made");
        assert!(!is_copy(&first, 0), "as an earlier release leaves it");
        place(&first).advance(3);
        place(&first).advance(5);
        assert_eq!(std::fs::read_dir(&first).expect("listed").count(), 1);
        std::fs::rename(&first, &renamed).expect("renamed");
        assert!(!is_copy(&renamed, 5));
        assert!(is_copy(&renamed, 4));

        // File times move in ticks of the kernel's clock.
        std::thread::sleep(Duration::from_millis(25));
        std::fs::create_dir(&copy).expect("made");
        let file = place(&renamed).files.remove(0).path;
        std::fs::copy(&file, copy.join(file.file_name().expect("a name"))).expect("copied");
        assert_eq!(is_copy(&copy, 5), fs::birth(&file).is_ok());
        place(&copy).adopt().expect("adopted");
        assert!(!is_copy(&copy, 5));
    }

    #[test]
    fn the_address_in_the_file_of_an_earlier_release_is_ignored() {
        let dir = tempfile::tempdir().expect("a directory");
        place(dir.path()).advance(5);
        let file = place(dir.path()).files.remove(0).path;
        std::fs::rename(&file, format!("{}.5ad0", file.display())).expect("renamed");
        assert!(!is_copy(dir.path(), 5) && is_copy(dir.path(), 4));
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_file_without_a_creation_time_is_no_copy() {
        let mut place = place(Path::new("/proc/self"));
        let (path, index, birth) = ("/proc/self/stat".into(), 5, 1);
        place.files.push(Note { path, index, birth });
        assert!(!place.is_copy(5).expect("read") && place.is_copy(4).expect("read"));
    }
}
