//! The [floor of free space](crate::free_space) in all log directories.

use std::path::Path;

use highwater_types::DiskState;

use super::LogManager;

impl LogManager {
    /// Measures the free space of each directory. In one that is full, it removes the files that wait for that, and
    /// tries whether writes succeed again. To be called about once a second.
    pub fn look_at_space(&self) {
        let logs = self.logs.read().len();
        for log_dir in &self.dirs {
            log_dir.look_at_space(logs);
        }
    }

    /// Each of `log.dirs` with the total and the usable bytes that were last measured. Does not touch the disk.
    pub fn spaces(&self) -> impl Iterator<Item = (&Path, u64, u64)> {
        self.data_dirs().iter().filter_map(|log_dir| {
            let (total_bytes, usable_bytes) = log_dir.measured_space()?;
            Some((log_dir.path(), total_bytes, usable_bytes))
        })
    }

    /// Each of `log.dirs` with the state of its disk. Does not touch the disk.
    pub fn disk_states(&self) -> impl Iterator<Item = (&Path, DiskState)> {
        let dirs = self.data_dirs().iter();
        dirs.map(|log_dir| (log_dir.path(), log_dir.state()))
    }
}
