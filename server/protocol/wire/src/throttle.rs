//! Writes `throttle_time_ms` into a response that is already encoded.
//!
//! Because the throttle time is written afterwards, only Produce, Fetch and the handlers with a quota of their own need
//! to know about quotas.

use kafka_protocol::messages::ApiKey;

use crate::Api;

/// Bytes of a frame's length and of the correlation id.
const HEADER_BYTES: usize = 8;
const FIELD_BYTES: usize = 4;

/// Where a response has the field.
enum Place {
    /// At the start of the body, from this version on.
    First(i16),
    /// At the end of the body, followed at most by an empty list of tagged fields.
    Last,
    /// Nowhere, or where only its handler can tell.
    Other,
}

fn place(api_key: i16) -> Place {
    use ApiKey::*;
    let Ok(api_key) = ApiKey::try_from(api_key) else {
        return Place::Other;
    };
    match api_key {
        Metadata | OffsetCommit | OffsetFetch => Place::First(3),
        ListOffsets | JoinGroup | CreateTopics | OffsetForLeaderEpoch => Place::First(2),
        Fetch | FindCoordinator | Heartbeat | LeaveGroup | SyncGroup | DescribeGroups
        | ListGroups | DeleteTopics => Place::First(1),
        DeleteRecords
        | InitProducerId
        | AddPartitionsToTxn
        | AddOffsetsToTxn
        | EndTxn
        | TxnOffsetCommit
        | DescribeAcls
        | CreateAcls
        | DeleteAcls
        | DescribeConfigs
        | AlterConfigs
        | AlterReplicaLogDirs
        | DescribeLogDirs
        | CreatePartitions
        | DeleteGroups
        | ElectLeaders
        | IncrementalAlterConfigs
        | AlterPartitionReassignments
        | ListPartitionReassignments
        | DescribeClientQuotas
        | AlterClientQuotas
        | DescribeUserScramCredentials
        | AlterUserScramCredentials
        | UpdateFeatures
        | DescribeCluster
        | DescribeProducers
        | UnregisterBroker
        | DescribeTransactions
        | ListTransactions
        | ConsumerGroupHeartbeat
        | ConsumerGroupDescribe
        | ListConfigResources
        | DescribeTopicPartitions
        | AddRaftVoter
        | ShareGroupHeartbeat
        | ShareGroupDescribe
        | ShareAcknowledge
        | DescribeShareGroupOffsets
        | AlterShareGroupOffsets
        | DeleteShareGroupOffsets
        | StreamsGroupHeartbeat
        | StreamsGroupDescribe
        | StreamsGroupTopologyDescriptionUpdate
        | UnregisterController
        | RemoveRaftVoter => Place::First(0),
        CreateDelegationToken
        | RenewDelegationToken
        | ExpireDelegationToken
        | DescribeDelegationToken => Place::Last,
        _ => Place::Other,
    }
}

/// The bytes of the field in `frame`, a whole response with its length prefix.
fn field(api_key: i16, version: i16, frame: &mut [u8]) -> Option<&mut [u8; FIELD_BYTES]> {
    let api = Api::of(api_key)?;
    // An empty list of tagged fields ends the header, and the body.
    let tags = usize::from(api.response_header_version(version) >= 1);
    let at = match place(api_key) {
        Place::First(from) if version >= from => HEADER_BYTES + tags,
        // OffsetDelete has the field after its error code.
        _ if api_key == ApiKey::OffsetDelete as i16 => HEADER_BYTES + 2,
        Place::Last => frame.len().checked_sub(FIELD_BYTES + tags)?,
        _ => return None,
    };
    frame.get_mut(at..)?.first_chunk_mut()
}

/// Raises the throttle time of the response in `frame` to `throttle_ms`, where it has one, and returns the larger of
/// the two. Produce, ShareFetch and ApiVersions are left to their handlers.
pub fn raise(api_key: i16, version: i16, frame: &mut [u8], throttle_ms: u32) -> u32 {
    let Some(field) = field(api_key, version, frame) else {
        return throttle_ms;
    };
    let raised = i32::from_be_bytes(*field).max(on_the_wire(throttle_ms));
    *field = raised.to_be_bytes();
    raised.unsigned_abs()
}

