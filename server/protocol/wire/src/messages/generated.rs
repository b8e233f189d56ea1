// Written by generate.py from Kafka's message schemas; not edited by hand.
pub mod list_offsets_request {
    use crate::messages::fields::*;
    structs! {
        ListOffsetsRequest {
            replica_id: i32;
            isolation_level: i8, in [2..];
            topics: Vec<ListOffsetsTopic>;
            timeout_ms: i32, in [10..];
        }
        ListOffsetsTopic {
            name: StrBytes;
            partitions: Vec<ListOffsetsPartition>;
        }
        ListOffsetsPartition {
            partition_index: i32;
            current_leader_epoch: i32 = -1, in [4..];
            timestamp: i64;
        } [
            10075 => waiting: Option<Opaque>;
        ]
    }
}
pub use list_offsets_request::ListOffsetsRequest;
message!(ListOffsetsRequest, 1..=11, flexible 6.., header 1 2);

pub mod list_offsets_response {
    use crate::messages::fields::*;
    structs! {
        ListOffsetsResponse {
            throttle_time_ms: i32, in [2..];
            topics: Vec<ListOffsetsTopicResponse>;
        }
        ListOffsetsTopicResponse {
            name: StrBytes;
            partitions: Vec<ListOffsetsPartitionResponse>;
        }
        ListOffsetsPartitionResponse {
            partition_index: i32;
            error_code: i16;
            timestamp: i64 = -1;
            offset: i64 = -1;
            leader_epoch: i32 = -1, in [4..];
        } [
            10075 => waiting: Option<Opaque>;
        ]
    }
}
pub use list_offsets_response::ListOffsetsResponse;
message!(ListOffsetsResponse, 1..=11, flexible 6.., header 0 1);

pub mod offset_commit_request {
    use crate::messages::fields::*;
    structs! {
        OffsetCommitRequest {
            group_id: StrBytes;
            generation_id_or_member_epoch: i32 = -1;
            member_id: StrBytes;
            group_instance_id: Option<StrBytes>, in [7..];
            retention_time_ms: i64 = -1, in [2..=4];
            topics: Vec<OffsetCommitRequestTopic>;
        }
        OffsetCommitRequestTopic {
            name: StrBytes, in [2..=9];
            topic_id: Uuid, in [10..];
            partitions: Vec<OffsetCommitRequestPartition>;
        }
        OffsetCommitRequestPartition {
            partition_index: i32;
            committed_offset: i64;
            committed_leader_epoch: i32 = -1, in [6..];
            committed_metadata: Option<StrBytes> = Some(Default::default());
        }
    }
}
pub use offset_commit_request::OffsetCommitRequest;
message!(OffsetCommitRequest, 2..=10, flexible 8.., header 1 2);

pub use kafka_protocol::messages::{OffsetCommitResponse, offset_commit_response};

pub mod offset_fetch_request {
    use crate::messages::fields::*;
    structs! {
        OffsetFetchRequest {
            group_id: StrBytes, in [1..=7];
            topics: Option<Vec<OffsetFetchRequestTopic>> = Some(Default::default()), in [1..=7];
            groups: Vec<OffsetFetchRequestGroup>, in [8..];
            require_stable: bool, in [7..];
        }
        OffsetFetchRequestTopic {
            name: StrBytes, in [1..=7];
            partition_indexes: Vec<i32>, in [1..=7];
        }
        OffsetFetchRequestGroup {
            group_id: StrBytes, in [8..];
            member_id: Option<StrBytes>, in [9..];
            member_epoch: i32 = -1, in [9..];
            topics: Option<Vec<OffsetFetchRequestTopics>> = Some(Default::default()), in [8..];
        }
        OffsetFetchRequestTopics {
            name: StrBytes, in [8..=9];
            topic_id: Uuid, in [10..];
            partition_indexes: Vec<i32>, in [8..];
        }
    }
}
pub use offset_fetch_request::OffsetFetchRequest;
message!(OffsetFetchRequest, 1..=10, flexible 6.., header 1 2);

