//! How long an application waits that uses confluent-kafka with its default timers.

use std::process::Command;

use anyhow::{Context, Result};
use compat_tests::cache::run;
use compat_tests::cluster::Cluster;
use kafka_protocol::messages::{ElectLeadersRequest, MetadataRequest};
use rustix::process::Signal;

use super::clusters::Victim;
use crate::broker::{Bench, wait_until};
use crate::load::librdkafka;
use crate::report::{Figure, figure};
use crate::settings::Settings;

const FAULTS: [(&str, Signal, Victim); 3] = [
    ("SIGTERM", Signal::TERM, Victim::StandbyController),
    ("SIGKILL", Signal::KILL, Victim::StandbyController),
    (
        "SIGKILL of the controller",
        Signal::KILL,
        Victim::ActiveController,
    ),
];

/// The longest delay of a record for each way in which its leader ends.
pub(crate) fn fail_over(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for (fault, signal, victim) in FAULTS {
        let topic = bench.create_topic(3, &[])?;
        let cluster = bench.cluster()?;
        let leader = victim.node_in(cluster)?;
        let partition = leader - 1;
        let pid = cluster.node(leader)?.id().context("the leader has ended")?;
        let mut client = librdkafka::script("fail_over.py")?;
        client.args([
            cluster.bootstrap(),
            topic.name,
            partition.to_string(),
            pid.to_string(),
            signal.as_raw().to_string(),
            settings.phase.to_string(),
        ]);
        for (name, ms) in printed_times(&mut client)? {
            figures.push(figure(format!("{name} after {fault}"), "ms", ms));
        }
        // The process has ended, but the harness has yet to collect it.
        cluster.kill(leader)?;
        cluster.start_again(leader)?;
        restore_leaders(cluster, leader)?;
    }
    Ok(figures)
}

/// Without this, a node that was restarted would not be a group's coordinator when it ends the next time.
fn restore_leaders(cluster: &Cluster, via: i32) -> Result<()> {
    let mut connection = cluster.connect(via)?;
    let all_topics = MetadataRequest::default().with_topics(None);
    let election = ElectLeadersRequest::default().with_topic_partitions(None);
    wait_until(
        "all replicas are in sync, and the preferred ones lead",
        || {
            let topics = connection.call(12, &all_topics)?.topics;
            let partitions = || topics.iter().flat_map(|topic| &topic.partitions);
            if partitions()
                .any(|partition| partition.isr_nodes.len() < partition.replica_nodes.len())
            {
                return Ok(false);
            }
            let is_restored = partitions()
                .all(|partition| partition.replica_nodes.first() == Some(&partition.leader_id));
            if !is_restored {
                connection.call(2, &election)?;
            }
            Ok(is_restored)
        },
    )
}

/// Requests that a consumer sends on the connection where its fetch waits for records.
pub(crate) fn idle_consumer(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let topic = bench.create_topic(4, &[])?;
    let mut client = librdkafka::script("idle_consumer.py")?;
    client.args([
        topic.leaders[0].to_string(),
        topic.name,
        topic.partitions.to_string(),
        settings.phase.to_string(),
    ]);
    let times = printed_times(&mut client)?.into_iter();
    Ok(times.map(|(name, ms)| figure(name, "ms", ms)).collect())
}

fn printed_times(client: &mut Command) -> Result<Vec<(String, f64)>> {
    let printed = run(client)?;
    serde_json::from_str(&printed).with_context(|| format!("the client printed {printed:?}"))
}
