//! AlterPartition (KIP-497): a leader asks for another ISR, or to record deletions that a replica has missed.

use highwater_controller::ElectionInputs;
use highwater_error_code::ErrorCode;
use highwater_network::RequestContext;
use highwater_replication::cluster::ClusterError;
use highwater_replication::cluster::alter_partition::{
    IsrProposal, IsrProposalResult, alter_partition,
};
use highwater_replication::cluster::deletions::{decode_deletions, record_deletions};
use highwater_storage::tags::DELETIONS_TAG;
use highwater_storage::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, TopicId};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::alter_partition_request::PartitionData as Proposed;
use kafka_protocol::messages::alter_partition_response::{PartitionData, TopicData};
use kafka_protocol::messages::{AlterPartitionRequest, AlterPartitionResponse};

use super::broker_requests::{count_refusal, refuse};
use crate::api::cluster_nodes::broker_ids;
use crate::api::metadata_change::commit;
use crate::api::refusal::{Refusal, refused_with};
use crate::node::ControllerPart;

const RECOVERED: i8 = 0;
const RECOVERING: i8 = 1;

pub(super) async fn handle(
    part: &ControllerPart,
    ctx: &RequestContext,
    request: &AlterPartitionRequest,
) -> Result<AlterPartitionResponse, Refusal> {
    let sender = BrokerId(request.broker_id.0);
    let sender_epoch = BrokerEpoch(request.broker_epoch);
    let proposals = Vec::from_iter(request.topics.iter().flat_map(|topic| {
        let proposals = topic.partitions.iter();
        proposals.map(|partition| proposal(topic.topic_id, partition))
    }));
    let sound = Vec::from_iter(proposals.iter().flatten().cloned());
    let field = request.unknown_tagged_fields.get(&DELETIONS_TAG);
    let deletions = decode_deletions(field.map_or(&[][..], |bytes| bytes))
        .map_err(|_| ResponseError::InvalidRequest)?;
    let inputs = ElectionInputs::new(&part.controller, &part.broker_sessions, &part.config);
    let submitted = commit(&part.controller, move |image| {
        let (changes, results) = inputs.decide(image, |context| {
            alter_partition(context, sender, sender_epoch, &sound)
        })?;
        let (mut records, accepted) = record_deletions(image, sender, &deletions);
        records.extend(changes);
        Ok((records, (results, accepted)))
    });
    let decided = submitted.await.map_err(|error| {
        let refusal = refuse(part, error, "in-sync replicas", sender);
        let (error, reason) = (refusal.error, refusal.message.as_deref());
        tracing::info!(
            broker_id = sender.0,
            ?error,
            reason,
            "the controller rejected a leader's AlterPartition request"
        );
        refusal
    });
    let (decided, accepted) = decided?;
    let mut decided = decided.into_iter();
    let no_result = || Err(ClusterError::UnknownServerError("no result".to_owned()));
    let mut results = proposals
        .into_iter()
        .map(|proposal| proposal.and_then(|_| decided.next().unwrap_or_else(no_result)));
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| {
            let result = results.next().unwrap_or(Err(ClusterError::UnknownTopicId));
            let index = partition.partition_index;
            if let Err(error) = &result {
                let what = format!("{}-{index}", TopicId(topic.topic_id));
                count_refusal(part, error, &what, sender);
            }
            response_partition(ctx, sender, topic.topic_id, index, result)
        });
        TopicData::default()
            .with_topic_id(topic.topic_id)
            .with_partitions(partitions.collect())
    });
    let mut response = AlterPartitionResponse::default().with_topics(topics.collect());
    if field.is_some() {
        let verdicts = accepted.into_iter().map(u8::from).collect();
        response
            .unknown_tagged_fields
            .insert(DELETIONS_TAG, verdicts);
    }
    Ok(response)
}

refused_with!(error_code: AlterPartitionRequest);

fn proposal(topic_id: uuid::Uuid, partition: &Proposed) -> Result<IsrProposal, ClusterError> {
    // Up to version 2 a request has the first list, and from then on the second, with broker epochs (KIP-903).
    let without_epochs = partition.new_isr.iter().map(|id| (BrokerId(id.0), None));
    let with_epochs = partition.new_isr_with_epochs.iter().map(|member| {
        let epoch = (member.broker_epoch >= 0).then_some(BrokerEpoch(member.broker_epoch));
        (BrokerId(member.broker_id.0), epoch)
    });
    let recovering = match partition.leader_recovery_state {
        RECOVERED => false,
        RECOVERING => true,
        other => {
            return Err(ClusterError::InvalidRequest(format!(
                "unknown leader recovery state {other}"
            )));
        }
    };
    Ok(IsrProposal {
        topic_id: TopicId(topic_id),
        partition: partition.partition_index,
        leader_epoch: LeaderEpoch(partition.leader_epoch),
        partition_epoch: PartitionEpoch(partition.partition_epoch),
        new_isr: without_epochs.chain(with_epochs).collect(),
        recovering,
    })
}

fn response_partition(
    ctx: &RequestContext,
    sender: BrokerId,
    topic_id: uuid::Uuid,
    partition: i32,
    result: IsrProposalResult,
) -> PartitionData {
    let response = PartitionData::default().with_partition_index(partition);
    match result {
        Ok(state) => response
            .with_leader_id(state.leader.map_or(-1, |leader| leader.0).into())
            .with_leader_epoch(state.leader_epoch.0)
            .with_isr(broker_ids(&state.isr))
            .with_leader_recovery_state(i8::from(state.recovering))
            .with_partition_epoch(state.partition_epoch.0),
        Err(error) => {
            let code = error.error_code();
            ctx.count_error(code);
            tracing::info!(
                broker_id = sender.0,
                topic_id = %TopicId(topic_id),
                partition,
                error = ?code,
                reason = %error,
                "the controller rejected a leader's change to a partition's ISR or recovery state"
            );
            response.with_error_code(code.code())
        }
    }
}
