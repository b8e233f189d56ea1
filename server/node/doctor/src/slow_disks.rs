//! Disks whose syncs take long. The remedy depends on the other brokers: a broker whose disk is far slower than theirs
//! can be drained, and only if no disk is faster is it worth giving up syncs.

use std::collections::BTreeSet;

use highwater_cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_diagnosis::replicas::Disk;
use highwater_diagnosis::{About, Report};
use kafka_protocol::ResponseError;

use crate::cluster::Cluster;
use crate::finding::Part;
use crate::replicas::advice::Sentences;
use crate::replicas::{PartitionReplicas, ReplicaReason, ReplicaRole, ReplicaStatus, with_fenced};
use crate::words::{brokers, counted, listed};
use crate::{Cause, Finding, Severity, Symptom};

const WITHOUT_SYNCS: &str =
    "If a power cut may lose acknowledged records, log.flush.acks.all=false ends the wait.";

/// Each log directory with its broker.
fn disks(reports: &[Report]) -> impl Iterator<Item = (i32, &Disk)> {
    with_fenced(reports).flat_map(|report| {
        let disks = report.replicas.iter().flat_map(|replicas| &replicas.disks);
        disks.map(|disk| (report.broker, disk))
    })
}

fn replicas_with<'a>(
    cluster: &'a Cluster<'_>,
    reason: ReplicaReason,
) -> impl Iterator<Item = (&'a PartitionReplicas, &'a ReplicaStatus)> {
    cluster.partitions.iter().flat_map(move |partition| {
        let replicas = partition.replicas.iter();
        (replicas.filter(move |it| it.reason == Some(reason))).map(move |it| (partition, it))
    })
}

fn named((broker, disk): (i32, &Disk)) -> Option<String> {
    let (directory, ms) = (&disk.directory, disk.slow_sync_ms?);
    Some(format!("{directory} on broker {broker} ({ms} ms)"))
}

/// Whether a slow disk is the likely cause of a lasting `error`, so that the broker which returns it is not to blame.
pub(crate) fn explain(reports: &[Report], error: ResponseError) -> bool {
    use ResponseError::*;
    matches!(
        error,
        RequestTimedOut
            | CoordinatorNotAvailable
            | CoordinatorLoadInProgress
            | ConcurrentTransactions
            | UnstableOffsetCommit
    ) && disks(reports).any(|(_, disk)| disk.is_slow)
}

/// Whether the commits of some groups wait for a slow disk.
pub(crate) fn delays_commits(cluster: &Cluster<'_>) -> bool {
    let partitions = cluster.partitions_of(GROUP_METADATA_TOPIC).iter();
    partitions
        .flat_map(|it| &it.replicas)
        .any(is_slow_and_awaited)
}

fn is_slow_and_awaited(replica: &ReplicaStatus) -> bool {
    replica.reason == Some(ReplicaReason::SlowDisk)
        && matches!(replica.role, ReplicaRole::Leader | ReplicaRole::InSync)
}

/// A problem for the slow disks, or else a remark for those whose syncs are merely noticeable.
pub(crate) fn finding(cluster: &Cluster<'_>) -> Option<Finding> {
    let mut slow = BTreeSet::from_iter(
        (disks(cluster.reports).filter(|(_, disk)| disk.is_slow)).map(|(broker, _)| broker),
    );
    // A caller that may not describe the cluster learns only of replicas.
    slow.extend(replicas_with(cluster, ReplicaReason::SlowDisk).map(|(_, it)| it.broker));
    if slow.is_empty() {
        return remark(cluster);
    }
    let mut sentences = vec![(Part::Subject, subject(cluster, &slow))];
    sentences.extend(effect(cluster).map(|text| (Part::Effect, text)));
    sentences.extend(remedies(cluster, &slow));
    let who = format!("the clients of the partitions on {}", brokers(&slow));
    let (symptom, about) = (Symptom::WritesFail, About::default());
    Some(Finding::of_parts(
        symptom,
        Cause::SlowDisk,
        about,
        who,
        sentences,
    ))
}

fn subject(cluster: &Cluster<'_>, slow: &BTreeSet<i32>) -> String {
    let disks = disks(cluster.reports).filter(|(_, disk)| disk.is_slow);
    match listed(disks.filter_map(named)).as_str() {
        "" => format!("Syncs are slow on {}.", brokers(slow)),
        disks => format!("Syncs are slow in {disks}."),
    }
}

