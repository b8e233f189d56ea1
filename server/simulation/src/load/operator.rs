//! An operator who asks for an unclean election where the faults may have left no complete replica, or where a
//! partition waits for a log that is gone. Every other partition has to find a leader by itself.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use kafka_protocol::messages::elect_leaders_request::TopicPartitions;
use kafka_protocol::messages::{ElectLeadersRequest, TopicName};

use super::client::{Client, Outcome, TIMEOUT_MS, check};
use super::context::Context;
use super::member::INTERNAL_TOPICS;
use super::share::DEAD_LETTER_TOPIC;
use super::topics::{OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};
use super::tuner::TUNED_TOPIC;
use crate::faults::TABLE_TOPIC;
use crate::settings::DEFAULT_MIN_INSYNC_REPLICAS;

/// A partition gets its election when it has no leader at two looks in a row.
const LOOK_EVERY: Duration = Duration::from_secs(4);

pub(super) async fn run(context: Arc<Context>) {
    let mut client = Client::new(&context, "operator");
    let mut offline = BTreeSet::new();
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let before = std::mem::replace(&mut offline, waiting_for_election(&mut client).await);
        for (topic, index) in &before & &offline {
            if elect(&mut client, Election::Unclean, topic, index)
                .await
                .is_ok()
            {
                offline.remove(&(topic, index));
            }
        }
    }
}

async fn waiting_for_election(client: &mut Client) -> BTreeSet<(&'static str, i32)> {
    let context = Arc::clone(&client.context);
    let mut waiting = BTreeSet::new();
    let damaged = context.exposure.damaged_nodes().len();
    if damaged == 0 {
        return waiting;
    }
    let Some(metadata) = client.refresh().await else {
        return waiting;
    };
    // The load pauses when the faults have ended.
    let is_calm = context.is_paused();
    if is_calm && metadata.brokers.len() < context.brokers.len() {
        return waiting;
    }
    let others = [
        OFFSETS_TOPIC,
        TRANSACTIONS_TOPIC,
        SHARE_STATE_TOPIC,
        DEAD_LETTER_TOPIC,
        TUNED_TOPIC,
        TABLE_TOPIC,
    ];
    let names = context.topics.iter().map(|topic| topic.name);
    for name in names.chain(others).chain(INTERNAL_TOPICS) {
        let topic = context.topic(name);
        // A power cut costs a replica that syncs nothing that an election needs.
        let harmed = if topic.is_none_or(|topic| topic.syncs_acks_all()) {
            context.exposure.nodes_without_synced().len()
        } else {
            damaged
        };
        let is_exposed = harmed
            >= topic.map_or(DEFAULT_MIN_INSYNC_REPLICAS, |topic| {
                topic.min_insync_replicas.min(topic.replicas)
            });
        let topics = metadata
            .topics
            .iter()
            .filter(|topic| topic.name.as_ref().is_some_and(|own| own.as_str() == name));
        let partitions = topics
            .flat_map(|topic| &topic.partitions)
            .filter(|partition| partition.leader_id.0 < 0)
            .filter(|partition| is_exposed || (is_calm && !partition.offline_replicas.is_empty()));
        waiting.extend(partitions.map(|partition| (name, partition.partition_index)));
    }
    waiting
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Election {
    Preferred = 0,
    Unclean = 1,
}

pub(super) async fn elect(
    client: &mut Client,
    election: Election,
    topic: &'static str,
    index: i32,
) -> Outcome<()> {
    if matches!(election, Election::Unclean) {
        client.context.exposure.on_unclean_request(topic, index);
    }
    let operation = match election {
        Election::Preferred => "preferred election",
        Election::Unclean => "unclean election",
    };
    let partitions = TopicPartitions::default()
        .with_topic(TopicName(topic.into()))
        .with_partitions(vec![index]);
    let request = ElectLeadersRequest::default()
        .with_election_type(election as i8)
        .with_topic_partitions(Some(vec![partitions]))
        .with_timeout_ms(TIMEOUT_MS);
    client
        .administer(
            operation,
            &format!("{topic}-{index}"),
            &request,
            |response| {
                check(response.error_code)?;
                check(response.replica_election_results[0].partition_result[0].error_code)
            },
        )
        .await
        .map(drop)
}
