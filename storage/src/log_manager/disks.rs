//! The states of the disks of all log directories: their [free space](crate::free_space), and their syncs.

use std::path::Path;
use std::time::Duration;

use highwater_types::DiskState;

use super::LogManager;
use crate::SyncHistogram;

impl LogManager {
    /// Measures the free space of each directory. In one that is full, it removes the files that wait for that, and
    /// tries whether writes succeed again. To be called about once a second.
    pub fn look_at_space(&self) {
        let logs = self.logs.read().len();
        for log_dir in &self.dirs {
            log_dir.look_at_space(logs);
        }
    }

    /// Judges the syncs of each of `log.dirs`. Returns the numbers of those that are due for a [probe](Self::probe): they
    /// may be slow, or probes are `asked` for. To be called once a second. Does not touch the disk.
    pub fn look_at_syncs(&self, asked: bool) -> Vec<usize> {
        let dirs = self.data_dirs().iter().enumerate();
        let due = dirs.filter(|(_, log_dir)| log_dir.look_at_syncs(asked));
        due.map(|(number, _)| number).collect()
    }

    /// Times one small sync in the log directory with this `number`.
    pub fn probe(&self, number: usize) {
        if let Some(log_dir) = self.data_dirs().get(number) {
            log_dir.probe();
        }
    }

    /// How long the syncs that ended last have taken, in the slowest of `log.dirs`. Does not touch the disk.
    pub fn latest_sync_time(&self) -> Duration {
        let each = self.data_dirs().iter().map(|it| it.latest_sync_time());
        each.max().unwrap_or_default()
    }

    /// Each of `log.dirs` with the total and the usable bytes that were last measured. Does not touch the disk.
    pub fn spaces(&self) -> impl Iterator<Item = (&Path, u64, u64)> {
        self.data_dirs().iter().filter_map(|log_dir| {
            let (total_bytes, usable_bytes) = log_dir.measured_space()?;
            Some((log_dir.path(), total_bytes, usable_bytes))
        })
    }

    /// Each of `log.dirs` with the times of its syncs. Does not touch the disk.
    pub fn sync_histograms(&self) -> impl Iterator<Item = (&Path, SyncHistogram)> {
        let dirs = self.data_dirs().iter();
        dirs.map(|log_dir| (log_dir.path(), log_dir.sync_histogram()))
    }

    /// Each of `log.dirs` with the state of its disk. Does not touch the disk.
    pub fn disk_states(&self) -> impl Iterator<Item = (&Path, DiskState)> {
        let dirs = self.data_dirs().iter();
        dirs.map(|log_dir| (log_dir.path(), log_dir.state()))
    }
}
