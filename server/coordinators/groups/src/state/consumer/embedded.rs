//! The subscriptions and assignments that consumers put into JoinGroup and SyncGroup (`ConsumerProtocol`).
//!
//! Later versions only add fields at the end, so an unknown version is read as the newest known version.

use std::sync::Arc;

use bytes::{BufMut, Bytes};
use highwater_replication::cluster::ClusterImage;
use highwater_wire::primitives::{Prefix, Reader, write_length, write_null};

use super::describe::named;
use crate::ids::{Partitions, TopicIdPartition};
use crate::records::RecordError;
use crate::records::consumer::TopicNames;
use crate::records::fields::{put_string, read_array, read_nullable_string, read_string};

const LAST_VERSION: i16 = 3;

/// The subscription that a classic consumer sends in JoinGroup.
pub(in crate::state) struct ClassicSubscription {
    pub(super) topics: TopicNames,
    /// The partitions that the consumer owns, in topics that exist. With an eager assignor, it revokes all before
    /// joining.
    pub(in crate::state) owned: Partitions,
    /// The generation in which the consumer got `owned`, or -1 if it sent none.
    pub(super) generation: i32,
    pub(super) rack_id: Option<Arc<str>>,
}

/// What a classic consumer was assigned.
#[derive(Default)]
pub(in crate::state) struct ClassicAssignment {
    /// The assigned partitions, in topics that exist.
    pub(in crate::state) partitions: Partitions,
    pub(super) has_user_data: bool,
}

fn read_version(reader: &mut Reader<'_>) -> Result<i16, RecordError> {
    match reader.int16()? {
        version @ ..0 => Err(RecordError::UnknownVersion(version)),
        version => Ok(version.min(LAST_VERSION)),
    }
}

fn read_topics(reader: &mut Reader<'_>) -> Result<TopicNames, RecordError> {
    read_array(reader, false, |reader| {
        read_string(reader, false).map(Arc::from)
    })
}

fn read_partitions(
    reader: &mut Reader<'_>,
    image: &ClusterImage,
) -> Result<Partitions, RecordError> {
    let topics: Vec<_> = read_array(reader, false, |reader| {
        let topic = image.topic(&read_string(reader, false)?);
        let indexes: Vec<_> = read_array(reader, false, |reader| Ok(reader.int32()?))?;
        let indexes = indexes.into_iter();
        Ok(indexes.filter_map(move |index| Some((topic?.id.0, index))))
    })?;
    Ok(topics.into_iter().flatten().collect())
}

/// Decodes only the topic names of a subscription, and ignores the fields after them.
pub(in crate::state) fn subscribed_topics(metadata: &[u8]) -> Result<TopicNames, RecordError> {
    let reader = &mut Reader::new(metadata);
    read_version(reader)?;
    read_topics(reader)
}

impl ClassicSubscription {
    pub(in crate::state) fn read(
        metadata: &[u8],
        image: &ClusterImage,
    ) -> Result<Self, RecordError> {
        let reader = &mut Reader::new(metadata);
        let version = read_version(reader)?;
        let mut subscription = ClassicSubscription {
            topics: read_topics(reader)?,
            owned: Partitions::new(),
            generation: -1,
            rack_id: None,
        };
        let _user_data = reader.nullable_bytes(Prefix::Int32)?;
        if version >= 1 {
            subscription.owned = read_partitions(reader, image)?;
        }
        if version >= 2 {
            subscription.generation = reader.int32()?;
        }
        if version >= 3 {
            let rack_id = read_nullable_string(reader, false)?;
            subscription.rack_id = rack_id.filter(|id| !id.is_empty()).map(Arc::from);
        }
        Ok(subscription)
    }
}

impl ClassicAssignment {
    /// Decodes an assignment of the classic consumer protocol. An empty one has no partitions.
    pub(in crate::state) fn read(
        assignment: &[u8],
        image: &ClusterImage,
    ) -> Result<Self, RecordError> {
        if assignment.is_empty() {
            return Ok(ClassicAssignment::default());
        }
        let reader = &mut Reader::new(assignment);
        read_version(reader)?;
        let partitions = read_partitions(reader, image)?;
        let user_data = reader.nullable_bytes(Prefix::Int32)?;
        Ok(ClassicAssignment {
            partitions,
            has_user_data: user_data.is_some_and(|data| !data.is_empty()),
        })
    }
}

/// Encodes an assignment in the version of the member's subscription, without topics that no longer exist.
pub(in crate::state) fn encode_assignment<'a>(
    partitions: impl Iterator<Item = &'a TopicIdPartition>,
    subscription: &[u8],
    image: &ClusterImage,
) -> Result<Bytes, RecordError> {
    let topics = named(partitions, image);
    let mut out = Vec::new();
    out.put_i16(read_version(&mut Reader::new(subscription))?);
    write_length(topics.len(), Prefix::Int32, &mut out);
    for topic in topics {
        put_string(&mut out, &topic.topic)?;
        write_length(topic.partitions.len(), Prefix::Int32, &mut out);
        for index in topic.partitions {
            out.put_i32(index);
        }
    }
    // No user data.
    write_null(Prefix::Int32, &mut out);
    Ok(out.into())
}
