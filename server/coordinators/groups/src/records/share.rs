//! The records of a share group (KIP-932): key types 10 to 15. Every value is flexible and has version 0.
//!
//! They are the parts of a consumer group with fewer fields, so in memory they are [`ConsumerRecord`]s. Its
//! `PartitionMetadata` holds the bytes of [`PartitionStates`].

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::{BufMut, Bytes};
use highwater_wire::primitives::{Prefix, Reader, write_bytes, write_length};
use uuid::Uuid;

use super::consumer::{
    ConsumerRecord, CurrentAssignment, GroupEpoch, MemberState, Subscription, TargetEpoch, VERSION,
    put_epoch, put_names, put_target, read_epoch, read_nullable_text, read_numbers, read_target,
    read_text, read_value,
};
use super::fields::{
    RecordError, put_compact_nullable_string, put_compact_string, put_first_tag, put_string,
    read_array, read_string, read_uuid,
};
use crate::ids::{GroupId, Partitions, by_topic};

const MEMBER_KEY: i16 = 10;
const GROUP_KEY: i16 = 11;
const TARGET_METADATA_KEY: i16 = 12;
const TARGET_KEY: i16 = 13;
const CURRENT_KEY: i16 = 14;
pub(super) const PARTITION_STATES_KEY: i16 = 15;

/// The stored member state. Members of a share group are always stable.
const STABLE: i8 = 0;

pub(super) fn put_key(
    out: &mut Vec<u8>,
    group: &str,
    record: &ConsumerRecord,
) -> Result<(), RecordError> {
    let (key_type, member) = match record {
        ConsumerRecord::Member(member, _) => (MEMBER_KEY, Some(member)),
        ConsumerRecord::Group(_) => (GROUP_KEY, None),
        ConsumerRecord::TargetMetadata(_) => (TARGET_METADATA_KEY, None),
        ConsumerRecord::Target(member, _) => (TARGET_KEY, Some(member)),
        ConsumerRecord::Current(member, _) => (CURRENT_KEY, Some(member)),
        ConsumerRecord::PartitionMetadata(_) => (PARTITION_STATES_KEY, None),
        ConsumerRecord::Regex(..) => return Err(RecordError::UnknownVersion(VERSION)),
    };
    out.put_i16(key_type);
    put_string(out, group)?;
    member.map_or(Ok(()), |member| put_string(out, member))
}

/// Appends the record's value to `out`. Returns false for a tombstone, which has none.
pub(super) fn put_value(out: &mut Vec<u8>, record: &ConsumerRecord) -> Result<bool, RecordError> {
    if !matches!(record, ConsumerRecord::PartitionMetadata(_)) {
        out.put_i16(VERSION);
    }
    match record {
        ConsumerRecord::Member(_, Some(member)) => {
            put_compact_nullable_string(out, member.rack_id.as_deref())?;
            put_compact_string(out, &member.client_id)?;
            put_compact_string(out, &member.client_host)?;
            put_names(out, &member.topics)?;
            put_first_tag(out, None)?;
        }
        ConsumerRecord::Group(Some(group)) => {
            out.put_i32(group.epoch);
            out.put_i64(group.metadata_hash);
            put_first_tag(out, None)?;
        }
        ConsumerRecord::TargetMetadata(Some(at)) => put_epoch(out, at.epoch, at.timestamp_ms)?,
        ConsumerRecord::Target(_, Some(partitions)) => put_target(out, &**partitions)?,
        ConsumerRecord::Current(_, Some(current)) => {
            out.put_i32(current.epoch);
            out.put_i32(current.previous_epoch);
            out.put_i8(STABLE);
            put_target(out, current.assigned.keys())?;
        }
        ConsumerRecord::PartitionMetadata(Some(states)) => out.put_slice(states),
        _ => return Ok(false),
    }
    Ok(true)
}

/// Reads a record. `None` if it is not of a share group.
pub(crate) fn decode(
    key: &[u8],
    value: Option<&[u8]>,
) -> Result<Option<(GroupId, ConsumerRecord)>, RecordError> {
    let key = &mut Reader::new(key);
    let key_type @ MEMBER_KEY..=PARTITION_STATES_KEY = key.int16()? else {
        return Ok(None);
    };
    let mut name = || read_string(key, false).map(Arc::from);
    let group = name()?;
    let record = match key_type {
        MEMBER_KEY => ConsumerRecord::Member(name()?, read_value(value, read_member)?),
        GROUP_KEY => ConsumerRecord::Group(read_value(value, |value| {
            let group = GroupEpoch {
                epoch: value.int32()?,
                metadata_hash: value.int64()?,
            };
            value.skip_tagged_fields()?;
            Ok(group)
        })?),
        TARGET_METADATA_KEY => ConsumerRecord::TargetMetadata(read_value(value, |value| {
            let (epoch, timestamp_ms) = read_epoch(value)?;
            Ok(TargetEpoch {
                epoch,
                timestamp_ms,
            })
        })?),
        TARGET_KEY => ConsumerRecord::Target(name()?, read_value(value, read_target)?),
        CURRENT_KEY => ConsumerRecord::Current(name()?, read_value(value, read_current)?),
        _ => {
            PartitionStates::decode(value)?;
            ConsumerRecord::PartitionMetadata(value.map(Bytes::copy_from_slice))
        }
    };
    Ok(Some((group, record)))
}

