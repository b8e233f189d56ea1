use bytes::Bytes;
use kafka_protocol::messages as known;
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Message, StrBytes};

use super::share_fetch_request::{AcknowledgementBatch, FetchPartition, FetchTopic};
use super::share_fetch_response::{AcquiredRecords, PartitionData, ShareFetchableTopicResponse};
use super::*;

fn encoded(message: &impl Encodable, version: i16) -> Bytes {
    let mut bytes = Vec::new();
    message.encode(&mut bytes, version).unwrap();
    assert_eq!(bytes.len(), message.compute_size(version).unwrap());
    bytes.into()
}

#[test]
fn defaults_are_those_of_kafka_protocol_in_the_versions_that_it_has() {
    macro_rules! check {
        ($($name:ident)*) => {$(for version in known::$name::VERSIONS.min..=known::$name::VERSIONS.max {
            let bytes = encoded(&known::$name::default(), version);
            assert_eq!(encoded(&$name::default(), version), bytes, stringify!($name));
            assert_eq!($name::decode(&mut bytes.clone(), version).unwrap(), $name::default());
            assert_eq!($name::header_version(version), known::$name::header_version(version));
        })*};
    }
    check!(
        ShareFetchRequest ShareFetchResponse ShareAcknowledgeRequest ShareAcknowledgeResponse
        WriteShareGroupStateRequest WriteShareGroupStateResponse ReadShareGroupStateSummaryRequest
        ReadShareGroupStateSummaryResponse DescribeShareGroupOffsetsRequest DescribeShareGroupOffsetsResponse
        ListOffsetsRequest ListOffsetsResponse OffsetCommitRequest OffsetFetchRequest ApiVersionsRequest
        ApiVersionsResponse WriteTxnMarkersRequest WriteTxnMarkersResponse TxnOffsetCommitRequest
        TxnOffsetCommitResponse DescribeLogDirsRequest DescribeLogDirsResponse DeleteGroupsRequest DeleteGroupsResponse
        BrokerHeartbeatRequest BrokerHeartbeatResponse AddRaftVoterRequest AddRaftVoterResponse
    );
}

#[test]
fn a_field_is_only_in_the_versions_that_have_it() {
    let partition = FetchPartition {
        partition_index: 3,
        acknowledgement_batches: vec![AcknowledgementBatch {
            first_offset: 5,
            last_offset: 6,
            acknowledge_types: vec![1, 4],
        }],
    };
    let request = ShareFetchRequest {
        group_id: Some(StrBytes::from_static_str("g")),
        is_renew_ack: true,
        topics: vec![FetchTopic {
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    };
    let read = |version| crate::decode::<ShareFetchRequest>(version, encoded(&request, version));
    assert_eq!(read(2).unwrap(), request);
    assert!(!read(1).unwrap().is_renew_ack);
    let as_known = known::ShareFetchRequest::decode(&mut encoded(&request, 1), 1).unwrap();
    let batch = &as_known.topics[0].partitions[0].acknowledgement_batches[0];
    assert_eq!(
        (batch.last_offset, &batch.acknowledge_types),
        (6, &vec![1, 4])
    );
}

#[test]
fn spliced_records_give_the_same_bytes_as_copied_ones() {
    let partitions = [0, 10, 4000].map(|length| PartitionData {
        records: vec![7; length].into(),
        acquired_records: vec![AcquiredRecords::default()],
        ..Default::default()
    });
    let response = ShareFetchResponse {
        responses: vec![ShareFetchableTopicResponse {
            partitions: partitions.to_vec(),
            ..Default::default()
        }],
        ..Default::default()
    };
    let (mut spliced, mut copied) = (ResponseWriter::new(1, 1, 0), ResponseWriter::new(1, 1, 0));
    response.write_to(&mut spliced, 1);
    let as_known = known::ShareFetchResponse::decode(&mut encoded(&response, 1), 1).unwrap();
    copied.put(&as_known, 1);
    let spliced = spliced.finish();
    assert_eq!(spliced.to_vec(), copied.finish().to_vec());
    assert_eq!(spliced.into_pieces().count(), 3);
}

#[test]
fn tagged_fields_are_those_of_kafka_protocol() {
    let dirs = vec![uuid::Uuid::from_u128(5)];
    let mut ours = BrokerHeartbeatRequest {
        offline_log_dirs: dirs.clone(),
        cordoned_log_dirs: Some(Vec::new()),
        log_ends: Some(Opaque(Bytes::from_static(b"ends"))),
        ..Default::default()
    };
    let read = |version| crate::decode::<BrokerHeartbeatRequest>(version, encoded(&ours, version));
    assert_eq!(read(2).unwrap(), ours);
    let theirs = known::BrokerHeartbeatRequest::default()
        .with_offline_log_dirs(dirs)
        .with_unknown_tagged_field(0x4858, Bytes::from_static(b"ends"));
    assert_eq!(encoded(&ours, 1), encoded(&theirs, 1));
    ours.cordoned_log_dirs = None;
    let theirs = encoded(&theirs.with_unknown_tagged_field(9, Bytes::new()), 1);
    assert_eq!(
        crate::decode::<BrokerHeartbeatRequest>(1, theirs).unwrap(),
        ours
    );
}

#[test]
fn what_a_version_cannot_hold_is_not_encoded() {
    let request = DeleteGroupsRequest {
        groups_names: vec!["g".repeat(32_768).into()],
    };
    let is_encoded = |version| request.encode(&mut Vec::new(), version).is_ok();
    assert_eq!([1, 2, 4].map(is_encoded), [false, true, false]);
}
