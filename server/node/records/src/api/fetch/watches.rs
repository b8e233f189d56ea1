//! Where a parked fetch registers, so that new records wake it.

use std::sync::Arc;

use highwater_replication::runtime::offset_watch::Registration;
use highwater_replication::runtime::read::ReadIsolation;
use highwater_replication::runtime::watch_group::{GroupRegistration, register_with_all};
use tokio::sync::Notify;

use super::Fetch;
use super::at_end::partitions_of;
use super::evaluate::find;
use crate::fetch_session::FetchTarget;

/// A consumer of more partitions waits in their groups. Every move of a member looks at all waiters of its group, so the
/// many consumers that a single partition may have are kept out of it.
const MAX_WATCHED_SINGLY: usize = 8;

impl Fetch {
    /// Has `notify` woken when any of the hosted `targets` gets new records for this reader: when the log end moves for
    /// a follower, and the high watermark for a consumer. Dropping the result cancels that.
    ///
    /// `read_committed` also waits on the high watermark: the last stable offset moves only when that passes a marker.
    pub(super) fn register(
        &self,
        targets: &[FetchTarget],
        notify: &Arc<Notify>,
    ) -> (Vec<Registration>, Vec<GroupRegistration>) {
        let is_replica = self.reader.isolation == ReadIsolation::LogEnd;
        if !is_replica && targets.len() > MAX_WATCHED_SINGLY {
            let hosted = self.part.replicas.hosted_replicas();
            let partitions = partitions_of(&hosted, targets).into_iter().flatten();
            let watches = partitions.map(|partition| &**partition.high_watermark_watch());
            return (Vec::new(), register_with_all(watches, notify));
        }
        let partitions = (targets.iter()).filter_map(|target| find(&self.part, target).ok());
        let registrations = partitions.map(|partition| {
            let log = partition.log();
            let (watch, end) = if is_replica {
                (partition.log_end_watch(), log.log_end_offset())
            } else {
                (partition.high_watermark_watch(), log.high_watermark())
            };
            match self.reader.follower {
                Some(_) => watch.register_in_turn(end + 1, Arc::clone(notify)),
                None => watch.register(end + 1, Arc::clone(notify)),
            }
        });
        (registrations.collect(), Vec::new())
    }
}
