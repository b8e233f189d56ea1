//! The keys and values of `__consumer_offsets`, byte for byte as Apache Kafka writes them.
//!
//! A key starts with its type: 1 (or 0, written long ago) is a committed offset, 2 a group of the classic protocol.
//! A value starts with its version. Offsets are written in version 4, which is flexible and carries the topic id in
//! tag 0, or in version 1 when the client gave a retention time of its own; groups are written in version 3. All
//! versions from 0 are read. The records of consumer groups (KIP-848) are in [`consumer`]; `share`
//! has those of share groups (KIP-932), and `streams` those of Streams groups (KIP-1071).

use bytes::{BufMut, Bytes};
use highwater_wire::primitives::{Prefix, Reader};
use uuid::Uuid;

pub use self::consumer::ConsumerRecord;
pub use self::fields::RecordError;
use self::fields::{
    put_bytes, put_compact_string, put_first_tag, put_length, put_nullable_string, put_string,
    read_array_length, read_bytes, read_first_tag, read_nullable_string, read_string, read_uuid,
};
pub(crate) use self::part::Part;
use self::streams::StreamsFields;
use crate::ids::{GroupId, GroupType};

pub mod consumer;
pub(crate) mod fields;
mod part;
pub(crate) mod share;
pub(crate) mod streams;

const OFFSET_COMMIT_KEY_LEGACY: i16 = 0;
const OFFSET_COMMIT_KEY: i16 = 1;
const GROUP_METADATA_KEY: i16 = 2;

const OFFSET_COMMIT_VERSION_WITH_EXPIRY: i16 = 1;
const OFFSET_COMMIT_VERSION: i16 = 4;
const GROUP_METADATA_VERSION: i16 = 3;
/// The newest version of both values; the first flexible one.
const NEWEST_VERSION: i16 = 4;

