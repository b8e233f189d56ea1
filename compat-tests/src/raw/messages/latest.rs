//! The last versions of older APIs where they add fields, and UnregisterController.

use anyhow::Result;
use kafka_protocol::messages::{ApiKey, ApiVersionsResponse};
use uuid::Uuid;

use super::codec::{Field, api, structures};
use crate::raw::Connection;

api!(35, 5..=5, DescribeLogDirsRequest => DescribeLogDirsResponse);
api!(42, 3..=3, DeleteGroupsRequest => DeleteGroupsResponse);
api!(80, 0..=1, AddRaftVoterRequest => AddRaftVoterResponse);
api!(94, 0..=0, UnregisterControllerRequest => UnregisterControllerResponse);

structures! {
    /// Version 5, which names the node that the client means to reach (KIP-1242).
    ApiVersionsRequest {
        client_software_name: String = "raw".to_owned(),
        client_software_version: String = "1".to_owned(),
        cluster_id: Option<String>,
        node_id: i32 = -1,
    }

    DescribeLogDirsRequest {
        topics: Option<Vec<super::streams::TopicPartitions>>,
    }
    DescribeLogDirsResponse {
        throttle_time_ms: i32,
        error_code: i16,
        results: Vec<LogDir>,
    }
    LogDir {
        error_code: i16,
        log_dir: String,
        topics: Vec<LogDirTopic>,
        total_bytes: i64,
        usable_bytes: i64,
        is_cordoned: bool,
    }
    LogDirTopic {
        name: String,
        partitions: Vec<LogDirPartition>,
    }
    LogDirPartition {
        partition_index: i32,
        partition_size: i64,
        offset_lag: i64,
        is_future_key: bool,
    }

    DeleteGroupsRequest {
        groups_names: Vec<String>,
    }
    DeleteGroupsResponse {
        throttle_time_ms: i32,
        results: Vec<DeletedGroup>,
    }
    DeletedGroup {
        group_id: String,
        error_code: i16,
        error_message: Option<String>,
    }

    AddRaftVoterRequest {
        cluster_id: Option<String>,
        timeout_ms: i32,
        voter_id: i32,
        voter_directory_id: Uuid,
        listeners: Vec<Listener>,
        ack_when_committed: bool [1..] = true,
    }
    Listener {
        name: String,
        host: String,
        port: u16,
    }
    AddRaftVoterResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<String>,
    }

    UnregisterControllerRequest {
        controller_id: i32,
    }
    UnregisterControllerResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<String>,
    }
}

impl ApiVersionsRequest {
    /// The request as it follows its header.
    #[must_use]
    pub fn body(&self) -> Vec<u8> {
        let mut body = Vec::new();
        self.put(&mut body, 5);
        body
    }

    /// Sends it. The answer is laid out as that of version 4.
    pub fn call(&self, connection: &mut Connection) -> Result<ApiVersionsResponse> {
        connection.send_body(ApiKey::ApiVersions as i16, 5, &self.body())?;
        connection.receive::<kafka_protocol::messages::ApiVersionsRequest>(4)
    }
}