pub use kafka_protocol::messages::{OffsetFetchResponse, offset_fetch_response};

pub mod api_versions_request {
    use crate::messages::fields::*;
    structs! {
        ApiVersionsRequest {
            client_software_name: StrBytes, in [3..];
            client_software_version: StrBytes, in [3..];
            cluster_id: Option<StrBytes>, in [5..];
            node_id: i32 = -1, in [5..];
        }
    }
}
pub use api_versions_request::ApiVersionsRequest;
message!(ApiVersionsRequest, 0..=5, flexible 3.., header 1 2);

pub mod api_versions_response {
    use crate::messages::fields::*;
    structs! {
        ApiVersionsResponse {
            error_code: i16;
            api_keys: Vec<ApiVersion>;
            throttle_time_ms: i32, in [1..];
        } [
            0 => supported_features: Vec<SupportedFeatureKey>, in [3..];
            1 => finalized_features_epoch: i64 = -1, in [3..];
            2 => finalized_features: Vec<FinalizedFeatureKey>, in [3..];
            3 => zk_migration_ready: bool, in [3..];
        ]
        ApiVersion {
            api_key: i16;
            min_version: i16;
            max_version: i16;
        }
        SupportedFeatureKey {
            name: StrBytes, in [3..];
            min_version: i16, in [3..];
            max_version: i16, in [3..];
        }
        FinalizedFeatureKey {
            name: StrBytes, in [3..];
            max_version_level: i16, in [3..];
            min_version_level: i16, in [3..];
        }
    }
}
pub use api_versions_response::ApiVersionsResponse;
message!(ApiVersionsResponse, 0..=5, flexible 3.., header 0 0);

pub mod write_txn_markers_request {
    use crate::messages::fields::*;
    structs! {
        WriteTxnMarkersRequest {
            markers: Vec<WritableTxnMarker>;
        }
        WritableTxnMarker {
            producer_id: i64;
            producer_epoch: i16;
            transaction_result: bool;
            topics: Vec<WritableTxnMarkerTopic>;
            coordinator_epoch: i32;
            transaction_version: i8, in [2..];
        }
        WritableTxnMarkerTopic {
            name: StrBytes;
            partition_indexes: Vec<i32>;
        } [
            18519 => stamp: Option<Opaque>;
            18520 => outcomes: Option<Opaque>;
        ]
    }
}
pub use write_txn_markers_request::WriteTxnMarkersRequest;
message!(WriteTxnMarkersRequest, 1..=2, flexible 1.., header 1 2);

pub mod write_txn_markers_response {
    use crate::messages::fields::*;
    structs! {
        WriteTxnMarkersResponse {
            markers: Vec<WritableTxnMarkerResult>;
        }
        WritableTxnMarkerResult {
            producer_id: i64;
            topics: Vec<WritableTxnMarkerTopicResult>;
        }
        WritableTxnMarkerTopicResult {
            name: StrBytes;
            partitions: Vec<WritableTxnMarkerPartitionResult>;
        }
        WritableTxnMarkerPartitionResult {
            partition_index: i32;
            error_code: i16;
        } [
            18519 => ended: Option<Opaque>;
        ]
    }
}
pub use write_txn_markers_response::WriteTxnMarkersResponse;
message!(WriteTxnMarkersResponse, 1..=2, flexible 1.., header 0 1);

pub mod txn_offset_commit_request {
    use crate::messages::fields::*;
    structs! {
        TxnOffsetCommitRequest {
            transactional_id: StrBytes;
            group_id: StrBytes;
            producer_id: i64;
            producer_epoch: i16;
            generation_id_or_member_epoch: i32 = -1, in [3..];
            member_id: StrBytes, in [3..];
            group_instance_id: Option<StrBytes>, in [3..];
            topics: Vec<TxnOffsetCommitRequestTopic>;
        }
        TxnOffsetCommitRequestTopic {
            name: StrBytes, in [0..=5];
            topic_id: Uuid, in [6..];
            partitions: Vec<TxnOffsetCommitRequestPartition>;
        }
        TxnOffsetCommitRequestPartition {
            partition_index: i32;
            committed_offset: i64;
            committed_leader_epoch: i32 = -1, in [2..];
            committed_metadata: Option<StrBytes> = Some(Default::default());
        }
    }
}
pub use txn_offset_commit_request::TxnOffsetCommitRequest;
message!(TxnOffsetCommitRequest, 0..=6, flexible 3.., header 1 2);

