//! The fetch response on the wire, with the record bytes spliced in instead of copied.
//!
//! kafka-protocol encodes everything but the records, which go to the socket as the slices of the
//! log's map that the read returned, and the partitions that have only offsets to report. The result
//! is byte for byte what kafka-protocol alone would write (the tests say so).

use anyhow::Result;
use bytes::{BufMut, Bytes};
use highwater_wire::primitives::{Prefix, write_length};
use highwater_wire::reply::ResponseWriter;
use kafka_protocol::messages::FetchResponse;
use kafka_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use kafka_protocol::protocol::Encodable;

use super::RACK_ID_FROM;
use super::at_end::PartitionAtEnd;

/// The first version with log start offsets.
pub(super) const LOG_START_OFFSET_FROM: i16 = 5;
/// First version with flexible encoding.
pub(super) const FLEXIBLE_FROM: i16 = 12;
/// Enough for the fields of a topic or a partition, so that encoding them allocates once.
const USUAL_FRAME_BYTES: usize = 96;

/// Partitions without records or errors, and their place in a response that lacks them.
pub(super) struct Inserted<'a> {
    /// The position of their topic in the response.
    pub topic: usize,
    /// The position in that topic of the partition that follows them.
    pub before: usize,
    pub partitions: &'a [PartitionAtEnd],
    /// Whether their aborted transactions are an empty list, and not null.
    pub lists_aborted: bool,
}

/// Encodes `response` into `writer`, which gets the records by reference, so that they are not copied. `inserted` must
/// be in the order of the response.
///
/// # Errors
/// When a field is set that the version does not have, or the message would be too large.
pub(super) fn encode_spliced(
    mut response: FetchResponse,
    mut inserted: &[Inserted<'_>],
    version: i16,
    writer: &mut ResponseWriter,
) -> Result<()> {
    let mut splicer = Splicer { version, writer };
    let topics = std::mem::take(&mut response.responses);
    let mut frame = Vec::with_capacity(USUAL_FRAME_BYTES);
    response.encode(&mut frame, version)?;
    // What follows the empty array of topics: the tagged fields, from v12 on.
    let array_bytes = if version >= FLEXIBLE_FROM { 1 } else { 4 };
    let array_position = fixed_prefix_bytes(version);
    splicer.put(&frame[..array_position]);
    splicer.count(topics.len())?;
    for (position, topic) in topics.into_iter().enumerate() {
        let own;
        (own, inserted) = inserted.split_at(inserted.partition_point(|at| at.topic == position));
        splicer.topic(topic, own)?;
    }
    splicer.put(&frame[array_position + array_bytes..]);
    Ok(())
}

/// The bytes of the response before its array of topics: the throttle time and, from v7 on, the error code and session
/// id.
fn fixed_prefix_bytes(version: i16) -> usize {
    if version >= 7 { 4 + 2 + 4 } else { 4 }
}

/// Writes the parts of a response. Each is encoded with its array or records empty, and then split where they belong.
struct Splicer<'a> {
    version: i16,
    writer: &'a mut ResponseWriter,
}

