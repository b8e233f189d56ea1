//! Consumers that wait for an open transaction. A long transaction for which nobody waits is no problem.

use highwater_diagnosis::groups::{
    GroupEvent, LONG_TRANSACTION_MS, OpenTransaction, Reader, Reading,
};
use highwater_diagnosis::text::{duration, quoted};
use highwater_diagnosis::{About, Event, RECENT_MS};

use super::GroupCause;
use super::reading::{groups_of, has_rival};
use crate::Finding;
use crate::cluster::Cluster;
use crate::times::LASTING_MS;

/// The latest age from which a transaction counts while its producer still writes, as one does that commits at intervals.
const BUSY_TRANSACTION_MS: u64 = 2 * 60_000;

pub(super) fn findings(cluster: &Cluster<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    // The consumer of a test that has just failed is gone already.
    let is_present = |it: &&Reader| it.closed_age_ms.is_none_or(|age_ms| age_ms < RECENT_MS);
    for reader in cluster.readers().filter(is_present) {
        findings.extend(waits_for_records(cluster, reader));
    }
    let waiting = cluster.events_of(GroupEvent::UnstableOffset);
    findings.extend(waiting.filter_map(|event| waits_for_offsets(cluster, event)));
    findings
}

/// Whether a producer still writes to any partition, and has ample time left to commit.
fn is_in_progress(cluster: &Cluster<'_>, producer: i64, age_ms: u64, timeout_ms: u64) -> bool {
    age_ms < BUSY_TRANSACTION_MS.min(timeout_ms / 2)
        && cluster.readers().any(|reader| match reader.reading {
            Reading::HeldBack {
                producer_id,
                write_age_ms,
                ..
            } => producer_id == producer && write_age_ms < LONG_TRANSACTION_MS / 2,
            _ => false,
        })
}

fn description(open: &OpenTransaction) -> String {
    let (id, age) = (quoted(&open.id), duration(open.age_ms));
    format!("transaction {id}, which has been open for {age}")
}

fn remedy(open: &OpenTransaction) -> String {
    format!(
        "Have its producer commit or abort, or start a producer with the same transactional.id. Otherwise it is \
         aborted at its transaction.timeout.ms ({}).",
        open.timeout_ms
    )
}

fn waits_for_records(cluster: &Cluster<'_>, reader: &Reader) -> Vec<Finding> {
    let Reading::HeldBack {
        partition,
        offset,
        high_watermark,
        producer_id,
        ..
    } = reader.reading
    else {
        return Vec::new();
    };
    let open = cluster.transaction_of(producer_id);
    let (age_ms, timeout_ms) = open.map_or((reader.first_age_ms, u64::MAX), |it| {
        (it.age_ms, it.timeout_ms)
    });
    if is_in_progress(cluster, producer_id, age_ms, timeout_ms) {
        return Vec::new();
    }
    let (transaction, change) = match open {
        Some(open) => (description(open), remedy(open)),
        // Its coordinator fails over, or the caller may not see it.
        None if reader.first_age_ms >= LASTING_MS => (
            format!(
                "a transaction of producer {producer_id}, which has been open for at least {}",
                duration(reader.first_age_ms)
            ),
            "Have its producer commit or abort. If it outlasts its transaction.timeout.ms, look for it with \
             `highwater transactions find-hanging`."
                .to_owned(),
        ),
        None => return Vec::new(),
    };
    let mut observed = format!(
        "With isolation.level=read_committed, it waits for {transaction}. In topic {}, partition {partition}, it \
         cannot get past offset {offset} of {high_watermark}.",
        quoted(&reader.topic)
    );
    let mut groups = Vec::from_iter(
        groups_of(cluster, reader)
            .iter()
            .map(|it| Some(it.id.clone())),
    );
    if has_rival(cluster, reader, partition) {
        groups.clear();
    }
    let is_held_here = |other: &&Reader| {
        other.topic == reader.topic
            && matches!(other.reading, Reading::HeldBack { partition: index, .. } if index == partition)
    };
    if groups.len() > cluster.readers().filter(is_held_here).count() {
        observed += " The consumer may be in another group that reads this topic; a client.id of its own would tell.";
    }
    if groups.is_empty() {
        groups.push(None);
    }
    let finding = |group| {
        let about = About {
            group,
            topic: Some(reader.topic.clone()),
            transactional_id: open.map(|open| open.id.clone()),
        };
        let (client, age_ms) = (reader.client.as_ref(), reader.closed_age_ms.unwrap_or(0));
        GroupCause::OpenTransaction.finding(about, client, age_ms, observed.clone(), &change)
    };
    groups.into_iter().map(finding).collect()
}

fn waits_for_offsets(cluster: &Cluster<'_>, event: &Event) -> Option<Finding> {
    let mut producers = cluster.group_of(event)?.committing_producers.iter();
    let open = producers.find_map(|id| cluster.transaction_of(*id))?;
    let about = About {
        transactional_id: Some(open.id.clone()),
        ..event.about.clone()
    };
    (event.age_ms < RECENT_MS.min(open.age_ms)).then(|| {
        GroupCause::OpenTransaction.finding(
            about,
            event.client.as_ref(),
            event.age_ms,
            format!(
                "It cannot start, because the group's offsets are part of {}.",
                description(open)
            ),
            remedy(open),
        )
    })
}
