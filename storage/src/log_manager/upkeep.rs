//! Running the background work that appends ask for.

use std::sync::Arc;

use super::LogManager;
use crate::log_dir::LogDir;
use crate::upkeep::{UpkeepQueue, UpkeepSettings, must_release};

impl LogManager {
    /// Turns on the background work for appends (reserving disk space, early writeback, recovery marks), and returns
    /// the queues in which logs ask for it, three for each log directory. The caller [watches](UpkeepQueue::watch) each
    /// queue and [runs](Self::run_upkeep) it. The settings of the first call stay.
    #[must_use = "nothing is done unless the queues are run"]
    pub fn start_upkeep(&self, settings: UpkeepSettings) -> Vec<Arc<UpkeepQueue>> {
        let mut queues = Vec::new();
        for log_dir in self.data_dirs() {
            let upkeep = &log_dir.upkeep;
            upkeep.settings.get_or_init(|| settings);
            queues.extend([&upkeep.steps, &upkeep.writeback, &upkeep.marks].map(Arc::clone));
        }
        queues
    }

    /// Does the background work of the logs that are in `queue` now. May wait for the disk, and for the end of a burst
    /// of appends.
    pub fn run_upkeep(&self, queue: &Arc<UpkeepQueue>) {
        let due = || {
            queue
                .take()
                .into_iter()
                .filter_map(|partition| self.get(&partition))
        };
        for log_dir in self.data_dirs() {
            if Arc::ptr_eq(queue, &log_dir.upkeep.writeback) {
                log_dir.upkeep.bursts.wait_while_paused();
                due().for_each(|log| log.start_writeback());
            } else if Arc::ptr_eq(queue, &log_dir.upkeep.steps) {
                self.release_space_if_short(log_dir);
                due().for_each(|log| log.upkeep_step());
            } else if Arc::ptr_eq(queue, &log_dir.upkeep.marks) {
                log_dir.upkeep.bursts.wait_while_paused();
                due().for_each(|log| log.mark());
            }
        }
    }

    /// Releases the reserved space of all logs in `log_dir` if its disk is nearly full.
    pub(super) fn release_space_if_short(&self, log_dir: &Arc<LogDir>) {
        let reserved = log_dir.upkeep.reserved_bytes();
        if reserved > 0 && (log_dir.is_full() || must_release(log_dir.space().1, reserved)) {
            let logs = self.logs_where(|log| log.lies_in(log_dir));
            logs.iter().for_each(|log| log.release_all_space());
        }
    }
}
