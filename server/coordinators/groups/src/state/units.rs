//! Where an append may be split if it is too large for one batch.
//!
//! The next coordinator may load only the batches before a split, so an append is split only where those form a valid
//! state. The state machines therefore need not know the size limit. An append that fits stays one batch, in Kafka's
//! record order.
//!
//! | stays together | may be split |
//! |---|---|
//! | the offsets of one commit | tombstones of offsets, which precede the group's tombstone |
//! | a group's change of type, and its deletion | the changes of different groups |
//! | the removal or replacement of one member | the removal of several members |
//! | | the targets of an assignment, whose epoch is written last |
//! | | the results of regular expressions |
//!
//! A change that is split begins with its new group epoch. A coordinator that loads only a part of it therefore finds
//! an assignment due, and makes one for the members and subscriptions that it has.

use highwater_coordinator::RecordSize;
use kafka_protocol::ResponseError;

use super::effects::{AfterAppend, Append};
use crate::records::{ConsumerRecord, GroupRecord};

/// The records of an append and their sizes, reordered for splitting into several batches.
#[derive(Default)]
pub(crate) struct Units<'a> {
    pub(crate) records: Vec<&'a GroupRecord>,
    pub(crate) sizes: Vec<RecordSize>,
}

impl Append {
    /// Divides the records into units that may go into different batches. `None` if they are always one batch.
    pub(crate) fn units(&self) -> Result<Option<Units<'_>>, ResponseError> {
        let mut units = Units::default();
        match &self.then {
            AfterAppend::Changes { changes, .. } => {
                for changed in changes {
                    units.add(&changed.records)?;
                }
            }
            AfterAppend::Apply { .. } if self.records.iter().all(is_offset_tombstone) => {
                units.add(&self.records)?;
            }
            _ => return Ok(None),
        }
        Ok(Some(units))
    }
}

impl<'a> Units<'a> {
    fn add(&mut self, change: &'a [GroupRecord]) -> Result<(), ResponseError> {
        let ends_group = change.iter().any(|record| {
            matches!(record, GroupRecord::GroupMetadata { .. })
                || matches!(record.part(), Some(ConsumerRecord::Group(None)))
        });
        let goes_first = |record: &&GroupRecord| {
            !ends_group && matches!(record.part(), Some(ConsumerRecord::Group(_)))
        };
        let others = change.iter().filter(|record| !goes_first(record));
        let (mut previous, mut buffer) = (None, Vec::new());
        for record in change.iter().filter(goes_first).chain(others) {
            let (key, value) =
                (record.encode(&mut buffer)).or(Err(ResponseError::InvalidRecord))?;
            self.records.push(record);
            self.sizes.push(RecordSize {
                bytes: key.len() + value.map_or(0, |value| value.len()),
                begins_unit: previous.replace(record).is_none_or(|previous| {
                    is_offset_tombstone(previous) || (!ends_group && is_apart(previous, record))
                }),
            });
        }
        Ok(())
    }
}

/// Whether a batch may end between these two records of one change.
fn is_apart(previous: &GroupRecord, next: &GroupRecord) -> bool {
    use ConsumerRecord::*;
    match (previous.part(), next.part()) {
        // A static member takes over the target of its predecessor.
        (Some(Member(_, Some(_))), Some(Target(..))) => false,
        (_, next) => matches!(
            next,
            Some(Current(_, None) | Target(_, Some(_)) | Regex(..))
        ),
    }
}

fn is_offset_tombstone(record: &GroupRecord) -> bool {
    matches!(record, GroupRecord::OffsetCommit { value: None, .. })
}
