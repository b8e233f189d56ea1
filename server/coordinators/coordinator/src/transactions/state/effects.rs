//! What an operation asks its caller to do.

use std::collections::BTreeMap;

use highwater_config::settings::TransactionConfig;
use highwater_storage::TopicPartition;

use super::transitions::Outcome;
use crate::transactions::markers::{MarkerTarget, TxnMarker};
use crate::transactions::metadata::{TransactionMetadata, TransactionalId};
use crate::transactions::records::TransactionRecord;
use crate::{Now, ReplyToken};

/// Records for the log. Each is valid without the records after it, so they may be written as several batches.
pub(crate) struct Append {
    /// The record of a completion, which has taken effect already.
    pub(super) completion: Option<TransactionRecord>,
    /// Records that take effect when they are committed. Their ids are pending until then.
    pub(super) transitions: Vec<TransactionRecord>,
    /// The replies to send once the records are committed.
    pub(super) replies: Vec<(ReplyToken, Outcome)>,
}

impl Append {
    pub(crate) fn records(&self) -> impl Iterator<Item = &TransactionRecord> {
        self.completion.iter().chain(&self.transitions)
    }

    /// Whether the append begins or enlarges a transaction or an id. Any other append ends what is stored already, and
    /// must not be refused for its size: that would keep a transaction open or an id alive for ever.
    pub(crate) fn is_growth(&self) -> bool {
        let mut states = self.transitions.iter().flat_map(|record| &record.metadata);
        states.any(|metadata| !metadata.state.is_prepared())
    }
}

/// Work whose result is reported to the shard.
pub(crate) enum Action {
    SendMarkers {
        id: TransactionalId,
        marker: TxnMarker,
        partitions: Vec<TopicPartition>,
    },
    RepeatMarker {
        producer_id: i64,
        coordinator_epoch: i32,
        target: MarkerTarget,
    },
    AllocateProducerId {
        id: TransactionalId,
    },
}

/// The circumstances of one operation, and its effects so far.
pub(super) struct Step {
    pub(super) config: TransactionConfig,
    pub(super) coordinator_epoch: i32,
    pub(super) feature_level: i16,
    pub(super) verification_period: Option<u64>,
    pub(super) now: Now,
    pub(super) replies: Vec<(ReplyToken, Outcome)>,
    pub(super) appends: Vec<Append>,
    pub(super) actions: Vec<Action>,
}

impl Step {
    pub(super) fn record(
        &self,
        id: &TransactionalId,
        metadata: Option<TransactionMetadata>,
    ) -> TransactionRecord {
        TransactionRecord {
            id: id.clone(),
            metadata,
            ended: BTreeMap::new(),
            is_flexible: self.feature_level > 0,
            is_unreadable: false,
        }
    }
}
