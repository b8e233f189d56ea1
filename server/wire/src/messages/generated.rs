// Written by generate.py from Kafka's message schemas; not edited by hand.
pub mod share_fetch_request {
    use crate::messages::fields::*;
    structs! {
        ShareFetchRequest {
            group_id: Option<StrBytes>;
            member_id: Option<StrBytes> = Some(Default::default());
            share_session_epoch: i32;
            max_wait_ms: i32;
            min_bytes: i32;
            max_bytes: i32 = 0x7fffffff;
            max_records: i32;
            batch_size: i32;
            share_acquire_mode: i8, from 2;
            is_renew_ack: bool, from 2;
            topics: Vec<FetchTopic>;
            forgotten_topics_data: Vec<ForgottenTopic>;
        }
        FetchTopic {
            topic_id: Uuid;
            partitions: Vec<FetchPartition>;
        }
        FetchPartition {
            partition_index: i32;
            acknowledgement_batches: Vec<AcknowledgementBatch>;
        }
        AcknowledgementBatch {
            first_offset: i64;
            last_offset: i64;
            acknowledge_types: Vec<i8>;
        }
        ForgottenTopic {
            topic_id: Uuid;
            partitions: Vec<i32>;
        }
    }
}
pub use share_fetch_request::ShareFetchRequest;

pub mod share_fetch_response {
    use crate::messages::fields::*;
    structs! {
        ShareFetchResponse {
            throttle_time_ms: i32;
            error_code: i16;
            error_message: Option<StrBytes>;
            acquisition_lock_timeout_ms: i32;
            responses: Vec<ShareFetchableTopicResponse>;
            node_endpoints: Vec<NodeEndpoint>;
        }
        ShareFetchableTopicResponse {
            topic_id: Uuid;
            partitions: Vec<PartitionData>;
        }
        PartitionData {
            partition_index: i32;
            error_code: i16;
            error_message: Option<StrBytes>;
            acknowledge_error_code: i16;
            acknowledge_error_message: Option<StrBytes>;
            current_leader: LeaderIdAndEpoch;
            records: Bytes;
            acquired_records: Vec<AcquiredRecords>;
        }
        LeaderIdAndEpoch {
            leader_id: i32;
            leader_epoch: i32;
        }
        AcquiredRecords {
            first_offset: i64;
            last_offset: i64;
            delivery_count: i16;
        }
        NodeEndpoint {
            node_id: i32;
            host: StrBytes;
            port: i32;
            rack: Option<StrBytes>;
        }
    }
}
pub use share_fetch_response::ShareFetchResponse;

api!(78, 1..=2, ShareFetchRequest, ShareFetchResponse);

pub mod share_acknowledge_request {
    use crate::messages::fields::*;
    structs! {
        ShareAcknowledgeRequest {
            group_id: Option<StrBytes>;
            member_id: Option<StrBytes> = Some(Default::default());
            share_session_epoch: i32;
            is_renew_ack: bool, from 2;
            topics: Vec<AcknowledgeTopic>;
        }
        AcknowledgeTopic {
            topic_id: Uuid;
            partitions: Vec<AcknowledgePartition>;
        }
        AcknowledgePartition {
            partition_index: i32;
            acknowledgement_batches: Vec<AcknowledgementBatch>;
        }
        AcknowledgementBatch {
            first_offset: i64;
            last_offset: i64;
            acknowledge_types: Vec<i8>;
        }
    }
}
pub use share_acknowledge_request::ShareAcknowledgeRequest;

pub mod share_acknowledge_response {
    use crate::messages::fields::*;
    structs! {
        ShareAcknowledgeResponse {
            throttle_time_ms: i32;
            error_code: i16;
            error_message: Option<StrBytes>;
            acquisition_lock_timeout_ms: i32, from 2;
            responses: Vec<ShareAcknowledgeTopicResponse>;
            node_endpoints: Vec<NodeEndpoint>;
        }
        ShareAcknowledgeTopicResponse {
            topic_id: Uuid;
            partitions: Vec<PartitionData>;
        }
        PartitionData {
            partition_index: i32;
            error_code: i16;
            error_message: Option<StrBytes>;
            current_leader: LeaderIdAndEpoch;
        }
        LeaderIdAndEpoch {
            leader_id: i32;
            leader_epoch: i32;
        }
        NodeEndpoint {
            node_id: i32;
            host: StrBytes;
            port: i32;
            rack: Option<StrBytes>;
        }
    }
}
pub use share_acknowledge_response::ShareAcknowledgeResponse;