/// One record of `__consumer_offsets`; a value of `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupRecord {
    /// The offset that a group committed for a partition.
    OffsetCommit {
        group: String,
        topic: String,
        partition: i32,
        /// What was committed.
        value: Option<OffsetCommitValue>,
    },
    /// A group of the classic protocol with its members.
    GroupMetadata {
        group: String,
        /// The group as of its last generation.
        value: Option<GroupMetadataValue>,
    },
    /// A part of a consumer group.
    Consumer {
        group: GroupId,
        /// Which part, and its value.
        record: ConsumerRecord,
    },
    /// A part of a share group. It uses some of the fields of a consumer group's.
    Share {
        group: GroupId,
        record: ConsumerRecord,
    },
    /// A part of a Streams group: the fields that a consumer group has too, and its own.
    Streams {
        group: GroupId,
        record: ConsumerRecord,
        fields: StreamsFields,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetCommitValue {
    pub offset: i64,
    /// The leader epoch of the last consumed record, -1 if not known.
    pub leader_epoch: i32,
    /// The metadata string that the client committed with the offset.
    pub metadata: String,
    pub commit_timestamp_ms: i64,
    /// When the offset expires, if the client specified a retention time.
    pub expire_timestamp_ms: Option<i64>,
    /// The topic's id, nil if not known.
    pub topic_id: Uuid,
}

/// The value of a group of the classic protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMetadataValue {
    /// The protocol type, empty for a group that never had a member.
    pub protocol_type: String,
    pub generation: i32,
    /// The chosen protocol; none when the group is empty.
    pub protocol: Option<String>,
    /// The leader's member id; none when the group is empty.
    pub leader: Option<String>,
    /// When the group last changed its state, -1 if not known.
    pub current_state_timestamp_ms: i64,
    pub members: Vec<MemberMetadata>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberMetadata {
    pub member_id: String,
    /// `group.instance.id` of a static member.
    pub group_instance_id: Option<String>,
    pub client_id: String,
    /// The client's host as Java prints it.
    pub client_host: String,
    /// The rebalance timeout; -1 in records that have none.
    pub rebalance_timeout_ms: i32,
    pub session_timeout_ms: i32,
    /// The member's metadata for the chosen protocol.
    pub subscription: Bytes,
    /// What the leader assigned to the member.
    pub assignment: Bytes,
}

impl GroupRecord {
    /// Returns the key and the value, none for a tombstone, in a buffer that the caller keeps from one record to the
    /// next. Fails when a string is too long for its length prefix, as in Kafka.
    pub fn encode<'a>(
        &self,
        buffer: &'a mut Vec<u8>,
    ) -> Result<(&'a [u8], Option<&'a [u8]>), RecordError> {
        buffer.clear();
        self.put_key(buffer)?;
        let key_bytes = buffer.len();
        let has_value = self.put_value(buffer)?;
        let (key, value) = buffer.split_at(key_bytes);
        Ok((key, has_value.then_some(value)))
    }

    #[cfg(test)]
    pub(crate) fn key(&self) -> Result<Bytes, RecordError> {
        Ok(Bytes::copy_from_slice(self.encode(&mut Vec::new())?.0))
    }

    #[cfg(test)]
    pub(crate) fn value(&self) -> Result<Option<Bytes>, RecordError> {
        Ok(self.encode(&mut Vec::new())?.1.map(Bytes::copy_from_slice))
    }

    fn put_key(&self, out: &mut Vec<u8>) -> Result<(), RecordError> {
        match self {
            GroupRecord::OffsetCommit {
                group,
                topic,
                partition,
                ..
            } => {
                out.put_i16(OFFSET_COMMIT_KEY);
                put_string(out, group)?;
                put_string(out, topic)?;
                out.put_i32(*partition);
                Ok(())
            }
            GroupRecord::GroupMetadata { group, .. } => {
                out.put_i16(GROUP_METADATA_KEY);
                put_string(out, group)
            }
            GroupRecord::Consumer { group, record } => record.put_key(out, group),
            GroupRecord::Share { group, record } => share::put_key(out, group, record),
            GroupRecord::Streams { group, record, .. } => streams::put_key(out, group, record),
        }
    }

    /// Appends the record's value to `out`. Returns false for a tombstone, which has none.
    fn put_value(&self, out: &mut Vec<u8>) -> Result<bool, RecordError> {
        let put = match self {
            GroupRecord::OffsetCommit { value, .. } => value.as_ref().map(|value| value.put(out)),
            GroupRecord::GroupMetadata { value, .. } => value.as_ref().map(|value| value.put(out)),
            GroupRecord::Consumer { record, .. } => return record.put_value(out),
            GroupRecord::Share { record, .. } => return share::put_value(out, record),
            GroupRecord::Streams { record, fields, .. } => {
                return streams::put_value(out, record, fields);
            }
        };
        Ok(put.transpose()?.is_some())
    }

    /// Reads a record. `None` is one of a key type that this release does not know.
    pub fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Option<GroupRecord>, RecordError> {
        let (whole_key, key) = (key, &mut Reader::new(key));
        match key.int16()? {
            OFFSET_COMMIT_KEY_LEGACY | OFFSET_COMMIT_KEY => Ok(Some(GroupRecord::OffsetCommit {
                group: read_string(key, false)?,
                topic: read_string(key, false)?,
                partition: key.int32()?,
                value: value.map(OffsetCommitValue::decode).transpose()?,
            })),
            GROUP_METADATA_KEY => Ok(Some(GroupRecord::GroupMetadata {
                group: read_string(key, false)?,
                value: value.map(GroupMetadataValue::decode).transpose()?,
            })),
            key_type => {
                if let Some((group, record)) = ConsumerRecord::decode(key_type, key, value)? {
                    return Ok(Some(GroupRecord::Consumer { group, record }));
                }
                if let Some((group, record)) = share::decode(whole_key, value)? {
                    return Ok(Some(GroupRecord::Share { group, record }));
                }
                let decoded = streams::decode(whole_key, value)?;
                Ok(decoded.map(|(group, part)| Self::of_part(GroupType::Streams, group, part)))
            }
        }
    }
}

/// Returns the group id if `key` belongs to a member, epoch or assignment record of a consumer, share or Streams group.
/// The members' heartbeats can rebuild those records. They cannot rebuild offsets, a classic group or a share group's
/// list of partitions.
pub(crate) fn group_of_membership(key: &[u8]) -> Option<GroupId> {
    let key = &mut Reader::new(key);
    match key.int16().ok()? {
        ..=GROUP_METADATA_KEY | share::PARTITION_STATES_KEY => None,
        _ => Some(read_string(key, false).ok()?.into()),
    }
}