impl Splicer<'_> {
    /// Whether this Fetch version uses Kafka's flexible encoding, with compact lengths and tagged fields.
    fn flexible(&self) -> bool {
        self.version >= FLEXIBLE_FROM
    }

    /// Copies already encoded `bytes` to the end of the response.
    fn put(&mut self, bytes: &[u8]) {
        self.writer.buffer().extend_from_slice(bytes);
    }

    /// Writes `topic` with its partitions, and those that are `inserted` between them.
    fn topic(
        &mut self,
        mut topic: FetchableTopicResponse,
        inserted: &[Inserted<'_>],
    ) -> Result<()> {
        let partitions = std::mem::take(&mut topic.partitions);
        let mut frame = Vec::with_capacity(USUAL_FRAME_BYTES);
        topic.encode(&mut frame, self.version)?;
        // The frame ends with the empty array and, if flexible, the tagged fields of the topic.
        let (array, tail) = if self.flexible() {
            (1, tagged_bytes(&topic)?)
        } else {
            (4, 0)
        };
        let array_position = frame.len() - array - tail;
        self.put(&frame[..array_position]);
        let more: usize = inserted.iter().map(|each| each.partitions.len()).sum();
        self.count(partitions.len() + more)?;
        let mut inserted = inserted.iter().peekable();
        for (position, partition) in partitions.into_iter().enumerate() {
            while let Some(next) = inserted.next_if(|next| next.before == position) {
                self.offsets_only(next);
            }
            self.partition(partition)?;
        }
        inserted.for_each(|rest| self.offsets_only(rest));
        self.put(&frame[array_position + array..]);
        Ok(())
    }

    /// Writes `partition`, passing its records to the writer by reference.
    fn partition(&mut self, mut partition: PartitionData) -> Result<()> {
        let records = partition.records.take().unwrap_or_default();
        partition.records = Some(Bytes::new());
        if records.is_empty() {
            return partition.encode(self.writer.buffer(), self.version);
        }
        let mut frame = Vec::with_capacity(USUAL_FRAME_BYTES);
        partition.encode(&mut frame, self.version)?;
        let (length, tail) = if self.flexible() {
            (1, partition_tagged_bytes(&partition, self.version)?)
        } else {
            (4, 0)
        };
        let length_position = frame.len() - length - tail;
        self.put(&frame[..length_position]);
        self.count(records.len())?;
        self.writer.splice(records);
        self.put(&frame[length_position + length..]);
        Ok(())
    }

    /// Writes partitions that have no error, no records and no tagged fields.
    fn offsets_only(&mut self, inserted: &Inserted<'_>) {
        const MAX_BYTES_EACH: usize = 42;
        let (version, is_flexible) = (self.version, self.flexible());
        let (buffer, prefix) = (self.writer.buffer(), Prefix::of_array(is_flexible));
        buffer.reserve(inserted.partitions.len() * MAX_BYTES_EACH);
        for PartitionAtEnd { index, offsets } in inserted.partitions {
            buffer.put_i32(*index);
            buffer.put_i16(0);
            buffer.put_i64(offsets.high_watermark);
            buffer.put_i64(offsets.last_stable_offset);
            if version >= LOG_START_OFFSET_FROM {
                buffer.put_i64(offsets.log_start_offset);
            }
            if inserted.lists_aborted {
                write_length(0, prefix, buffer);
            } else {
                buffer.put_slice(prefix.null());
            }
            if version >= RACK_ID_FROM {
                // No preferred read replica.
                buffer.put_i32(-1);
            }
            write_length(0, prefix, buffer);
            if is_flexible {
                buffer.put_u8(0);
            }
        }
    }

    /// Writes the length of an array or of the records.
    fn count(&mut self, count: usize) -> Result<()> {
        let prefix = Prefix::of_array(self.flexible());
        anyhow::ensure!(prefix.holds(count), "fetch response too large");
        write_length(count, prefix, self.writer.buffer());
        Ok(())
    }
}

/// How many bytes the tagged fields of a topic take.
fn tagged_bytes(topic: &FetchableTopicResponse) -> Result<usize> {
    anyhow::ensure!(
        topic.unknown_tagged_fields.is_empty(),
        "unknown tagged fields in a response"
    );
    Ok(1)
}

/// How many bytes the tagged fields of `partition` take, their count included. It is found by comparing the encoded
/// size with and without them.
fn partition_tagged_bytes(partition: &PartitionData, version: i16) -> Result<usize> {
    let mut plain = partition.clone();
    plain.diverging_epoch = Default::default();
    plain.current_leader = Default::default();
    plain.snapshot_id = Default::default();
    plain.unknown_tagged_fields.clear();
    Ok(1 + partition.compute_size(version)? - plain.compute_size(version)?)
}

#[cfg(test)]
mod tests {
    use highwater_replication::runtime::partition::ReportedOffsets;
    use kafka_protocol::messages::fetch_response::{
        AbortedTransaction, EpochEndOffset, NodeEndpoint,
    };
    use kafka_protocol::messages::{BrokerId, ProducerId, TopicName};
    use kafka_protocol::protocol::StrBytes;
    use uuid::Uuid;

    use super::*;

    fn partition(index: i32, records: Option<usize>) -> PartitionData {
        PartitionData::default()
            .with_partition_index(index)
            .with_high_watermark(7)
            .with_last_stable_offset(6)
            .with_aborted_transactions(Some(vec![
                AbortedTransaction::default()
                    .with_producer_id(ProducerId(9))
                    .with_first_offset(3),
            ]))
            .with_records(Some(
                records.map_or_else(Bytes::new, |n| Bytes::from(vec![0xab; n])),
            ))
    }

