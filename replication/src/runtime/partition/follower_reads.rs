//! Keeps the consumers of a follower (KIP-392) from waiting for records that are already committed.

use std::sync::atomic::Ordering;

use highwater_storage::BrokerId;

use super::role::Partition;
use super::view::{PartitionView, RoleView};
use crate::runtime::error::PartitionError;
use crate::runtime::read::{PartitionRead, PartitionReadRequest};
use crate::state::replica_selector::ReplicaSelector;

impl Partition {
    /// Like [`read`](Self::read), but a follower that is out of sync sends the consumer to the
    /// leader instead of letting it wait. It still serves the records that it has: it may be back
    /// in the ISR without knowing, and the leader would then send the consumer here again.
    ///
    /// A follower that is cut off from the cluster cannot learn that it has left the ISR, or that
    /// records were deleted, so it sends every consumer away.
    ///
    /// # Errors
    /// Those of [`read`](Self::read).
    pub fn read_or_send_to_leader(
        &self,
        request: PartitionReadRequest,
        client_rack: &str,
    ) -> Result<PartitionRead, PartitionError> {
        let view = self.view.load();
        let follows = view.role == RoleView::Follower && view.leader.is_some();
        let would_wait = || {
            request.fetch_offset >= self.upper_bound(request.isolation)
                || self.check_not_being_repaired(request.fetch_offset).is_err()
        };
        let sends_away = follows
            && (self.context.is_cut_off_from(view.leader)
                || (self.is_out_of_sync(&view) && would_wait()));
        if !sends_away {
            return self.read(request, client_rack);
        }
        self.check_served(request.current_leader_epoch, request.leader_only)?;
        let selector = self.context.settings().replica_selector;
        if client_rack.is_empty() || selector == ReplicaSelector::Leader {
            // Nobody has sent this consumer here, so its metadata is stale.
            return Err(view.not_leader());
        }
        // After an error, KafkaJS would keep its preferred replica, and rejoin its group in a loop.
        Ok(PartitionRead {
            preferred_read_replica: view.leader,
            ..self.nothing_read()
        })
    }

    /// Whether this replica should be in the ISR, but is not.
    fn is_out_of_sync(&self, view: &PartitionView) -> bool {
        !view.isr.contains(&self.context.local_broker())
            && !self.is_observer.load(Ordering::Relaxed)
    }

    /// The lowest high watermark that would let `follower`, whose log ends at `fetch_offset`, serve
    /// more records; `None` if it knows that all of its records are committed.
    pub fn high_watermark_awaited_by(&self, follower: BrokerId, fetch_offset: i64) -> Option<i64> {
        let evidence = self.evidence.lock();
        let sent = evidence.sent_high_watermarks.get(&follower).copied();
        Some(sent.unwrap_or(0) + 1).filter(|next| *next <= fetch_offset)
    }

    /// Notes the high watermark of a fetch response to `follower`.
    pub fn on_high_watermark_sent(&self, follower: BrokerId, high_watermark: i64) {
        let mut evidence = self.evidence.lock();
        evidence
            .sent_high_watermarks
            .insert(follower, high_watermark);
    }
}
