//! Tells a controller's own files from a copy of them, which may be old or run beside the original.
//!
//! A small file holds its own birth, which no copy of it has, and the controller's address. It is made anew at each start
//! and stop, so a backup that is laid over the directory does not fit it either. Without the file, the directory counts
//! as the original: that is how earlier releases left it, and how an operator vouches for a copy.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use highwater_host::fs;
use highwater_metadata::MetadataError;
use highwater_storage::StorageError;

use super::member::Address;

const FILE_NAME: &str = "quorum-place";

/// How the place of a log differs from the one where it was last used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Copied,
    /// The files are the same, or a copy of the whole disk.
    Readdressed,
}

/// Where a controller's log is, and where the controller listens.
pub(super) struct Place {
    path: PathBuf,
    address: Address,
}

impl Place {
    pub(super) fn new(metadata_dir: &Path, address: Address) -> Self {
        let path = metadata_dir.join(FILE_NAME);
        Self { path, address }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn change(&self) -> Result<Option<Change>, MetadataError> {
        let read = || Ok((fs::read(&self.path)?, self.text(&self.path)?));
        let read: io::Result<_> = read();
        let birth = |text: &[u8]| text.split(|byte| *byte == b' ').next().map(<[u8]>::to_vec);
        Ok(match read {
            // The file is not synced, so a power cut can leave it incomplete or with zeros.
            Ok((stored, _)) if !stored.ends_with(b"\n") || stored.contains(&0) => None,
            Ok((stored, now)) if birth(&stored) != birth(now.as_bytes()) => Some(Change::Copied),
            Ok((stored, now)) => (stored != now.as_bytes()).then_some(Change::Readdressed),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => return Err(StorageError::io("read", &self.path, error).into()),
        })
    }

    /// Notes that the log is used here. If that fails, the note before it stays.
    pub(super) fn renew(&self) {
        let temporary = self.path.with_extension("tmp");
        let write = || {
            remove_if_present(&temporary)?;
            let file = fs::create_private(&temporary)?;
            fs::write_all(&file, self.text(&temporary)?.as_bytes())?;
            fs::rename(&temporary, &self.path)
        };
        if let Err(error) = write() {
            tracing::warn!(path = %self.path.display(), %error, "a copy of this directory may be taken for the original");
        }
    }

    /// Makes a copy the original, for good.
    pub(super) fn adopt(&self) -> Result<(), MetadataError> {
        let dir = self.path.parent().unwrap_or(&self.path);
        remove_if_present(&self.path)
            .and_then(|is_removed| {
                if is_removed {
                    fs::sync_dir(dir)
                } else {
                    Ok(())
                }
            })
            .map_err(|error| StorageError::io("remove", &self.path, error).into())
    }

    fn text(&self, file: &Path) -> io::Result<String> {
        let (host, port) = &self.address;
        Ok(format!("{} {host}:{port}\n", fs::birth(file)?))
    }
}

fn remove_if_present(path: &Path) -> io::Result<bool> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        removed => removed.map(|()| true),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn place(dir: &Path, port: u16) -> Place {
        Place::new(dir, ("one".to_owned(), port))
    }

    /// File times move in ticks of the kernel's clock.
    fn next_tick() {
        std::thread::sleep(Duration::from_millis(25));
    }

    #[test]
    fn a_copy_a_backup_laid_over_and_another_address_are_changes_and_a_rename_is_none() {
        let root = tempfile::tempdir().expect("a directory");
        let [first, renamed, copy] = ["first", "renamed", "copy"].map(|it| root.path().join(it));
        let change = |dir, port| place(dir, port).change().expect("read");
        std::fs::create_dir(&first).expect("made");
        assert_eq!(change(&first, 1), None, "as an earlier release leaves it");
        place(&first, 1).renew();
        std::fs::rename(&first, &renamed).expect("renamed");
        assert_eq!(change(&renamed, 1), None);
        assert_eq!(change(&renamed, 2), Some(Change::Readdressed));

        next_tick();
        std::fs::create_dir(&copy).expect("made");
        std::fs::copy(renamed.join(FILE_NAME), copy.join(FILE_NAME)).expect("copied");
        assert_eq!(change(&copy, 1), Some(Change::Copied));
        place(&renamed, 1).renew();
        std::fs::copy(copy.join(FILE_NAME), renamed.join(FILE_NAME)).expect("laid over");
        assert_eq!(change(&renamed, 1), Some(Change::Copied));
        place(&renamed, 1).adopt().expect("adopted");
        assert_eq!(change(&renamed, 1), None);
    }

    #[test]
    fn a_note_that_a_power_cut_has_torn_is_no_change() {
        let dir = tempfile::tempdir().expect("a directory");
        for torn in ["", "17 on", "\0\0\0e:1\n"] {
            std::fs::write(dir.path().join(FILE_NAME), torn).expect("written");
            assert_eq!(place(dir.path(), 1).change().expect("read"), None);
        }
    }
}