pub mod txn_offset_commit_response {
    use crate::messages::fields::*;
    structs! {
        TxnOffsetCommitResponse {
            throttle_time_ms: i32;
            topics: Vec<TxnOffsetCommitResponseTopic>;
        }
        TxnOffsetCommitResponseTopic {
            name: StrBytes, in [0..=5];
            topic_id: Uuid, in [6..];
            partitions: Vec<TxnOffsetCommitResponsePartition>;
        }
        TxnOffsetCommitResponsePartition {
            partition_index: i32;
            error_code: i16;
        }
    }
}
pub use txn_offset_commit_response::TxnOffsetCommitResponse;
message!(TxnOffsetCommitResponse, 0..=6, flexible 3.., header 0 1);

pub mod describe_log_dirs_request {
    use crate::messages::fields::*;
    structs! {
        DescribeLogDirsRequest {
            topics: Option<Vec<DescribableLogDirTopic>> = Some(Default::default());
        }
        DescribableLogDirTopic {
            topic: StrBytes;
            partitions: Vec<i32>;
        }
    }
}
pub use describe_log_dirs_request::DescribeLogDirsRequest;
message!(DescribeLogDirsRequest, 1..=5, flexible 2.., header 1 2);

pub mod describe_log_dirs_response {
    use crate::messages::fields::*;
    structs! {
        DescribeLogDirsResponse {
            throttle_time_ms: i32;
            error_code: i16, in [3..];
            results: Vec<DescribeLogDirsResult>;
        }
        DescribeLogDirsResult {
            error_code: i16;
            log_dir: StrBytes;
            topics: Vec<DescribeLogDirsTopic>;
            total_bytes: i64 = -1, in [4..];
            usable_bytes: i64 = -1, in [4..];
            is_cordoned: bool, in [5..];
        }
        DescribeLogDirsTopic {
            name: StrBytes;
            partitions: Vec<DescribeLogDirsPartition>;
        }
        DescribeLogDirsPartition {
            partition_index: i32;
            partition_size: i64;
            offset_lag: i64;
            is_future_key: bool;
        }
    }
}
pub use describe_log_dirs_response::DescribeLogDirsResponse;
message!(DescribeLogDirsResponse, 1..=5, flexible 2.., header 0 1);

pub mod delete_groups_request {
    use crate::messages::fields::*;
    structs! {
        DeleteGroupsRequest {
            groups_names: Vec<StrBytes>;
        }
    }
}
pub use delete_groups_request::DeleteGroupsRequest;
message!(DeleteGroupsRequest, 0..=3, flexible 2.., header 1 2);

pub mod delete_groups_response {
    use crate::messages::fields::*;
    structs! {
        DeleteGroupsResponse {
            throttle_time_ms: i32;
            results: Vec<DeletableGroupResult>;
        }
        DeletableGroupResult {
            group_id: StrBytes;
            error_code: i16;
            error_message: Option<StrBytes>, in [3..];
        }
    }
}
pub use delete_groups_response::DeleteGroupsResponse;
message!(DeleteGroupsResponse, 0..=3, flexible 2.., header 0 1);

pub mod broker_heartbeat_request {
    use crate::messages::fields::*;
    structs! {
        BrokerHeartbeatRequest {
            broker_id: i32;
            broker_epoch: i64 = -1;
            current_metadata_offset: i64;
            want_fence: bool;
            want_shut_down: bool;
        } [
            0 => offline_log_dirs: Vec<Uuid>, in [1..];
            1 => cordoned_log_dirs: Option<Vec<Uuid>>, in [2..];
            18520 => log_ends: Option<Opaque>;
            18521 => intact: Option<Opaque>;
            18522 => shortages: Option<Opaque>;
            18523 => handovers: Option<Opaque>;
            18528 => sync_times: Option<Opaque>;
        ]
    }
}
pub use broker_heartbeat_request::BrokerHeartbeatRequest;
message!(BrokerHeartbeatRequest, 0..=2, flexible 0.., header 1 2);

