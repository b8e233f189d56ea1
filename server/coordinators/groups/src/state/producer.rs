//! What a transaction writes to `__consumer_offsets` besides the records.

use highwater_storage::TxnCheck;

#[derive(Clone, Copy, Debug)]
pub struct TransactionalProducer {
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// The result of verifying the transaction. The log uses it to refuse the offsets if the transaction has ended
    /// since.
    pub check: TxnCheck,
}

/// The end of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionMarker {
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// Commit, or else abort.
    pub is_commit: bool,
    pub coordinator_epoch: i32,
    /// The transaction's version, which decides how the producer's epoch is checked.
    pub transaction_version: i16,
}

/// A batch that belongs to a transaction.
#[derive(Clone, Copy, Debug)]
pub enum TransactionalBatch {
    /// Offsets, which are pending until the marker.
    Offsets(TransactionalProducer),
    /// The marker; the batch has no other records.
    Marker(TransactionMarker),
}