impl OffsetCommitValue {
    fn put(&self, out: &mut Vec<u8>) -> Result<(), RecordError> {
        if let Some(expire_timestamp_ms) = self.expire_timestamp_ms {
            out.put_i16(OFFSET_COMMIT_VERSION_WITH_EXPIRY);
            out.put_i64(self.offset);
            put_string(out, &self.metadata)?;
            out.put_i64(self.commit_timestamp_ms);
            out.put_i64(expire_timestamp_ms);
        } else {
            out.put_i16(OFFSET_COMMIT_VERSION);
            out.put_i64(self.offset);
            out.put_i32(self.leader_epoch);
            put_compact_string(out, &self.metadata)?;
            out.put_i64(self.commit_timestamp_ms);
            let topic_id = &self.topic_id.as_bytes()[..];
            put_first_tag(out, (!self.topic_id.is_nil()).then_some(topic_id))?;
        }
        Ok(())
    }

    fn decode(value: &[u8]) -> Result<Self, RecordError> {
        let value = &mut Reader::new(value);
        let version = read_version(value)?;
        let flexible = version >= NEWEST_VERSION;
        let offset = value.int64()?;
        let leader_epoch = if version >= 3 { value.int32()? } else { -1 };
        let metadata = read_string(value, flexible)?;
        let commit_timestamp_ms = value.int64()?;
        let expire_timestamp_ms = if version == 1 {
            Some(value.int64()?).filter(|at_ms| *at_ms != -1)
        } else {
            None
        };
        let topic_id = if flexible {
            read_first_tag(value, read_uuid)?.unwrap_or_default()
        } else {
            Uuid::nil()
        };
        Ok(OffsetCommitValue {
            offset,
            leader_epoch,
            metadata,
            commit_timestamp_ms,
            expire_timestamp_ms,
            topic_id,
        })
    }
}

impl GroupMetadataValue {
    fn put(&self, out: &mut Vec<u8>) -> Result<(), RecordError> {
        out.put_i16(GROUP_METADATA_VERSION);
        put_string(out, &self.protocol_type)?;
        out.put_i32(self.generation);
        put_nullable_string(out, self.protocol.as_deref())?;
        put_nullable_string(out, self.leader.as_deref())?;
        out.put_i64(self.current_state_timestamp_ms);
        put_length(out, self.members.len(), Prefix::Int32)?;
        for member in &self.members {
            put_string(out, &member.member_id)?;
            put_nullable_string(out, member.group_instance_id.as_deref())?;
            put_string(out, &member.client_id)?;
            put_string(out, &member.client_host)?;
            out.put_i32(member.rebalance_timeout_ms);
            out.put_i32(member.session_timeout_ms);
            put_bytes(out, &member.subscription)?;
            put_bytes(out, &member.assignment)?;
        }
        Ok(())
    }

    fn decode(value: &[u8]) -> Result<Self, RecordError> {
        let value = &mut Reader::new(value);
        let version = read_version(value)?;
        let flexible = version >= NEWEST_VERSION;
        let protocol_type = read_string(value, flexible)?;
        let generation = value.int32()?;
        let protocol = read_nullable_string(value, flexible)?;
        let leader = read_nullable_string(value, flexible)?;
        let current_state_timestamp_ms = if version >= 2 { value.int64()? } else { -1 };
        let count = read_array_length(value, flexible)?;
        let mut members = Vec::new();
        for _ in 0..count {
            members.push(MemberMetadata::decode(value, version)?);
        }
        if flexible {
            value.skip_tagged_fields()?;
        }
        Ok(GroupMetadataValue {
            protocol_type,
            generation,
            protocol,
            leader,
            current_state_timestamp_ms,
            members,
        })
    }
}

impl MemberMetadata {
    fn decode(value: &mut Reader<'_>, version: i16) -> Result<Self, RecordError> {
        let flexible = version >= NEWEST_VERSION;
        let member = MemberMetadata {
            member_id: read_string(value, flexible)?,
            group_instance_id: if version >= 3 {
                read_nullable_string(value, flexible)?
            } else {
                None
            },
            client_id: read_string(value, flexible)?,
            client_host: read_string(value, flexible)?,
            rebalance_timeout_ms: if version >= 1 { value.int32()? } else { -1 },
            session_timeout_ms: value.int32()?,
            subscription: read_bytes(value, flexible)?,
            assignment: read_bytes(value, flexible)?,
        };
        if flexible {
            value.skip_tagged_fields()?;
        }
        Ok(member)
    }
}

fn read_version(reader: &mut Reader<'_>) -> Result<i16, RecordError> {
    match reader.int16()? {
        version @ 0..=NEWEST_VERSION => Ok(version),
        version => Err(RecordError::UnknownVersion(version)),
    }
}

#[cfg(test)]
mod tests;