fn read_member(value: &mut Reader<'_>) -> Result<Arc<Subscription>, RecordError> {
    let member = Subscription {
        rack_id: read_nullable_text(value)?,
        client_id: read_text(value)?,
        client_host: read_text(value)?,
        topics: Arc::new(read_array(value, true, read_text)?),
        ..Subscription::default()
    };
    value.skip_tagged_fields()?;
    Ok(Arc::new(member))
}

fn read_current(value: &mut Reader<'_>) -> Result<Arc<CurrentAssignment>, RecordError> {
    let (epoch, previous_epoch) = (value.int32()?, value.int32()?);
    let [_state] = value.array()?;
    let assigned = read_target(value)?;
    Ok(Arc::new(current(
        epoch,
        previous_epoch,
        assigned.iter().copied(),
    )))
}

/// Builds the current assignment of a share group member, which has no pending revocations and no per-partition epochs.
pub(crate) fn current(
    epoch: i32,
    previous_epoch: i32,
    assigned: impl Iterator<Item = (Uuid, i32)>,
) -> CurrentAssignment {
    CurrentAssignment {
        epoch,
        previous_epoch,
        state: MemberState::Stable,
        assigned: assigned.map(|partition| (partition, 0)).collect(),
        pending_revocation: Default::default(),
    }
}

/// Which partitions have state at the share coordinator.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PartitionStates {
    /// Partitions for which an Initialize call may be in flight. A partition that is also in `initialized` has had a
    /// start offset before.
    pub(crate) initializing: Partitions,
    pub(crate) initialized: Partitions,
    /// Topics whose state is being deleted. The state may still exist, but is no longer valid.
    pub(crate) deleting: BTreeSet<Uuid>,
}

impl PartitionStates {
    /// Decodes the value. A tombstone means that no partition has state.
    pub(crate) fn decode(value: Option<&[u8]>) -> Result<Self, RecordError> {
        let read_partitions = |value: &mut Reader<'_>| -> Result<Partitions, RecordError> {
            let topics: Vec<_> = read_array(value, true, |value| {
                let (topic_id, _name) = (read_uuid(value)?, read_text(value)?);
                let indexes = read_numbers(value)?;
                value.skip_tagged_fields()?;
                Ok(indexes.into_iter().map(move |index| (topic_id, index)))
            })?;
            Ok(topics.into_iter().flatten().collect())
        };
        let states = read_value(value, |value| {
            let states = PartitionStates {
                initializing: read_partitions(value)?,
                initialized: read_partitions(value)?,
                deleting: read_array(value, true, |value| {
                    let (topic_id, _name) = (read_uuid(value)?, read_text(value)?);
                    value.skip_tagged_fields()?;
                    Ok(topic_id)
                })?,
            };
            value.skip_tagged_fields()?;
            Ok(states)
        })?;
        Ok(states.unwrap_or_default())
    }

    /// Encodes the value. The topic names are written only because Apache Kafka reads them. Encoding cannot fail,
    /// because there are too few topics and partitions to overflow a length prefix.
    pub(crate) fn encode<'a>(&self, name_of: impl Fn(Uuid) -> &'a str) -> Bytes {
        const NO_TAGS: u8 = 0;
        let put_length = |out: &mut Vec<u8>, length| write_length(length, Prefix::Compact, out);
        let put_topic = |out: &mut Vec<u8>, topic_id: Uuid| {
            out.put_slice(topic_id.as_bytes());
            write_bytes(name_of(topic_id).as_bytes(), Prefix::Compact, out);
        };
        let mut out = Vec::from(VERSION.to_be_bytes());
        for topics in [&self.initializing, &self.initialized].map(by_topic) {
            put_length(&mut out, topics.len());
            for (topic_id, indexes) in topics {
                put_topic(&mut out, topic_id);
                put_length(&mut out, indexes.len());
                indexes.into_iter().for_each(|index| out.put_i32(index));
                out.put_u8(NO_TAGS);
            }
        }
        put_length(&mut out, self.deleting.len());
        for topic_id in &self.deleting {
            put_topic(&mut out, *topic_id);
            out.put_u8(NO_TAGS);
        }
        out.put_u8(NO_TAGS);
        out.into()
    }
}
