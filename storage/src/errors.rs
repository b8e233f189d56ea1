//! The errors of storage: one enum for files, one for appends and one for reads. The server maps each variant to a
//! Kafka error code.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use highwater_types::disk::NoSpace;

use crate::types::{TopicId, TopicPartition};

/// An error with a file or directory. Cheap to clone, so that a partition can keep the reason why it is offline.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StorageError {
    /// A call to the operating system failed.
    #[error("{action} {path}: {source}", path = path.display())]
    Io {
        /// What was tried, as a verb ("append to", "open").
        action: &'static str,
        /// The file or directory of the call.
        path: PathBuf,
        source: Arc<io::Error>,
    },
    /// A write was refused for lack of space, without being tried.
    #[error("append in {log_dir}: {cause}", log_dir = log_dir.display())]
    NoSpace { log_dir: PathBuf, cause: NoSpace },
    /// A file's contents are invalid.
    #[error("{path} is corrupt: {reason}", path = path.display())]
    Corrupt { path: PathBuf, reason: String },
    /// Work on a log has panicked, which says nothing about its files. The panic hook has logged where.
    #[error("a bug in Highwater has interrupted work on {dir}; see the panic in the broker's log", dir = dir.display())]
    Panicked { dir: PathBuf },
    /// Another process, or another broker in this one, uses the directory.
    #[error("{path} is in use by another broker", path = path.display())]
    DirectoryInUse {
        /// The log directory.
        path: PathBuf,
    },
    /// The log was closed or deleted while the caller held on to it.
    #[error("the log of {0} is closed")]
    Closed(TopicPartition),
    /// The log could not be opened, read, written or flushed, and serves nothing until a restart.
    #[error("the log of {topic_partition} is offline: {reason}")]
    Offline {
        topic_partition: TopicPartition,
        /// The text of the error that took the log offline.
        reason: String,
    },
    /// The directory belongs to another incarnation of the topic.
    #[error("the log of {topic_partition} has topic id {found}, not {expected}")]
    InconsistentTopicId {
        topic_partition: TopicPartition,
        /// The id asked for.
        expected: TopicId,
        /// The id in `partition.metadata`.
        found: TopicId,
    },
    /// No log of that partition is in any log directory.
    #[error("no log exists for {0}")]
    UnknownPartition(TopicPartition),
    /// An operation was given an offset outside the range that it accepts.
    #[error("offset {offset} is outside the range {lowest} to {highest} of {topic_partition}")]
    OffsetOutOfRange {
        topic_partition: TopicPartition,
        /// The offset asked for.
        offset: i64,
        /// The lowest offset possible.
        lowest: i64,
        /// The highest offset possible.
        highest: i64,
    },
}

impl StorageError {
    /// An I/O error of `action` on `path`.
    pub fn io(action: &'static str, path: impl AsRef<Path>, source: impl Into<io::Error>) -> Self {
        Self::Io {
            action,
            path: path.as_ref().to_owned(),
            source: Arc::new(source.into()),
        }
    }

    /// The error for a file at `path` whose contents are invalid.
    pub fn corrupt(path: impl AsRef<Path>, reason: impl Into<String>) -> Self {
        Self::Corrupt {
            path: path.as_ref().to_owned(),
            reason: reason.into(),
        }
    }

    /// Whether the disk or the quota is full: the next try may work when there is space again.
    pub fn is_storage_full(&self) -> bool {
        match self {
            Self::Io { source, .. } => is_out_of_space(source),
            other => matches!(other, Self::NoSpace { .. }),
        }
    }

    /// Whether the disk itself has failed, so that no log can be kept on it. A full disk is no such failure, nor is a
    /// process that is out of descriptors or memory: a retry may succeed then.
    pub fn is_disk_failure(&self) -> bool {
        matches!(self, Self::Io { source, .. } if !self.is_storage_full() && !is_transient(source))
    }

    /// Whether a call has failed for want of space, descriptors or memory, so that the next try may work.
    pub fn is_shortage(&self) -> bool {
        matches!(self, Self::Io { .. } | Self::NoSpace { .. }) && !self.is_disk_failure()
    }

    /// Whether the path of a call leads nowhere.
    pub(crate) fn is_absence(&self) -> bool {
        use io::ErrorKind::{NotADirectory, NotFound, StaleNetworkFileHandle};
        matches!(self, Self::Io { source, .. } if matches!(source.kind(), NotFound | NotADirectory | StaleNetworkFileHandle))
    }

    /// Whether a segment was deleted or replaced while it was being read. The reader has to load the log's segment list
    /// again and retry.
    pub(crate) fn is_retired(&self) -> bool {
        matches!(self, Self::Io { source, .. } if source.get_ref().is_some_and(|cause| cause.is::<Retired>()))
    }
}

/// The cause inside an I/O error of kind `Interrupted`: the file was deleted or replaced, so its path may name another
/// file by now.
#[derive(Debug, thiserror::Error)]
#[error("the segment has been deleted or replaced")]
pub(crate) struct Retired;

