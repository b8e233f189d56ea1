//! Tells a controller's own files from a copy of them, which may be old or run beside the original.
//!
//! A small file holds its own birth, which no copy of it has, and the controller's address. Its name has the index of the
//! last applied entry, and it is made anew whenever that moves on. A backup that is laid over the directory leaves it
//! there, with a name that is ahead of the log. Without such a file the directory counts as the original: that is how
//! earlier releases left it, and how an operator vouches for a copy.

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

/// Where a controller's log is, and where the controller listens.
pub(super) struct Place {
    dir: PathBuf,
    address: Address,
    /// The files that are there, with the indexes in their names. A crash or a backup leaves more than one.
    files: Vec<(u64, PathBuf)>,
}

impl Place {
    pub(super) fn open(metadata_dir: &Path, address: Address) -> Result<Self, MetadataError> {
        let failed = |error| StorageError::io("list", metadata_dir, error);
        let mut files = Vec::new();
        for entry in fs::read_dir(metadata_dir).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let name = entry.file_name();
            let index = name
                .to_str()
                .and_then(|name| name.strip_prefix(PREFIX)?.parse().ok());
            files.extend(index.map(|index| (index, entry.path())));
        }
        Ok(Self {
            dir: metadata_dir.to_owned(),
            address,
            files,
        })
    }

    /// The files as a shell names them.
    pub(super) fn pattern(&self) -> PathBuf {
        self.dir.join(format!("{PREFIX}*"))
    }

    /// For a log whose last entry is `last_index`.
    pub(super) fn change(&self, last_index: u64) -> Result<Option<Change>, MetadataError> {
        let mut change = None;
        for (index, path) in &self.files {
            let failed = |error| StorageError::io("read", path, error);
            let stored = fs::read(path).map_err(failed)?;
            let now = self.text(path).map_err(failed)?.into_bytes();
            let birth = |text: &[u8]| text.split(|byte| *byte == b' ').next().map(<[u8]>::to_vec);
            // The file is not synced, so a power cut can leave it incomplete or with zeros.
            let is_whole = stored.ends_with(b"\n") && !stored.contains(&0);
            if *index > last_index || (is_whole && birth(&stored) != birth(&now)) {
                change = Some(Change::Copied);
            } else if is_whole && stored != now {
                change = change.max(Some(Change::Readdressed));
            }
        }
        Ok(change)
    }

    /// Notes that the log is used here, and has every entry up to `index` on disk for good. If that fails, as on a full
    /// disk, the note before it stays.
    pub(super) fn advance(&mut self, index: u64) {
        if self.files.iter().any(|(noted, _)| *noted >= index) {
            return;
        }
        let path = self.dir.join(format!("{PREFIX}{index}"));
        let mut write = || {
            let file = fs::create_private(&path)?;
            if let Err(error) = self
                .text(&path)
                .and_then(|text| fs::write_all(&file, text.as_bytes()))
            {
                return fs::remove_file(&path).and(Err(error));
            }
            self.remove_all()?;
            self.files.push((index, path.clone()));
            Ok(())
        };
        if let Err(error) = write() {
            tracing::debug!(path = %path.display(), %error, "the place of the quorum's log is not noted");
        }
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

    fn text(&self, file: &Path) -> io::Result<String> {
        let (host, port) = &self.address;
        Ok(format!("{} {host}:{port}\n", fs::birth(file)?))
    }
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
        let name = "quorum-place.5";
        std::fs::copy(renamed.join(name), copy.join(name)).expect("copied");
        assert_eq!(change(&copy, 1, 5), Some(Change::Copied));
        place(&copy, 1).adopt().expect("adopted");
        assert_eq!(change(&copy, 1, 5), None);
    }

    #[test]
    fn a_note_that_a_power_cut_has_torn_is_no_change() {
        let dir = tempfile::tempdir().expect("a directory");
        for torn in ["", "17 on", "\0\0\0e:1\n"] {
            std::fs::write(dir.path().join("quorum-place.5"), torn).expect("written");
            assert_eq!(place(dir.path(), 1).change(5).expect("read"), None);
        }
    }
}
