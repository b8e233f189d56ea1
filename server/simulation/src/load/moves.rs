//! An administrator who moves replicas between the log directories of their brokers.

use std::sync::Arc;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::AlterReplicaLogDirsRequest;
use kafka_protocol::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic,
};

use super::client::{Client, Failure, check, expect_retriable};
use super::context::Context;
use crate::plan::{NodePlan, one_of};

/// Any directory is asked for: where the replica is already that cancels, and where there is none it is a preference.
pub(super) async fn run(context: Arc<Context>, mut nodes: Vec<NodePlan>) {
    nodes.retain(|node| node.log_dirs > 1);
    let mut client = Client::new(&context, "mover").with_topics(|_| true);
    let max_idle_ms = one_of(&mut client.rng, &[1000, 5000, 30_000]);
    while let Some(node) = client.rng.choice(&nodes) {
        client.idle(max_idle_ms).await;
        let Some(partition) = client.any_partition(|_| true).await else {
            continue;
        };
        let path = node
            .log_dir(client.rng.usize(..node.log_dirs))
            .display()
            .to_string();
        let details = format!("{}-{} to {path}", partition.topic.name, partition.index);
        let topic = AlterReplicaLogDirTopic::default()
            .with_name(partition.topic.wire_name())
            .with_partitions(vec![partition.index]);
        let dir = AlterReplicaLogDir::default()
            .with_path(path.into())
            .with_topics(vec![topic]);
        let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![dir]);
        let outcome = client
            .call(node.id, &request)
            .await
            .and_then(|(response, answer)| {
                check(response.results[0].partitions[0].error_code).map(|()| answer)
            });
        client.report("move replica", &details, &outcome);
        match outcome {
            Ok(_) | Err(Failure::Error(ResponseError::ReplicaNotAvailable)) => {}
            Err(failure) => expect_retriable(&failure, details),
        }
    }
}
