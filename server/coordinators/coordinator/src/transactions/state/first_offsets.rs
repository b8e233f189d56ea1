//! Tells a producer's ongoing transaction from an earlier one whose marker a partition has lost.
//!
//! In version 1 of the protocol both have the same epoch. A leader that lacks the earlier marker, as after an unclean
//! election, would add the new records to the earlier transaction, and the next marker would decide both. But a leader
//! verifies each partition before the transaction's first write, and names its log end. A later leader that finds a
//! transaction open asks again, and names its first offset. If that is lower, or nobody has verified the partition, the
//! write is refused. The producer then aborts, which also ends the earlier transaction. It comes to that only if the
//! earlier one's [outcome](super::outcomes) is unknown.
//!
//! The offsets are only in memory. A coordinator knows none for the partitions that were added before it took over, and
//! then refuses nothing. Nor does it if verification has been off at any time since the partition was added.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering::Relaxed};

use highwater_storage::TopicPartition;

use crate::transactions::metadata::{EPOCH_PER_TRANSACTION, TransactionMetadata, TransactionState};

/// Where a transaction stands in a partition, as its leader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TxnPosition {
    /// Its first batch will lie at or behind this offset.
    BeginsFrom(i64),
    /// The producer has a transaction open from this offset, whose batches an earlier leader has appended.
    OpenSince(i64),
}

impl TxnPosition {
    /// For a leader that does not tell.
    pub const UNKNOWN: Self = Self::BeginsFrom(i64::MIN);
}

/// Follows `transaction.partition.verification.enable`, which is on at first, by counting its changes.
#[derive(Clone, Default)]
pub(crate) struct VerificationSwitch(Arc<AtomicU64>);

impl VerificationSwitch {
    pub(crate) fn set(&self, is_enabled: bool) {
        if self.period().is_some() != is_enabled {
            self.0.fetch_add(1, Relaxed);
        }
    }

    /// A number that stays the same for as long as verification is on; `None` while it is off.
    pub(super) fn period(&self) -> Option<u64> {
        Some(self.0.load(Relaxed)).filter(|changes| changes.is_multiple_of(2))
    }
}

/// For partitions of the ongoing transaction, the [period](VerificationSwitch::period) in which they were added, and the
/// lowest offset that its first batch can have. The offsets are atomic because verifications only read the shard.
#[derive(Default)]
pub(super) struct FirstOffsets(BTreeMap<TopicPartition, (u64, AtomicI64)>);

impl FirstOffsets {
    /// The memory of the tree, whose nodes have room for eleven entries and are at least half full.
    pub(super) fn bytes(&self) -> usize {
        self.0.len().div_ceil(6) * 11 * size_of::<(TopicPartition, (u64, AtomicI64))>()
    }

    /// Notes that the metadata is about to change from `current` to `next`.
    pub(super) fn on_write(
        &mut self,
        current: Option<&TransactionMetadata>,
        next: &TransactionMetadata,
        period: Option<u64>,
    ) {
        let is_ongoing = |it: &&TransactionMetadata| it.state == TransactionState::Ongoing;
        let is_verified = is_ongoing(&next) && next.transaction_version < EPOCH_PER_TRANSACTION;
        let Some(period) = period.filter(|_| is_verified) else {
            self.0.clear();
            return;
        };
        let current = current.filter(is_ongoing);
        for partition in &next.partitions {
            if current.is_none_or(|it| !it.partitions.contains(partition)) {
                self.0
                    .insert(partition.clone(), (period, AtomicI64::new(i64::MAX)));
            }
        }
    }

    /// Notes what a leader says. Returns `false` if the transaction that it has open is an earlier one.
    pub(super) fn admits(
        &self,
        partition: &TopicPartition,
        position: TxnPosition,
        period: Option<u64>,
    ) -> bool {
        let known = self.0.get(partition);
        let Some((_, lowest)) = known.filter(|(added_in, _)| Some(*added_in) == period) else {
            return true;
        };
        match position {
            TxnPosition::BeginsFrom(offset) => {
                lowest.fetch_min(offset, Relaxed);
                true
            }
            TxnPosition::OpenSince(offset) => offset >= lowest.load(Relaxed),
        }
    }
}