api!(79, 1..=2, ShareAcknowledgeRequest, ShareAcknowledgeResponse);

pub mod write_share_group_state_request {
    use crate::messages::fields::*;
    structs! {
        WriteShareGroupStateRequest {
            group_id: StrBytes;
            topics: Vec<WriteStateData>;
        }
        WriteStateData {
            topic_id: Uuid;
            partitions: Vec<PartitionData>;
        }
        PartitionData {
            partition: i32;
            state_epoch: i32;
            leader_epoch: i32;
            start_offset: i64;
            delivery_complete_count: i32 = -1, from 1;
            state_batches: Vec<StateBatch>;
        }
        StateBatch {
            first_offset: i64;
            last_offset: i64;
            delivery_state: i8;
            delivery_count: i16;
        }
    }
}
pub use write_share_group_state_request::WriteShareGroupStateRequest;

pub mod write_share_group_state_response {
    use crate::messages::fields::*;
    structs! {
        WriteShareGroupStateResponse {
            results: Vec<WriteStateResult>;
        }
        WriteStateResult {
            topic_id: Uuid;
            partitions: Vec<PartitionResult>;
        }
        PartitionResult {
            partition: i32;
            error_code: i16;
            error_message: Option<StrBytes>;
        }
    }
}
pub use write_share_group_state_response::WriteShareGroupStateResponse;

api!(
    85,
    0..=1,
    WriteShareGroupStateRequest,
    WriteShareGroupStateResponse
);

pub mod read_share_group_state_summary_request {
    use crate::messages::fields::*;
    structs! {
        ReadShareGroupStateSummaryRequest {
            group_id: StrBytes;
            topics: Vec<ReadStateSummaryData>;
        }
        ReadStateSummaryData {
            topic_id: Uuid;
            partitions: Vec<PartitionData>;
        }
        PartitionData {
            partition: i32;
            leader_epoch: i32;
        }
    }
}
pub use read_share_group_state_summary_request::ReadShareGroupStateSummaryRequest;

pub mod read_share_group_state_summary_response {
    use crate::messages::fields::*;
    structs! {
        ReadShareGroupStateSummaryResponse {
            results: Vec<ReadStateSummaryResult>;
        }
        ReadStateSummaryResult {
            topic_id: Uuid;
            partitions: Vec<PartitionResult>;
        }
        PartitionResult {
            partition: i32;
            error_code: i16;
            error_message: Option<StrBytes>;
            state_epoch: i32;
            leader_epoch: i32;
            start_offset: i64;
            delivery_complete_count: i32 = -1, from 1;
        }
    }
}
pub use read_share_group_state_summary_response::ReadShareGroupStateSummaryResponse;

api!(
    87,
    0..=1,
    ReadShareGroupStateSummaryRequest,
    ReadShareGroupStateSummaryResponse
);

pub mod describe_share_group_offsets_request {
    use crate::messages::fields::*;
    structs! {
        DescribeShareGroupOffsetsRequest {
            groups: Vec<DescribeShareGroupOffsetsRequestGroup>;
        }
        DescribeShareGroupOffsetsRequestGroup {
            group_id: StrBytes;
            topics: Option<Vec<DescribeShareGroupOffsetsRequestTopic>> = Some(Default::default());
        }
        DescribeShareGroupOffsetsRequestTopic {
            topic_name: StrBytes;
            partitions: Vec<i32>;
        }
    }
}
pub use describe_share_group_offsets_request::DescribeShareGroupOffsetsRequest;

pub mod describe_share_group_offsets_response {
    use crate::messages::fields::*;
    structs! {
        DescribeShareGroupOffsetsResponse {
            throttle_time_ms: i32;
            groups: Vec<DescribeShareGroupOffsetsResponseGroup>;
        }
        DescribeShareGroupOffsetsResponseGroup {
            group_id: StrBytes;
            topics: Vec<DescribeShareGroupOffsetsResponseTopic>;
            error_code: i16;
            error_message: Option<StrBytes>;
        }
        DescribeShareGroupOffsetsResponseTopic {
            topic_name: StrBytes;
            topic_id: Uuid;
            partitions: Vec<DescribeShareGroupOffsetsResponsePartition>;
        }
        DescribeShareGroupOffsetsResponsePartition {
            partition_index: i32;
            start_offset: i64;
            leader_epoch: i32;
            lag: i64 = -1, from 1;
            error_code: i16;
            error_message: Option<StrBytes>;
        }
    }
}
pub use describe_share_group_offsets_response::DescribeShareGroupOffsetsResponse;

api!(
    90,
    0..=1,
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse
);
