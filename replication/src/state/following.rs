//! [`next_step`]: all that a follower decides about an answer of its leader.
//!
//! | the answer | the follower's log | step | rules |
//! |---|---|---|---|
//! | an error | | back off, stop, or ask for the leader's offsets | here |
//! | the logs diverge | | truncate | [`truncation`](super::truncation) |
//! | the leader's offsets | ends outside them | truncate, or start anew | here |
//! | records | has an outdated log that can go | delete that | [`removals`](super::removals) |
//! | records | has missed a tombstone or marker that the leader has removed | copy anew, or step back | [`removals`](super::removals) |
//! | records | has damage that only a whole copy mends | copy anew | [`repair`](super::repair) |
//! | records | has a hole | cut there, or accept it | `holes` |
//! | records | ends in what the leader has deleted | start anew, and append | here |
//! | records | is any other | append | |
//!
//! The first row that applies decides. A follower backs off instead while the leader is in the middle of a removal, and
//! where it would give up records that it needs as long as it can be elected. Records for another end of the log are
//! fetched again.

use std::ops::Range;

use highwater_storage::log::Damage;

use super::batches::FetchedBatches;
use super::epoch_gaps::epoch_gaps;
use super::follower::{FetchPosition, LeaderAnswer, LeaderError, LeaderOffsets};
use super::holes::{UpToHole, step_at_hole};
use super::log_summary::LogSummary;
use super::removals::{LeaderRemovals, NewCopy, OwnLog, outdated_change, removal_change};
use super::steps::{Append, CopyCause, FollowerStep, LogChange, Question};
use super::truncation::{FollowerLog, Truncation, truncation};

/// What the rules may know of a following replica, apart from its log. Only the rules for a whole copy ask.
pub trait Replica {
    fn is_in_isr(&self) -> bool;
    /// Whether it is an eligible leader replica.
    fn is_eligible(&self) -> bool;
    /// Whether enough other replicas are in sync for this one to leave the ISR.
    fn can_be_spared(&self) -> bool;
    /// Whether its disk is nearly full once so many `bytes` are appended.
    fn is_short_of_space(&self, bytes: u64) -> bool;
    /// Whether the repair of `damage` has found that only a copy of the leader's whole log mends it.
    fn needs_whole_log(&self, damage: &Damage) -> bool;
    /// Whether its log was checked for a stand-in marker at `offset`.
    fn has_checked_restored(&self, offset: i64) -> bool;
}

/// Decides what a follower does with its leader's `answer`, and the `batches` in it, after the fetch at `sent`. The
/// follower must [expect](super::follower::FollowerState::expects) the answer.
pub fn next_step(
    sent: FetchPosition,
    answer: LeaderAnswer,
    batches: &impl FetchedBatches,
    log: &impl LogSummary,
    replica: &impl Replica,
) -> FollowerStep {
    let defects = log.defects();
    let followed = UpToHole::new(log, &defects);
    let end_offset = followed.offsets().log_end_offset;
    match answer {
        LeaderAnswer::Records(_) if sent.fetch_offset != end_offset => {
            FollowerStep::Reposition(Vec::new())
        }
        LeaderAnswer::Records(leader) => {
            let records = Records {
                sent,
                leader,
                removals: leader.removals.unwrap_or(LeaderRemovals::NONE),
                batches,
                log,
                hole: followed.hole(),
                damage: &defects.damage,
                replica,
            };
            records.step()
        }
        LeaderAnswer::Diverging(end) => truncate(truncation(Some(end), &followed), log),
        LeaderAnswer::EpochEnd(end) => truncate(truncation(end, &followed), log),
        LeaderAnswer::LogEnd(offset) if offset < end_offset => {
            let is_complete = true;
            truncate(
                Truncation {
                    offset,
                    is_complete,
                },
                log,
            )
        }
        LeaderAnswer::LogEnd(_) => FollowerStep::Ask(Question::LogStart),
        LeaderAnswer::LogStart(offset) if offset > end_offset => {
            start_at(offset, followed.hole(), log)
        }
        // The fetch offset is in the leader's log by now.
        LeaderAnswer::LogStart(_) => match followed.latest_epoch() {
            Some(epoch) => FollowerStep::Ask(Question::EpochEnd(epoch)),
            None => FollowerStep::BackOff,
        },
        LeaderAnswer::Error(LeaderError::OffsetOutOfRange) => FollowerStep::Ask(Question::LogEnd),
        // There is a newer leader epoch, and the metadata will bring it to this broker.
        LeaderAnswer::Error(LeaderError::FencedLeaderEpoch) => FollowerStep::Fail,
        LeaderAnswer::Error(_) => FollowerStep::BackOff,
    }
}