/// Whether an error says that the disk or the quota is full.
pub(crate) fn is_out_of_space(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}

/// Whether an error says nothing about the file or its disk, as when the process is out of descriptors or memory.
pub(crate) fn is_transient(error: &io::Error) -> bool {
    use rustix::io::Errno;
    matches!(
        Errno::from_io_error(error),
        Some(Errno::MFILE | Errno::NFILE)
    ) || matches!(
        error.kind(),
        io::ErrorKind::Interrupted | io::ErrorKind::OutOfMemory
    )
}

/// Turns the error for a file that does not exist into `None`.
pub(crate) fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// One record of a refused batch (`record_errors` of Produce v8+).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordError {
    /// The record's index in the batch, from 0.
    pub batch_index: i32,
    pub kind: RecordErrorKind,
    /// What is wrong with the record, for the client.
    pub message: String,
}

/// The rule of its topic that a record breaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordErrorKind {
    /// The topic is compacted, and the record has no key.
    NoKey,
    /// Its timestamp is out of range, or of a type that only the broker may set.
    Timestamp,
}

/// Why an append was refused. Nothing was written then.
#[derive(Debug, Clone, thiserror::Error)]
pub enum AppendError {
    /// CORRUPT_MESSAGE: a CRC, a length or the magic cannot be right.
    #[error("{0}")]
    CorruptMessage(String),
    /// INVALID_RECORD: the request does not hold exactly one batch of message format 2.
    #[error("{0}")]
    NotOneBatch(String),
    /// INVALID_RECORD: the batch or some of its records break a rule.
    #[error("{message}")]
    InvalidRecord {
        /// The summary for the client.
        message: String,
        /// The records at fault; empty when the batch as a whole is.
        record_errors: Vec<RecordError>,
    },
    /// INVALID_TIMESTAMP: outside `message.timestamp.before.max.ms` or `message.timestamp.after.max.ms`.
    #[error("{message}")]
    InvalidTimestamp {
        /// The summary for the client.
        message: String,
        /// The records at fault.
        record_errors: Vec<RecordError>,
    },
    /// MESSAGE_TOO_LARGE: the stored batch would exceed `max.message.bytes`, or inflate past
    /// what a batch may.
    #[error("the batch of {size_bytes} bytes exceeds the limit of {max_bytes} bytes")]
    MessageTooLarge {
        /// The batch's size, or what it inflates to at least.
        size_bytes: usize,
        max_bytes: usize,
    },
    /// RECORD_LIST_TOO_LARGE: the batch does not fit a segment.
    #[error("the batch of {size_bytes} bytes exceeds the segment size of {segment_bytes} bytes")]
    RecordListTooLarge {
        size_bytes: usize,
        /// `segment.bytes`.
        segment_bytes: usize,
    },
    /// OUT_OF_ORDER_SEQUENCE_NUMBER.
    #[error("{0}")]
    OutOfOrderSequence(String),
    /// INVALID_PRODUCER_EPOCH: the producer's epoch is older than the one known here.
    #[error("{0}")]
    InvalidProducerEpoch(String),
    /// INVALID_TXN_STATE.
    #[error("{0}")]
    InvalidTxnState(String),
    /// TRANSACTION_COORDINATOR_FENCED: a marker of an older coordinator epoch.
    #[error("{0}")]
    TransactionCoordinatorFenced(String),
    /// A follower was given offsets that do not continue its log.
    #[error("{0}")]
    UnexpectedOffset(String),
    /// KAFKA_STORAGE_ERROR: the log is closed or offline, or a file could not be written.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

#[derive(Debug, Clone, thiserror::Error)]
pub enum ReadError {
    /// OFFSET_OUT_OF_RANGE.
    #[error(
        "offset {fetch_offset} is outside the log's range {log_start_offset} to {log_end_offset}"
    )]
    OffsetOutOfRange {
        /// The offset asked for.
        fetch_offset: i64,
        log_start_offset: i64,
        log_end_offset: i64,
    },
    /// CORRUPT_MESSAGE: bytes that were good once do not parse any more.
    #[error("{0}")]
    CorruptMessage(String),
    /// KAFKA_STORAGE_ERROR.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

#[cfg(test)]
mod tests {
    use rustix::io::Errno;

    use super::*;

    #[test]
    fn only_what_another_try_does_not_mend_is_a_failure_of_the_disk() {
        for (errno, fails) in [
            (Errno::IO, true),
            (Errno::ROFS, true),
            (Errno::NOENT, true),
            (Errno::NOSPC, false),
            (Errno::DQUOT, false),
            (Errno::MFILE, false),
            (Errno::NFILE, false),
            (Errno::INTR, false),
            (Errno::NOMEM, false),
        ] {
            let error = StorageError::io("append to", "x", errno);
            assert_eq!(error.is_disk_failure(), fails, "{errno}");
        }
        assert!(!StorageError::corrupt("x", "odd").is_disk_failure());
    }
}
