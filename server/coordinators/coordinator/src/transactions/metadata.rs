//! What is known of one transactional id.

use std::collections::BTreeSet;
use std::sync::Arc;

use highwater_storage::TopicPartition;

/// The name that a producer keeps over its restarts.
pub(crate) type TransactionalId = Arc<str>;

/// The transaction version from which every end of a transaction bumps the epoch (KIP-890).
pub const EPOCH_PER_TRANSACTION: i16 = 2;

/// The highest epoch that a client is given.
const LAST_CLIENT_EPOCH: i16 = i16::MAX - 1;

/// One incarnation of a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProducerIdAndEpoch {
    pub id: i64,
    pub epoch: i16,
}

impl ProducerIdAndEpoch {
    /// No producer, as on the wire.
    pub const NONE: Self = Self { id: -1, epoch: -1 };

    /// Whether the producer id has run out of epochs. The highest epoch is reserved for the markers that fence the
    /// producer.
    pub(crate) fn is_exhausted(self) -> bool {
        self.epoch >= LAST_CLIENT_EPOCH
    }

    pub(crate) fn with_last_client_epoch(self) -> Self {
        let epoch = LAST_CLIENT_EPOCH;
        Self { epoch, ..self }
    }

    pub(crate) fn bumped(self) -> Self {
        let epoch = self.epoch.saturating_add(1);
        Self { epoch, ..self }
    }
}

/// The states that are stored, with their numbers in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionState {
    /// No transaction has begun since InitProducerId.
    Empty = 0,
    /// Partitions were added.
    Ongoing = 1,
    /// The commit is decided, and its markers are being written.
    PrepareCommit = 2,
    /// The abort is decided, and its markers are being written.
    PrepareAbort = 3,
    /// Every partition has its commit marker.
    CompleteCommit = 4,
    /// Every partition has its abort marker.
    CompleteAbort = 5,
}

impl TransactionState {
    /// All states, by number.
    pub const ALL: [Self; 6] = [
        Self::Empty,
        Self::Ongoing,
        Self::PrepareCommit,
        Self::PrepareAbort,
        Self::CompleteCommit,
        Self::CompleteAbort,
    ];

    /// Kafka's name of the state.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Ongoing => "Ongoing",
            Self::PrepareCommit => "PrepareCommit",
            Self::PrepareAbort => "PrepareAbort",
            Self::CompleteCommit => "CompleteCommit",
            Self::CompleteAbort => "CompleteAbort",
        }
    }

    pub(crate) fn is_prepared(self) -> bool {
        matches!(self, Self::PrepareCommit | Self::PrepareAbort)
    }

    pub(crate) fn is_complete(self) -> bool {
        matches!(self, Self::CompleteCommit | Self::CompleteAbort)
    }
}

/// The producer of a transactional id and its latest transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionMetadata {
    /// The producer id and epoch that may write. In a prepared state, the markers carry them.
    pub producer: ProducerIdAndEpoch,
    /// The producer id that the latest transition replaced.
    pub previous_producer_id: Option<i64>,
    /// The producer id that takes over when the transaction is complete.
    pub next_producer_id: Option<i64>,
    /// The epoch by which a repeated InitProducerId is recognised. Not stored.
    pub last_epoch: Option<i16>,
    /// The producer's `transaction.timeout.ms`.
    pub timeout_ms: i32,
    pub state: TransactionState,
    /// The partitions of the transaction; in a prepared state, those that still lack their marker.
    pub partitions: BTreeSet<TopicPartition>,
    /// The time of the latest transition.
    pub last_update_ms: i64,
    /// When the transaction began, or -1.
    pub start_ms: i64,
    /// The protocol that the transaction follows.
    pub transaction_version: i16,
}

impl TransactionMetadata {
    /// The producer id and epoch that the client uses next.
    pub(crate) fn next_producer(&self) -> ProducerIdAndEpoch {
        match self.next_producer_id {
            Some(id) => ProducerIdAndEpoch { id, epoch: 0 },
            None => self.producer,
        }
    }
}
