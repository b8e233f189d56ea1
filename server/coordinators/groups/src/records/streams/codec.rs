//! Encoding and decoding of the records of a Streams group.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::BufMut;
use highwater_wire::primitives::{Prefix, Reader, write_tagged_fields};

use super::topology::{put_pairs, put_topology, read_pair, read_topology};
use super::{
    AssignmentBasis, CurrentTasks, Endpoint, NO_EPOCH, Role, StreamThread, StreamsFields,
    TasksByRole,
};
use crate::ids::GroupId;
use crate::records::Part;
use crate::records::consumer::{
    ConsumerRecord, CurrentAssignment, GroupEpoch, MemberState, Subscription, TargetEpoch, VERSION,
    put_epoch, put_numbers, read_epoch, read_nullable_text, read_numbers, read_text, read_value,
};
use crate::records::fields::{
    RecordError, put_compact_length, put_compact_nullable_string, put_compact_string,
    put_first_tag, put_string, read_array, read_first_tag, read_string,
};
use crate::topology::{TaskId, by_subtopology};

const GROUP_KEY: i16 = 17;
const MEMBER_KEY: i16 = 19;
const TARGET_METADATA_KEY: i16 = 20;
const TARGET_KEY: i16 = 21;
const CURRENT_KEY: i16 = 22;
const TOPOLOGY_KEY: i16 = 23;

pub(in crate::records) fn put_key(
    out: &mut Vec<u8>,
    group: &str,
    record: &ConsumerRecord,
) -> Result<(), RecordError> {
    let (key_type, member) = match record {
        ConsumerRecord::Group(_) => (GROUP_KEY, None),
        ConsumerRecord::Member(member, _) => (MEMBER_KEY, Some(member)),
        ConsumerRecord::TargetMetadata(_) => (TARGET_METADATA_KEY, None),
        ConsumerRecord::Target(member, _) => (TARGET_KEY, Some(member)),
        ConsumerRecord::Current(member, _) => (CURRENT_KEY, Some(member)),
        ConsumerRecord::PartitionMetadata(_) => (TOPOLOGY_KEY, None),
        ConsumerRecord::Regex(..) => return Err(RecordError::UnknownVersion(VERSION)),
    };
    out.put_i16(key_type);
    put_string(out, group)?;
    member.map_or(Ok(()), |member| put_string(out, member))
}

/// Appends the record's value to `out`. Returns false for a tombstone, which has none.
pub(in crate::records) fn put_value(
    out: &mut Vec<u8>,
    record: &ConsumerRecord,
    fields: &StreamsFields,
) -> Result<bool, RecordError> {
    if record.is_tombstone() {
        return Ok(false);
    }
    out.put_i16(VERSION);
    match (record, fields) {
        (ConsumerRecord::Group(Some(group)), StreamsFields::Group(basis)) => {
            put_group(out, *group, basis)?;
        }
        (_, StreamsFields::Topology(topology)) => put_topology(out, topology)?,
        (ConsumerRecord::Member(_, Some(client)), StreamsFields::Member(thread)) => {
            put_member(out, client, thread)?;
        }
        (ConsumerRecord::TargetMetadata(Some(at)), _) => put_epoch(out, at.epoch, at.timestamp_ms)?,
        (_, StreamsFields::Target(tasks)) => {
            put_roles(out, tasks, None)?;
            put_first_tag(out, None)?;
        }
        (ConsumerRecord::Current(_, Some(current)), StreamsFields::Current(tasks)) => {
            put_current(out, current, tasks)?;
        }
        _ => return Err(RecordError::TooShort),
    }
    Ok(true)
}

/// Reads a record. `None` if it is not of a Streams group.
pub(crate) fn decode(
    key: &[u8],
    value: Option<&[u8]>,
) -> Result<Option<(GroupId, Part)>, RecordError> {
    /// The record of a value or of a tombstone.
    fn part<T>(
        read: Option<(T, StreamsFields)>,
        record: impl FnOnce(Option<T>) -> ConsumerRecord,
    ) -> Part {
        let (common, fields) = read.unzip();
        Part::streams(record(common), fields.unwrap_or(StreamsFields::Nothing))
    }
    let key = &mut Reader::new(key);
    let key_type = key.int16()?;
    if !matches!(key_type, GROUP_KEY | MEMBER_KEY..=TOPOLOGY_KEY) {
        return Ok(None);
    }
    let mut name = || read_string(key, false).map(Arc::from);
    let group = name()?;
    let part = match key_type {
        GROUP_KEY => part(read_value(value, read_group)?, ConsumerRecord::Group),
        TARGET_METADATA_KEY => part(
            read_value(value, read_target_epoch)?,
            ConsumerRecord::TargetMetadata,
        ),
        TOPOLOGY_KEY => match read_value(value, read_topology)? {
            Some(topology) => Part::topology(Arc::new(topology)),
            None => part(None, ConsumerRecord::PartitionMetadata),
        },
        _ => {
            let id = name()?;
            match key_type {
                MEMBER_KEY => part(read_value(value, read_member)?, |common| {
                    ConsumerRecord::Member(id, common)
                }),
                TARGET_KEY => part(read_value(value, read_target)?, |common| {
                    ConsumerRecord::Target(id, common.map(|()| Arc::default()))
                }),
                _ => part(read_value(value, read_current)?, |common| {
                    ConsumerRecord::Current(id, common)
                }),
            }
        }
    };
    Ok(Some((group, part)))
}

