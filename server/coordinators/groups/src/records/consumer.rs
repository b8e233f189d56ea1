//! The records of a consumer group (KIP-848): key types 3 to 8 and 16. Every value is flexible and has version 0.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::{BufMut, Bytes};
use highwater_wire::primitives::{Prefix, Reader};

use super::fields::{
    RecordError, put_compact_length, put_compact_nullable_string, put_compact_string,
    put_first_tag, put_string, read_array, read_bytes, read_first_tag, read_nullable_string,
    read_string, read_uuid,
};
use crate::ids::{GroupId, MemberId, Partitions, TopicIdPartition, by_topic};

const GROUP_KEY: i16 = 3;
const PARTITION_METADATA_KEY: i16 = 4;
const MEMBER_KEY: i16 = 5;
const TARGET_METADATA_KEY: i16 = 6;
const TARGET_KEY: i16 = 7;
const CURRENT_KEY: i16 = 8;
const REGEX_KEY: i16 = 16;

pub(super) const VERSION: i16 = 0;

/// Names of topics, in order.
pub type TopicNames = BTreeSet<Arc<str>>;

/// Partitions, each with the member epoch in which it was assigned (KIP-1251).
pub type AssignedPartitions = BTreeMap<TopicIdPartition, i32>;

/// One part of a consumer group; a value of `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ConsumerRecord {
    /// The group's epoch.
    Group(Option<GroupEpoch>),
    /// The subscribed topics as Apache Kafka stored them until 4.0. A consumer group only ever deletes this record. A
    /// share group uses it to list the partitions that have state.
    PartitionMetadata(Option<Bytes>),
    /// A member's subscription and client details.
    Member(MemberId, Option<Arc<Subscription>>),
    /// The epoch of the target assignment.
    TargetMetadata(Option<TargetEpoch>),
    /// A member's target assignment.
    Target(MemberId, Option<Arc<Partitions>>),
    /// A member's current assignment.
    Current(MemberId, Option<Arc<CurrentAssignment>>),
    /// The topics that a regular expression matched.
    Regex(Arc<str>, Option<Arc<ResolvedRegex>>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct GroupEpoch {
    /// The group epoch. Every change that requires a new assignment increments it.
    pub epoch: i32,
    /// The hash of the subscribed topics' ids, partitions and racks (KIP-1101).
    pub metadata_hash: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TargetEpoch {
    /// The group epoch that the target assignment was made for.
    pub epoch: i32,
    /// When the assignment was computed; 0 allows the next one immediately (KIP-1263).
    pub timestamp_ms: i64,
}

/// The value of [`ConsumerRecord::Member`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Subscription {
    /// `group.instance.id` of a static member.
    pub instance_id: Option<Arc<str>>,
    /// `client.rack`.
    pub rack_id: Option<Arc<str>>,
    pub client_id: Arc<str>,
    /// The client's host as Java prints it.
    pub client_host: Arc<str>,
    /// The topics subscribed to by name.
    pub topics: Arc<TopicNames>,
    /// The regular expression subscribed to; empty for none.
    pub regex: Arc<str>,
    /// How long the member may take to revoke partitions.
    pub rebalance_timeout_ms: i32,
    /// The assignor that the member asks for.
    pub assignor: Option<Arc<str>>,
    /// Present if the member speaks the classic protocol.
    pub classic: Option<ClassicMember>,
}

/// What only a member of the classic protocol has.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ClassicMember {
    /// The member's own session timeout.
    pub session_timeout_ms: i32,
    /// The member's assignors and its metadata for each, in order of preference.
    pub protocols: Vec<(Arc<str>, Bytes)>,
}

