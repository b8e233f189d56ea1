//! Tells a controller's own directory from a copy of it, which may be old or run beside the original.
//!
//! The directory holds an empty *marker* file, `quorum-place.<index>.<birth>`. `birth` is a checksum of the file's own
//! creation time, which a copy of the file does not share. `index` is the last applied entry, and the marker is
//! replaced whenever that advances, except on a sole controller. Both are in the name because a name, unlike contents,
//! survives a power cut whole without a sync.
//!
//! For example, a backup that is taken at entry 40 has the marker `quorum-place.40.9f3c`. Restored to an empty disk,
//! the file gets a new creation time, which does not match `9f3c`. Restored over the directory at entry 55, it leaves
//! the marker of entry 55 in place, which is ahead of the restored log.
//!
//! A directory without a marker counts as the original. Earlier releases wrote none, and an operator vouches for a copy
//! by deleting it.
//!
//! The directory id cannot reveal a copy or a restored backup, since both have the original's id. The inode's change
//! time could, but `chown` changes it too, and Kubernetes runs `chown` at every mount.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use highwater_host::fs;
use highwater_storage::StorageError;

use crate::metadata::MetadataError;

const PREFIX: &str = "quorum-place.";

/// A marker file, and the two parts of its name. Earlier releases added a third part, which is ignored.
struct Marker {
    path: PathBuf,
    index: u64,
    birth: u32,
}

impl Marker {
    /// Parses the name of a marker file, `quorum-place.<last applied index>.<checksum of its creation time>`; `None` if
    /// `path` has another name.
    fn parse(path: PathBuf) -> Option<Self> {
        let mut parts = path.file_name()?.to_str()?.strip_prefix(PREFIX)?.split('.');
        let index = parts.next()?.parse().ok()?;
        let birth = u32::from_str_radix(parts.next()?, 16).ok()?;
        Some(Self { path, index, birth })
    }
}

/// The markers in the directory of a quorum log.
pub(super) struct CopyDetector {
    dir: PathBuf,
    /// Usually one. A crash or a restored backup leaves more.
    markers: Vec<Marker>,
    /// Whether this process has synced the directory with a marker in it.
    is_synced: bool,
}

impl CopyDetector {
    /// Finds the marker files in `metadata_dir`, whose names tell the original directory from a copy or a restored
    /// backup. Blocks on the disk.
    pub(super) fn open(metadata_dir: &Path) -> Result<Self, MetadataError> {
        let failed = |error| StorageError::io("list", metadata_dir, error);
        let mut markers = Vec::new();
        for entry in fs::read_dir(metadata_dir).map_err(failed)? {
            markers.extend(Marker::parse(entry.map_err(failed)?.path()));
        }
        Ok(Self {
            dir: metadata_dir.to_owned(),
            markers,
            is_synced: false,
        })
    }

    /// A shell pattern that matches the marker files, which an operator deletes to vouch for a copied directory.
    pub(super) fn pattern(&self) -> PathBuf {
        self.dir.join(format!("{PREFIX}*"))
    }

