//! Tells a controller's own files from a copy of them, which may be old or run beside the original.
//!
//! An empty file has in its name its own birth, which no copy of it has, the controller's address, and the index of the
//! last applied entry. It is made anew whenever that moves on. A backup that is laid over the directory leaves it there,
//! with an index that is ahead of the log. A name, unlike contents, survives a power cut whole without a sync.
//!
//! Without such a file the directory counts as the original: that is how earlier releases left it, and how an operator
//! vouches for a copy.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use highwater_host::fs;
use highwater_metadata::MetadataError;
use highwater_storage::StorageError;

use super::member::Address;

const PREFIX: &str = "quorum-place.";

/// How the place of a log differs from the one where it was last used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Change {
    /// The files are the same, or a copy of the whole disk.
    Readdressed,
    Copied,
}

/// What the name of the file says. Birth and address are checksums.
#[derive(Debug, Clone, Copy)]
struct Note {
    index: u64,
    birth: u32,
    address: u32,
}

impl Note {
    fn parse(name: &str) -> Option<Self> {
        let mut parts = name.strip_prefix(PREFIX)?.split('.');
        Some(Self {
            index: parts.next()?.parse().ok()?,
            birth: u32::from_str_radix(parts.next()?, 16).ok()?,
            address: u32::from_str_radix(parts.next()?, 16).ok()?,
        })
    }

    fn name(self) -> String {
        format!("{PREFIX}{}.{:x}.{:x}", self.index, self.birth, self.address)
    }
}

/// Where a controller's log is, and where the controller listens.
pub(super) struct Place {
    dir: PathBuf,
    address: u32,
    /// The files that are there. A crash or a backup leaves more than one.
    files: Vec<(Note, PathBuf)>,
    /// Whether this run has put one of them on disk for sure.
    is_synced: bool,
}

impl Place {
    pub(super) fn open(metadata_dir: &Path, (host, port): Address) -> Result<Self, MetadataError> {
        let failed = |error| StorageError::io("list", metadata_dir, error);
        let mut files = Vec::new();
        for entry in fs::read_dir(metadata_dir).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let note = entry.file_name().to_str().and_then(Note::parse);
            files.extend(note.map(|note| (note, entry.path())));
        }
        Ok(Self {
            dir: metadata_dir.to_owned(),
            address: crc32c::crc32c(format!("{host}:{port}").as_bytes()),
            files,
            is_synced: false,
        })
    }

    /// The files as a shell names them.
    pub(super) fn pattern(&self) -> PathBuf {
        self.dir.join(format!("{PREFIX}*"))
    }

    /// For a log whose last entry is `last_index`.
    pub(super) fn change(&self, last_index: u64) -> Result<Option<Change>, MetadataError> {
        let mut change = None;
        for (note, path) in &self.files {
            let birth = birth(path).map_err(|error| StorageError::io("read", path, error))?;
            if note.index > last_index || note.birth != birth {
                change = Some(Change::Copied);
            } else if note.address != self.address {
                change = change.max(Some(Change::Readdressed));
            }
        }
        Ok(change)
    }

    /// Notes that the log is used here, and has every entry up to `index` on disk for good. If that fails, as on a full
    /// disk, the note before it stays.
    pub(super) fn advance(&mut self, index: u64) {
        if self.files.iter().all(|(note, _)| note.index < index)
            && let Err(error) = self.replace(index)
        {
            tracing::debug!(dir = %self.dir.display(), %error, "the place of the quorum's log is not noted");
        }
    }

    fn replace(&mut self, index: u64) -> io::Result<()> {
        let temporary = self.dir.join(format!("{PREFIX}tmp"));
        drop(fs::create_private(&temporary)?);
        let note = Note {
            index,
            birth: birth(&temporary)?,
            address: self.address,
        };
        let path = self.dir.join(note.name());
        fs::rename(&temporary, &path)?;
        let removed = self.remove_all();
        self.files.push((note, path));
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
        while let Some((_, path)) = self.files.last() {
            match fs::remove_file(path) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                _ => drop(self.files.pop()),
            }
        }
        Ok(())
    }
}

fn birth(path: &Path) -> io::Result<u32> {
    Ok(crc32c::crc32c(fs::birth(path)?.as_bytes()))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn place(dir: &Path, port: u16) -> Place {
        Place::open(dir, ("one".to_owned(), port)).expect("listed")
    }

    #[test]
    fn a_copy_a_log_that_was_set_back_and_another_address_are_changes_and_a_rename_is_none() {
        let root = tempfile::tempdir().expect("a directory");
        let [first, renamed, copy] = ["first", "renamed", "copy"].map(|it| root.path().join(it));
        let change = |dir, port, last| place(dir, port).change(last).expect("read");
        std::fs::create_dir(&first).expect("made");
        assert_eq!(
            change(&first, 1, 0),
            None,
            "as an earlier release leaves it"
        );
        place(&first, 1).advance(3);
        place(&first, 1).advance(5);
        assert_eq!(std::fs::read_dir(&first).expect("listed").count(), 1);
        std::fs::rename(&first, &renamed).expect("renamed");
        assert_eq!(change(&renamed, 1, 5), None);
        assert_eq!(change(&renamed, 2, 5), Some(Change::Readdressed));
        assert_eq!(change(&renamed, 1, 4), Some(Change::Copied));

        // File times move in ticks of the kernel's clock.
        std::thread::sleep(Duration::from_millis(25));
        std::fs::create_dir(&copy).expect("made");
        let name = place(&renamed, 1).files[0].0.name();
        std::fs::copy(renamed.join(&name), copy.join(&name)).expect("copied");
        assert_eq!(change(&copy, 1, 5), Some(Change::Copied));
        place(&copy, 1).adopt().expect("adopted");
        assert_eq!(change(&copy, 1, 5), None);
    }
}
