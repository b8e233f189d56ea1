//! A leader's defence against records and markers that arrive after their transaction has ended (KIP-890).
//!
//! Before the first batch of a transaction, the leader takes a guard and then asks the coordinator. A marker that is
//! appended meanwhile invalidates the guard, so an outdated answer cannot open a transaction that nobody would end.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};

use super::entry::ProducerStateEntry;
use crate::errors::AppendError;
use crate::record_batch::BatchHeader;

/// The first `transaction.version` that raises the producer epoch with each marker.
const EPOCH_BUMP_FROM: i16 = 2;

/// Identifies one verification. Unique among all logs, so it is of no use in a topic that was created again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VerificationGuard(u64);

impl VerificationGuard {
    /// A guard that no other verification in this process has.
    fn unique() -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        Self(NEXT.fetch_add(1, Ordering::Relaxed))
    }
}

/// What a leader's append requires of the batch's transaction, beyond epochs and sequences.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum TxnCheck {
    /// Nothing is required.
    #[default]
    None,
    /// The transaction is open in this partition.
    Open,
    /// The transaction is open, or no marker was appended since the guard was taken.
    Verified {
        /// Taken before the coordinator was asked.
        guard: VerificationGuard,
        /// Each transaction of the producer has its own epoch, and so begins with sequence 0.
        bumps_epoch: bool,
    },
    /// The batch is a marker whose epoch is above that of the transaction which it ends.
    BumpedMarker,
}

impl TxnCheck {
    /// What to check when a commit or abort marker is appended: from transaction version 2 on, that it bumps the
    /// producer epoch (KIP-890); before that, nothing.
    pub fn for_marker(transaction_version: i16) -> Self {
        if transaction_version >= EPOCH_BUMP_FROM {
            Self::BumpedMarker
        } else {
            Self::None
        }
    }
}

/// A producer's pending verification.
#[derive(Debug)]
struct Verification {
    guard: VerificationGuard,
    /// The newest producer epoch for which a verification was begun.
    epoch: i16,
    /// The lowest first sequence of the batches that wait for it in that epoch.
    lowest_sequence: i32,
    last_asked_ms: i64,
}

/// The verifications of a partition that have not led to an append yet, by producer id.
#[derive(Debug, Default)]
pub(crate) struct Verifications(HashMap<i64, Verification>);

impl Verifications {
    /// Begins or joins the verification of the producer whose state is `entry`, and returns its guard; `None` if its
    /// transaction is open already. Fails if `epoch` is fenced.
    pub(super) fn begin(
        &mut self,
        entry: Option<&ProducerStateEntry>,
        producer_id: i64,
        epoch: i16,
        sequence: i32,
        now_ms: i64,
    ) -> Result<Option<VerificationGuard>, AppendError> {
        check_not_fenced(entry, producer_id, epoch)?;
        if open_epoch(entry) == Some(epoch) {
            return Ok(None);
        }
        let verification = self.0.entry(producer_id).or_insert_with(|| Verification {
            guard: VerificationGuard::unique(),
            epoch,
            lowest_sequence: sequence,
            last_asked_ms: now_ms,
        });
        if epoch > verification.epoch
            || (epoch == verification.epoch && sequence < verification.lowest_sequence)
        {
            (verification.epoch, verification.lowest_sequence) = (epoch, sequence);
        }
        verification.last_asked_ms = now_ms;
        Ok(Some(verification.guard))
    }

