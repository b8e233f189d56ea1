//! The inputs of the state machines: the partition's metadata, the offsets of the local log, the
//! brokers' registrations and the time.

use highwater_storage::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch};

/// Who leads a partition and who is in sync, as the cluster's metadata says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leadership {
    pub leader: Option<BrokerId>,
    pub leader_epoch: LeaderEpoch,
    /// Version of this partition's metadata.
    pub partition_epoch: PartitionEpoch,
    /// The assigned replicas, preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// The committed in-sync replicas.
    pub isr: Vec<BrokerId>,
    /// The replicas that do not raise the effective minimum ISR, because they are being added.
    pub uncounted: Vec<BrokerId>,
}

impl Leadership {
    /// Whether this metadata continues the leadership that `broker` had in `epoch`: it still leads,
    /// and no epoch was skipped in which another broker could have led.
    pub(crate) fn continues(&self, broker: BrokerId, epoch: LeaderEpoch) -> bool {
        self.leader == Some(broker) && self.leader_epoch.0 <= epoch.0.saturating_add(1)
    }
}

/// The three offsets of a replica's own log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LogOffsets {
    /// The first offset that has not been deleted.
    pub log_start_offset: i64,
    /// End of what is committed as far as this replica knows.
    pub high_watermark: i64,
    /// The offset that the next record gets.
    pub log_end_offset: i64,
}

/// The part of a broker's registration that decides whether it may be in an ISR.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BrokerStanding {
    /// The broker epoch with which it is registered now.
    pub broker_epoch: BrokerEpoch,
    /// Whether it is neither fenced nor in controlled shutdown (KIP-841).
    pub is_active: bool,
}

/// Looks up brokers' registrations in the latest metadata.
pub trait BrokerDirectory: Sync {
    /// The broker epoch of `broker` and whether it is active; `None` when it is not registered.
    fn standing(&self, broker: BrokerId) -> Option<BrokerStanding>;
}

impl<F: Fn(BrokerId) -> Option<BrokerStanding> + Sync> BrokerDirectory for F {
    fn standing(&self, broker: BrokerId) -> Option<BrokerStanding> {
        self(broker)
    }
}

/// The surroundings of a partition at the time of one event: the clock, the lag limit and the
/// brokers' registrations.
#[derive(Clone, Copy)]
pub struct Moment<'a> {
    /// A clock that never goes back, in ms; only differences are looked at.
    pub now_ms: i64,
    /// `replica.lag.time.max.ms`.
    pub replica_lag_time_max_ms: i64,
    /// The latest metadata of brokers: one snapshot for the whole event (KAFKA-15221).
    pub brokers: &'a dyn BrokerDirectory,
}

impl Moment<'static> {
    /// A placeholder for a leader without followers, which reads neither the clock nor the
    /// registrations.
    pub(crate) const IRRELEVANT: Self = Self {
        now_ms: 0,
        replica_lag_time_max_ms: 0,
        brokers: &NoBrokers,
    };
}

struct NoBrokers;

impl BrokerDirectory for NoBrokers {
    fn standing(&self, _: BrokerId) -> Option<BrokerStanding> {
        None
    }
}

impl std::fmt::Debug for Moment<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Moment")
            .field("now_ms", &self.now_ms)
            .field("replica_lag_time_max_ms", &self.replica_lag_time_max_ms)
            .finish_non_exhaustive()
    }
}
