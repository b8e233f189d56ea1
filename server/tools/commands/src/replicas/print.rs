//! The result for people.

use std::collections::BTreeSet;

use highwater_diagnosis::text::{counted, printable};
use highwater_doctor::PartitionReplicas;

use super::View;
use super::verify::{Repair, Verdict};
use crate::table::Table;

pub(super) fn view(view: &View, has_topic: bool) -> String {
    let mut summary = Vec::from_iter(view.not_asked.iter().map(|silent| {
        let line = format!(
            "Could not ask broker {} at {}: {}",
            silent.broker, silent.address, silent.error
        );
        format!("{}\n", printable(&line))
    }));
    summary.extend(view.unreadable.iter().map(|unreadable| {
        let line = format!(
            "Broker {} at {} is shown without reasons, because {}",
            unreadable.broker, unreadable.address, unreadable.error
        );
        format!("{}\n", printable(&line))
    }));
    if !has_topic {
        let healthy = match (view.partitions.len(), view.unlisted_healthy) {
            (0, 0) => "There are no partitions that you may describe".to_owned(),
            (0, 1) => "The only partition is healthy".to_owned(),
            (0, count) => format!("All {count} partitions are healthy"),
            (_, 0) => "No partition is healthy".to_owned(),
            (_, count) => format!(
                "{} {} healthy",
                counted(count, "other partition"),
                if count == 1 { "is" } else { "are" }
            ),
        };
        summary.push(format!("{healthy}.\n"));
    }
    if view.is_partial {
        summary.push(
            "The brokers have more partitions than they report, and report the worst.\n".to_owned(),
        );
    }
    let summary = Some(summary.concat()).filter(|text| !text.is_empty());
    Vec::from_iter(view.partitions.iter().map(partition).chain(summary)).join("\n")
}

/// The problems that `--verify` has found, and a summary.
pub(super) fn verdicts(verdicts: &[Verdict], view: &View) -> String {
    let mut lines = Vec::new();
    for verdict in verdicts {
        let (topic, partition) = (printable(&verdict.topic), verdict.partition);
        lines.extend(verdict.repairs.iter().map(|Repair { broker, first_offset, last_offset }| {
            format!("{topic}-{partition}: broker {broker} has repaired damaged data at the offsets {first_offset} to {last_offset}. Check its disk.\n")
        }));
        let problems = verdict.problems.iter();
        lines.extend(problems.map(|it| {
            format!(
                "{topic}-{partition}: {}.\n",
                printable(it).trim_end_matches('.')
            )
        }));
    }
    let cached = BTreeSet::from_iter(verdicts.iter().flat_map(|it| &it.cached_on));
    lines.extend(cached.into_iter().map(|broker| {
        format!("Broker {broker} cannot bypass its page cache, so its disk may have other bytes than were read.\n")
    }));
    let sound = verdicts.iter().filter(|it| it.problems.is_empty());
    let (equal, compacted): (Vec<_>, Vec<_>) = sound.partition(|it| it.is_compared);
    let count = |sound: &[_]| {
        format!(
            "{} of {}",
            sound.len(),
            counted(verdicts.len(), "partition")
        )
    };
    if !equal.is_empty() || compacted.is_empty() {
        lines.push(format!(
            "The replicas are readable and equal in {}.\n",
            count(&equal)
        ));
    }
    if !compacted.is_empty() {
        lines.push(format!(
            "The replicas are readable in {} with compaction, which lets them differ.\n",
            count(&compacted)
        ));
    }
    if view.hides_topics {
        lines.push(
            "There are topics that you may not describe, which were not verified.\n".to_owned(),
        );
    }
    if view.is_partial {
        lines.push(
            "The brokers have more partitions than they report, so verify one topic at a time.\n"
                .to_owned(),
        );
    }
    lines.concat()
}

fn known(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

fn partition(partition: &PartitionReplicas) -> String {
    let mut table = Table::new(&partition.replicas);
    table.column("BROKER ", |status| format!("{} ", status.broker));
    table.column("LOG END ", |status| known(status.log_end_offset) + " ");
    table.column("BEHIND ", |status| known(status.behind) + " ");
    table.fixed("STATE", 0, |status| &status.state);
    format!(
        "{}-{}   leader {}   epoch {}   high watermark {}   min.insync.replicas {}\n{}",
        printable(&partition.topic),
        partition.partition,
        partition
            .leader
            .map_or_else(|| "none".to_owned(), |id| id.to_string()),
        partition.leader_epoch,
        known(partition.high_watermark),
        known(partition.min_insync_replicas),
        table.text("", "\n")
    )
}