fn effect(cluster: &Cluster<'_>) -> Option<String> {
    let mut slow = replicas_with(cluster, ReplicaReason::SlowDisk).peekable();
    slow.peek()?;
    let awaited = slow.filter(|(_, it)| is_slow_and_awaited(it));
    let awaited = BTreeSet::from_iter(awaited.map(|(it, _)| (&it.topic, it.partition)));
    Some(match awaited.len() {
        0 => "These replicas are out of sync, so nothing waits for them, but their partitions have a copy fewer."
            .to_owned(),
        count => format!(
            "Writes with acks=all, commits and transactions wait for them in {}, and may time out.",
            counted(count, "partition")
        ),
    })
}

fn remedies(cluster: &Cluster<'_>, slow: &BTreeSet<i32>) -> Sentences {
    let check = format!(
        "Check the disks of {} and what else writes to them, or replace them.",
        brokers(slow)
    );
    let mut remedies = vec![check];
    let to_drain = Vec::from_iter(slow.iter().filter(|id| is_outpaced(cluster.reports, **id)));
    if !to_drain.is_empty() {
        let others = with_fenced(cluster.reports)
            .count()
            .saturating_sub(to_drain.len());
        let lacks_room = replicas_with(cluster, ReplicaReason::SlowDisk)
            .any(|(partition, _)| partition.replicas.len() > others);
        let first = if lacks_room {
            "add a broker to take the replicas, and then "
        } else {
            ""
        };
        let ids = Vec::from_iter(to_drain.iter().map(ToString::to_string)).join(",");
        remedies.extend([
            format!("If that takes long, {first}drain {}:", brokers(to_drain)),
            format!("highwater rebalance --bootstrap-server HOST:PORT --drain {ids} --execute"),
        ]);
    } else if holds_for_all_disks(cluster, |disk| disk.is_slow) {
        remedies.push(WITHOUT_SYNCS.to_owned());
    }
    Vec::from_iter(remedies.into_iter().map(|text| (Part::Remedy, text)))
}

/// Whether all disks of some other broker are far faster than the slowest of `broker`. Two slow disks differ by chance.
fn is_outpaced(reports: &[Report], broker: i32) -> bool {
    let slowest = |id| {
        let own = disks(reports).filter(|(each, _)| *each == id);
        own.map(|(_, disk)| (disk.is_slow, disk.slow_sync_ms.unwrap_or(0)))
            .max()
    };
    let Some((_, own_ms)) = slowest(broker) else {
        return false;
    };
    let others = with_fenced(reports).filter(|report| report.broker != broker);
    let mut others = others.filter_map(|report| slowest(report.broker));
    others.any(|(is_slow, ms)| own_ms / if is_slow { 4 } else { 2 } >= ms)
}

/// False if the disks of some broker are not known.
fn holds_for_all_disks(cluster: &Cluster<'_>, holds: impl Fn(&Disk) -> bool) -> bool {
    let is_silent = |reason| replicas_with(cluster, reason).next().is_some();
    let mut disks = disks(cluster.reports).peekable();
    disks.peek().is_some()
        && disks.all(|(_, disk)| holds(disk))
        && !is_silent(ReplicaReason::BrokerDown)
        && !is_silent(ReplicaReason::NoAnswer)
}

fn remark(cluster: &Cluster<'_>) -> Option<Finding> {
    let noticeable = listed(disks(cluster.reports).filter_map(named));
    if noticeable.is_empty() {
        return None;
    }
    let mut text = format!("Each write with acks=all waits for a slow sync in {noticeable}.");
    // A remark has no remedy of its own.
    if holds_for_all_disks(cluster, |disk| disk.slow_sync_ms.is_some()) {
        text = format!("{text} {WITHOUT_SYNCS}");
    }
    let (sentences, who) = (vec![(Part::Subject, text)], "all producers".to_owned());
    let (symptom, about) = (Symptom::WritesFail, About::default());
    let finding = Finding::of_parts(symptom, Cause::SlowSyncs, about, who, sentences);
    Some(finding.with(Severity::Fact))
}
