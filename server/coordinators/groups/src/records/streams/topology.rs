//! Encoding and decoding of a topology.

use std::sync::Arc;

use bytes::BufMut;
use highwater_wire::primitives::Reader;

use crate::records::consumer::read_text;
use crate::records::fields::{
    RecordError, put_compact_length, put_compact_string, put_first_tag, read_array,
};
use crate::topology::{CopartitionGroup, Subtopology, TopicInfo, Topology};

type Written = Result<(), RecordError>;

pub(super) fn put_topology(out: &mut Vec<u8>, topology: &Topology) -> Written {
    out.put_i32(topology.epoch);
    put_array(out, &topology.subtopologies, put_subtopology)?;
    put_first_tag(out, None)
}

pub(super) fn read_topology(value: &mut Reader<'_>) -> Result<Topology, RecordError> {
    let topology = Topology {
        epoch: value.int32()?,
        subtopologies: read_array(value, true, read_subtopology)?,
    };
    value.skip_tagged_fields()?;
    Ok(topology)
}

fn put_subtopology(out: &mut Vec<u8>, part: &Subtopology) -> Written {
    let put_name = |out: &mut Vec<u8>, name: &Arc<str>| put_compact_string(out, name);
    put_compact_string(out, &part.id)?;
    put_array(out, &part.source_topics, put_name)?;
    put_array(out, &part.source_topic_regex, put_name)?;
    put_array(out, &part.state_changelog_topics, put_topic)?;
    put_array(out, &part.repartition_sink_topics, put_name)?;
    put_array(out, &part.repartition_source_topics, put_topic)?;
    put_array(out, &part.copartition_groups, put_copartition_group)?;
    put_first_tag(out, None)
}

fn read_subtopology(value: &mut Reader<'_>) -> Result<Subtopology, RecordError> {
    let part = Subtopology {
        id: read_text(value)?,
        source_topics: read_array(value, true, read_text)?,
        source_topic_regex: read_array(value, true, read_text)?,
        state_changelog_topics: read_array(value, true, read_topic)?,
        repartition_sink_topics: read_array(value, true, read_text)?,
        repartition_source_topics: read_array(value, true, read_topic)?,
        copartition_groups: read_array(value, true, read_copartition_group)?,
    };
    value.skip_tagged_fields()?;
    Ok(part)
}

fn put_topic(out: &mut Vec<u8>, topic: &TopicInfo) -> Written {
    put_compact_string(out, &topic.name)?;
    out.put_i32(topic.partitions);
    out.put_i16(topic.replication_factor);
    let settings = topic.topic_configs.iter();
    put_pairs(out, settings.map(|(key, value)| (key, value)))?;
    put_first_tag(out, None)
}

fn read_topic(value: &mut Reader<'_>) -> Result<TopicInfo, RecordError> {
    let topic = TopicInfo {
        name: read_text(value)?,
        partitions: value.int32()?,
        replication_factor: value.int16()?,
        topic_configs: read_array(value, true, read_pair)?,
    };
    value.skip_tagged_fields()?;
    Ok(topic)
}

fn put_copartition_group(out: &mut Vec<u8>, group: &CopartitionGroup) -> Written {
    for indexes in [
        &group.source_topics,
        &group.source_topic_regex,
        &group.repartition_source_topics,
    ] {
        put_compact_length(out, indexes.len())?;
        indexes.iter().for_each(|index| out.put_i16(*index));
    }
    put_first_tag(out, None)
}

fn read_copartition_group(value: &mut Reader<'_>) -> Result<CopartitionGroup, RecordError> {
    let mut indexes = || read_array(value, true, |value| Ok(value.int16()?));
    let group = CopartitionGroup {
        source_topics: indexes()?,
        source_topic_regex: indexes()?,
        repartition_source_topics: indexes()?,
    };
    value.skip_tagged_fields()?;
    Ok(group)
}

/// An array of keys with their values.
pub(super) fn put_pairs<'a>(
    out: &mut Vec<u8>,
    mut pairs: impl ExactSizeIterator<Item = (&'a Arc<str>, &'a Arc<str>)>,
) -> Written {
    put_compact_length(out, pairs.len())?;
    pairs.try_for_each(|(key, value)| {
        put_compact_string(out, key)?;
        put_compact_string(out, value)?;
        put_first_tag(out, None)
    })
}

pub(super) fn read_pair(value: &mut Reader<'_>) -> Result<(Arc<str>, Arc<str>), RecordError> {
    let pair = (read_text(value)?, read_text(value)?);
    value.skip_tagged_fields()?;
    Ok(pair)
}

fn put_array<T>(
    out: &mut Vec<u8>,
    items: &[T],
    put: impl Fn(&mut Vec<u8>, &T) -> Written,
) -> Written {
    put_compact_length(out, items.len())?;
    items.iter().try_for_each(|item| put(out, item))
}