fn put_group(
    out: &mut Vec<u8>,
    group: GroupEpoch,
    basis: &AssignmentBasis,
) -> Result<(), RecordError> {
    out.put_i32(group.epoch);
    out.put_i64(group.metadata_hash);
    let epoch = |epoch: i32| (epoch != NO_EPOCH).then(|| epoch.to_be_bytes().to_vec());
    let mut settings = Vec::new();
    put_pairs(&mut settings, basis.settings.iter())?;
    let [stored, refused] = basis.description_epochs;
    let [validated, stored, refused] = [basis.validated_topology_epoch, stored, refused].map(epoch);
    let tagged = [
        (0, validated.as_deref()),
        (1, (!basis.settings.is_empty()).then_some(&settings[..])),
        (2, stored.as_deref()),
        (3, refused.as_deref()),
    ];
    write_tagged_fields(&tagged, out);
    Ok(())
}

fn read_group(value: &mut Reader<'_>) -> Result<(GroupEpoch, StreamsFields), RecordError> {
    let group = GroupEpoch {
        epoch: value.int32()?,
        metadata_hash: value.int64()?,
    };
    let mut basis = AssignmentBasis::default();
    value.tagged_fields::<RecordError>(|tag, mut field| {
        match tag {
            0 => basis.validated_topology_epoch = field.int32()?,
            1 => {
                let count = field.length(Prefix::of_array(true))?.unwrap_or(0);
                let pairs = (0..count).map(|_| read_pair(&mut field));
                basis.settings = pairs.collect::<Result<_, _>>()?;
            }
            2 => basis.description_epochs[0] = field.int32()?,
            3 => basis.description_epochs[1] = field.int32()?,
            _ => {}
        }
        Ok(())
    })?;
    Ok((group, StreamsFields::Group(Arc::new(basis))))
}

fn read_target_epoch(value: &mut Reader<'_>) -> Result<(TargetEpoch, StreamsFields), RecordError> {
    let (epoch, timestamp_ms) = read_epoch(value)?;
    let target = TargetEpoch {
        epoch,
        timestamp_ms,
    };
    Ok((target, StreamsFields::Nothing))
}

fn put_member(
    out: &mut Vec<u8>,
    client: &Subscription,
    thread: &StreamThread,
) -> Result<(), RecordError> {
    put_compact_nullable_string(out, client.instance_id.as_deref())?;
    put_compact_nullable_string(out, client.rack_id.as_deref())?;
    put_compact_string(out, &client.client_id)?;
    put_compact_string(out, &client.client_host)?;
    out.put_i32(client.rebalance_timeout_ms);
    out.put_i32(thread.topology_epoch);
    put_compact_string(out, &thread.process_id)?;
    match &thread.endpoint {
        None => out.put_i8(-1),
        Some(endpoint) => {
            out.put_i8(1);
            put_compact_string(out, &endpoint.host)?;
            out.put_u16(endpoint.port);
            put_first_tag(out, None)?;
        }
    }
    put_pairs(out, thread.tags.iter())?;
    put_first_tag(out, None)
}

fn read_member(value: &mut Reader<'_>) -> Result<(Arc<Subscription>, StreamsFields), RecordError> {
    let client = Subscription {
        instance_id: read_nullable_text(value)?,
        rack_id: read_nullable_text(value)?,
        client_id: read_text(value)?,
        client_host: read_text(value)?,
        rebalance_timeout_ms: value.int32()?,
        ..Subscription::default()
    };
    let thread = StreamThread {
        topology_epoch: value.int32()?,
        process_id: read_text(value)?,
        endpoint: read_endpoint(value)?,
        tags: read_array(value, true, read_pair)?,
    };
    value.skip_tagged_fields()?;
    Ok((Arc::new(client), StreamsFields::Member(Arc::new(thread))))
}

