//! A segment's index files, in Kafka's formats: by offset, by time, and of aborted transactions.
//!
//! | file | an entry | says |
//! |---|---|---|
//! | `.index` | [`OffsetEntry`] (129, 6000) | the batch that ends with offset 129 begins at byte 6,000 |
//! | `.timeindex` | [`TimeEntry`] (5000, 119) | the largest timestamp so far is 5,000, in the batch that ends with offset 119 |
//! | `.txnindex` | [`AbortedTxn`] (7, 110, 130, 131) | producer 7 aborted, with the marker at 130, the transaction that began at 110 |
//!
//! # Invariants
//!
//! - Entries ascend, and each file can be rebuilt from the batches.
//! - The offset and the time index are sparse, with an entry about every `index.interval.bytes`. They store offsets as
//!   31 bits above the segment's base offset. A missing entry only makes a search longer.
//! - The last time index entry of a rolled segment has the segment's largest timestamp, by which retention goes.
//! - The transaction index must be complete: without an entry, a `read_committed` consumer would see aborted records.

mod newest;
mod offset_index;
mod sparse_index;
mod time_index;
mod transaction_index;

pub use offset_index::OffsetEntry;
pub(crate) use offset_index::OffsetIndex;
use sparse_index::Entry;
pub use time_index::TimeEntry;
pub(crate) use time_index::TimeIndex;
pub use transaction_index::{AbortedTxn, read_transaction_index};
pub(crate) use transaction_index::{Entries, TransactionIndex};

/// Whether the sparse indexes of a segment at `base_offset` can express `offset`. They have 31 bits for the difference.
pub(crate) fn can_index(base_offset: i64, offset: i64) -> bool {
    (base_offset..=base_offset.saturating_add(i32::MAX.into())).contains(&offset)
}

/// Decodes the `bytes` of an offset index (`.index`) of the segment at `base_offset`. The entries are not checked: they
/// may be out of order, or zeros. An incomplete entry at the end is left out.
pub fn offset_entries(base_offset: i64, bytes: &[u8]) -> impl Iterator<Item = OffsetEntry> {
    entries(base_offset, bytes)
}

/// As [`offset_entries`], of a time index (`.timeindex`).
pub fn time_entries(base_offset: i64, bytes: &[u8]) -> impl Iterator<Item = TimeEntry> {
    entries(base_offset, bytes)
}

/// Decodes `bytes` as index entries, without checking them.
fn entries<E: Entry>(base_offset: i64, bytes: &[u8]) -> impl Iterator<Item = E> {
    bytes
        .chunks_exact(E::BYTES)
        .map(move |entry| E::decode(base_offset, entry))
}
