//! The records of the three kinds of group that are made of parts, and which encoding each gets.

use super::streams::{self, StreamsFields};
use super::{ConsumerRecord, GroupRecord, RecordError, share};
use crate::ids::{GroupId, GroupType};

/// One record of a consumer, a share or a Streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    pub(crate) record: ConsumerRecord,
    /// There in every record of a Streams group, and in no other.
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

impl Part {
    /// Reads a record of a share or a Streams group. `None` for any other.
    pub(crate) fn decode(
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result<Option<(GroupType, GroupId, Part)>, RecordError> {
        if let Some((group, record)) = share::decode(key, value)? {
            return Ok(Some((GroupType::Share, group, record.into())));
        }
        let decoded = streams::decode(key, value)?;
        Ok(decoded.map(|(group, part)| (GroupType::Streams, group, part)))
    }
}

/// A record with what its encoding depends on.
#[derive(Clone, Copy, Debug)]
pub struct TypedRecord<'a> {
    pub(crate) record: &'a GroupRecord,
    /// Of the group that [`GroupRecord::Consumer`] stands for.
    pub(crate) group_type: GroupType,
    pub(crate) streams: Option<&'a StreamsFields>,
}

impl<'a> From<&'a GroupRecord> for TypedRecord<'a> {
    fn from(record: &'a GroupRecord) -> Self {
        TypedRecord {
            record,
            group_type: GroupType::Consumer,
            streams: None,
        }
    }
}

impl TypedRecord<'_> {
    /// Whether the [`GroupRecord`] alone gives its bytes.
    pub(crate) fn is_plain(&self) -> bool {
        !matches!(self.group_type, GroupType::Share | GroupType::Streams)
    }

    /// Key and value, in a buffer that the caller keeps from one record to the next.
    pub(crate) fn encode<'b>(
        &self,
        buffer: &'b mut Vec<u8>,
    ) -> Result<(&'b [u8], Option<&'b [u8]>), RecordError> {
        buffer.clear();
        let (key_bytes, has_value) = match (self.record, self.streams) {
            (GroupRecord::Consumer { group, record }, Some(fields)) => {
                streams::put_key(buffer, group, record)?;
                (buffer.len(), streams::put_value(buffer, record, fields)?)
            }
            (GroupRecord::Consumer { group, record }, None)
                if self.group_type == GroupType::Share =>
            {
                share::put_key(buffer, group, record)?;
                (buffer.len(), share::put_value(buffer, record)?)
            }
            (record, _) => {
                record.put_key(buffer)?;
                (buffer.len(), record.put_value(buffer)?)
            }
        };
        let (key, value) = buffer.split_at(key_bytes);
        Ok((key, has_value.then_some(value)))
    }
}
