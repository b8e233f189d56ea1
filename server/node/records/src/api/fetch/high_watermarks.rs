//! Brings a new high watermark promptly to followers that may serve consumers (KIP-392).
//!
//! A follower learns the high watermark only from a fetch response, which on a quiet partition takes
//! `replica.fetch.wait.max.ms`. That delays nobody unless `replica.selector.class` sends consumers to followers.

use std::sync::Arc;

use highwater_replication::runtime::offset_watch::Registration;
use highwater_replication::state::replica_selector::ReplicaSelector;
use highwater_storage::BrokerId;
use tokio::sync::Notify;

use super::Fetch;
use super::evaluate::{Evaluation, find};
use crate::api::pending::deadline_after;
use crate::fetch_session::FetchTarget;

/// How long a new high watermark waits for records to travel with, so that it costs a busy leader no extra response.
const LINGER_MS: i32 = 10;

impl Fetch {
    /// The follower that sent this fetch, if this broker sends consumers to followers.
    fn serving_follower(&self) -> Option<BrokerId> {
        let (follower, _) = self.reader.follower?;
        let selector = self.part.replicas.context().settings().replica_selector;
        (selector != ReplicaSelector::Leader).then_some(follower)
    }

    /// Brings the deadline forward if one of `targets` has a high watermark that the follower awaits. Otherwise
    /// `notify` is woken when one has, until the result is dropped.
    pub(super) fn watch_high_watermarks(
        &mut self,
        targets: &[FetchTarget],
        notify: &Arc<Notify>,
    ) -> Vec<Registration> {
        let Some(follower) = self.serving_follower() else {
            return Vec::new();
        };
        let mut registrations = Vec::new();
        for target in targets {
            if let Ok(partition) = find(&self.part, target)
                && let Some(awaited) =
                    partition.high_watermark_awaited_by(follower, target.fetch_offset)
            {
                let watch = partition.high_watermark_watch();
                registrations.push(watch.register(awaited, Arc::clone(notify)));
                if partition.log().high_watermark() >= awaited {
                    self.deadline = self.deadline.min(deadline_after(LINGER_MS));
                    return Vec::new();
                }
            }
        }
        registrations
    }

    /// Tells the partitions which high watermarks the follower learns from `evaluation`.
    pub(super) fn note_high_watermarks(&self, evaluation: &Evaluation) {
        let Some(follower) = self.serving_follower() else {
            return;
        };
        for entry in &evaluation.entries {
            // A follower ignores the high watermark beside a diverging epoch.
            if let (Some(partition), Ok(read)) = (&entry.partition, &entry.outcome)
                && read.diverging_epoch.is_none()
            {
                partition.on_high_watermark_sent(follower, read.high_watermark);
            }
        }
    }
}
