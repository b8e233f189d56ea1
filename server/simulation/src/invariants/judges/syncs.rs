//! Which committed batches of a partition have to survive the loss of any page cache.

use std::collections::BTreeSet;

use highwater_storage::LogConfig;
use highwater_storage::record_batch::BatchHeader;
use parking_lot::Mutex;

use crate::invariants::sample::{Batch, Contents};

/// The checksums of the batches that clients have sent with `acks=all`. A process runs one seed.
static SENT_WITH_ACKS_ALL: Mutex<BTreeSet<u32>> = Mutex::new(BTreeSet::new());

/// Notes that a client sends `batch` with `acks=all`. That goes without saying for a batch with a producer id.
pub(crate) fn on_sent_with_acks_all(batch: &[u8]) {
    let crc = BatchHeader::parse(batch).map(|header| header.crc);
    SENT_WITH_ACKS_ALL.lock().extend(crc);
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Syncs {
    #[default]
    Nothing,
    AcksAll,
    /// Only coordinators write to the topic.
    AllRecords,
    /// The topic has `flush.messages=1`.
    Everything,
}

impl Syncs {
    pub(crate) fn of(topic: &str, config: &LogConfig) -> Self {
        match config.highwater_flush_acks_all {
            _ if config.flush_messages == 1 => Self::Everything,
            true if topic.starts_with("__") => Self::AllRecords,
            true => Self::AcksAll,
            false => Self::Nothing,
        }
    }

    pub(crate) fn covers(self, batch: &Batch) -> bool {
        match self {
            Self::Nothing => false,
            Self::AcksAll => {
                batch.has_producer_id() || SENT_WITH_ACKS_ALL.lock().contains(&batch.crc)
            }
            // A leader appends an empty batch behind a hole by itself.
            Self::AllRecords => batch.records_count > 0,
            Self::Everything => true,
        }
    }

    /// How far `log` has to be synced once it is committed up to `end_offset`.
    pub(crate) fn due_offset(self, log: &Contents, end_offset: i64) -> i64 {
        if self == Self::Everything {
            return end_offset;
        }
        let committed = log.batches.iter().rev();
        let mut committed =
            committed.filter(|it| it.last_offset() < end_offset && !it.is_stand_in());
        let last = committed.find(|batch| self.covers(batch));
        last.map_or(0, |batch| batch.next_offset())
    }
}