    fn response(version: i16) -> FetchResponse {
        let mut diverging = partition(3, Some(5000));
        let mut leader_moved = partition(4, None);
        if version >= 12 {
            diverging.diverging_epoch = EpochEndOffset::default().with_epoch(4).with_end_offset(9);
            leader_moved.current_leader.leader_id = BrokerId(2);
        }
        if version >= 5 {
            leader_moved.log_start_offset = 2;
        }
        let topic = |name: &str, partitions| {
            let topic = FetchableTopicResponse::default().with_partitions(partitions);
            if version >= 13 {
                topic.with_topic_id(Uuid::from_u128(77))
            } else {
                topic.with_topic(TopicName(StrBytes::from_string(name.to_owned())))
            }
        };
        let mut response = FetchResponse::default()
            .with_throttle_time_ms(3)
            .with_responses(vec![
                topic(
                    "one",
                    vec![
                        partition(0, Some(10)),
                        partition(1, Some(200_000)),
                        diverging,
                    ],
                ),
                topic("none", vec![]),
                topic(
                    "two",
                    vec![
                        leader_moved,
                        partition(5, Some(1023)),
                        partition(6, Some(1024)),
                    ],
                ),
            ]);
        if version >= 7 {
            response.session_id = 11;
        }
        if version >= 16 {
            response.node_endpoints = vec![NodeEndpoint::default().with_port(9092)];
        }
        response
    }

    #[test]
    fn the_spliced_bytes_are_those_of_kafka_protocol_at_every_version() {
        for version in 4..=18 {
            let response = response(version);
            let mut expected = Vec::new();
            response.encode(&mut expected, version).unwrap();
            let mut writer = ResponseWriter::new(1, 0, 64);
            encode_spliced(response, &[], version, &mut writer).unwrap();
            assert_eq!(writer.finish().to_vec()[8..], expected, "version {version}");
        }
    }

    #[test]
    fn inserted_partitions_have_the_places_and_the_bytes_of_ordinary_ones() {
        let partitions = [20, 21].map(|index| PartitionAtEnd {
            index,
            offsets: ReportedOffsets {
                log_start_offset: 1,
                last_stable_offset: 2,
                high_watermark: i64::from(index) << 32,
            },
        });
        for (version, lists_aborted) in (4..=18).flat_map(|v| [(v, false), (v, true)]) {
            let places = [(0, 0), (0, 2), (0, 3), (1, 0), (2, 1)];
            let inserted = places.map(|(topic, before)| Inserted {
                topic,
                before,
                partitions: &partitions,
                lists_aborted,
            });
            let ordinary = partitions.map(|PartitionAtEnd { index, offsets }| {
                PartitionData::default()
                    .with_partition_index(index)
                    .with_high_watermark(offsets.high_watermark)
                    .with_last_stable_offset(offsets.last_stable_offset)
                    .with_log_start_offset(offsets.log_start_offset)
                    .with_aborted_transactions(lists_aborted.then(Vec::new))
            });
            let (mut whole, mut expected) = (response(version), Vec::new());
            for (topic, before) in places.into_iter().rev() {
                (whole.responses[topic].partitions).splice(before..before, ordinary.clone());
            }
            whole.encode(&mut expected, version).unwrap();
            let mut writer = ResponseWriter::new(1, 0, 64);
            encode_spliced(response(version), &inserted, version, &mut writer).unwrap();
            assert_eq!(writer.finish().to_vec()[8..], expected, "version {version}");
        }
    }

    #[test]
    fn large_records_are_not_copied() {
        let records = Bytes::from(vec![1; 100_000]);
        let response = FetchResponse::default().with_responses(vec![
            FetchableTopicResponse::default().with_partitions(vec![
                PartitionData::default().with_records(Some(records.clone())),
            ]),
        ]);
        let mut writer = ResponseWriter::new(1, 0, 64);
        encode_spliced(response, &[], 12, &mut writer).unwrap();
        assert!(
            writer
                .finish()
                .into_pieces()
                .any(|piece| piece.as_ptr() == records.as_ptr())
        );
    }
}
