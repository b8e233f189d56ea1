//! Consumer groups, share groups, Streams groups and their offsets.

mod access;
mod alter_share_group_offsets;
mod commit_results;
mod consumer_group_describe;
mod consumer_group_heartbeat;
mod delete_groups;
mod delete_share_group_offsets;
mod describe_groups;
mod describe_share_group_offsets;
mod find_coordinator;
mod heartbeat;
mod join_group;
mod leave_group;
mod list_groups;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod sender;
mod share_group_describe;
mod share_group_heartbeat;
mod share_results;
mod streams_group_describe;
mod streams_group_heartbeat;
mod streams_group_topology_description_update;
mod streams_topics;
mod sync_group;
mod txn_offset_commit;

use highwater_wire::messages::{
    DeleteGroupsRequest, DescribeShareGroupOffsetsRequest, OffsetCommitRequest, OffsetFetchRequest,
    StreamsGroupDescribeRequest, StreamsGroupHeartbeatRequest,
    StreamsGroupTopologyDescriptionUpdateRequest, TxnOffsetCommitRequest,
};
use kafka_protocol::messages::*;

use super::table::{ApiEntry, api_table};

pub(super) const APIS: &[ApiEntry] = api_table! {
    on Broker {
        sync OffsetCommit(OffsetCommitRequest) => offset_commit::handle;
        sync OffsetFetch(OffsetFetchRequest) => offset_fetch::handle;
        sync FindCoordinator(FindCoordinatorRequest) => find_coordinator::handle;
        sync JoinGroup(JoinGroupRequest) => join_group::handle;
        sync Heartbeat(HeartbeatRequest) => heartbeat::handle;
        sync LeaveGroup(LeaveGroupRequest) => leave_group::handle;
        sync SyncGroup(SyncGroupRequest) => sync_group::handle;
        sync DescribeGroups(DescribeGroupsRequest) => describe_groups::handle;
        sync ListGroups(ListGroupsRequest) => list_groups::handle;
        async TxnOffsetCommit(TxnOffsetCommitRequest) => txn_offset_commit::handle;
        sync DeleteGroups(DeleteGroupsRequest) => delete_groups::handle;
        sync OffsetDelete(OffsetDeleteRequest) => offset_delete::handle;
        sync ConsumerGroupHeartbeat(ConsumerGroupHeartbeatRequest) => consumer_group_heartbeat::handle;
        sync ConsumerGroupDescribe(ConsumerGroupDescribeRequest) => consumer_group_describe::handle;
        sync ShareGroupHeartbeat(ShareGroupHeartbeatRequest) => share_group_heartbeat::handle;
        sync ShareGroupDescribe(ShareGroupDescribeRequest) => share_group_describe::handle;
        sync DescribeShareGroupOffsets(DescribeShareGroupOffsetsRequest) => describe_share_group_offsets::handle;
        sync AlterShareGroupOffsets(AlterShareGroupOffsetsRequest) => alter_share_group_offsets::handle;
        sync DeleteShareGroupOffsets(DeleteShareGroupOffsetsRequest) => delete_share_group_offsets::handle;
        sync StreamsGroupHeartbeat(StreamsGroupHeartbeatRequest) => streams_group_heartbeat::handle;
        sync StreamsGroupDescribe(StreamsGroupDescribeRequest) => streams_group_describe::handle;
        sync StreamsGroupTopologyDescriptionUpdate(StreamsGroupTopologyDescriptionUpdateRequest) => streams_group_topology_description_update::handle;
    }
};
