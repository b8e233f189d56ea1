//! AssignReplicasToDirs (KIP-858): a broker says in which of its log directories replicas are.

use highwater_controller::ElectionInputs;
use highwater_error_code::ErrorCode;
use highwater_network::RequestContext;
use highwater_replication::cluster::assign_dirs::{DirectoryAssignment, assign_replicas_to_dirs};
use highwater_storage::{BrokerEpoch, BrokerId, TopicId};
use kafka_protocol::messages::assign_replicas_to_dirs_response::{
    DirectoryData, PartitionData, TopicData,
};
use kafka_protocol::messages::{AssignReplicasToDirsRequest, AssignReplicasToDirsResponse};

use super::broker_requests::{count_refusal, refuse};
use crate::api::metadata_change::commit;
use crate::api::refusal::{Refusal, refused_with};
use crate::node::ControllerPart;

pub(super) async fn handle(
    part: &ControllerPart,
    ctx: &RequestContext,
    request: &AssignReplicasToDirsRequest,
) -> Result<AssignReplicasToDirsResponse, Refusal> {
    let id = BrokerId(request.broker_id.0);
    let epoch = BrokerEpoch(request.broker_epoch);
    let mut assignments = Vec::new();
    for directory in &request.directories {
        for topic in &directory.topics {
            assignments.extend(
                topic
                    .partitions
                    .iter()
                    .map(|partition| DirectoryAssignment {
                        directory: directory.id,
                        topic_id: TopicId(topic.topic_id),
                        partition: partition.partition_index,
                    }),
            );
        }
    }
    let inputs = ElectionInputs::new(&part.controller, &part.broker_sessions, &part.config);
    let submitted = commit(&part.controller, move |image| {
        inputs.decide(image, |context| {
            assign_replicas_to_dirs(context, id, epoch, &assignments)
        })
    });
    let refused = |error| refuse(part, error, "log directories", id);
    let mut results = submitted.await.map_err(refused)?.into_iter();
    let mut response_partition = |partition: i32| {
        let response = PartitionData::default().with_partition_index(partition);
        match results.next() {
            Some(Err(error)) => {
                let code = error.error_code();
                ctx.count_error(code);
                count_refusal(part, &error, &partition, id);
                tracing::warn!(broker_id = id.0, partition, reason = %error, "the controller refused to assign a \
                     replica to a log directory");
                response.with_error_code(code.code())
            }
            Some(Ok(())) | None => response,
        }
    };
    let directories = request.directories.iter().map(|directory| {
        let topics = directory.topics.iter().map(|topic| {
            let indexes = topic.partitions.iter().map(|one| one.partition_index);
            TopicData::default()
                .with_topic_id(topic.topic_id)
                .with_partitions(indexes.map(&mut response_partition).collect())
        });
        DirectoryData::default()
            .with_id(directory.id)
            .with_topics(topics.collect())
    });
    Ok(AssignReplicasToDirsResponse::default().with_directories(directories.collect()))
}

refused_with!(error_code: AssignReplicasToDirsRequest);
