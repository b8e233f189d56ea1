//! Tells a producer's ongoing transaction from an earlier one whose marker a partition has lost.
//!
//! In version 1 of the protocol both have the same epoch. A leader that lacks the earlier marker, as after an unclean
//! election, would add the new records to the earlier transaction, and the next marker would decide both. But a leader
//! verifies each partition before the transaction's first write, and names its log end. A later leader that finds a
//! transaction open asks again, and names its first offset. If that is lower, or nobody has verified the partition, the
//! write is refused. The producer then aborts, which also ends the earlier transaction.
//!
//! The offsets are only in memory. A coordinator knows none for the partitions that were added before it took over, and
//! then refuses nothing.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

use highwater_storage::TopicPartition;

use crate::metadata::{EPOCH_PER_TRANSACTION, TransactionMetadata, TransactionState};

/// Where a transaction stands in a partition, as its leader sees it.
#[doc(hidden)]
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

/// For partitions of the ongoing transaction, the lowest offset that its first batch can have. The offsets are atomic
/// because verifications only read the shard.
#[derive(Default)]
pub(super) struct FirstOffsets(BTreeMap<TopicPartition, AtomicI64>);

impl FirstOffsets {
    /// Notes that the metadata is about to change from `current` to `next`.
    pub(super) fn on_write(
        &mut self,
        current: Option<&TransactionMetadata>,
        next: &TransactionMetadata,
    ) {
        let is_ongoing = |it: &&TransactionMetadata| it.state == TransactionState::Ongoing;
        if !is_ongoing(&next) || next.transaction_version >= EPOCH_PER_TRANSACTION {
            self.0.clear();
            return;
        }
        let current = current.filter(is_ongoing);
        for partition in &next.partitions {
            if current.is_none_or(|it| !it.partitions.contains(partition)) {
                self.0.insert(partition.clone(), AtomicI64::new(i64::MAX));
            }
        }
    }

    /// Notes what a leader says. Returns `false` if the transaction that it has open is an earlier one.
    pub(super) fn admits(&self, partition: &TopicPartition, position: TxnPosition) -> bool {
        let Some(lowest) = self.0.get(partition) else {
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