fn truncate(cut: Truncation, log: &impl LogSummary) -> FollowerStep {
    let (offsets, offset) = (log.offsets(), cut.offset);
    let compacted_end = log.cleaner_offset().max(log.removals().removed_end);
    let mut changes = vec![LogChange::Truncate(cut)];
    if offsets.log_start_offset < offset && offset < compacted_end.min(offsets.log_end_offset) {
        // An earlier outdated log may reach beyond the divergence.
        changes.push(LogChange::SetAsideOutdatedLog);
        changes.push(LogChange::CopyAnew {
            cause: CopyCause::CutCompacted {
                offset,
                compacted_end,
            },
            start_offset: offsets.log_start_offset,
            replacement_offset: offsets.log_start_offset,
        });
    }
    FollowerStep::Reposition(changes)
}

/// The leader's log starts at `offset`, beyond what the follower has before its first `hole`.
fn start_at(offset: i64, hole: Option<Range<i64>>, log: &impl LogSummary) -> FollowerStep {
    FollowerStep::Reposition(match hole {
        // The log start moves before the hole is accepted, because no fetch will check the records below it.
        Some(hole) if hole.end <= offset && offset < log.offsets().log_end_offset => {
            vec![LogChange::DeleteBefore(offset), LogChange::AcceptHole(hole)]
        }
        hole => vec![LogChange::RestartAt {
            offset,
            sets_aside: hole.is_some(),
        }],
    })
}

/// An answer with records, maybe none, to a fetch at the end of the log or at its first hole.
struct Records<'a, B, L, R> {
    sent: FetchPosition,
    leader: LeaderOffsets,
    removals: LeaderRemovals,
    batches: &'a B,
    log: &'a L,
    hole: Option<Range<i64>>,
    damage: &'a [Damage],
    replica: &'a R,
}

