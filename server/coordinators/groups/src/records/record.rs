//! A record of any type of group, and the choice of its encoding.

use super::streams::{self, StreamsFields};
use super::{ConsumerRecord, GroupRecord, RecordError, share};
use crate::ids::{GroupId, GroupType};

/// A record of `__consumer_offsets`.
#[derive(Clone, Debug)]
pub(crate) enum Record {
    /// A committed offset, a classic group, or a part of a consumer group.
    Group(GroupRecord),
    /// A part of a share group. It uses some of the fields of a consumer group's.
    Share(GroupId, ConsumerRecord),
    /// A part of a Streams group: the fields that a consumer group has too, and its own.
    Streams(GroupId, ConsumerRecord, StreamsFields),
}

/// A borrowed [`Record`]. With it, the offsets of a commit reach the log without being copied.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RecordRef<'a> {
    Group(&'a GroupRecord),
    Share(&'a GroupId, &'a ConsumerRecord),
    Streams(&'a GroupId, &'a ConsumerRecord, &'a StreamsFields),
}

/// A record of a consumer, a share or a Streams group without the group's id: what the group applies to its state.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Part {
    pub(crate) record: ConsumerRecord,
    /// `Some` in every part of a Streams group, and in no other.
    pub(crate) streams: Option<StreamsFields>,
}

impl From<ConsumerRecord> for Part {
    fn from(record: ConsumerRecord) -> Self {
        Part {
            record,
            streams: None,
        }
    }
}

impl Record {
    pub(crate) fn of_part(group_type: GroupType, group: GroupId, part: Part) -> Self {
        let Part { record, streams } = part;
        match (group_type, streams) {
            (_, Some(fields)) => Record::Streams(group, record, fields),
            (GroupType::Share, None) => Record::Share(group, record),
            (_, None) => Record::Group(GroupRecord::Consumer { group, record }),
        }
    }

    /// Returns `None` for a key type that this release does not know.
    pub(crate) fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Option<Self>, RecordError> {
        if let Some(record) = GroupRecord::decode(key, value)? {
            return Ok(Some(Record::Group(record)));
        }
        if let Some((group, record)) = share::decode(key, value)? {
            return Ok(Some(Record::Share(group, record)));
        }
        let decoded = streams::decode(key, value)?;
        Ok(decoded.map(|(group, part)| Record::of_part(GroupType::Streams, group, part)))
    }

    pub(crate) fn borrowed(&self) -> RecordRef<'_> {
        match self {
            Record::Group(record) => RecordRef::Group(record),
            Record::Share(group, record) => RecordRef::Share(group, record),
            Record::Streams(group, record, fields) => RecordRef::Streams(group, record, fields),
        }
    }
}

impl<'a> RecordRef<'a> {
    /// `None` for a part of a share or a Streams group.
    pub(crate) fn group_record(self) -> Option<&'a GroupRecord> {
        match self {
            RecordRef::Group(record) => Some(record),
            RecordRef::Share(..) | RecordRef::Streams(..) => None,
        }
    }

    /// The fields that consumer, share and Streams groups have in common. `None` for an offset and a classic group.
    pub(crate) fn part(self) -> Option<&'a ConsumerRecord> {
        match self {
            RecordRef::Group(GroupRecord::Consumer { record, .. })
            | RecordRef::Share(_, record)
            | RecordRef::Streams(_, record, _) => Some(record),
            RecordRef::Group(_) => None,
        }
    }

    /// Returns the key and the value, in a buffer that the caller keeps from one record to the next.
    pub(crate) fn encode(
        self,
        buffer: &mut Vec<u8>,
    ) -> Result<(&[u8], Option<&[u8]>), RecordError> {
        buffer.clear();
        let (key_bytes, has_value) = match self {
            RecordRef::Group(record) => {
                record.put_key(buffer)?;
                (buffer.len(), record.put_value(buffer)?)
            }
            RecordRef::Share(group, record) => {
                share::put_key(buffer, group, record)?;
                (buffer.len(), share::put_value(buffer, record)?)
            }
            RecordRef::Streams(group, record, fields) => {
                streams::put_key(buffer, group, record)?;
                (buffer.len(), streams::put_value(buffer, record, fields)?)
            }
        };
        let (key, value) = buffer.split_at(key_bytes);
        Ok((key, has_value.then_some(value)))
    }
}
