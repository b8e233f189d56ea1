//! What Kafka's own requests tell of a broker's replicas, for Apache Kafka.

use std::collections::BTreeMap;

use highwater_cluster_client::admin::{Direct, KafkaError, LATEST, ResourceType, requests};
use highwater_diagnosis::replicas::{
    Hindrance, HindranceKind, OwnReplica, PartitionState, Replicas,
};
use highwater_wire::messages::ListOffsetsRequest;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::BrokerId;

/// The replica id of a consumer, who gets the high watermark.
const CONSUMER: i32 = -1;
/// The replica id to whom each replica answers for itself, with its log end offset.
pub(super) const DEBUGGING_CONSUMER: i32 = -2;
const MIN_ISR: &str = "min.insync.replicas";

type Topics = BTreeMap<String, Vec<PartitionState>>;

pub(super) async fn replicas(
    direct: &Direct,
    broker: i32,
    topic: Option<&str>,
) -> Result<Replicas, KafkaError> {
    let names = topic.as_ref().map(std::slice::from_ref);
    let metadata = direct
        .call_unwatched(7..=12, |_| requests::metadata(names))
        .await?;
    let ids = |ids: &[BrokerId]| Vec::from_iter(ids.iter().map(|id| id.0));
    let mut topics = Topics::new();
    for listed in metadata
        .topics
        .iter()
        .filter(|listed| !listed.partitions.is_empty())
    {
        let states = listed.partitions.iter().map(|partition| PartitionState {
            number: partition.partition_index,
            leader: Some(partition.leader_id.0).filter(|id| *id >= 0),
            epoch: partition.leader_epoch,
            replicas: ids(&partition.replica_nodes),
            isr: ids(&partition.isr_nodes),
            ..PartitionState::default()
        });
        topics.extend(
            (listed.name.as_ref()).map(|name| (name.as_str().to_owned(), states.collect())),
        );
    }
    let (ends, watermarks, minimums) = tokio::try_join!(
        latest(direct, &topics, DEBUGGING_CONSUMER, |state| state
            .replicas
            .contains(&broker)),
        latest(direct, &topics, CONSUMER, |state| state.leader
            == Some(broker)),
        minimums(direct, &topics),
    )?;
    let mut away_ms = BTreeMap::new();
    for (name, states) in &mut topics {
        for state in states {
            let key = (name.clone(), state.number);
            state.min_isr = minimums
                .get(name)
                .map(|min_isr| state.replicas.len().min(*min_isr));
            state.own = ends.get(&key).map(|end| OwnReplica {
                log_end: end.ok(),
                high_watermark: watermarks.get(&key).and_then(|watermark| watermark.ok()),
                hindrance: (*end == Err(ResponseError::KafkaStorageError.code())).then(|| {
                    Hindrance {
                        kind: HindranceKind::LogFailed,
                        detail: String::new(),
                    }
                }),
                ..OwnReplica::default()
            });
            away_ms.extend(state.replicas.iter().map(|id| (*id, 0)));
        }
    }
    away_ms.retain(|id, _| {
        metadata
            .brokers
            .iter()
            .all(|listed| listed.node_id.0 != *id)
    });
    Ok(Replicas {
        metadata_offset: -1,
        topics,
        away_ms,
        ..Replicas::default()
    })
}

/// For the wanted partitions, the latest offset that `replica_id` is told, or the code of the error.
async fn latest(
    direct: &Direct,
    topics: &Topics,
    replica_id: i32,
    is_wanted: impl Fn(&PartitionState) -> bool,
) -> Result<BTreeMap<(String, i32), Result<i64, i16>>, KafkaError> {
    let all = (topics.iter())
        .flat_map(|(name, states)| states.iter().map(move |state| (name.as_str(), state)));
    let wanted = all.filter(|(_, state)| is_wanted(state));
    let request = ListOffsetsRequest {
        replica_id,
        ..requests::list_offsets(wanted.map(|(name, state)| (name, state.number)), LATEST)
    };
    let mut offsets = BTreeMap::new();
    for topic in direct.call_unwatched(1..=7, |_| request).await?.topics {
        for partition in topic.partitions {
            let offset = match partition.error_code {
                0 => Ok(partition.offset),
                code => Err(code),
            };
            offsets.insert(
                (topic.name.as_str().to_owned(), partition.partition_index),
                offset,
            );
        }
    }
    Ok(offsets)
}

/// `min.insync.replicas` of the topics whose settings the caller may describe.
async fn minimums(direct: &Direct, topics: &Topics) -> Result<BTreeMap<String, usize>, KafkaError> {
    let names = Vec::from_iter(topics.keys().map(String::as_str));
    let request = requests::describe_configs(ResourceType::Topic as i8, &names, Some(&[MIN_ISR]));
    let results = direct.call_unwatched(1..=4, |_| request).await?.results;
    let minimums = results.iter().filter_map(|result| {
        let entry = result
            .configs
            .iter()
            .find(|entry| entry.name.as_str() == MIN_ISR)?;
        Some((
            result.resource_name.as_str().to_owned(),
            entry.value.as_ref()?.parse().ok()?,
        ))
    });
    Ok(minimums.collect())
}
