//! How `server-stop` finds the nodes of `server-start`.
//!
//! A node holds a POSIX lock on its file while it lives, and the kernel is asked who holds it. So a pid that was reused
//! after a crash, or that belongs to another pid namespace, is never taken for a node.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use rustix::fs::{FlockOperation, fcntl_lock};
use rustix::process::{Flock, FlockType, Pid, fcntl_getlk, geteuid};
use serde::{Deserialize, Serialize};

const DIR_VARIABLE: &str = "HIGHWATER_PID_DIR";
const EXTENSION: &str = "pid";

/// The content of a file: what `server-stop` selects by.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Node {
    pub(super) id: i32,
    pub(super) is_broker: bool,
    pub(super) is_controller: bool,
}

/// The directory of this user's files.
pub(super) struct PidDir(PathBuf);

/// This process's file, until it is dropped.
pub(super) struct PidFile {
    path: PathBuf,
    _locks: [File; 2],
}

impl PidDir {
    pub(super) fn open() -> anyhow::Result<Self> {
        let user = geteuid().as_raw();
        // Not TMPDIR or XDG_RUNTIME_DIR: they differ between the shell that starts a node and the one that stops it.
        let path = std::env::var_os(DIR_VARIABLE)
            .filter(|path| !path.is_empty())
            .map_or_else(|| format!("/tmp/highwater-{user}").into(), PathBuf::from);
        create_private(&path, user).with_context(|| {
            let path = path.display();
            format!("cannot keep pid files in {path} (set {DIR_VARIABLE} to use another directory)")
        })?;
        Ok(Self(path))
    }

    /// Makes this process known as `node`.
    pub(super) fn register(&self, node: &Node) -> io::Result<PidFile> {
        // systemd-tmpfiles does not clean a directory that is locked. Not every file system can, and nothing else needs it.
        let dir = File::open(&self.0)?;
        let _ = dir.try_lock_shared();
        let mut file = tempfile::Builder::new()
            .prefix(&format!("{}-", std::process::id()))
            .tempfile_in(&self.0)?;
        file.write_all(&serde_json::to_vec(node)?)?;
        fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive)?;
        // It gets its name last, so a file with the name and no lock is stale.
        let path = file.path().with_extension(EXTENSION);
        let file = file.persist(&path)?;
        Ok(PidFile {
            path,
            _locks: [dir, file],
        })
    }

    /// The nodes that run. Files of others are removed.
    pub(super) fn running(&self) -> anyhow::Result<Vec<(Pid, Node)>> {
        let mut running = Vec::new();
        for entry in fs::read_dir(&self.0)? {
            let entry = entry?;
            let path = entry.path();
            if !entry.file_type()?.is_file() || path.extension() != Some(EXTENSION.as_ref()) {
                continue;
            }
            match holder(&path) {
                // The node has just stopped.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                found => running.extend(found.with_context(|| path.display().to_string())?),
            }
        }
        Ok(running)
    }
}

fn create_private(path: &Path, user: u32) -> anyhow::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    let (name, dir) = (fs::symlink_metadata(path)?, fs::metadata(path)?);
    ensure!(
        name.uid() == user && dir.uid() == user,
        "it belongs to another user"
    );
    ensure!(dir.mode() & 0o002 == 0, "everybody may write to it");
    Ok(())
}

fn holder(path: &Path) -> io::Result<Option<(Pid, Node)>> {
    let Ok(node) = serde_json::from_slice(&fs::read(path)?) else {
        // Another program's pid file.
        return Ok(None);
    };
    match fcntl_getlk(File::open(path)?, &Flock::from(FlockType::WriteLock))? {
        Some(lock) => {
            let is_local = |pid: &Pid| pid.as_raw_nonzero().is_positive();
            Ok(lock.pid.filter(is_local).map(|pid| (pid, node)))
        }
        None => fs::remove_file(path).map(|()| None),
    }
}

impl Drop for PidFile {
    fn drop(&mut self) {
        // A file that stays has no lock, and the next `server-stop` removes it.
        let _ = fs::remove_file(&self.path);
    }
}