    /// Whether this directory is a copy or a restored backup, and so may have forgotten votes or entries. A marker file
    /// proves that if its name has an index beyond `last_index`, the log's last entry, or does not match the file's
    /// creation time. Without proof, as on a file system without creation times, the log counts as the original.
    pub(super) fn is_copy(&self, last_index: u64) -> Result<bool, MetadataError> {
        for marker @ Marker { path, .. } in &self.markers {
            let birth = birth(path).map_err(|error| StorageError::io("read", path, error))?;
            if marker.index > last_index || birth.is_some_and(|birth| birth != marker.birth) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Records in the name of the marker file that the log has reached entry `index`, so that an older log that is
    /// restored over it is noticed. Does nothing if a marker is that far already. The log must be on disk up to
    /// `index`. A failure, as on a full disk, is only logged: the old marker stays.
    pub(super) fn advance(&mut self, index: u64) {
        if self.markers.iter().all(|marker| marker.index < index)
            && let Err(error) = self.replace(index)
        {
            tracing::debug!(
                dir = %self.dir.display(), %error,
                "cannot write the marker file that detects copies of the quorum log"
            );
        }
    }

    /// Creates an empty marker file whose name holds `index` and a checksum of its own creation time, by which a copy
    /// of the directory is detected. Then removes all other markers.
    fn replace(&mut self, index: u64) -> io::Result<()> {
        let temporary = self.dir.join(format!("{PREFIX}tmp"));
        drop(fs::create_private(&temporary)?);
        let birth = birth(&temporary)?.unwrap_or(0);
        let path = self.dir.join(format!("{PREFIX}{index}.{birth:x}"));
        fs::rename(&temporary, &path)?;
        let removed = self.remove_all();
        self.markers.push(Marker { path, index, birth });
        removed?;
        // After one sync, a power cut may bring back an older marker, but leaves at least one. Index 0 is not synced,
        // so that a single node starts without that wait.
        if index > 0 && !self.is_synced {
            fs::sync_dir(&self.dir)?;
            self.is_synced = true;
        }
        Ok(())
    }

    /// Removes the marker files durably, so that a directory that they showed to be a copy counts as the original from
    /// now on.
    pub(super) fn adopt(&mut self) -> Result<(), MetadataError> {
        if self.markers.is_empty() {
            return Ok(());
        }
        let removed = self.remove_all().and_then(|()| fs::sync_dir(&self.dir));
        removed.map_err(|error| StorageError::io("remove", self.pattern(), error).into())
    }

    /// Deletes all marker files, without syncing the directory. One that is gone already is no error.
    fn remove_all(&mut self) -> io::Result<()> {
        while let Some(marker) = self.markers.last() {
            match fs::remove_file(&marker.path) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                _ => drop(self.markers.pop()),
            }
        }
        Ok(())
    }
}

/// A checksum of the file's creation time; `None` if its file system keeps none. A copy of the file has another
/// creation time, and is detected by that.
fn birth(path: &Path) -> io::Result<Option<u32>> {
    match fs::birth(path) {
        Err(error) if error.kind() == ErrorKind::Unsupported => Ok(None),
        birth => Ok(Some(crc32c::crc32c(birth?.as_bytes()))),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use highwater_host::testing::copy_as_backup;

    use super::*;

    fn detector(dir: &Path) -> CopyDetector {
        CopyDetector::open(dir).expect("listed")
    }

    fn is_copy(dir: &Path, last_index: u64) -> bool {
        detector(dir).is_copy(last_index).expect("read")
    }

    #[test]
    fn a_copy_and_a_log_that_was_set_back_are_noticed_and_a_rename_is_not() {
        let root = tempfile::tempdir().expect("a directory");
        let [first, renamed, copy] = ["first", "renamed", "copy"].map(|it| root.path().join(it));
        std::fs::create_dir(&first).expect("made");
        assert!(!is_copy(&first, 0), "as an earlier release leaves it");
        detector(&first).advance(3);
        detector(&first).advance(5);
        assert_eq!(std::fs::read_dir(&first).expect("listed").count(), 1);
        std::fs::rename(&first, &renamed).expect("renamed");
        assert!(!is_copy(&renamed, 5));
        assert!(is_copy(&renamed, 4));

        // File times move in ticks of the kernel's clock.
        std::thread::sleep(Duration::from_millis(25));
        std::fs::create_dir(&copy).expect("made");
        let file = detector(&renamed).markers.remove(0).path;
        copy_as_backup(&file, &copy.join(file.file_name().expect("a name"))).expect("copied");
        assert_eq!(is_copy(&copy, 5), fs::birth(&file).is_ok());
        detector(&copy).adopt().expect("adopted");
        assert!(!is_copy(&copy, 5));
    }

    #[test]
    fn the_address_in_the_file_of_an_earlier_release_is_ignored() {
        let dir = tempfile::tempdir().expect("a directory");
        detector(dir.path()).advance(5);
        let file = detector(dir.path()).markers.remove(0).path;
        std::fs::rename(&file, format!("{}.5ad0", file.display())).expect("renamed");
        assert!(!is_copy(dir.path(), 5) && is_copy(dir.path(), 4));
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_file_without_a_creation_time_is_no_copy() {
        let mut detector = detector(Path::new("/proc/self"));
        let (path, index, birth) = ("/proc/self/stat".into(), 5, 1);
        detector.markers.push(Marker { path, index, birth });
        assert!(!detector.is_copy(5).expect("read") && detector.is_copy(4).expect("read"));
    }
}
