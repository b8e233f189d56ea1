//! Hosts and file operations for the tests of other crates.

mod bad_blocks;

use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::{Arc, mpsc};

pub use bad_blocks::BadBlocks;

use crate::host::{Host, enter};
use crate::read_errors::FileId;

/// Copies a file as a backup program does, so that a new file has a creation time of its own. On macOS, `std::fs::copy`
/// makes a clone with that of the original.
pub fn copy_as_backup(from: &Path, to: &Path) -> io::Result<()> {
    let mut original = File::open(from)?;
    let mut copy = File::create(to)?;
    io::copy(&mut original, &mut copy)?;
    copy.set_permissions(original.metadata()?.permissions())
}

fn id_of(metadata: &Metadata) -> FileId {
    (metadata.dev(), metadata.ino())
}

/// The files and directories that were forced to disk.
#[derive(Debug)]
pub struct Syncs(Vec<FileId>);

impl Syncs {
    /// Runs `work` and records its syncs.
    pub fn during(work: impl FnOnce()) -> Self {
        let (sender, synced) = mpsc::channel();
        let _entered = enter(Arc::new(Recorder(sender)));
        work();
        Self(synced.try_iter().collect())
    }

    /// Whether what is now at `path` was synced.
    pub fn contains(&self, path: &Path) -> bool {
        path.metadata()
            .is_ok_and(|found| self.0.contains(&id_of(&found)))
    }
}

struct Recorder(mpsc::Sender<FileId>);

impl Host for Recorder {
    fn sync_data(&self, file: &File) -> io::Result<()> {
        self.sync_all(file)
    }

    fn sync_all(&self, file: &File) -> io::Result<()> {
        self.0
            .send(id_of(&file.metadata()?))
            .map_err(io::Error::other)
    }
}
