//! Gives a load memory that was in use a moment ago.
//!
//! A virtual machine may return free memory to its host within seconds, and the next use of such a page then costs ten
//! times as much. That cost hides a broker's own, and depends on what the turn before has freed. So the benchmark holds
//! a reserve, as clean pages of a sparse file, and shortens the file as fast as a load fills the page cache.

use std::fs::File;
use std::sync::OnceLock;

use anyhow::Result;

use crate::process::vmstat_bytes;

/// Beyond this, a bulk load is limited by the disk and not by the cost of fresh memory.
pub(crate) const RESERVE_BYTES: usize = 6 << 30;
/// How much is free ahead of the load.
const FREED_AHEAD_BYTES: usize = 128 << 20;

/// The file and its full size.
static RESERVE: OnceLock<(File, usize)> = OnceLock::new();

/// Sets the size of the reserve for the windows of this process. It takes at most half of the unused memory.
pub(crate) fn reserve(bytes: usize) -> Result<()> {
    let unused = vmstat_bytes("nr_free_pages")? + vmstat_bytes("nr_file_pages")?;
    let file = tempfile::tempfile()?;
    RESERVE.get_or_init(|| (file, bytes.min(unused / 2)));
    Ok(())
}

/// The reserve during one window.
pub(crate) struct TouchedMemory {
    file: &'static File,
    /// The size at which the machine's page cache is held.
    cached_bytes: usize,
}

impl TouchedMemory {
    /// Fills the reserve, if there is one.
    pub(crate) fn fill() -> Result<Option<Self>> {
        let Some((file, bytes)) = RESERVE.get() else {
            return Ok(None);
        };
        file.set_len(*bytes as u64)?;
        let null = File::options().write(true).open("/dev/null")?;
        let mut position = 0;
        while rustix::fs::sendfile(&null, file, Some(&mut position), 1 << 30)? > 0 {}
        let cached_bytes = vmstat_bytes("nr_file_pages")?.saturating_sub(FREED_AHEAD_BYTES);
        let memory = Self { file, cached_bytes };
        memory.free_ahead()?;
        Ok(Some(memory))
    }

    /// Frees as much as the page cache has grown.
    pub(crate) fn free_ahead(&self) -> Result<()> {
        let grown = vmstat_bytes("nr_file_pages")?.saturating_sub(self.cached_bytes);
        let held = self.file.metadata()?.len();
        if grown > 0 && held > 0 {
            self.file.set_len(held.saturating_sub(grown as u64))?;
        }
        Ok(())
    }
}