fn read_endpoint(value: &mut Reader<'_>) -> Result<Option<Endpoint>, RecordError> {
    if i8::from_be_bytes(value.array()?) < 0 {
        return Ok(None);
    }
    let (host, port) = (read_text(value)?, u16::from_be_bytes(value.array()?));
    value.skip_tagged_fields()?;
    Ok(Some(Endpoint { host, port }))
}

fn put_roles(
    out: &mut Vec<u8>,
    tasks: &TasksByRole,
    active_since: Option<&BTreeMap<TaskId, i32>>,
) -> Result<(), RecordError> {
    for role in Role::ALL {
        let subtopologies = by_subtopology(tasks.of(role));
        put_compact_length(out, subtopologies.len())?;
        for (id, partitions) in subtopologies {
            put_compact_string(out, &id)?;
            put_numbers(out, &partitions)?;
            let Some(since) = active_since.filter(|_| role == Role::Active) else {
                put_first_tag(out, None)?;
                continue;
            };
            let epoch = |partition| since.get(&(id.clone(), partition)).copied().unwrap_or(0);
            let mut field = Vec::new();
            put_numbers(
                &mut field,
                &Vec::from_iter(partitions.into_iter().map(epoch)),
            )?;
            put_first_tag(out, Some(&field))?;
        }
    }
    Ok(())
}

/// Reads the tasks of each role, and passes each active task with its assignment epoch to `on_active`. Apache Kafka
/// wrote no such epochs before 4.2.
fn read_roles(
    value: &mut Reader<'_>,
    mut on_active: impl FnMut(&TaskId, Option<i32>),
) -> Result<TasksByRole, RecordError> {
    let mut tasks = TasksByRole::default();
    for role in Role::ALL {
        let subtopologies: Vec<_> = read_array(value, true, |value| {
            let (id, partitions) = (read_text(value)?, read_numbers(value)?);
            let epochs = read_first_tag(value, read_numbers)?;
            let epochs = epochs.filter(|epochs| epochs.len() == partitions.len());
            Ok((id, partitions, epochs.unwrap_or_default()))
        })?;
        for (id, partitions, epochs) in subtopologies {
            for (place, partition) in partitions.into_iter().enumerate() {
                let task = (id.clone(), partition);
                if role == Role::Active {
                    on_active(&task, epochs.get(place).copied());
                }
                tasks.of_mut(role).insert(task);
            }
        }
    }
    Ok(tasks)
}

fn read_target(value: &mut Reader<'_>) -> Result<((), StreamsFields), RecordError> {
    let tasks = read_roles(value, |_, _| {})?;
    value.skip_tagged_fields()?;
    Ok(((), StreamsFields::Target(Arc::new(tasks))))
}

fn put_current(
    out: &mut Vec<u8>,
    current: &CurrentAssignment,
    tasks: &CurrentTasks,
) -> Result<(), RecordError> {
    out.put_i32(current.epoch);
    out.put_i32(current.previous_epoch);
    out.put_i8(match current.state {
        MemberState::Stable => 1,
        MemberState::UnrevokedPartitions => 2,
        MemberState::UnreleasedPartitions => 3,
        MemberState::Unknown(state) => state,
    });
    put_roles(out, &tasks.assigned, Some(&tasks.active_since))?;
    put_roles(out, &tasks.pending_revocation, Some(&tasks.active_since))?;
    put_first_tag(out, None)
}

fn read_current(
    value: &mut Reader<'_>,
) -> Result<(Arc<CurrentAssignment>, StreamsFields), RecordError> {
    let current = CurrentAssignment {
        epoch: value.int32()?,
        previous_epoch: value.int32()?,
        state: match i8::from_be_bytes(value.array()?) {
            1 => MemberState::Stable,
            2 => MemberState::UnrevokedPartitions,
            3 => MemberState::UnreleasedPartitions,
            state => MemberState::Unknown(state),
        },
        assigned: BTreeMap::new(),
        pending_revocation: BTreeMap::new(),
    };
    let mut active_since = BTreeMap::new();
    let mut on_active = |task: &TaskId, epoch: Option<i32>| {
        active_since.insert(task.clone(), epoch.unwrap_or(current.epoch.max(0)));
    };
    let tasks = CurrentTasks {
        assigned: read_roles(value, &mut on_active)?,
        pending_revocation: read_roles(value, &mut on_active)?,
        active_since,
    };
    value.skip_tagged_fields()?;
    Ok((Arc::new(current), StreamsFields::Current(Arc::new(tasks))))
}