pub mod broker_heartbeat_response {
    use crate::messages::fields::*;
    structs! {
        BrokerHeartbeatResponse {
            throttle_time_ms: i32;
            error_code: i16;
            is_caught_up: bool;
            is_fenced: bool = true;
            should_shut_down: bool;
        } [
            18519 => deposed: Option<Opaque>;
            18520 => probe: Option<Opaque>;
        ]
    }
}
pub use broker_heartbeat_response::BrokerHeartbeatResponse;
message!(BrokerHeartbeatResponse, 0..=2, flexible 0.., header 0 1);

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
            share_acquire_mode: i8, in [2..];
            is_renew_ack: bool, in [2..];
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
message!(ShareFetchRequest, 1..=2, flexible 0.., header 1 2);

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
message!(ShareFetchResponse, 1..=2, flexible 0.., header 0 1);

pub mod share_acknowledge_request {
    use crate::messages::fields::*;
    structs! {
        ShareAcknowledgeRequest {
            group_id: Option<StrBytes>;
            member_id: Option<StrBytes> = Some(Default::default());
            share_session_epoch: i32;
            is_renew_ack: bool, in [2..];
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
message!(ShareAcknowledgeRequest, 1..=2, flexible 0.., header 1 2);

pub mod share_acknowledge_response {
    use crate::messages::fields::*;
    structs! {
        ShareAcknowledgeResponse {
            throttle_time_ms: i32;
            error_code: i16;
            error_message: Option<StrBytes>;
            acquisition_lock_timeout_ms: i32, in [2..];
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
message!(ShareAcknowledgeResponse, 1..=2, flexible 0.., header 0 1);

pub mod add_raft_voter_request {
    use crate::messages::fields::*;
    structs! {
        AddRaftVoterRequest {
            cluster_id: Option<StrBytes> = Some(Default::default());
            timeout_ms: i32;
            voter_id: i32;
            voter_directory_id: Uuid;
            listeners: Vec<Listener>;
            ack_when_committed: bool = true, in [1..];
        }
        Listener {
            name: StrBytes;
            host: StrBytes;
            port: u16;
        }
    }
}
pub use add_raft_voter_request::AddRaftVoterRequest;
message!(AddRaftVoterRequest, 0..=1, flexible 0.., header 1 2);

pub mod add_raft_voter_response {
    use crate::messages::fields::*;
    structs! {
        AddRaftVoterResponse {
            throttle_time_ms: i32;
            error_code: i16;
            error_message: Option<StrBytes> = Some(Default::default());
        }
    }
}
pub use add_raft_voter_response::AddRaftVoterResponse;
message!(AddRaftVoterResponse, 0..=1, flexible 0.., header 0 1);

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
            delivery_complete_count: i32 = -1, in [1..];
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
message!(WriteShareGroupStateRequest, 0..=1, flexible 0.., header 1 2);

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
message!(WriteShareGroupStateResponse, 0..=1, flexible 0.., header 0 1);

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
        } [
            18519 => log_epochs: Option<Opaque>;
        ]
    }
}
pub use read_share_group_state_summary_request::ReadShareGroupStateSummaryRequest;
message!(ReadShareGroupStateSummaryRequest, 0..=1, flexible 0.., header 1 2);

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
            delivery_complete_count: i32 = -1, in [1..];
        }
    }
}
pub use read_share_group_state_summary_response::ReadShareGroupStateSummaryResponse;
message!(ReadShareGroupStateSummaryResponse, 0..=1, flexible 0.., header 0 1);