/// The member's progress in reconciling with its target assignment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MemberState {
    /// The member owns the target assignment of its epoch.
    Stable,
    /// The member must revoke partitions before it gets the next epoch.
    UnrevokedPartitions,
    /// The member waits for partitions that other members still own.
    UnreleasedPartitions,
    /// Written by a later release of Apache Kafka.
    Unknown(i8),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CurrentAssignment {
    /// The member epoch; -2 while a static member is away.
    pub epoch: i32,
    /// The previous member epoch, which the member still uses if a response was lost.
    pub previous_epoch: i32,
    /// The member's reconciliation state.
    pub state: MemberState,
    /// The partitions currently assigned to the member.
    pub assigned: AssignedPartitions,
    /// The partitions that the member must revoke. It owns them until it confirms the revocation.
    pub pending_revocation: AssignedPartitions,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ResolvedRegex {
    /// The topics that matched.
    pub topics: TopicNames,
    /// The offset of the metadata that was searched.
    pub metadata_offset: i64,
    /// When the expression was resolved.
    pub timestamp_ms: i64,
}

impl ConsumerRecord {
    /// Whether the record deletes its part.
    pub fn is_tombstone(&self) -> bool {
        matches!(
            self,
            Self::Group(None)
                | Self::PartitionMetadata(None)
                | Self::Member(_, None)
                | Self::TargetMetadata(None)
                | Self::Target(_, None)
                | Self::Current(_, None)
                | Self::Regex(_, None)
        )
    }

    pub(super) fn put_key(&self, out: &mut Vec<u8>, group: &str) -> Result<(), RecordError> {
        let (key_type, name) = match self {
            Self::Group(_) => (GROUP_KEY, None),
            Self::PartitionMetadata(_) => (PARTITION_METADATA_KEY, None),
            Self::Member(member, _) => (MEMBER_KEY, Some(member)),
            Self::TargetMetadata(_) => (TARGET_METADATA_KEY, None),
            Self::Target(member, _) => (TARGET_KEY, Some(member)),
            Self::Current(member, _) => (CURRENT_KEY, Some(member)),
            Self::Regex(regex, _) => (REGEX_KEY, Some(regex)),
        };
        out.put_i16(key_type);
        put_string(out, group)?;
        name.map_or(Ok(()), |name| put_string(out, name))
    }

    /// Appends the record's value to `out`. Returns false for a tombstone, which has none.
    pub(super) fn put_value(&self, out: &mut Vec<u8>) -> Result<bool, RecordError> {
        if !matches!(self, Self::PartitionMetadata(_)) {
            out.put_i16(VERSION);
        }
        match self {
            Self::PartitionMetadata(Some(value)) => out.put_slice(value),
            Self::Group(Some(group)) => put_epoch(out, group.epoch, group.metadata_hash)?,
            Self::Member(_, Some(subscription)) => subscription.put(out)?,
            Self::TargetMetadata(Some(at)) => put_epoch(out, at.epoch, at.timestamp_ms)?,
            Self::Target(_, Some(partitions)) => put_target(out, &**partitions)?,
            Self::Current(_, Some(current)) => current.put(out)?,
            Self::Regex(_, Some(resolved)) => resolved.put(out)?,
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Reads what follows the type in a key, and the value. `None` for the types of other groups.
    pub(super) fn decode(
        key_type: i16,
        key: &mut Reader<'_>,
        value: Option<&[u8]>,
    ) -> Result<Option<(GroupId, Self)>, RecordError> {
        if !matches!(key_type, GROUP_KEY..=CURRENT_KEY | REGEX_KEY) {
            return Ok(None);
        }
        let mut name = || read_string(key, false).map(Arc::from);
        let group = name()?;
        let record = match key_type {
            GROUP_KEY => Self::Group(read_value(value, |value| {
                let (epoch, metadata_hash) = read_epoch(value)?;
                Ok(GroupEpoch {
                    epoch,
                    metadata_hash,
                })
            })?),
            PARTITION_METADATA_KEY => Self::PartitionMetadata(value.map(Bytes::copy_from_slice)),
            MEMBER_KEY => Self::Member(name()?, read_value(value, Subscription::read)?),
            TARGET_METADATA_KEY => Self::TargetMetadata(read_value(value, |value| {
                let (epoch, timestamp_ms) = read_epoch(value)?;
                Ok(TargetEpoch {
                    epoch,
                    timestamp_ms,
                })
            })?),
            TARGET_KEY => Self::Target(name()?, read_value(value, read_target)?),
            CURRENT_KEY => Self::Current(name()?, read_value(value, CurrentAssignment::read)?),
            _ => Self::Regex(name()?, read_value(value, ResolvedRegex::read)?),
        };
        Ok(Some((group, record)))
    }
}

pub(super) fn read_value<T>(
    value: Option<&[u8]>,
    read: impl FnOnce(&mut Reader<'_>) -> Result<T, RecordError>,
) -> Result<Option<T>, RecordError> {
    let Some(mut value) = value.map(Reader::new) else {
        return Ok(None);
    };
    match value.int16()? {
        VERSION => read(&mut value).map(Some),
        version => Err(RecordError::UnknownVersion(version)),
    }
}

/// Writes an epoch, and a tagged field that is omitted when it is 0.
pub(super) fn put_epoch(out: &mut Vec<u8>, epoch: i32, tagged: i64) -> Result<(), RecordError> {
    out.put_i32(epoch);
    put_first_tag(out, (tagged != 0).then_some(&tagged.to_be_bytes()))
}

pub(super) fn read_epoch(value: &mut Reader<'_>) -> Result<(i32, i64), RecordError> {
    let epoch = value.int32()?;
    let tagged = read_first_tag(value, |field| Ok(field.int64()?))?;
    Ok((epoch, tagged.unwrap_or(0)))
}

pub(super) fn put_names(out: &mut Vec<u8>, names: &TopicNames) -> Result<(), RecordError> {
    put_compact_length(out, names.len())?;
    names
        .iter()
        .try_for_each(|name| put_compact_string(out, name))
}

pub(super) fn read_text(value: &mut Reader<'_>) -> Result<Arc<str>, RecordError> {
    read_string(value, true).map(Arc::from)
}

pub(super) fn read_nullable_text(value: &mut Reader<'_>) -> Result<Option<Arc<str>>, RecordError> {
    Ok(read_nullable_string(value, true)?.map(Arc::from))
}

pub(super) fn put_numbers(out: &mut Vec<u8>, numbers: &[i32]) -> Result<(), RecordError> {
    put_compact_length(out, numbers.len())?;
    numbers.iter().for_each(|number| out.put_i32(*number));
    Ok(())
}

/// Reads an array of numbers; a null array counts as empty.
pub(super) fn read_numbers(value: &mut Reader<'_>) -> Result<Vec<i32>, RecordError> {
    let count = value.length(Prefix::of_array(true))?.unwrap_or(0);
    (0..count).map(|_| Ok(value.int32()?)).collect()
}

pub(super) fn put_target<'a>(
    out: &mut Vec<u8>,
    partitions: impl IntoIterator<Item = &'a TopicIdPartition>,
) -> Result<(), RecordError> {
    let topics = by_topic(partitions);
    put_compact_length(out, topics.len())?;
    for (topic_id, indexes) in topics {
        out.put_slice(topic_id.as_bytes());
        put_numbers(out, &indexes)?;
        put_first_tag(out, None)?;
    }
    put_first_tag(out, None)
}

pub(super) fn read_target(value: &mut Reader<'_>) -> Result<Arc<Partitions>, RecordError> {
    let partitions = read_assigned(value, 0)?;
    value.skip_tagged_fields()?;
    Ok(Arc::new(partitions.into_keys().collect()))
}

fn put_assigned(out: &mut Vec<u8>, partitions: &AssignedPartitions) -> Result<(), RecordError> {
    let topics = by_topic(partitions.keys());
    let mut epochs = partitions.values().copied();
    put_compact_length(out, topics.len())?;
    for (topic_id, indexes) in topics {
        out.put_slice(topic_id.as_bytes());
        put_numbers(out, &indexes)?;
        let mut field = Vec::new();
        let epochs: Vec<_> = epochs.by_ref().take(indexes.len()).collect();
        put_numbers(&mut field, &epochs)?;
        put_first_tag(out, Some(&field))?;
    }
    Ok(())
}

/// Reads assigned partitions with their epochs. Partitions that were written without an epoch, before Apache Kafka 4.3,
/// get `default_epoch`.
fn read_assigned(
    value: &mut Reader<'_>,
    default_epoch: i32,
) -> Result<AssignedPartitions, RecordError> {
    let topics: Vec<_> = read_array(value, true, |value| {
        let (topic_id, indexes) = (read_uuid(value)?, read_numbers(value)?);
        let epochs = read_first_tag(value, read_numbers)?
            .filter(|epochs| epochs.len() == indexes.len())
            .unwrap_or_else(|| vec![default_epoch; indexes.len()]);
        let partitions = indexes.into_iter().map(move |index| (topic_id, index));
        Ok(partitions.zip(epochs))
    })?;
    Ok(topics.into_iter().flatten().collect())
}

impl Subscription {
    fn put(&self, out: &mut Vec<u8>) -> Result<(), RecordError> {
        put_compact_nullable_string(out, self.instance_id.as_deref())?;
        put_compact_nullable_string(out, self.rack_id.as_deref())?;
        put_compact_string(out, &self.client_id)?;
        put_compact_string(out, &self.client_host)?;
        put_names(out, &self.topics)?;
        put_compact_string(out, &self.regex)?;
        out.put_i32(self.rebalance_timeout_ms);
        put_compact_nullable_string(out, self.assignor.as_deref())?;
        let classic = self.classic.as_ref().map(ClassicMember::encode);
        // Apache Kafka writes the field even when it is null.
        put_first_tag(out, Some(classic.transpose()?.as_deref().unwrap_or(&[0])))
    }

    fn read(value: &mut Reader<'_>) -> Result<Arc<Self>, RecordError> {
        Ok(Arc::new(Subscription {
            instance_id: read_nullable_text(value)?,
            rack_id: read_nullable_text(value)?,
            client_id: read_text(value)?,
            client_host: read_text(value)?,
            topics: Arc::new(read_array(value, true, read_text)?),
            regex: read_nullable_text(value)?.unwrap_or_default(),
            rebalance_timeout_ms: value.int32()?,
            assignor: read_nullable_text(value)?,
            classic: read_first_tag(value, ClassicMember::read)?.flatten(),
        }))
    }
}

impl ClassicMember {
    /// Encodes the member as a nullable struct in a tagged field. The first byte is 1; a null struct would have 0.
    fn encode(&self) -> Result<Vec<u8>, RecordError> {
        let mut out = vec![1];
        out.put_i32(self.session_timeout_ms);
        put_compact_length(&mut out, self.protocols.len())?;
        for (name, metadata) in &self.protocols {
            put_compact_string(&mut out, name)?;
            put_compact_length(&mut out, metadata.len())?;
            out.put_slice(metadata);
            put_first_tag(&mut out, None)?;
        }
        put_first_tag(&mut out, None)?;
        Ok(out)
    }

    fn read(field: &mut Reader<'_>) -> Result<Option<Self>, RecordError> {
        if field.unsigned_varint()? == 0 {
            return Ok(None);
        }
        Ok(Some(ClassicMember {
            session_timeout_ms: field.int32()?,
            protocols: read_array(field, true, |field| {
                let protocol = (read_text(field)?, read_bytes(field, true)?);
                field.skip_tagged_fields()?;
                Ok(protocol)
            })?,
        }))
    }
}

impl CurrentAssignment {
    /// The `previous_epoch` of the assignment that follows this one. While that `is_same`, the value is kept: the member
    /// still uses it if the response with its new epoch was lost.
    pub(crate) fn previous_epoch_of_next(&self, is_same: bool) -> i32 {
        if is_same {
            self.previous_epoch
        } else {
            self.epoch
        }
    }

    fn put(&self, out: &mut Vec<u8>) -> Result<(), RecordError> {
        out.put_i32(self.epoch);
        out.put_i32(self.previous_epoch);
        out.put_i8(match self.state {
            MemberState::Stable => 0,
            MemberState::UnrevokedPartitions => 1,
            MemberState::UnreleasedPartitions => 2,
            MemberState::Unknown(state) => state,
        });
        put_assigned(out, &self.assigned)?;
        put_assigned(out, &self.pending_revocation)?;
        put_first_tag(out, None)
    }

    fn read(value: &mut Reader<'_>) -> Result<Arc<Self>, RecordError> {
        let epoch = value.int32()?;
        let current = CurrentAssignment {
            epoch,
            previous_epoch: value.int32()?,
            state: match i8::from_be_bytes(value.array()?) {
                0 => MemberState::Stable,
                1 => MemberState::UnrevokedPartitions,
                2 => MemberState::UnreleasedPartitions,
                state => MemberState::Unknown(state),
            },
            assigned: read_assigned(value, epoch.max(0))?,
            pending_revocation: read_assigned(value, epoch.max(0))?,
        };
        value.skip_tagged_fields()?;
        Ok(Arc::new(current))
    }
}

impl ResolvedRegex {
    fn put(&self, out: &mut Vec<u8>) -> Result<(), RecordError> {
        put_names(out, &self.topics)?;
        out.put_i64(self.metadata_offset);
        out.put_i64(self.timestamp_ms);
        put_first_tag(out, None)
    }

    fn read(value: &mut Reader<'_>) -> Result<Arc<Self>, RecordError> {
        let resolved = ResolvedRegex {
            topics: read_array(value, true, read_text)?,
            metadata_offset: value.int64()?,
            timestamp_ms: value.int64()?,
        };
        value.skip_tagged_fields()?;
        Ok(Arc::new(resolved))
    }
}
