//! How long an application waits that uses confluent-kafka.

use std::process::Command;

use anyhow::{Context, Result};
use compat_tests::cache::run;
use compat_tests::cluster::Cluster;
use kafka_protocol::messages::{ElectLeadersRequest, FindCoordinatorRequest, MetadataRequest};
use rustix::process::Signal;
use uuid::Uuid;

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

/// The name of a case, whether the leader also coordinates the group, and the clients' settings.
const HANGS: [(&str, bool, &[&str]); 3] = [
    ("SIGSTOP", false, &[]),
    ("SIGSTOP of the coordinator", true, &[]),
    (
        "that, with socket.timeout.ms=5000",
        true,
        &["socket.timeout.ms=5000"],
    ),
];

/// The longest delay of a record for each way in which its leader ends.
pub(crate) fn fail_over(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for (name, signal, victim) in FAULTS {
        let fault = Fault {
            name,
            signal,
            leader: victim.node_in(bench.cluster()?)?,
            group: Uuid::new_v4().to_string(),
            client_settings: &[],
        };
        figures.extend(delays(bench, settings, &fault)?);
    }
    Ok(figures)
}

/// The longest delay of a record if its leader stops answering, but keeps its connections.
pub(crate) fn hang(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for (name, is_coordinator, client_settings) in HANGS {
        let cluster = bench.cluster()?;
        let leader = Victim::StandbyController.node_in(cluster)?;
        let fault = Fault {
            name,
            signal: Signal::STOP,
            leader,
            group: new_group(cluster, |coordinator| {
                (coordinator == leader) == is_coordinator
            })?,
            client_settings,
        };
        figures.extend(delays(bench, settings, &fault)?);
    }
    Ok(figures)
}

/// A signal for the leader of the partition that a producer and a group use.
struct Fault {
    name: &'static str,
    signal: Signal,
    leader: i32,
    group: String,
    client_settings: &'static [&'static str],
}

fn delays(bench: &mut Bench, settings: &Settings, fault: &Fault) -> Result<Vec<Figure>> {
    let topic = bench.create_topic(3, &[])?;
    let (cluster, leader) = (bench.cluster()?, fault.leader);
    let partition = leader - 1;
    let pid = cluster.node(leader)?.id().context("the leader has ended")?;
    let mut client = librdkafka::script("fail_over.py")?;
    client.args([
        cluster.bootstrap(),
        topic.name,
        fault.group.clone(),
        partition.to_string(),
        pid.to_string(),
        fault.signal.as_raw().to_string(),
        settings.phase.to_string(),
    ]);
    let times = printed_times(client.args(fault.client_settings))?.into_iter();
    // A process that has ended is yet to be collected by the harness.
    cluster.kill(leader)?;
    cluster.start_again(leader)?;
    restore_leaders(cluster, leader)?;
    let delay = |(name, ms)| figure(format!("{name} after {}", fault.name), "ms", ms);
    Ok(times.map(delay).collect())
}

/// The id of an unused group whose coordinator `is_wanted`.
fn new_group(cluster: &Cluster, is_wanted: impl Fn(i32) -> bool) -> Result<String> {
    let mut connection = cluster.connect(1)?;
    let mut group = String::new();
    wait_until("a group has the wanted coordinator", || {
        group = Uuid::new_v4().to_string();
        let request = FindCoordinatorRequest::default().with_key(group.clone().into());
        let found = connection.call(3, &request)?;
        Ok(found.error_code == 0 && is_wanted(found.node_id.0))
    })?;
    Ok(group)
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