pub mod streams_group_heartbeat_request {
    use crate::messages::fields::*;
    structs! {
        StreamsGroupHeartbeatRequest {
            group_id: StrBytes;
            member_id: StrBytes;
            member_epoch: i32;
            endpoint_information_epoch: i32;
            instance_id: Option<StrBytes>;
            rack_id: Option<StrBytes>;
            rebalance_timeout_ms: i32 = -1;
            topology: Option<Topology>;
            active_tasks: Option<Vec<TaskIds>>;
            standby_tasks: Option<Vec<TaskIds>>;
            warmup_tasks: Option<Vec<TaskIds>>;
            process_id: Option<StrBytes>;
            user_endpoint: Option<Endpoint>;
            client_tags: Option<Vec<KeyValue>>;
            task_offsets: Option<Vec<TaskOffset>>;
            task_end_offsets: Option<Vec<TaskOffset>>;
            shutdown_application: bool;
        }
        Topology {
            epoch: i32;
            subtopologies: Vec<Subtopology>;
        }
        Subtopology {
            subtopology_id: StrBytes;
            source_topics: Vec<StrBytes>;
            source_topic_regex: Vec<StrBytes>;
            state_changelog_topics: Vec<TopicInfo>;
            repartition_sink_topics: Vec<StrBytes>;
            repartition_source_topics: Vec<TopicInfo>;
            copartition_groups: Vec<CopartitionGroup>;
        }
        CopartitionGroup {
            source_topics: Vec<i16>;
            source_topic_regex: Vec<i16>;
            repartition_source_topics: Vec<i16>;
        }
        KeyValue {
            key: StrBytes;
            value: StrBytes;
        }
        TopicInfo {
            name: StrBytes;
            partitions: i32;
            replication_factor: i16;
            topic_configs: Vec<KeyValue>;
        }
        Endpoint {
            host: StrBytes;
            port: u16;
        }
        TaskOffset {
            subtopology_id: StrBytes;
            partition: i32;
            offset: i64;
        }
        TaskIds {
            subtopology_id: StrBytes;
            partitions: Vec<i32>;
        }
    }
}
pub use streams_group_heartbeat_request::StreamsGroupHeartbeatRequest;
message!(StreamsGroupHeartbeatRequest, 0..=1, flexible 0.., header 1 2);

pub mod streams_group_heartbeat_response {
    use crate::messages::fields::*;
    structs! {
        StreamsGroupHeartbeatResponse {
            throttle_time_ms: i32;
            error_code: i16;
            error_message: Option<StrBytes>;
            member_id: StrBytes;
            member_epoch: i32;
            heartbeat_interval_ms: i32;
            acceptable_recovery_lag_legacy: i32, in [0..=0];
            task_offset_interval_ms: i32;
            acceptable_recovery_lag: i64 = -1, in [1..];
            status: Option<Vec<Status>> = Some(Default::default());
            active_tasks: Option<Vec<TaskIds>>;
            standby_tasks: Option<Vec<TaskIds>>;
            warmup_tasks: Option<Vec<TaskIds>>;
            topology_description_required: bool, in [1..];
            endpoint_information_epoch: i32;
            partitions_by_user_endpoint: Option<Vec<EndpointToPartitions>>;
        }
        EndpointToPartitions {
            user_endpoint: Endpoint;
            active_partitions: Vec<TopicPartition>;
            standby_partitions: Vec<TopicPartition>;
        }
        Status {
            status_code: i8;
            status_detail: StrBytes;
        }
        TopicPartition {
            topic: StrBytes;
            partitions: Vec<i32>;
        }
        TaskIds {
            subtopology_id: StrBytes;
            partitions: Vec<i32>;
        }
        Endpoint {
            host: StrBytes;
            port: u16;
        }
    }
}
pub use streams_group_heartbeat_response::StreamsGroupHeartbeatResponse;
message!(StreamsGroupHeartbeatResponse, 0..=1, flexible 0.., header 0 1);

pub mod streams_group_describe_request {
    use crate::messages::fields::*;
    structs! {
        StreamsGroupDescribeRequest {
            group_ids: Vec<StrBytes>;
            include_authorized_operations: bool;
            include_topology_description: bool, in [1..];
        }
    }
}
pub use streams_group_describe_request::StreamsGroupDescribeRequest;
message!(StreamsGroupDescribeRequest, 0..=1, flexible 0.., header 1 2);

