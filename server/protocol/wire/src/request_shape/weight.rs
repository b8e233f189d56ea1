//! The weight of a request: an estimate, from above, of the memory that its decoded form and its response take.
//!
//! An element of two bytes on the wire becomes a struct in the request, a larger one in the response, and often a text
//! that says what is wrong with it. Such a text, a key or a record also repeats the names around the element.

use highwater_types::primitives::{Prefix, Reader};
use kafka_protocol::messages::ApiKey;

use super::check::Check;
use crate::messages::StreamsGroupHeartbeatRequest;
use crate::schema::{Api, Field, Kind, walk_struct};

/// The weight of a request without any content. Like the next three, in bytes.
const BASE: usize = 512;
/// The weight of an element of an outermost array: a topic, a group.
const OUTER_ELEMENT: usize = 1024;
/// The weight of an element within another, such as a partition, and of a tagged field.
const INNER_ELEMENT: usize = 512;
/// The weight of each field of an element that the response says nothing about.
const UNANSWERED_FIELD: usize = 96;
/// The most copies that a handler makes of a name.
const TEXT_COPIES: usize = 4;
/// An invalid byte of a text becomes three, in a rewrite and again in the rewritten request.
const INVALID_TEXT_GROWTH: usize = 6;

/// The APIs in which a member lists all that it has.
const HEARTBEATS: [i16; 3] = [
    ApiKey::ConsumerGroupHeartbeat as i16,
    ApiKey::ShareGroupHeartbeat as i16,
    <StreamsGroupHeartbeatRequest as kafka_protocol::protocol::Request>::KEY,
];

/// Where a walk is among the arrays of a request.
#[derive(Clone, Copy)]
pub(super) struct Level {
    /// The weight of an element of an array that begins here.
    element: usize,
    /// Bytes of the texts before this place, in its struct and in those around it.
    names: usize,
}

/// Adds up what a walk passes.
pub(super) struct Scale {
    total: usize,
    limit: usize,
    level: Level,
    /// Records are written from where they are; other bytes are copied.
    copies_binaries: bool,
    /// Whether the response may have an entry for each element.
    answers_elements: bool,
}

impl Scale {
    fn new(api_key: i16, limit: usize) -> Self {
        let api = ApiKey::try_from(api_key);
        let element = match api {
            // Their responses have every setting of each element.
            Ok(ApiKey::CreateTopics) => 6 * OUTER_ELEMENT,
            Ok(ApiKey::DescribeConfigs) => 3 * OUTER_ELEMENT,
            _ => OUTER_ELEMENT,
        };
        Scale {
            total: BASE,
            limit,
            level: Level { element, names: 0 },
            copies_binaries: api != Ok(ApiKey::Produce),
            answers_elements: !HEARTBEATS.contains(&api_key),
        }
    }

    pub(super) fn is_above_limit(&self) -> bool {
        self.total > self.limit
    }

    fn add(&mut self, count: usize, each: usize) {
        self.total = self.total.saturating_add(count.saturating_mul(each));
    }

    pub(super) fn text(&mut self, bytes: usize, is_valid: bool) {
        let bytes = bytes * if is_valid { 1 } else { INVALID_TEXT_GROWTH };
        self.add(TEXT_COPIES, bytes);
        self.level.names += bytes;
    }

    pub(super) fn binary(&mut self, bytes: usize) {
        self.add(2 * usize::from(self.copies_binaries), bytes);
    }

    pub(super) fn tagged_field(&mut self) {
        self.add(1, INNER_ELEMENT);
    }

    pub(super) fn elements(&mut self, count: usize, array: &Field) {
        let each = match array.kind {
            _ if self.answers_elements => self.level.element + self.level.names,
            Kind::Struct => array.fields.len() * UNANSWERED_FIELD,
            _ => UNANSWERED_FIELD,
        };
        self.add(count, each);
    }

    /// Goes into an array and returns the level around it.
    pub(super) fn enter(&mut self) -> Level {
        let outer = self.level;
        self.level.element = INNER_ELEMENT;
        outer
    }

    pub(super) fn next_element(&mut self, outer: Level) {
        self.level.names = outer.names;
    }

    pub(super) fn leave(&mut self, outer: Level) {
        self.level = outer;
    }
}

