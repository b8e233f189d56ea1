//! The threads that make the flushes of many partitions with one sync of a journal. Each log directory has one while
//! partitions wait. A round begins as soon as the one before it has ended, and takes all that have come meanwhile.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use highwater_storage::Log;
use highwater_storage::log::{RoundOutcome, flush_owed_together};
use parking_lot::Mutex;

use super::flush_queues::run_blocking;

/// A partition, as the rounds see it.
pub(super) trait RoundMember: Send + Sync + std::fmt::Debug {
    /// Returns the log that the round is to flush.
    fn begin_round(&self) -> Arc<Log>;

    /// Acts on the `outcome` without waiting for the disk, which would hold up the other partitions.
    fn end_round(self: Arc<Self>, outcome: RoundOutcome);
}

/// The partitions that wait for the next round, for each log directory that has a thread.
#[derive(Debug, Default)]
pub(super) struct JournalRounds(Mutex<BTreeMap<PathBuf, Vec<Arc<dyn RoundMember>>>>);

impl JournalRounds {
    pub(super) fn push(self: &Arc<Self>, log_dir: PathBuf, partition: Arc<dyn RoundMember>) {
        let mut waiting = self.0.lock();
        if let Some(others) = waiting.get_mut(&log_dir) {
            return others.push(partition);
        }
        waiting.insert(log_dir.clone(), vec![partition]);
        drop(waiting);
        let this = Arc::clone(self);
        run_blocking(move || this.work(&log_dir));
    }

    fn work(&self, log_dir: &Path) {
        while let Some(members) = self.next_round(log_dir) {
            let logs = Vec::from_iter(members.iter().map(|member| member.begin_round()));
            for (member, outcome) in members.into_iter().zip(flush_owed_together(&logs)) {
                member.end_round(outcome);
            }
        }
    }

    /// Takes the partitions that wait. After `None` the calling thread must end.
    fn next_round(&self, log_dir: &Path) -> Option<Vec<Arc<dyn RoundMember>>> {
        let mut waiting = self.0.lock();
        let members = std::mem::take(waiting.get_mut(log_dir)?);
        if members.is_empty() {
            waiting.remove(log_dir);
            return None;
        }
        Some(members)
    }
}