pub mod streams_group_describe_response {
    use crate::messages::fields::*;
    structs! {
        StreamsGroupDescribeResponse {
            throttle_time_ms: i32;
            groups: Vec<DescribedGroup>;
        }
        DescribedGroup {
            error_code: i16;
            error_message: Option<StrBytes>;
            group_id: StrBytes;
            group_state: StrBytes;
            group_epoch: i32;
            assignment_epoch: i32;
            topology: Option<Topology>;
            members: Vec<Member>;
            authorized_operations: i32 = -2147483648;
            topology_description: Option<TopologyDescription>, in [1..];
            topology_description_status: i8, in [1..];
            assignor_name: Option<StrBytes>, in [1..];
        }
        Topology {
            epoch: i32;
            subtopologies: Option<Vec<Subtopology>>;
        }
        Subtopology {
            subtopology_id: StrBytes;
            source_topics: Vec<StrBytes>;
            repartition_sink_topics: Vec<StrBytes>;
            state_changelog_topics: Vec<TopicInfo>;
            repartition_source_topics: Vec<TopicInfo>;
        }
        Member {
            member_id: StrBytes;
            member_epoch: i32;
            instance_id: Option<StrBytes>;
            rack_id: Option<StrBytes>;
            client_id: StrBytes;
            client_host: StrBytes;
            topology_epoch: i32;
            process_id: StrBytes;
            user_endpoint: Option<Endpoint>;
            client_tags: Vec<KeyValue>;
            task_offsets: Vec<TaskOffset>;
            task_end_offsets: Vec<TaskOffset>;
            assignment: Assignment;
            target_assignment: Assignment;
            is_classic: bool;
        }
        Endpoint {
            host: StrBytes;
            port: u16;
        }
        TaskOffset {
            subtopology_id: StrBytes;
            partition: i32;
            offset: i64;
        }
        Assignment {
            active_tasks: Vec<TaskIds>;
            standby_tasks: Vec<TaskIds>;
            warmup_tasks: Vec<TaskIds>;
        }
        TaskIds {
            subtopology_id: StrBytes;
            partitions: Vec<i32>;
        }
        KeyValue {
            key: StrBytes;
            value: StrBytes;
        }
        TopicInfo {
            name: StrBytes;
            partitions: i32;
            replication_factor: i16;
            topic_configs: Vec<KeyValue>;
        }
        TopologyDescription {
            subtopologies: Vec<TopologyDescriptionSubtopology>, in [1..];
            global_stores: Vec<TopologyDescriptionGlobalStore>, in [1..];
        }
        TopologyDescriptionSubtopology {
            subtopology_id: StrBytes, in [1..];
            nodes: Vec<TopologyDescriptionNode>, in [1..];
        }
        TopologyDescriptionNode {
            name: StrBytes, in [1..];
            node_type: i8, in [1..];
            source_topics: Vec<StrBytes>, in [1..];
            sink_topic: Option<StrBytes>, in [1..];
            stores: Vec<StrBytes>, in [1..];
            successors: Vec<StrBytes>, in [1..];
        }
        TopologyDescriptionGlobalStore {
            source: TopologyDescriptionNode, in [1..];
            processor: TopologyDescriptionNode, in [1..];
        }
    }
}
pub use streams_group_describe_response::StreamsGroupDescribeResponse;
message!(StreamsGroupDescribeResponse, 0..=1, flexible 0.., header 0 1);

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
message!(DescribeShareGroupOffsetsRequest, 0..=1, flexible 0.., header 1 2);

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
            lag: i64 = -1, in [1..];
            error_code: i16;
            error_message: Option<StrBytes>;
        }
    }
}
pub use describe_share_group_offsets_response::DescribeShareGroupOffsetsResponse;
message!(DescribeShareGroupOffsetsResponse, 0..=1, flexible 0.., header 0 1);