/// The weight in bytes of the request in `frame`, which begins with its header. Weighing allocates nothing.
///
/// A malformed request weighs as much as what precedes the fault, since decoding ends there too. Once the weight is
/// above `limit`, the rest of the request is not read.
pub fn weight(frame: &[u8], limit: usize) -> usize {
    let reader = &mut Reader::new(frame);
    let Some((api, version)) = read_header_up_to_tags(reader) else {
        return BASE;
    };
    let scale = Scale::new(api.key(), limit);
    let mut check = Check::new(frame, api.encoding(version), Some(scale));
    if walk_struct(&mut check, &[], reader).is_ok() {
        // The header has a limit of elements of its own.
        check.elements = 0;
        let _ = walk_struct(&mut check, api.request(), reader);
    }
    check.scale.map_or(BASE, |scale| scale.total)
}

fn read_header_up_to_tags(reader: &mut Reader<'_>) -> Option<(Api, i16)> {
    let (api, version) = (Api::of(reader.int16().ok()?)?, reader.int16().ok()?);
    let _correlation_id = reader.int32().ok()?;
    let _client_id = reader.nullable_bytes(Prefix::Int16).ok()?;
    Some((api, version))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
    use kafka_protocol::messages::describe_producers_request::TopicRequest;
    use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
    use kafka_protocol::messages::{
        ConsumerGroupHeartbeatRequest, DescribeGroupsRequest, DescribeProducersRequest, GroupId,
        ProduceRequest, RequestHeader, TopicName,
    };
    use kafka_protocol::protocol::{Encodable, Request};

    use super::*;

    fn weight_of<R: Request>(request: &R, version: i16) -> usize {
        weight_within(request, version, usize::MAX)
    }

    fn weight_within<R: Request>(request: &R, version: i16, limit: usize) -> usize {
        let header = RequestHeader::default()
            .with_request_api_key(R::KEY)
            .with_request_api_version(version)
            .with_client_id(Some("client".into()));
        let mut frame = Vec::new();
        let header_version = R::header_version(version);
        header.encode(&mut frame, header_version).unwrap();
        request.encode(&mut frame, version).unwrap();
        weight(&frame, limit) - BASE
    }

    #[test]
    fn elements_weigh_however_short_they_are() {
        let request = DescribeGroupsRequest::default().with_groups(vec![Default::default(); 1000]);
        for version in [0, 5] {
            assert_eq!(weight_of(&request, version), 1000 * OUTER_ELEMENT);
        }
    }

    #[test]
    fn a_name_weighs_again_for_each_element_below_it_and_for_no_other() {
        let topic = |name: String| {
            TopicRequest::default()
                .with_name(TopicName(name.into()))
                .with_partition_indexes(vec![0; 100])
        };
        let topics = vec![topic("x".repeat(30_000)), topic(String::new())];
        assert_eq!(
            weight_of(&DescribeProducersRequest::default().with_topics(topics), 0),
            2 * (OUTER_ELEMENT + 100 * INNER_ELEMENT) + (TEXT_COPIES + 100) * 30_000
        );
    }

    #[test]
    fn the_names_of_a_list_that_is_too_long_are_not_read() {
        let groups = vec![GroupId("name".into()); 1000];
        let request = DescribeGroupsRequest::default().with_groups(groups);
        assert_eq!(weight_within(&request, 0, 1000), 1000 * OUTER_ELEMENT);
    }

    #[test]
    fn what_a_member_owns_weighs_little_whatever_its_names_are() {
        let owned = TopicPartitions::default().with_partitions(vec![0; 1000]);
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(GroupId("g".repeat(1000).into()))
            .with_topic_partitions(Some(vec![owned]));
        assert_eq!(
            weight_of(&request, 1),
            TEXT_COPIES * 1000 + (2 + 1000) * UNANSWERED_FIELD
        );
    }

    #[test]
    fn records_weigh_nothing() {
        let records = Some(Bytes::from(vec![0; 100_000]));
        let data = vec![PartitionProduceData::default().with_records(records)];
        let topics = vec![TopicProduceData::default().with_partition_data(data)];
        let request = ProduceRequest::default().with_topic_data(topics);
        assert_eq!(weight_of(&request, 9), OUTER_ELEMENT + INNER_ELEMENT);
    }
}
