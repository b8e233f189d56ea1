//! Safety rules that can be switched off, to show that the search would see it if the product lacked one.
//!
//! The product has no such switches. Whoever drives it here, the model, hands in other arguments or skips a call.

/// A safety rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rule {
    /// A fetch counts only in the leader epoch that it names.
    FetchEpoch,
    /// While a replica is about to join, the high watermark waits for it.
    PendingExpansion,
    /// A replica joins only once it has what there was when the leader epoch began.
    EpochStart,
    /// acks=all is refused before the append while there are too few in-sync replicas.
    MinIsrBeforeAppend,
    /// AlterPartition names the partition epoch that it wants to replace.
    PartitionEpoch,
    /// Fetches and proposed members name the run of their broker (KIP-903).
    BrokerEpoch,
    /// Only a replica that has all committed records is elected.
    CleanElection,
    /// A follower takes only the answer to the position that it is at.
    StaleAnswer,
    /// A follower appends no batches of epochs later than the one that it follows in (KAFKA-18723).
    LaterEpochs,
    /// An answer that says where the logs diverge says nothing else (KAFKA-14704).
    DivergingHighWatermark,
    /// A proposal of which nobody knows whether it was applied stays pending.
    AmbiguousProposal,
    /// Brokers see metadata once it is committed.
    CommittedMetadata,
    /// A leader ignores metadata that the answer to its proposal has overtaken.
    OlderMetadata,
    /// A fetch confirms its leader as of the response before it, and not as of its arrival.
    ConfirmingResponse,
    /// A replica that is about to join has to confirm the leader too.
    ConfirmingCandidate,
    /// An ISR below the minimum confirms no leader.
    ConfirmingMinimum,
    /// A follower that owes a sync acknowledges only what it has synced.
    FollowerSync,
    /// A leader that owes a sync commits only what it has synced.
    LeaderSync,
    /// A replica removes the evidence of its syncs when it takes an `acks=all` record without one.
    VoidEvidence,
    /// So does a follower whose leader does not say that it asks for all syncs.
    CoveringLeader,
    /// The evidence comes back only after a sync of the whole log.
    FullSync,
    /// A new log gets the evidence only in the ISR.
    EvidenceInIsr,
    /// Evidence that a run of an earlier release has left is not believed.
    EvidenceOfLastRun,
    /// Only a replica that would be eligible had it not crashed is a witness.
    EligibleWitness,
    /// An election by a witness gives up on a replica only if enough others have reported.
    EnoughLogs,
    /// A log that continues that of the witness wins in its place.
    LongerThanWitness,
    /// A follower that lags leaves the ISR. Only availability needs this one.
    LagCheck,
}
