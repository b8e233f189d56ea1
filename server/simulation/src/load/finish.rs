//! After the faults: everything must work again, and hold what was promised.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kafka_protocol::messages::DescribeConfigsRequest;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;

use super::admin::{TOPIC_RESOURCE, replicas_property};
use super::client::Client;
use super::consumer::Consumer;
use super::context::Context;
use super::deadline::{AVAILABLE, Deadline};
use super::member::{INTERNAL_PARTITIONS, INTERNAL_REPLICAS, INTERNAL_TOPICS, Member};
use super::offsets::{self, Query};
use super::producer::Producer;
use super::topics::Partition;
use crate::history::TopicState;

const LOOKUPS_BY_TIME: usize = 3;

pub(super) async fn run(context: &Arc<Context>) {
    let deadline = Deadline::start();
    let mut producer = Producer::new(context, "last-producer");
    check_topics(&mut producer.client, deadline).await;
    // The write also proves that the leader is not a deposed one, so that all its answers count.
    write_everywhere(&mut producer, deadline).await;
    let mut member = Member::new(context, "last-member");
    while let Err(failure) = member.probe().await {
        deadline
            .back_off(AVAILABLE, format!("the group does not work: {failure}"))
            .await;
    }
    if context.has_streams_group {
        check_internal_topics(&mut producer.client, deadline).await;
    }
    read_everything(context).await;
}

/// Retries, since only the coordinator is known to have heard of them.
async fn check_internal_topics(client: &mut Client, deadline: Deadline) {
    let wanted = vec![INTERNAL_REPLICAS as usize; INTERNAL_PARTITIONS as usize];
    for name in INTERNAL_TOPICS {
        loop {
            let topics = client.refresh().await.into_iter().flat_map(|it| it.topics);
            let partitions = topics
                .filter(|topic| topic.name.as_ref().is_some_and(|own| own.as_str() == name))
                .flat_map(|topic| topic.partitions);
            let replicas = Vec::from_iter(partitions.map(|it| it.replica_nodes.len()));
            if replicas == wanted {
                break;
            }
            let problem = format!("the partitions of {name} have {replicas:?} replicas");
            deadline
                .back_off("a Streams group gets its internal topics", problem)
                .await;
        }
    }
}

/// Retries, since the last changes may still be on their way.
async fn check_topics(client: &mut Client, deadline: Deadline) {
    loop {
        let verdict = describe_topics(client)
            .await
            .map(|topics| client.context.cluster.lock().check_topics(&topics));
        match verdict {
            Some(Ok(())) => return,
            Some(Err(violation)) => {
                deadline
                    .back_off(violation.invariant, violation.message)
                    .await
            }
            None => {
                deadline
                    .back_off(AVAILABLE, "no broker describes the topics")
                    .await
            }
        }
    }
}

async fn describe_topics(client: &mut Client) -> Option<Vec<TopicState>> {
    let metadata = client.refresh().await?;
    let mut states = Vec::new();
    for topic in metadata
        .topics
        .into_iter()
        .filter(|topic| !topic.is_internal)
    {
        let resource = DescribeConfigsResource::default()
            .with_resource_type(TOPIC_RESOURCE)
            .with_resource_name(topic.name?.0)
            .with_configuration_keys(None);
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let (response, _) = client.call_any(&request).await.ok()?;
        let settings = response.results[0].configs.iter();
        let mut properties: BTreeMap<_, _> = settings
            .filter_map(|setting| {
                Some((
                    setting.name.to_string(),
                    setting.value.as_ref()?.to_string(),
                ))
            })
            .collect();
        for partition in &topic.partitions {
            let replicas: Vec<_> = partition.replica_nodes.iter().map(|id| id.0).collect();
            properties.insert(
                replicas_property(partition.partition_index),
                format!("{replicas:?}"),
            );
        }
        states.push(TopicState {
            id: topic.topic_id,
            partitions: topic.partitions.len(),
            properties,
        });
    }
    Some(states)
}

async fn write_everywhere(producer: &mut Producer, deadline: Deadline) {
    let mut written = BTreeSet::new();
    loop {
        let partitions = producer.client.partitions().await;
        let Some(next) = partitions
            .iter()
            .find(|partition| !written.contains(&partition.id()))
        else {
            return;
        };
        if next.leader >= 0 && producer.probe(next).await {
            written.insert(next.id());
        } else {
            deadline
                .back_off(
                    AVAILABLE,
                    format!("{next} with leader {} takes no write", next.leader),
                )
                .await;
        }
    }
}

async fn read_everything(context: &Arc<Context>) {
    let mut consumer = Consumer::new(context, "last-consumer");
    let mut deadline = Deadline::start();
    while consumer.client.refresh().await.is_none() {
        deadline
            .back_off(AVAILABLE, "no broker gives metadata")
            .await;
    }
    // A key is known to have come back only when it is read after its tombstone was seen to be gone.
    let mut read_once = BTreeSet::new();
    let mut done = BTreeSet::new();
    loop {
        let mut partitions = consumer.client.partitions().await;
        partitions.retain(|partition| !done.contains(&partition.id()));
        let Some(next) = partitions.first() else {
            return;
        };
        let before = consumer.position(next);
        if next.leader >= 0 && !before.is_at_end {
            consumer
                .fetch(next.leader, std::slice::from_ref(next), 0)
                .await;
        }
        let after = consumer.position(next);
        if after.is_at_end
            && before.offset > 0
            && next.topic.cleanup.is_compacted()
            && read_once.insert(next.id())
        {
            consumer.seek(next, 0);
        } else if after.is_at_end && check_offsets(&mut consumer, next).await {
            context.judge(next, |history, lost| history.check_read_back(lost));
            done.insert(next.id());
        } else if after.offset > before.offset {
            deadline = Deadline::start();
        } else {
            deadline
                .back_off(
                    AVAILABLE,
                    format!(
                        "{next} with leader {} cannot be read from offset {}",
                        next.leader, after.offset
                    ),
                )
                .await;
        }
    }
}

/// Returns whether the consumer has really reached the end: a new leader's high watermark may lag.
async fn check_offsets(consumer: &mut Consumer, partition: &Partition) -> bool {
    let offset = consumer.position(partition).offset;
    let client = &mut consumer.client;
    if partition.leader < 0 {
        return false;
    }
    let Some(latest) = offsets::list(client, partition, Query::Latest).await else {
        return false;
    };
    if latest > offset {
        consumer.seek(partition, offset);
        return false;
    }
    if !partition.topic.is_transient {
        for _ in 0..LOOKUPS_BY_TIME {
            let query = offsets::any_time(client, partition);
            offsets::list(client, partition, query).await;
        }
    }
    true
}
