//! When each broker last lost a leadership. One whose metadata is older may take itself for a leader that it is not.

use std::collections::BTreeMap;

use highwater_types::BrokerId;

/// For each broker, an offset of the metadata log behind which no record has taken a leadership from it.
///
/// It is the end of the records that were applied together, so it differs from node to node, and does not count when
/// images are compared.
#[derive(Debug, Clone, Default)]
pub(super) struct Depositions {
    /// The offset of the first image that had records. A snapshot does not say what happened before it.
    first_offset: Option<i64>,
    offsets: BTreeMap<BrokerId, i64>,
}

impl Depositions {
    pub(super) fn of(&self, broker: BrokerId) -> i64 {
        let own = self.offsets.get(&broker).copied();
        own.or(self.first_offset).unwrap_or(-1)
    }

    /// Notes that the image at `offset` is the first with records.
    pub(super) fn begin_at(&mut self, offset: i64) {
        self.first_offset = Some(offset);
    }

    /// Notes that the records up to `offset` have taken a leadership from `broker`.
    pub(super) fn add(&mut self, broker: BrokerId, offset: i64) {
        self.offsets.insert(broker, offset);
    }
}

impl PartialEq for Depositions {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}
