//! A cluster's temporary folder, and the cleanup of folders that killed processes left behind.
//!
//! A running cluster holds a lock on a file in its folder. The operating system releases the lock however the process
//! exits, so an unlocked folder is abandoned. The nodes also lock their data directories, which protects the folder
//! from cleanup while they are still shutting down.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use highwater_storage::log_manager::is_in_use;

/// The name prefix of every cluster's temporary folder.
const PREFIX: &str = "highwater-cluster-";
/// The file that a running cluster keeps locked. It is locked first and then renamed to this name, so that a sweep
/// never finds a new cluster's file unlocked.
const LOCK_FILE: &str = "cluster.lock";

#[derive(Debug)]
pub struct TemporaryFolder {
    /// Empty after the folder has been removed.
    path: PathBuf,
    _lock: File,
}

impl TemporaryFolder {
    /// Creates a folder in `parent` that only the current user can access.
    ///
    /// # Errors
    /// When the folder or its lock file cannot be created.
    pub fn make(parent: &Path) -> io::Result<Self> {
        let folder = tempfile::Builder::new()
            .prefix(PREFIX)
            .permissions(Permissions::from_mode(0o700))
            .tempdir_in(parent)?;
        let before = folder.path().join("cluster.lock.new");
        let lock = File::create(&before)?;
        lock.try_lock()?;
        fs::rename(&before, folder.path().join(LOCK_FILE))?;
        Ok(TemporaryFolder {
            path: folder.keep(),
            _lock: lock,
        })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Removes the folder and its contents.
    ///
    /// # Errors
    /// When the file system reports an error.
    pub fn remove(mut self) -> io::Result<()> {
        remove_lock_last(&std::mem::take(&mut self.path))
    }
}

impl Drop for TemporaryFolder {
    fn drop(&mut self) {
        if !self.path.as_os_str().is_empty()
            && let Err(error) = remove_lock_last(&self.path)
        {
            tracing::warn!(%error, path = %self.path.display(), "cannot remove a test cluster's temporary folder");
        }
    }
}

/// Removes a cluster's folder, subfolders first. If the process is killed halfway, a later sweep can still recognise
/// the folder by its lock file.
fn remove_lock_last(path: &Path) -> io::Result<()> {
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        }
    }
    fs::remove_dir_all(path)
}

/// Removes the abandoned cluster folders in `parent`, and returns their paths. Skips a folder unless it certainly
/// belongs to a cluster of the current user. A folder that cannot be removed is left for a later sweep.
pub fn sweep(parent: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(parent) else {
        return Vec::new();
    };
    let named_so = entries.flatten().filter(|entry| {
        let name = entry.file_name();
        name.as_encoded_bytes().starts_with(PREFIX.as_bytes())
    });
    let mut removed = Vec::new();
    for path in named_so.map(|entry| entry.path()) {
        match is_left_behind(&path) {
            // The lock is held until the folder has been removed.
            Ok(Some(_lock)) => match remove_lock_last(&path) {
                Ok(()) => removed.push(path),
                Err(error) => {
                    tracing::debug!(%error, path = %path.display(), "cannot remove a test cluster's temporary folder");
                }
            },
            Ok(None) => {}
            Err(error) => {
                tracing::debug!(%error, path = %path.display(), "skipping a folder that may not belong to a test cluster");
            }
        }
    }
    removed
}

/// Locks the folder if it belongs to this user and no cluster or node uses it; otherwise `None`.
fn is_left_behind(path: &Path) -> io::Result<Option<File>> {
    let metadata = fs::symlink_metadata(path)?;
    if !metadata.is_dir() || metadata.uid() != rustix::process::geteuid().as_raw() {
        return Ok(None);
    }
    // NFS grants an exclusive lock only to a writer.
    let lock = File::options().write(true).open(path.join(LOCK_FILE))?;
    match lock.try_lock() {
        Ok(()) => {}
        Err(fs::TryLockError::WouldBlock) => return Ok(None),
        Err(fs::TryLockError::Error(error)) => return Err(error),
    }
    for entry in fs::read_dir(path)? {
        if is_in_use(&entry?.path()).map_err(io::Error::other)? {
            return Ok(None);
        }
    }
    Ok(Some(lock))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As when the cluster was killed: nothing of it runs, and nothing was removed.
    fn killed(mut folder: TemporaryFolder) -> PathBuf {
        std::mem::take(&mut folder.path)
    }

    #[test]
    fn only_the_folder_of_a_cluster_that_is_gone_is_removed() {
        let parent = tempfile::tempdir().expect("a folder");
        let running = TemporaryFolder::make(parent.path()).expect("made");
        let gone = killed(TemporaryFolder::make(parent.path()).expect("made"));
        let node = gone.join("broker-1");
        fs::create_dir_all(node.join("t-0")).expect("made");
        fs::write(node.join("t-0/log"), "records").expect("written");
        let of_node = File::create(node.join(".lock")).expect("made");
        assert!(highwater_host::system::try_lock(&of_node).expect("asked"));
        let unknown = parent.path().join(format!("{PREFIX}unknown"));
        fs::create_dir(&unknown).expect("made");
        let elsewhere = parent.path().join("elsewhere");
        fs::create_dir(&elsewhere).expect("made");
        fs::write(elsewhere.join(LOCK_FILE), "").expect("written");
        let link = parent.path().join(format!("{PREFIX}link"));
        std::os::unix::fs::symlink(&elsewhere, &link).expect("linked");

        assert_eq!(sweep(parent.path()), Vec::<PathBuf>::new());
        assert!(node.join("t-0/log").exists(), "its node runs");
        drop(of_node);
        assert_eq!(sweep(parent.path()), std::slice::from_ref(&gone));
        assert!(!gone.exists());
        assert!(elsewhere.join(LOCK_FILE).exists() && link.is_symlink() && unknown.exists());
        let path = running.path().to_owned();
        assert!(path.join(LOCK_FILE).exists());
        running.remove().expect("removed");
        assert!(!path.exists());
    }
}
