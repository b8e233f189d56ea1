//! Admin requests that are part of a fault. They go straight to a controller, and nobody judges their answers.

use std::sync::Arc;
use std::time::Duration;

use highwater_wire::client::{Client, ClientConfig, ClientError};
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::create_topics_request::CreatableTopicConfig;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, BrokerId, IncrementalAlterConfigsRequest, TopicName,
};
use simulation_machine::disk::Disk;
use simulation_machine::network::{Interface, Network};
use simulation_machine::{Machine, now_ms, rng};

use crate::plan::{CLIENTS, CONTROLLER_PORT, ip};

const BROKER_RESOURCE: i8 = 4;

/// Runs a client on a machine that no fault reaches.
pub(crate) fn on_own_machine<T>(network: &Network, client: impl Future<Output = T>) -> T {
    on_machine(network, CLIENTS + 1, client)
}

pub(crate) fn on_machine<T>(network: &Network, id: i32, client: impl Future<Output = T>) -> T {
    let _entered = highwater_host::enter(Arc::new(Machine {
        disk: Disk::new("admin".into(), rng()),
        network: Interface::new(network, ip(id)),
    }));
    let runtime = highwater_host::task::build_timer_runtime().expect("a runtime");
    runtime.block_on(client)
}

/// Lets `requests` talk to a controller from a machine of their own, for at most `timeout_ms`.
pub(crate) fn with_controller<T>(
    network: &Network,
    id: i32,
    timeout_ms: u64,
    requests: impl AsyncFnOnce(&Client) -> Result<T, ClientError>,
) -> Option<T> {
    with_node(network, id, CONTROLLER_PORT, timeout_ms, requests)
}

/// As [`with_controller`], for any listener.
pub(crate) fn with_node<T>(
    network: &Network,
    id: i32,
    port: u16,
    timeout_ms: u64,
    requests: impl AsyncFnOnce(&Client) -> Result<T, ClientError>,
) -> Option<T> {
    let result: anyhow::Result<T> = on_own_machine(network, async {
        let client = Client::new(
            ip(id).to_string(),
            port,
            Arc::new(ClientConfig::named("admin")),
        );
        Ok(tokio::time::timeout(Duration::from_millis(timeout_ms), requests(&client)).await??)
    });
    result
        .inspect_err(|error| tracing::info!("admin requests to node {id} end: {error}"))
        .ok()
}

/// Makes harmless changes, each an entry of the quorum's log, until the controller refuses one. Returns how many.
pub(crate) fn change_metadata(network: &Network, id: i32, changes: i32) -> i32 {
    let mut made = 0;
    // A value that is set already would make no entry.
    let first = 1_000_000 + now_ms() as i32;
    with_controller(network, id, 4000, async |controller| {
        while made < changes {
            let response = controller.call(&set_max_connections(first + made)).await?;
            let error_code = response.responses[0].error_code;
            if error_code != 0 {
                tracing::info!(error_code, "controller {id} refuses a change");
                break;
            }
            made += 1;
        }
        Ok(())
    });
    made
}

/// The settings of a new topic, and the shipped cleanup, which the tuner's changes of the brokers' defaults would
/// otherwise replace: compaction refuses records without a key, and a small `retention.bytes` deletes young ones.
pub(crate) fn with_shipped_cleanup(
    own: impl IntoIterator<Item = CreatableTopicConfig>,
) -> Vec<CreatableTopicConfig> {
    let shipped = [("cleanup.policy", "delete"), ("retention.bytes", "-1")].map(|(key, value)| {
        CreatableTopicConfig::default()
            .with_name(key.into())
            .with_value(Some(value.into()))
    });
    own.into_iter().chain(shipped).collect()
}

pub(crate) fn reassign(
    topic: &str,
    index: i32,
    replicas: &[BrokerId],
) -> AlterPartitionReassignmentsRequest {
    let partition = ReassignablePartition::default()
        .with_partition_index(index)
        .with_replicas(Some(replicas.to_vec()));
    let topic = ReassignableTopic::default()
        .with_name(TopicName(topic.to_owned().into()))
        .with_partitions(vec![partition]);
    AlterPartitionReassignmentsRequest::default().with_topics(vec![topic])
}

pub(crate) fn set_max_connections(value: i32) -> IncrementalAlterConfigsRequest {
    set_for_all_brokers("max.connections", value.into())
}

pub(crate) fn set_for_all_brokers(key: &'static str, value: i64) -> IncrementalAlterConfigsRequest {
    let config = AlterableConfig::default()
        .with_name(key.into())
        .with_value(Some(value.to_string().into()));
    let resource = AlterConfigsResource::default()
        .with_resource_type(BROKER_RESOURCE)
        .with_configs(vec![config]);
    IncrementalAlterConfigsRequest::default().with_resources(vec![resource])
}