/// A throttle time as a response carries it.
pub fn on_the_wire(throttle_ms: u32) -> i32 {
    i32::try_from(throttle_ms).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use kafka_protocol::messages::*;
    use kafka_protocol::protocol::{Decodable, HeaderVersion, Message, Request};

    use super::*;
    use crate::ResponseWriter;

    /// In every version the response is the one that was given the time before it was encoded.
    macro_rules! check {
        ($($request:ident)*) => {$({
            type Response = <$request as Request>::Response;
            for version in $request::VERSIONS.min..=$request::VERSIONS.max {
                let header_version = Response::header_version(version);
                let encode = |response: &Response| {
                    let mut writer = ResponseWriter::new(7, header_version, 0);
                    writer.put(response, version);
                    writer.finish().to_vec()
                };
                let mut frame = encode(&Response::default());
                assert_eq!(raise($request::KEY, version, &mut frame, 1234), 1234);
                let expected = encode(&Response::default().with_throttle_time_ms(1234));
                // A version without the field has no encoding with it, or the same as without.
                if !expected.is_empty() {
                    assert_eq!(frame, expected, "{} {version}", stringify!($request));
                }
                let mut body = Bytes::from(frame).slice(4..);
                ResponseHeader::decode(&mut body, header_version).expect("a header");
                Response::decode(&mut body, version).expect("a response");
            }
        })*};
    }

    #[test]
    fn the_field_is_found_in_every_version() {
        check!(
            FetchRequest ListOffsetsRequest MetadataRequest OffsetCommitRequest OffsetFetchRequest
            FindCoordinatorRequest JoinGroupRequest HeartbeatRequest LeaveGroupRequest SyncGroupRequest
            DescribeGroupsRequest ListGroupsRequest CreateTopicsRequest DeleteTopicsRequest DeleteRecordsRequest
            InitProducerIdRequest OffsetForLeaderEpochRequest AddPartitionsToTxnRequest AddOffsetsToTxnRequest
            EndTxnRequest TxnOffsetCommitRequest DescribeAclsRequest CreateAclsRequest DeleteAclsRequest
            DescribeConfigsRequest AlterConfigsRequest AlterReplicaLogDirsRequest DescribeLogDirsRequest
            CreatePartitionsRequest CreateDelegationTokenRequest RenewDelegationTokenRequest
            ExpireDelegationTokenRequest DescribeDelegationTokenRequest DeleteGroupsRequest ElectLeadersRequest
            IncrementalAlterConfigsRequest AlterPartitionReassignmentsRequest ListPartitionReassignmentsRequest
            OffsetDeleteRequest DescribeClientQuotasRequest AlterClientQuotasRequest
            DescribeUserScramCredentialsRequest AlterUserScramCredentialsRequest UpdateFeaturesRequest
            ShareGroupHeartbeatRequest ShareGroupDescribeRequest ShareAcknowledgeRequest
            DescribeShareGroupOffsetsRequest AlterShareGroupOffsetsRequest DeleteShareGroupOffsetsRequest
            DescribeClusterRequest DescribeProducersRequest UnregisterBrokerRequest DescribeTransactionsRequest
            ListTransactionsRequest ConsumerGroupHeartbeatRequest ConsumerGroupDescribeRequest
            ListConfigResourcesRequest DescribeTopicPartitionsRequest AddRaftVoterRequest RemoveRaftVoterRequest
            StreamsGroupHeartbeatRequest StreamsGroupDescribeRequest StreamsGroupTopologyDescriptionUpdateRequest
            UnregisterControllerRequest
        );
        assert!(Api::all().all(|api| ApiKey::try_from(api.key()).is_ok()));
    }

    #[test]
    fn a_longer_time_in_the_response_stays() {
        let mut frame = [0, 0, 0, 8, 0, 0, 0, 7, 0, 0, 1, 0];
        let key = ApiKey::CreateTopics as i16;
        assert_eq!(raise(key, 2, &mut frame, 9), 256);
        assert_eq!(frame[8..], [0, 0, 1, 0]);
    }
}
