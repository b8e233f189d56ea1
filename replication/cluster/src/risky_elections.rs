//! Finds the elections that may have lost committed records, so that they can be logged. They are
//! read from the images before and after a change, so the answer does not depend on the request
//! that caused it.

use highwater_types::{BrokerId, LeaderEpoch, TopicId, TopicPartition};

use super::delta::ClusterDelta;
use super::image::{ClusterImage, PartitionImage};
use super::intact::Intact;
use super::log_ends::{LogEnd, LogEndReport};
use super::unclean_recovery::UncleanRecovery;

/// Why the winner of an election may lack committed records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Risk {
    /// The winner was neither in the ISR nor an eligible leader replica, and no witness vouched for it.
    NotInSync,
    /// No replica had a usable log.
    BeginsAnew,
    /// The winner was the last in-sync replica. Without eligible leader replicas, the controller
    /// does not track whether it crashed.
    StopUnknown,
}

impl Risk {
    /// The reason in words, for a log.
    pub fn text(self) -> &'static str {
        match self {
            Self::NotInSync => "the winner had crashed or was out of sync",
            Self::BeginsAnew => {
                "no replica has a usable log, so the partition starts again with an empty log"
            }
            Self::StopUnknown => {
                "the last in-sync replica was re-elected, and without eligible leader replicas the controller cannot \
                 tell whether it had crashed"
            }
        }
    }
}

/// An election whose winner is not known to have every committed record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RiskyElection {
    pub partition: TopicPartition,
    /// Its new leader.
    pub winner: BrokerId,
    /// The epoch that begins.
    pub leader_epoch: LeaderEpoch,
    pub risk: Risk,
    /// How the log of each replica ended, in words; `None` if no replica had reported.
    pub log_ends: Option<String>,
}

/// The risky elections among the changes `delta` from `before` to `after`. `recovery` has the reports about `before`.
pub fn risky_elections(
    before: &ClusterImage,
    after: &ClusterImage,
    delta: &ClusterDelta,
    recovery: &UncleanRecovery,
) -> Vec<RiskyElection> {
    let election = |topic_id: TopicId, index: i32| {
        let old = before.topic_by_id(topic_id)?.partition(index)?;
        let topic = after.topic_by_id(topic_id)?;
        let new = topic.partition(index)?;
        let winner = new.leader.filter(|_| new.leader_epoch > old.leader_epoch)?;
        let risk = risk(before, after, old, new, winner)?;
        let report = |id: &BrokerId| recovery.report(before, (topic_id, index), *id);
        let is_known = old.replicas.iter().any(|id| report(id).is_some());
        let log_ends = old.replicas.iter().map(|id| log_end(*id, report(id)));
        Some(RiskyElection {
            partition: TopicPartition::new(topic.name.clone(), index),
            winner,
            leader_epoch: new.leader_epoch,
            risk,
            log_ends: is_known.then(|| log_ends.collect::<Vec<_>>().join("; ")),
        })
    };
    let changed = delta.changed_partitions.iter();
    changed
        .flat_map(|(id, indexes)| indexes.iter().filter_map(|index| election(*id, *index)))
        .collect()
}

/// Why `winner`, elected by the change from `old` to `new`, may lack committed records; `None` for
/// a clean election.
fn risk(
    before: &ClusterImage,
    after: &ClusterImage,
    old: &PartitionImage,
    new: &PartitionImage,
    winner: BrokerId,
) -> Option<Risk> {
    let was_complete = old.isr.contains(&winner) || old.eligible_leader_replicas.contains(&winner);
    // An unclean election marks the partition as recovering, but the mark may be left from an earlier one.
    if new.recovering && !before.has_online_directory(winner, old) {
        Some(Risk::BeginsAnew)
    } else if new.recovering && !(old.recovering && was_complete) {
        Some(Risk::NotInSync)
    } else if old.leader.is_none() && !after.is_elr_enabled() {
        Some(Risk::StopUnknown)
    } else {
        None
    }
}

/// Describes one broker's reported log end, for a log line.
fn log_end(broker: BrokerId, report: Option<&LogEndReport>) -> String {
    let Some(report) = report else {
        return format!("broker {broker}: not reported");
    };
    let text = |end: &LogEnd| match end.epoch() {
        None => format!("offset {}", end.offset),
        Some(epoch) => format!("offset {} in epoch {epoch}", end.offset),
    };
    let reported = report
        .end
        .as_ref()
        .map_or_else(|| "no log".to_owned(), text);
    match &report.intact {
        Intact::BehindHoles { last, end } => {
            let (end, from) = (text(end), last.end);
            format!("broker {broker}: {reported} ({end} after a hole that ends at {from})")
        }
        Intact::Unknown | Intact::Whole { .. } => format!("broker {broker}: {reported}"),
    }
}
