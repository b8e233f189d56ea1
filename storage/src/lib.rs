//! Partition logs on disk, in Apache Kafka's own file formats.
//!
//! Start with [`Log`], one partition's log: its page has an example that appends, commits, reads and truncates.
//! [`LogManager`] owns all logs of a broker and creates, loads, moves and deletes them. The crate deals in files,
//! bytes, offsets and epochs. It knows no sockets, requests or ISR, and nothing in it is async.
//!
//! # On disk
//!
//! A log directory with one partition, whose log has rolled once, at offset 100:
//!
//! ```text
//! data/
//!   meta.properties                    the cluster and the node that own the directory
//!   recovery-point-offset-checkpoint   "orders 0 100": offsets below 100 are flushed
//!   replication-offset-checkpoint      "orders 0 130": the high watermark
//!   journal-5be0c41d07a3f962           copies of the latest appends, until a clean shutdown
//!   orders-0/
//!     00000000000000000000.log         the batches of offsets 0 to 99
//!     00000000000000000000.index       offset to position, sparse
//!     00000000000000000000.timeindex   timestamp to offset, sparse
//!     00000000000000000100.log         the active segment, with indexes of its own
//!     00000000000000000100.snapshot    the producers' state after offset 99
//!     leader-epoch-checkpoint          the first offset of each leader epoch
//!     partition.metadata               the topic id
//! ```
//!
//! After a power cut, the next start trusts the first segment, puts back what the journal has of the second, verifies
//! every batch from offset 100 on, and drops a half-written batch at the end.
//!
//! # Invariants
//!
//! - The batches are the source of truth. Indexes, producer state and leader epochs give the same answers as if they
//!   had been rebuilt from the batches.
//! - Bytes that a reader was given never change, even if the log is truncated, compacted or deleted meanwhile.
//! - Recovery discards only a half-written tail beyond the recovery point. It keeps other damaged bytes in `.damaged`
//!   files.
//! - After a failed sync the log is offline until the next start, because the kernel may have dropped the pages that it
//!   could not write.
//!
//! # Modules
//!
//! | module | has |
//! |---|---|
//! | [`log`] | append, read, truncation, retention, compaction and recovery of one log |
//! | [`log_manager`] | all logs of a broker, their directories and their periodic work |
//! | [`record_batch`] | Kafka's record batch format: parsing, validation, building and compression |
//! | [`producer_state`] | sequences and transactions of idempotent producers |
//! | [`index`] | the offset, time and transaction index of a segment |
//!
//! # Words that Kafka does not have
//!
//! | word | meaning |
//! |---|---|
//! | publish | to make written bytes visible to readers, by raising the log end offset and the segment's size |
//! | sweep | the periodic pass over the logs, [`LogManager::run_flush`], which flushes what is due and closes unused files |
//! | upkeep | background work that appends ask for: reserving space, starting writeback, writing recovery marks |
//! | writeback | the kernel's writing of dirty pages to the disk; unlike a sync, it does not guarantee that they survive a power cut |
//! | journal | the files by which one sync makes the appends to many logs of a directory durable |
//! | recovery mark | a file that tells how far writeback has come, so that a start after a killed process verifies less |
//! | gap, hole | offsets that no batch has: a gap was left by compaction, a hole by the loss of a file |
//! | damage | bytes of a segment that are no sound batch, and the offsets that they hide |
//! | scrub | to read a log from the device and not from the page cache, so that damage is found before a reader meets it |
//! | retired | of a segment or file: replaced or deleted, while readers may still hold it |

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod burst;
mod checkpoint;
pub mod errors;
mod file_mode;
mod free_space;
pub mod index;
mod journal;
mod leader_epoch_cache;
pub mod log;
mod log_dir;
pub mod log_manager;
mod mapped_file;
pub mod producer_state;
pub mod record_batch;
mod scrub;
mod segment;
pub mod types;
mod upkeep;

pub use checkpoint::file as small_file;
pub use checkpoint::file::Durability;
pub use checkpoint::{check_seal, seal};
pub use errors::{AppendError, ReadError, RecordError, RecordErrorKind, StorageError};
pub use highwater_host::read_errors::{check_intact, write_intact};
pub use highwater_types::disk;
pub use highwater_types::log_config;
pub use highwater_types::tags;
pub use highwater_types::{DiskState, Room};
pub use log::{
    AbortedTxn, AppendInfo, AppendOrigin, Log, LogRead, NextRecord, ProducerStateView,
    TimestampedOffset,
};
pub use log_config::{ConfigError, LogConfig, TOPIC_CONFIG_KEYS};
pub use log_dir::SyncHistogram;
pub use log_manager::{LogManager, LogManagerSettings, MetaProperties, UnusableLogDir};
pub use producer_state::{TxnCheck, VerificationGuard};
pub use scrub::{Scrub, ScrubStatus};
pub use types::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, TopicId, TopicPartition};
