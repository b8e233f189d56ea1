//! Finds the logs that have every `acks=all` record, in a partition whose in-sync and eligible replicas are down or have
//! crashed.
//!
//! A *witness* would be an eligible leader replica had it not crashed, and reports a whole log that has synced what
//! `acks=all` asked for. It vouches for its own log, and for any whole log that has at least as much. A log that has
//! diverged from it may not win, whatever its epoch: that can be a deposed leader's leftovers.
//!
//! A snapshot of a disk looks like a power cut, so a witness can be wrong. A whole log that is ahead of it is therefore
//! passed over only if it is known to have diverged, and the election does without a replica only if
//! [enough logs](has_enough_logs) are there. That exposes a snapshot unless the other reported logs lack the same
//! records, as those of replicas that were out of sync can.
//!
//! # Example
//!
//! Brokers 1, 2 and 3 are in sync with `min.insync.replicas=2`, and lose power together. Broker 1 registers first, and
//! leaves an ISR that is still large enough, so it is no witness. Broker 3 is one. Broker 2 stays down.
//!
//! | log of broker 1 | log of broker 3 | elected after the timeout |
//! |---|---|---|
//! | ends at 90 | ends at 100 | broker 3 |
//! | ends at 100 | ends at 60, since it is a snapshot | broker 1 |
//! | ends at 100, and its reported epochs begin at 70 | ends at 60 | nobody, if broker 2 is eligible |
//! | is not reported | ends at 100 | nobody |

use highwater_types::BrokerId;

use super::image::PartitionImage;
use super::intact::Intact;
use super::log_ends::{LogEnd, LogEndReport};
use super::most_complete::{last_led_epoch, most_complete};
use super::topic_rules::TopicRules;

/// The logs among `reports` for which a witness vouches. There are none if a log reaches further that is damaged or
/// cannot be compared, since the witnesses may then lack what only that one has.
pub(super) fn vouched_logs<'a>(
    rules: &TopicRules,
    partition: &PartitionImage,
    reports: &[(BrokerId, &'a LogEndReport)],
) -> Vec<(BrokerId, &'a LogEnd)> {
    let whole = reports.iter().filter_map(|&(id, report)| {
        let is_witness = report.is_synced && partition.crashed_elr.contains(&id);
        Some(((id, report.whole_log()?), is_witness, &report.intact))
    });
    let witnesses = whole.clone().filter(|(_, is_witness, _)| *is_witness);
    let witnesses: Vec<_> = witnesses.map(|(log, ..)| log).collect();
    let best = most_complete(rules, partition, witnesses.clone());
    let Some(&(_, best)) = witnesses.iter().find(|(id, _)| best.contains(id)) else {
        return Vec::new();
    };
    // A record of the last leader follows all that was committed before its epoch.
    let is_of_last_leader = |log: &LogEnd| {
        log.epochs.first().is_some_and(|&(epoch, start)| {
            epoch >= last_led_epoch(partition) && Some(epoch) > best.epoch() && start < log.offset
        })
    };
    let mut vouched = Vec::new();
    for ((id, log), is_witness, intact) in whole {
        // Only committed records are deleted, so the witness has nothing that such a log still needs.
        let starts_after = matches!(intact, Intact::Whole { log_start_offset } if *log_start_offset >= best.offset);
        let continues = log.continues(best);
        if is_witness || starts_after || is_of_last_leader(log) || continues == Some(true) {
            vouched.push((id, log));
        } else if continues.is_none() && log.is_ahead_of(best) {
            return Vec::new();
        }
    }
    let mut damaged = reports
        .iter()
        .filter_map(|(_, report)| match &report.intact {
            Intact::Whole { .. } => None,
            Intact::BehindHoles { end, .. } => Some(end),
            Intact::Unknown => report.end.as_ref(),
        });
    let is_ahead = |log: &LogEnd| {
        let is_behind = |other: &LogEnd| (other.epoch(), other.offset) < (log.epoch(), log.offset);
        vouched.iter().all(|(_, other)| is_behind(other))
    };
    if damaged.any(is_ahead) {
        Vec::new()
    } else {
        vouched
    }
}

/// Whether `reports` have so many whole logs that any `min.insync.replicas` replicas include one of them. Where
/// there is a second replica, one log is never enough: nothing could contradict it.
pub(super) fn has_enough_logs(
    rules: &TopicRules,
    partition: &PartitionImage,
    reports: &[(BrokerId, &LogEndReport)],
) -> bool {
    let whole = reports.iter().filter_map(|(_, report)| report.whole_log());
    let at_least = rules.potential_isr(&partition.replicas).min(2);
    whole.count() >= rules.logs_that_include_a_copy(partition).max(at_least)
}
