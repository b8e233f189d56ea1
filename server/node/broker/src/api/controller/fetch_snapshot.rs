//! FetchSnapshot (KIP-630): a part of a snapshot of the metadata.

use std::sync::Arc;

use highwater_controller::metadata;
use highwater_controller::metadata::SnapshotSlice;
use highwater_host::task;
use highwater_network::RequestContext;
use highwater_replication::cluster::topic_name::CLUSTER_METADATA_TOPIC;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_snapshot_request::PartitionSnapshot as Asked;
use kafka_protocol::messages::fetch_snapshot_response::{
    LeaderIdAndEpoch, NodeEndpoint, PartitionSnapshot, SnapshotId, TopicSnapshot,
};
use kafka_protocol::messages::{FetchSnapshotRequest, FetchSnapshotResponse};

use super::metadata_quorum::{Leader, MAX_RESPONSE_BYTES, check_cluster_id};
use crate::api::refusal::{Refusal, refused_with};
use crate::node::ControllerPart;

/// From this version on the response reports where leaders are.
const NODE_ENDPOINTS_FROM: i16 = 1;

pub(super) async fn handle(
    part: &ControllerPart,
    ctx: &RequestContext,
    request: &FetchSnapshotRequest,
) -> Result<FetchSnapshotResponse, Refusal> {
    check_cluster_id(part, request.cluster_id.as_ref())?;
    let [topic] = request.topics.as_slice() else {
        return Err(ResponseError::InvalidRequest.into());
    };
    let [asked] = topic.partitions.as_slice() else {
        return Err(ResponseError::InvalidRequest.into());
    };
    let is_metadata = *topic.name.0 == *CLUSTER_METADATA_TOPIC && asked.partition == 0;
    let read = if is_metadata {
        read(part, request.max_bytes, asked).await
    } else {
        Err(ResponseError::UnknownTopicOrPartition)
    };
    let leader = Leader::of(part);
    let mut partition = PartitionSnapshot::default()
        .with_index(asked.partition)
        .with_current_leader(
            LeaderIdAndEpoch::default()
                .with_leader_id(leader.id.into())
                .with_leader_epoch(leader.epoch),
        );
    match read {
        Ok(slice) => {
            partition.snapshot_id = SnapshotId::default()
                .with_end_offset(asked.snapshot_id.end_offset)
                .with_epoch(asked.snapshot_id.epoch);
            partition.size = i64::try_from(slice.size_in_bytes).unwrap_or(i64::MAX);
            partition.position = asked.position;
            partition.unaligned_records = slice.bytes;
        }
        Err(error) => {
            ctx.count_error(error);
            partition.error_code = error.code();
        }
    }
    let topic = TopicSnapshot::default()
        .with_name(topic.name.clone())
        .with_partitions(vec![partition]);
    let mut response = FetchSnapshotResponse::default().with_topics(vec![topic]);
    if ctx.api_version >= NODE_ENDPOINTS_FROM
        && let Some((host, port)) = leader.address
    {
        response.node_endpoints = vec![
            NodeEndpoint::default()
                .with_node_id(leader.id.into())
                .with_host(host)
                .with_port(port),
        ];
    }
    Ok(response)
}

refused_with!(error_code: FetchSnapshotRequest);

async fn read(
    part: &ControllerPart,
    max_bytes: i32,
    asked: &Asked,
) -> Result<SnapshotSlice, ResponseError> {
    Leader::of(part).check(part, asked.current_leader_epoch)?;
    let id = metadata::SnapshotId {
        end_offset: asked.snapshot_id.end_offset,
        epoch: asked.snapshot_id.epoch,
    };
    let position = u64::try_from(asked.position).map_err(|_| ResponseError::PositionOutOfRange)?;
    let max_bytes = usize::try_from(max_bytes)
        .unwrap_or(0)
        .min(MAX_RESPONSE_BYTES);
    let log = Arc::clone(part.controller.metadata_log());
    let read = task::spawn_blocking(move || log.read_snapshot(&id, position, max_bytes));
    let slice = match read.await {
        Ok(Ok(Some(slice))) => slice,
        Ok(Ok(None)) => return Err(ResponseError::SnapshotNotFound),
        Ok(Err(error)) => {
            tracing::error!(%error, "a metadata snapshot cannot be read");
            return Err(ResponseError::KafkaStorageError);
        }
        Err(error) => {
            tracing::error!(%error, "reading a metadata snapshot failed");
            return Err(ResponseError::UnknownServerError);
        }
    };
    if position < slice.size_in_bytes {
        Ok(slice)
    } else {
        Err(ResponseError::PositionOutOfRange)
    }
}