impl<B: FetchedBatches, L: LogSummary, R: Replica> Records<'_, B, L, R> {
    fn step(&self) -> FollowerStep {
        let copy = self.new_copy();
        let outdated = copy.and_then(outdated_change);
        let deletes = copy.map_or_else(|| self.log.has_outdated_files(), |it| it.needs_its_space());
        if (deletes || outdated == Some(LogChange::SetAsideOutdatedLog))
            && self.needs_outdated_log()
        {
            return FollowerStep::BackOff;
        }
        if deletes {
            return FollowerStep::DeleteOutdatedLog;
        }
        if self.hole.is_none() && self.removals.is_changing_beyond(self.sent.fetch_offset) {
            return FollowerStep::BackOff;
        }
        let for_removals = self.change_for_removals();
        // A replica that can be elected cleanly keeps its records. This one lacks committed ones, so it will leave.
        let drops_records = matches!(
            for_removals,
            Some(LogChange::CopyAnew { .. } | LogChange::StepBack(_))
        );
        if drops_records && self.replica.is_in_isr() {
            return FollowerStep::BackOff;
        }
        let whole_from = self.told_whole_from();
        let is_whole_later = whole_from > self.sent.fetch_offset.max(self.log.whole_from());
        let mut changes =
            Vec::from_iter(is_whole_later.then_some(LogChange::RaiseWholeFrom(whole_from)));
        changes.extend(outdated);
        if let Some(change) = for_removals.or_else(|| self.copy_for_wrong_batches()) {
            changes.push(change);
            return FollowerStep::Prepare(changes);
        }
        match &self.hole {
            Some(_) if !changes.is_empty() => FollowerStep::Prepare(changes),
            Some(hole) => {
                let first_offset = self.batches.spans().next().map(|it| it.offsets.start);
                step_at_hole(
                    hole,
                    self.log.offsets().log_start_offset,
                    first_offset,
                    self.leader,
                )
            }
            None => self.append(changes),
        }
    }

    fn append(&self, mut changes: Vec<LogChange>) -> FollowerStep {
        let unverifiable = self
            .has_unverifiable_tail()
            .then_some(self.sent.fetch_offset);
        for offset in [unverifiable, self.batch_around_end()]
            .into_iter()
            .flatten()
        {
            changes.push(LogChange::RestartAt {
                offset,
                sets_aside: false,
            });
        }
        FollowerStep::Append(Append {
            changes,
            gaps: epoch_gaps(self.sent, self.batches),
            up_to_epoch: self.sent.leader_epoch,
            high_watermark: self.leader.high_watermark,
            log_start_offset: self.leader.log_start_offset,
        })
    }

    /// Whether the log ends in uncommitted records of an earlier epoch, at offsets that the leader has deleted. The
    /// leader has forgotten the epochs of those offsets too, so it cannot detect a divergence there.
    fn has_unverifiable_tail(&self) -> bool {
        let offsets = self.log.offsets();
        self.leader.log_start_offset >= offsets.log_end_offset
            && offsets.high_watermark < offsets.log_end_offset
            && self.log.latest_epoch() != Some(self.sent.leader_epoch)
    }

    /// The base offset of the first batch, if the log has to start there to take it.
    ///
    /// After DeleteRecords the leader's log may start in the middle of a batch, and the leader sends that batch whole.
    /// A log that ends inside the batch cannot append it. If it is empty, or has only offsets that the leader has
    /// deleted, it can start anew.
    fn batch_around_end(&self) -> Option<i64> {
        let offsets = self.log.offsets();
        let end = offsets.log_end_offset;
        if offsets.log_start_offset.max(self.leader.log_start_offset) < end {
            return None;
        }
        let first = self.batches.spans().next()?.offsets;
        (first.start < end && end < first.end).then_some(first.start)
    }

    fn told_whole_from(&self) -> i64 {
        (self.removals.whole_from.unwrap_or(0)).max(self.removals.compacted_end())
    }

    fn change_for_removals(&self) -> Option<LogChange> {
        let (leader, start_offset) = (self.removals, self.leader.log_start_offset);
        if let Some(hole) = &self.hole {
            // What the leader lacks in the hole may be a tombstone that this log needs.
            let cause = CopyCause::MissedRemovals(leader.removed_end);
            return (hole.start < leader.removed_end)
                .then(|| leader.copy_anew(cause, start_offset));
        }
        let is_in_compacted_part = self.sent.fetch_offset < leader.compacted_end();
        let own = OwnLog {
            start_offset: self.log.offsets().log_start_offset,
            end_offset: self.sent.fetch_offset,
            first_undecided_offset: is_in_compacted_part
                .then(|| self.log.first_undecided_offset())
                .flatten(),
            removals: self.log.removals(),
        };
        removal_change(own, leader, start_offset)
    }

    /// A whole copy, for batches that the log has but that are wrong or damaged. The replica may be in the ISR: it
    /// keeps its outdated log, and leads with that, as long as it can be elected.
    fn copy_for_wrong_batches(&self) -> Option<LogChange> {
        let fetch_offset = self.sent.fetch_offset;
        let cause = if self
            .damage
            .iter()
            .any(|it| self.replica.needs_whole_log(it))
        {
            CopyCause::Damage
        } else {
            let is_due = |offset: &i64| {
                *offset < fetch_offset && !self.replica.has_checked_restored(*offset)
            };
            CopyCause::RestoredSegment(self.removals.restored_offset.filter(is_due)?)
        };
        // An outdated log with uncommitted records would be set aside.
        if fetch_offset > self.leader.high_watermark {
            return None;
        }
        // Without room for both logs, the copy would stop halfway, unless the outdated one can go.
        let needed_bytes = if self.replica.can_be_spared() {
            0
        } else {
            self.log.size_in_bytes()
        };
        let has_room = !self.replica.is_short_of_space(needed_bytes);
        has_room.then(|| self.removals.copy_anew(cause, self.leader.log_start_offset))
    }

    /// `None` unless the log is an unfinished copy, beside an outdated log.
    fn new_copy(&self) -> Option<NewCopy> {
        let old = self.log.outdated_log()?;
        let last = self.batches.spans().last();
        Some(NewCopy {
            next_end_offset: last.map_or(self.sent.fetch_offset, |it| it.offsets.end),
            committed: (self.leader.high_watermark).max(self.removals.compacted_end()),
            // An earlier leader may have compacted further.
            whole_from: (self.removals.whole_from)
                .map(|_| self.told_whole_from().max(self.log.whole_from())),
            outdated_end_offset: old.end_offset,
            replacement_offset: old.replacement_offset,
            is_short_of_space: self.replica.is_short_of_space(self.batches.size_in_bytes()),
        })
    }

    /// Whether this replica can be elected cleanly, and has committed records only in its outdated log.
    fn needs_outdated_log(&self) -> bool {
        let end_offset = self.log.offsets().log_end_offset;
        (self.log.outdated_log()).is_some_and(|old| end_offset < old.end_offset)
            && (self.replica.is_in_isr() || self.replica.is_eligible())
    }
}

#[cfg(test)]
mod tests;
