//! What a partition knows of its idempotent and transactional producers (KIP-98).
//!
//! For each producer id it keeps the epoch, the last five batches and the open transaction. With these the leader
//! recognises a retry, refuses a gap in the sequence or an old epoch, and computes the last stable offset.
//!
//! # Invariants
//!
//! - The state follows from the log: every appended batch is [applied](ProducerStateManager::apply), in order. A
//!   [snapshot](ProducerSnapshot) only lets a start skip the batches before it.
//! - A producer has at most one open transaction.
//! - A transaction holds back the last stable offset until its marker is below the high watermark.
//! - A marker fences older epochs, but says nothing of sequences unless it ends a transaction of an earlier epoch.
//! - Only [`snapshot_file`] and `evicted_file` touch files, and the time is an argument.
//!
//! # Example
//!
//! Producer 7 has written sequences 0 to 4 at offsets 100 to 104, in a transaction.
//!
//! | next from producer 7 | result |
//! |---|---|
//! | sequences 5 to 9 | appended |
//! | sequences 0 to 4 again | a duplicate: answered with offset 100, and not appended |
//! | sequences 8 to 9 | refused as out of order |
//! | a commit marker, at offset 105 | the last stable offset stays at 100 until the high watermark reaches 106 |
//! | sequences 0 to 4 again, after that marker | refused as out of order |

mod append_times;
mod compaction;
mod entry;
pub(crate) mod evicted_file;
mod history;
mod manager;
mod memory;
mod snapshot;
pub mod snapshot_file;
mod verification;

pub(crate) use append_times::AppendTimes;
pub use entry::{BatchMetadata, ProducerStateEntry};
pub use history::HistoryScan;
pub(crate) use manager::read_marker;
pub use manager::{CompletedTxn, ProducerStateManager, SequenceCheck};
pub use memory::ProducerMemory;
pub use snapshot::{ProducerSnapshot, SnapshotEntry, SnapshotError};
pub use verification::{TxnCheck, VerificationGuard};
