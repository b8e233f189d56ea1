//! The [scrub](super::scrub) of the metadata's snapshots. Only a start reads them, when it is too late to write them again.

use std::io;
use std::sync::atomic::Ordering::Relaxed;

use highwater_host::fs;

use super::Log;
use crate::segment::device::Device;

impl Log {
    /// Reads the snapshots beside this metadata log from the device. An error is only logged.
    pub fn scrub_snapshots(&self) {
        let find_damaged = || -> io::Result<_> {
            for entry in fs::read_dir(self.dir())? {
                let path = entry?.path();
                if path.extension().is_some_and(|it| it == "checkpoint")
                    && Device::default().has_damaged_batch(&path)?
                {
                    return Ok(Some(path));
                }
            }
            Ok(None)
        };
        match find_damaged() {
            Ok(None) => {}
            Ok(Some(path)) => {
                tracing::error!(snapshot = %path.display(), "a snapshot is damaged, so a new one is written; check the disk");
                self.location()
                    .log_dir
                    .scrub
                    .has_damaged_snapshot
                    .store(true, Relaxed);
            }
            // A newer one has taken its place.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => tracing::warn!(%error, "cannot scrub the metadata's snapshots"),
        }
    }

    /// Whether the [scrub](Self::scrub_snapshots) has found a snapshot that a new one has yet to replace.
    pub fn has_damaged_snapshot(&self) -> bool {
        self.location()
            .log_dir
            .scrub
            .has_damaged_snapshot
            .load(Relaxed)
    }

    /// As [`Self::has_damaged_snapshot`], for a caller that is about to write one. If that fails, the next scrub tells it again.
    pub fn take_damaged_snapshot(&self) -> bool {
        (self.location().log_dir.scrub.has_damaged_snapshot).swap(false, Relaxed)
    }
}
