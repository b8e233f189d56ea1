//! The settings that a leader takes, and the results of its decisions.

use highwater_storage::{BrokerId, LeaderEpoch};

use crate::state::isr::IsrProposal;
use crate::state::replica_progress::StaleBrokerEpoch;

/// The settings of a partition that its leader looks at.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaderConfig {
    /// `min.insync.replicas`.
    pub min_insync_replicas: usize,
    /// Replicas that follow and serve reads but are never in sync nor elected.
    pub observers: Vec<BrokerId>,
}

impl Default for LeaderConfig {
    fn default() -> Self {
        Self {
            min_insync_replicas: 1,
            observers: Vec::new(),
        }
    }
}

/// What is to be done after an event.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[must_use = "effects are to be carried out"]
pub struct LeaderEffects {
    /// Note in the log's leader epoch cache that this epoch begins at this offset, before anything
    /// else.
    pub epoch_start: Option<(LeaderEpoch, i64)>,
    /// Move the high watermark here.
    pub high_watermark: Option<i64>,
    /// Send this to the controller.
    pub proposal: Option<IsrProposal>,
    /// The committed or the maximal in-sync replicas are others than before.
    pub isr_changed: bool,
}

/// Why a follower's fetch is not taken note of.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FollowerFetchRefusal {
    /// Its offsets were checked in another leader epoch than the present one, and say nothing in
    /// this one.
    #[error("the fetch was checked in leader epoch {checked}, now it is {current}")]
    AnotherLeaderEpoch {
        /// The epoch in which it was checked.
        checked: LeaderEpoch,
        /// The epoch in which this broker leads now.
        current: LeaderEpoch,
    },
    /// It is not among the assigned replicas, as far as this broker has heard.
    #[error("broker {0} is not a replica of the partition")]
    NotAReplica(BrokerId),
    /// It comes from a run of the broker that is over.
    #[error(transparent)]
    StaleBrokerEpoch(#[from] StaleBrokerEpoch),
}

/// What became of a proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProposalOutcome {
    /// The answer is to another proposal than the pending one, or to one of another epoch.
    Ignored,
    /// The controller's in-sync replicas are now the committed ones.
    Committed,
    /// Refused for certain; the committed in-sync replicas are as before.
    RolledBack,
    /// It stays pending until the metadata tells.
    AwaitingMetadata,
    /// It stays pending and is in the effects to be sent again.
    Retry,
}