    /// Checks a batch that is no duplicate against what `check` requires: an open transaction of its epoch, a guard
    /// that is still valid, or for a marker a bumped epoch.
    pub(super) fn check(
        &self,
        entry: Option<&ProducerStateEntry>,
        header: &BatchHeader,
        check: TxnCheck,
    ) -> Result<(), AppendError> {
        let (guard, bumps_epoch) = match check {
            TxnCheck::None => return Ok(()),
            TxnCheck::BumpedMarker => return check_bumped_marker(entry, header),
            TxnCheck::Open => (None, false),
            TxnCheck::Verified { guard, bumps_epoch } => (Some(guard), bumps_epoch),
        };
        let (producer_id, epoch) = (header.producer_id, header.producer_epoch);
        check_not_fenced(entry, producer_id, epoch)?;
        match open_epoch(entry) {
            Some(open) if open == epoch => return Ok(()),
            // Consumers know only producer ids, and would take both epochs for one transaction. The producer's abort
            // ends the older one.
            Some(open) => {
                return Err(AppendError::InvalidTxnState(format!(
                    "producer {producer_id} still has an open transaction of epoch {open}"
                )));
            }
            None => {}
        }
        let verification = self.0.get(&producer_id);
        let Some(verification) = verification.filter(|current| Some(current.guard) == guard) else {
            return Err(AppendError::InvalidTxnState(format!(
                "the transaction of producer {producer_id} has ended since it was verified"
            )));
        };
        // A producer whose sequence is unknown may start anywhere, but not past a batch that it is going to retry.
        let first_sequence = if bumps_epoch {
            0
        } else {
            verification.lowest_sequence
        };
        let is_known = entry.is_some_and(ProducerStateEntry::knows_next_sequence);
        if !is_known && header.base_sequence > first_sequence {
            return Err(AppendError::OutOfOrderSequence(format!(
                "producer {producer_id} begins with sequence {}, but {first_sequence} was expected",
                header.base_sequence
            )));
        }
        Ok(())
    }

    /// Ends the producer's verification, and so invalidates its guard, after the leader has appended a transactional
    /// batch or a marker of it.
    pub(crate) fn on_append(&mut self, header: &BatchHeader, check: TxnCheck) {
        // The next transaction often begins its verification before this marker arrives. That guard may stay, since the
        // marker's epoch fences the transaction that ended.
        let is_of_next_transaction = check == TxnCheck::BumpedMarker
            && (self.0.get(&header.producer_id))
                .is_some_and(|verification| verification.epoch >= header.producer_epoch);
        if !is_of_next_transaction {
            self.0.remove(&header.producer_id);
        }
    }

    /// Whether a verification of this producer is pending.
    pub(super) fn has(&self, producer_id: i64) -> bool {
        self.0.contains_key(&producer_id)
    }

    /// Drops the verifications that no batch has asked for in `expiration_ms`.
    pub(super) fn remove_expired(&mut self, now_ms: i64, expiration_ms: i64) {
        self.0
            .retain(|_, pending| now_ms.saturating_sub(pending.last_asked_ms) < expiration_ms);
        self.0.shrink_to_fit();
    }

    /// How many producers have a transaction verification pending.
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Forgets all pending transaction verifications, so that an append with the guard of one of them is refused.
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }
}

/// The epoch of the producer's open transaction.
fn open_epoch(entry: Option<&ProducerStateEntry>) -> Option<i16> {
    let open = entry.filter(|entry| entry.current_txn_first_offset.is_some());
    open.map(|entry| entry.producer_epoch)
}

/// Refuses a producer `epoch` that is older than the one in `entry`.
fn check_not_fenced(
    entry: Option<&ProducerStateEntry>,
    producer_id: i64,
    epoch: i16,
) -> Result<(), AppendError> {
    match entry.map(|entry| entry.producer_epoch) {
        Some(last) if epoch < last => Err(AppendError::InvalidProducerEpoch(format!(
            "epoch {epoch} of producer {producer_id} is older than its last epoch {last}"
        ))),
        _ => Ok(()),
    }
}

/// Checks a marker of transaction version 2, whose epoch must be above that of the transaction it ends. One with the
/// epoch of the open transaction is a late marker of the previous one, unless no higher epoch exists. Without an open
/// transaction the marker is a retry, which must succeed.
fn check_bumped_marker(
    entry: Option<&ProducerStateEntry>,
    header: &BatchHeader,
) -> Result<(), AppendError> {
    let (producer_id, epoch) = (header.producer_id, header.producer_epoch);
    if open_epoch(entry) == Some(epoch) && epoch != i16::MAX {
        return Err(AppendError::InvalidProducerEpoch(format!(
            "the marker of producer {producer_id} in epoch {epoch} belongs to an earlier transaction"
        )));
    }
    Ok(())
}
