//! [`election_report`]: what a replica tells the controller of its log while the partition has no leader.
//!
//! The controller [elects the most complete log](crate::cluster::log_ends). A log that lacks something reports an end
//! that loses against a whole one, and still wins against one that would cost more.
//!
//! | the log | reports as its end | and as intact |
//! |---|---|---|
//! | lacks nothing | its end | all |
//! | is an unfinished copy | that of its outdated log, with which it would lead | nothing |
//! | has a hole | one before its high watermark, or before its end if no record is missing; at least the start of the hole | what follows its last hole |
//! | may have lost its end | its end | nothing |
//! | has a last batch of an unconfirmed epoch | the start of that batch | nothing |

use std::ops::Range;

use highwater_storage::log::Defects;
use highwater_storage::types::PartitionEpoch;
use highwater_storage::{LeaderEpoch, TopicId};

use super::log_summary::LogSummary;
use crate::cluster::intact::Intact;
use crate::cluster::log_ends::{LogEnd, LogEndReport, MAX_EPOCHS};

/// The report on a partition's `log`, which is `None` if the broker has none. `is_synced` says that it has the evidence
/// of its syncs.
pub fn election_report(
    (topic_id, partition): (TopicId, i32),
    partition_epoch: PartitionEpoch,
    log: Option<&impl LogSummary>,
    is_synced: bool,
) -> LogEndReport {
    let mut report = LogEndReport {
        topic_id,
        partition,
        partition_epoch,
        end: None,
        intact: Intact::Unknown,
        is_synced,
        damage: None,
    };
    if let Some(old) = log.and_then(LogSummary::outdated_log) {
        report.end = Some(LogEnd {
            offset: old.end_offset,
            epochs: old.epochs.iter().rev().take(MAX_EPOCHS).copied().collect(),
        });
    } else if let Some(log) = log {
        let defects = log.defects();
        report.end = Some(log_end(log, &defects));
        report.intact = intact(log, &defects);
        report.damage = uncommitted_damage(log, &defects);
    }
    report
}

fn log_end(log: &impl LogSummary, defects: &Defects) -> LogEnd {
    let offsets = log.offsets();
    let offset = defects.first_hole().map_or(offsets.log_end_offset, |hole| {
        // Restoring an older copy of the files also sets the high watermark back. If no record is
        // actually missing, the whole log counts, and the other replicas lose nothing to it.
        let committed = if defects.lacks_records() {
            offsets.high_watermark
        } else {
            offsets.log_end_offset
        };
        // This loses against every whole log that has the committed records. It wins against a shorter one, whose
        // election would truncate those behind the hole. The shorter replica then copies them, and has all records.
        hole.start.max(committed - 1)
    });
    let Some(unconfirmed) = defects.unconfirmed_offset else {
        return end_at(log, offset);
    };
    let mut end = end_at(log, offset.min(unconfirmed));
    (end.epochs).retain(|(epoch, _)| Some(*epoch) < log.latest_epoch());
    end
}

/// The last damaged offsets, unless they are known to be committed.
fn uncommitted_damage(log: &impl LogSummary, defects: &Defects) -> Option<Range<i64>> {
    let last = defects.damage.last().filter(|it| !it.may_be_sound)?;
    Some(last.offsets.clone()).filter(|it| it.start >= log.offsets().high_watermark)
}

/// The part of `log` that lacks nothing.
fn intact(log: &impl LogSummary, defects: &Defects) -> Intact {
    let offsets = log.offsets();
    if defects.is_incomplete {
        Intact::Unknown
    } else if defects.holes.is_empty() {
        let log_start_offset = offsets.log_start_offset;
        Intact::Whole { log_start_offset }
    } else if let Some(last) = defects.hole_before_intact_tail(offsets.log_end_offset) {
        let end = end_at(log, offsets.log_end_offset);
        Intact::BehindHoles { last, end }
    } else {
        Intact::Unknown
    }
}

/// Describes `log` as if it ended at `offset`.
fn end_at(log: &impl LogSummary, offset: i64) -> LogEnd {
    let log_start = log.offsets().log_start_offset;
    if log_start == offset
        && let Some(epoch) = log.last_deleted_epoch()
    {
        let epochs = vec![(epoch, log_start)];
        return LogEnd { offset, epochs };
    }
    let mut epochs = Vec::new();
    // A log that never had a record may still know an epoch in which it led.
    let mut at = (offset - 1).max(log_start);
    while at >= log_start
        && epochs.len() < MAX_EPOCHS
        && let Some(epoch) = log.epoch_for_offset(at)
    {
        let before = log.end_offset_for_epoch(LeaderEpoch(epoch.0 - 1));
        let start = before.map_or(log_start, |(_, end)| end);
        epochs.push((epoch, start));
        at = start - 1;
    }
    LogEnd { offset, epochs }
}

#[cfg(test)]
mod tests {
    use highwater_storage::log::Damage;

    use super::*;
    use crate::state::epochs::Lacking;

    fn report(log: &Lacking) -> LogEndReport {
        let key = (TopicId(uuid::Uuid::from_u128(7)), 0);
        election_report(key, PartitionEpoch(1), Some(log), false)
    }

    fn end(offset: i64, epochs: &[(i32, i64)]) -> LogEnd {
        let epochs = Vec::from_iter(epochs.iter().map(|it| (LeaderEpoch(it.0), it.1)));
        LogEnd { offset, epochs }
    }

    #[test]
    fn each_defect_has_its_end_and_its_intact_part() {
        const BOTH: &[(i32, i64)] = &[(4, 10), (2, 0)];
        let behind = |last| Intact::BehindHoles {
            last,
            end: end(20, BOTH),
        };
        let (mut suspect, mut incomplete, mut unconfirmed) =
            (Lacking::hole(5..20), Lacking::nothing(), Lacking::nothing());
        suspect.defects.holes[0].is_empty = false;
        incomplete.defects.is_incomplete = true;
        (
            unconfirmed.defects.is_incomplete,
            unconfirmed.defects.unconfirmed_offset,
        ) = (true, Some(10));
        for (log, expected, intact) in [
            (
                Lacking::nothing(),
                end(20, BOTH),
                Intact::Whole {
                    log_start_offset: 0,
                },
            ),
            (Lacking::copying(30), end(30, &[(3, 0)]), Intact::Unknown),
            (Lacking::hole(5..8), end(11, BOTH), behind(5..8)),
            (Lacking::hole(15..18), end(15, BOTH), behind(15..18)),
            (suspect, end(19, BOTH), Intact::Unknown),
            (incomplete, end(20, BOTH), Intact::Unknown),
            (unconfirmed, end(10, &[(2, 0)]), Intact::Unknown),
        ] {
            let report = report(&log);
            assert_eq!((report.end, report.intact), (Some(expected), intact));
        }
    }

    #[test]
    fn damage_is_reported_unless_it_is_committed_or_may_be_none() {
        for (offsets, may_be_sound, is_reported) in [
            (12..14, false, true),
            (11..14, false, false),
            (12..14, true, false),
        ] {
            let mut log = Lacking::nothing();
            log.defects.damage.push(Damage {
                offsets: offsets.clone(),
                may_be_sound,
                ..Damage::default()
            });
            assert_eq!(report(&log).damage, is_reported.then_some(offsets));
        }
    }
}
