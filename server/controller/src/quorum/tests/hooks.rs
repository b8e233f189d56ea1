//! What tests can see of a running quorum, and do to it.

use crate::QuorumServer;
use crate::quorum::disk_space::tests::FullDisk;
use crate::quorum::member::Membership;
use crate::quorum::{Quorum, QuorumEvent};

impl Quorum {
    /// Does the waiting of [`Quorum::stop`] without blocking the thread, which would hold a simulated clock that Raft
    /// may need in order to end.
    pub(crate) async fn shut_down(&mut self) {
        self.abandon();
        self.server.until_shut_down().await;
    }
}

impl QuorumServer {
    /// Does the same for [`crate::Controller::stop`].
    pub(in crate::quorum) async fn shut_down_controller(&self) {
        self.node.report(QuorumEvent::Stop);
        self.until_shut_down().await;
    }

    async fn until_shut_down(&self) {
        let mut raft = self.raft.clone();
        while raft.changed().await.is_ok() {}
    }

    /// How much of the quorum's log is on disk for sure.
    pub(in crate::quorum) fn synced(&self) -> u64 {
        self.node.store.synced()
    }

    /// Index of the first entry in the quorum's log.
    pub(in crate::quorum) fn first_index(&self) -> Option<u64> {
        self.node.store.first_index()
    }

    /// The disk as it is to seem to those who reserve space.
    pub(in crate::quorum) fn full_disk(&self) -> &FullDisk {
        &self.node.disk_space.full_disk
    }

    /// Has every write to the quorum's log fail from now on.
    pub(crate) fn fail_writes(&self) {
        self.node.store.fail_writes();
    }

    /// Does something without a lease, unnoticed by the consensus.
    pub(in crate::quorum) async fn without_lease<T>(&self, act: impl Future<Output = T>) -> T {
        let roster = &self.node.roster;
        let membership = roster.membership();
        roster.set_membership(Membership::default());
        let outcome = act.await;
        roster.set_membership(Membership::clone(&membership));
        let raft = self.raft().expect("admitted");
        raft.trigger().heartbeat().await.expect("it runs");
        outcome
    }
}