pub mod streams_group_topology_description_update_request {
    use crate::messages::fields::*;
    structs! {
        StreamsGroupTopologyDescriptionUpdateRequest {
            group_id: StrBytes;
            member_id: StrBytes;
            topology_epoch: i32;
            topology_description: TopologyDescription;
        }
        TopologyDescription {
            subtopologies: Vec<TopologyDescriptionSubtopology>;
            global_stores: Vec<TopologyDescriptionGlobalStore>;
        }
        TopologyDescriptionSubtopology {
            subtopology_id: StrBytes;
            nodes: Vec<TopologyDescriptionNode>;
        }
        TopologyDescriptionNode {
            name: StrBytes;
            node_type: i8;
            source_topics: Vec<StrBytes>;
            sink_topic: Option<StrBytes>;
            stores: Vec<StrBytes>;
            successors: Vec<StrBytes>;
        }
        TopologyDescriptionGlobalStore {
            source: TopologyDescriptionNode;
            processor: TopologyDescriptionNode;
        }
    }
}
pub use streams_group_topology_description_update_request::StreamsGroupTopologyDescriptionUpdateRequest;
message!(StreamsGroupTopologyDescriptionUpdateRequest, 0..=0, flexible 0.., header 1 2);

pub mod streams_group_topology_description_update_response {
    use crate::messages::fields::*;
    structs! {
        StreamsGroupTopologyDescriptionUpdateResponse {
            throttle_time_ms: i32;
            error_code: i16;
            error_message: Option<StrBytes>;
        }
    }
}
pub use streams_group_topology_description_update_response::StreamsGroupTopologyDescriptionUpdateResponse;
message!(StreamsGroupTopologyDescriptionUpdateResponse, 0..=0, flexible 0.., header 0 1);

pub mod unregister_controller_request {
    use crate::messages::fields::*;
    structs! {
        UnregisterControllerRequest {
            controller_id: i32;
        }
    }
}
pub use unregister_controller_request::UnregisterControllerRequest;
message!(UnregisterControllerRequest, 0..=0, flexible 0.., header 1 2);

pub mod unregister_controller_response {
    use crate::messages::fields::*;
    structs! {
        UnregisterControllerResponse {
            throttle_time_ms: i32;
            error_code: i16;
            error_message: Option<StrBytes> = Some(Default::default());
        }
    }
}
pub use unregister_controller_response::UnregisterControllerResponse;
message!(UnregisterControllerResponse, 0..=0, flexible 0.., header 0 1);

apis! {
    2: ListOffsetsRequest => ListOffsetsResponse;
    8: OffsetCommitRequest => OffsetCommitResponse;
    9: OffsetFetchRequest => OffsetFetchResponse;
    18: ApiVersionsRequest => ApiVersionsResponse;
    27: WriteTxnMarkersRequest => WriteTxnMarkersResponse;
    28: TxnOffsetCommitRequest => TxnOffsetCommitResponse;
    35: DescribeLogDirsRequest => DescribeLogDirsResponse;
    42: DeleteGroupsRequest => DeleteGroupsResponse;
    63: BrokerHeartbeatRequest => BrokerHeartbeatResponse;
    78: ShareFetchRequest => ShareFetchResponse;
    79: ShareAcknowledgeRequest => ShareAcknowledgeResponse;
    80: AddRaftVoterRequest => AddRaftVoterResponse;
    85: WriteShareGroupStateRequest => WriteShareGroupStateResponse;
    87: ReadShareGroupStateSummaryRequest => ReadShareGroupStateSummaryResponse;
    88: StreamsGroupHeartbeatRequest => StreamsGroupHeartbeatResponse;
    89: StreamsGroupDescribeRequest => StreamsGroupDescribeResponse;
    90: DescribeShareGroupOffsetsRequest => DescribeShareGroupOffsetsResponse;
    93: StreamsGroupTopologyDescriptionUpdateRequest => StreamsGroupTopologyDescriptionUpdateResponse;
    94: UnregisterControllerRequest => UnregisterControllerResponse;
}
