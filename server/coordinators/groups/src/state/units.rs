//! Where an append may be cut if it is too large for one batch.
//!
//! | stays together | may be cut |
//! |---|---|
//! | the offsets of one commit | tombstones of offsets, which go before that of their group |
//! | a group's change of type, and its end | the changes of different groups |
//! | the removal or replacement of one member | the removal of several |
//! | | the targets of an assignment, whose epoch is written last |
//! | | the results of regular expressions |
//!
//! A change that is cut begins with its new group epoch. A successor that loads only a part of it therefore finds an
//! assignment due, and makes one for the members and subscriptions that it has.

use highwater_coordinator::RecordSize;
use kafka_protocol::ResponseError;

use super::effects::{AfterAppend, Append};
use crate::records::{ConsumerRecord, GroupRecord, TypedRecord};

/// The records of an append in the order for several batches, and their sizes.
#[derive(Default)]
pub(crate) struct Units<'a> {
    pub(crate) records: Vec<TypedRecord<'a>>,
    pub(crate) sizes: Vec<RecordSize>,
}

impl Append {
    /// `None` for what is always one batch.
    pub(crate) fn units(&self) -> Result<Option<Units<'_>>, ResponseError> {
        let mut units = Units::default();
        match &self.then {
            AfterAppend::Changes { changes, .. } => {
                for changed in changes {
                    units.add(changed.typed_records())?;
                }
            }
            AfterAppend::Apply { .. } if self.records.iter().all(is_offset_tombstone) => {
                units.add(self.records.iter().map(TypedRecord::from))?;
            }
            _ => return Ok(None),
        }
        Ok(Some(units))
    }
}

impl<'a> Units<'a> {
    fn add(
        &mut self,
        change: impl Iterator<Item = TypedRecord<'a>> + Clone,
    ) -> Result<(), ResponseError> {
        let ends_group = change.clone().any(|TypedRecord { record, .. }| {
            matches!(record, GroupRecord::GroupMetadata { .. })
                || matches!(consumer(record), Some(ConsumerRecord::Group(None)))
        });
        let goes_first = |typed: &TypedRecord<'_>| {
            !ends_group && matches!(consumer(typed.record), Some(ConsumerRecord::Group(_)))
        };
        let others = change.clone().filter(|typed| !goes_first(typed));
        let (mut previous, mut buffer) = (None, Vec::new());
        for typed in change.filter(goes_first).chain(others) {
            let record = typed.record;
            let (key, value) = (typed.encode(&mut buffer)).or(Err(ResponseError::InvalidRecord))?;
            self.records.push(typed);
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

fn is_apart(previous: &GroupRecord, next: &GroupRecord) -> bool {
    use ConsumerRecord::*;
    match (consumer(previous), consumer(next)) {
        // A static member takes over the target of its predecessor.
        (Some(Member(_, Some(_))), Some(Target(..))) => false,
        (_, next) => matches!(
            next,
            Some(Current(_, None) | Target(_, Some(_)) | Regex(..))
        ),
    }
}

fn consumer(record: &GroupRecord) -> Option<&ConsumerRecord> {
    match record {
        GroupRecord::Consumer { record, .. } => Some(record),
        _ => None,
    }
}

fn is_offset_tombstone(record: &GroupRecord) -> bool {
    matches!(record, GroupRecord::OffsetCommit { value: None, .. })
}
