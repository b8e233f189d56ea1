//! A slow disk for one process: a preloaded library holds back each `fsync` and `fdatasync` for a time that it reads from a
//! file. Syncs on several threads wait side by side, and reads and writes are as fast as ever.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};

use crate::cache;

const SOURCE: &str = include_str!("sync_delay.c");
const LIBRARY: &str = "sync_delay.so";

/// Where a node reads how long its syncs are held back.
#[derive(Debug, Clone)]
pub(crate) struct SyncDelay {
    library: PathBuf,
    file: PathBuf,
}

fn library() -> Result<PathBuf> {
    let name = format!("sync-delay-{}", cache::digest([SOURCE.as_bytes()]));
    let folder = cache::get_or_install(&name, |folder| {
        fs::write(folder.join("sync_delay.c"), SOURCE)?;
        let mut compile = Command::new("cc");
        compile.args(["-std=gnu23", "-O2", "-shared", "-fPIC"]);
        compile.args(["-o", LIBRARY, "sync_delay.c"]);
        cache::run(compile.current_dir(folder)).map(drop)
    })?;
    Ok(folder.join(LIBRARY))
}

impl SyncDelay {
    /// No delay yet, kept in this folder.
    ///
    /// # Errors
    /// When the library does not compile, or the folder cannot be written.
    pub(crate) fn new(folder: &Path) -> Result<Self> {
        // The loader splits its list of libraries at spaces, which the cache's path may have.
        let copy = folder.join(LIBRARY);
        fs::copy(library()?, &copy)?;
        let file = folder.join("sync-delay");
        fs::write(&file, 0_u32.to_ne_bytes())?;
        Ok(Self {
            library: copy,
            file,
        })
    }

    /// Sets the delay, in whole milliseconds, also for the syncs that are waiting.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub(crate) fn set(&self, delay: Duration) -> Result<()> {
        let ms = u32::try_from(delay.as_millis()).unwrap_or(u32::MAX);
        // In place: the process has mapped the file.
        let file = File::options().write(true).open(&self.file)?;
        (file.write_all_at(&ms.to_ne_bytes(), 0)).context("cannot set the delay of syncs")
    }

    /// Has a process wait for this delay.
    pub(crate) fn preload_into(&self, command: &mut Command) {
        crate::process::preload(command, &self.library);
        command.env("COMPAT_SYNC_DELAY", &self.file);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sync_waits_until_the_delay_is_lowered() {
        let folder = tempfile::tempdir().unwrap();
        let delay = SyncDelay::new(folder.path()).unwrap();
        let sync = || {
            let mut sync = Command::new("sync");
            delay.preload_into(sync.arg(&delay.file));
            sync.spawn().unwrap()
        };
        delay.set(Duration::MAX).unwrap();
        let mut held = sync();
        let asleep = || {
            let status = fs::read_to_string(format!("/proc/{}/status", held.id())).unwrap();
            let switches = status
                .lines()
                .find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"));
            (switches?.trim().parse::<u32>().ok()? > 50).then_some(())
        };
        crate::process::eventually(crate::process::START_LIMIT, "the sync waits", asleep);
        assert_eq!(held.try_wait().unwrap(), None);
        delay.set(Duration::ZERO).unwrap();
        assert!(held.wait().unwrap().success());
        assert!(sync().wait().unwrap().success());
    }
}
