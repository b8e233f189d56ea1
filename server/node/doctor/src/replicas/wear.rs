//! Replicas that will not come back by themselves. Clients may not notice them until the next fault.

use std::collections::{BTreeMap, BTreeSet};

use highwater_diagnosis::About;
use highwater_diagnosis::text::{duration, quoted};

use super::advice::{Troubled, by_reason};
use super::{PartitionReplicas, ReplicaReason, ReplicaStatus};
use crate::finding::Part;
use crate::words::listed;
use crate::{Cause, Finding, Symptom};

/// Longer than a restart takes.
const AWAY_MS: u64 = 300_000;

fn cause_of(status: &ReplicaStatus) -> Option<Cause> {
    use ReplicaReason::*;
    match status.reason? {
        NoSpace | DiskHangs | LogFailed | LogUnavailable | AppendFails => {
            Some(Cause::ReplicaCannotAppend)
        }
        // One finding tells of the disk, for all topics.
        SlowDisk => None,
        Damaged => Some(Cause::ReplicaDamaged),
        CompactionFails => Some(Cause::CompactionFails),
        _ if status.more.away_ms >= AWAY_MS && !status.more.is_leaving => Some(Cause::BrokerAway),
        _ => status.more.is_stalled.then_some(Cause::ReplicaBehind),
    }
}

/// One finding for each cause among these `partitions` of `topic`. `told` are the replicas of its other findings.
pub(crate) fn findings(
    topic: &str,
    partitions: &[PartitionReplicas],
    told: &[Troubled<'_>],
) -> Vec<Finding> {
    let told = BTreeSet::from_iter(
        told.iter()
            .map(|(_, status)| (status.broker, status.reason)),
    );
    let mut by_cause = BTreeMap::<_, Vec<_>>::new();
    for partition in partitions {
        for status in &partition.replicas {
            if let Some(cause) =
                cause_of(status).filter(|_| !told.contains(&(status.broker, status.reason)))
            {
                by_cause.entry(cause).or_default().push((partition, status));
            }
        }
    }
    let findings = by_cause
        .into_iter()
        .map(|(cause, troubled)| finding(topic, cause, &troubled));
    findings.collect()
}

fn finding(topic: &str, cause: Cause, troubled: &[Troubled<'_>]) -> Finding {
    let numbers = BTreeSet::from_iter(troubled.iter().map(|(partition, _)| partition.partition));
    let noun = if numbers.len() == 1 {
        "partition"
    } else {
        "partitions"
    };
    let what = match cause {
        Cause::ReplicaCannotAppend => "that cannot append".to_owned(),
        Cause::ReplicaDamaged => "with damaged batches".to_owned(),
        Cause::CompactionFails => "that cannot be compacted".to_owned(),
        Cause::ReplicaBehind => "that is out of sync and does not catch up".to_owned(),
        _ => {
            let longest_ms = troubled.iter().map(|(_, status)| status.more.away_ms).max();
            format!(
                "on a broker that has been away for {}",
                duration(longest_ms.unwrap_or(0))
            )
        }
    };
    let subject = format!(
        "Topic {} has a replica {what}, in {noun} {}.",
        quoted(topic),
        listed(numbers)
    );
    let mut sentences = vec![(Part::Subject, subject)];
    sentences.extend(by_reason(topic, troubled));
    if cause == Cause::BrokerAway {
        let text = "If a broker is gone for good, start a new one with its node.id, the cluster's CLUSTER_ID and empty log directories, which copies the replicas.";
        sentences.push((Part::Remedy, text.to_owned()));
    }
    let who = "the producers and consumers of these partitions".to_owned();
    let symptom = match cause {
        Cause::ReplicaDamaged => Symptom::NoRecords,
        _ => Symptom::WritesFail,
    };
    Finding::of_parts(symptom, cause, About::topic(topic), who, sentences)
}
