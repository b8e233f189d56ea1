//! Finds where leader epochs begin whose first batches compaction has removed.
//!
//! A follower normally records the start of an epoch at the first batch that it copies of that
//! epoch. In a compacted log that batch may lie behind a gap of removed offsets. The epoch may then
//! have begun earlier, and whole epochs may lie inside the gap. If this replica became leader with
//! such a late start, it would tell a deposed leader to truncate too little, and the deposed leader
//! would keep records that were never committed. So the follower asks its own leader where the
//! epochs begin (OffsetForLeaderEpoch) before it appends.
//!
//! # Example
//!
//! A follower's log ends at offset 10, in epoch 1. The next batch that it fetches begins at 50, in
//! epoch 4, so it asks for the ends of epochs 3, 2 and 1. The leader answers that 3 ends at 40, and
//! to both other questions that 1 ends at 20: epoch 2 has no records. The follower records that
//! epoch 3 begins at 20 and epoch 4 at 40.

use std::ops::RangeInclusive;

use highwater_storage::LeaderEpoch;

use super::batches::{BatchSpan, FetchedBatches};
use super::follower::FetchPosition;
use super::truncation::EpochEnd;

/// How many OffsetForLeaderEpoch questions about one gap are in flight together. Asked one at a
/// time, a gap of many epochs would take as many round trips.
const MAX_QUESTIONS: usize = 32;

/// An epoch that begins at an unknown offset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EpochGap {
    epoch: LeaderEpoch,
    /// The offsets at which the epoch may begin.
    offsets: RangeInclusive<i64>,
    /// The epoch of the last record before the gap.
    previous: Option<LeaderEpoch>,
}

/// Finds the offset gaps in fetched `records` across which the leader epoch changes, in ascending
/// order. `sent` is the position of the fetch.
pub(crate) fn epoch_gaps(sent: FetchPosition, records: &impl FetchedBatches) -> Vec<EpochGap> {
    let (mut previous, mut next_offset) = (sent.last_fetched_epoch, sent.fetch_offset);
    let mut gaps = Vec::new();
    for BatchSpan { offsets, epoch } in records.spans() {
        if previous == Some(sent.leader_epoch) || epoch > sent.leader_epoch {
            break;
        }
        if offsets.start > next_offset && epoch.0 >= 0 && Some(epoch) > previous {
            gaps.push(EpochGap {
                epoch,
                offsets: next_offset..=offsets.start,
                previous,
            });
        }
        (previous, next_offset) = (Some(epoch), offsets.end);
    }
    gaps
}

impl EpochGap {
    /// The leader epochs whose end offsets the follower asks the leader for next
    /// (OffsetForLeaderEpoch), the latest first and at most `MAX_QUESTIONS`. The answers show which
    /// epochs begin in this gap, where compaction has removed the batches.
    pub(crate) fn questions(&self) -> impl Iterator<Item = LeaderEpoch> + use<> {
        let lowest = self.previous.map_or(0, |previous| previous.0.max(0));
        let earlier = (lowest..self.epoch.0).rev();
        earlier.take(MAX_QUESTIONS).map(LeaderEpoch)
    }

    /// Takes the leader's OffsetForLeaderEpoch answers to the [questions](Self::questions), in the
    /// same order, and adds the epochs that begin in this offset gap, with their start offsets, to
    /// `starts`, the latest first. Returns the earlier part of the gap if more questions are needed
    /// for it.
    pub(crate) fn on_answers(
        mut self,
        answers: &[Option<EpochEnd>],
        starts: &mut Vec<(LeaderEpoch, i64)>,
    ) -> Option<Self> {
        let first = *self.offsets.start();
        let latest_asked = self.epoch.0 - 1;
        while self.epoch.0 > 0 {
            // An epoch begins where the one before it ends.
            let index = (latest_asked - (self.epoch.0 - 1)) as usize;
            let Some(answer) = answers.get(index) else {
                return Some(self);
            };
            // Without such an answer the leader knows no epoch at these offsets: it has deleted
            // them meanwhile, or never knew one.
            let end = answer.filter(|end| end.end_offset <= *self.offsets.end())?;
            starts.push((self.epoch, end.end_offset.max(first)));
            if end.end_offset <= first
                || Some(end.epoch) <= self.previous
                || end.epoch >= self.epoch
            {
                return None;
            }
            (self.epoch, self.offsets) = (end.epoch, first..=end.end_offset - 1);
        }
        starts.push((LeaderEpoch(0), first));
        None
    }
}

#[cfg(test)]
mod tests {
    use highwater_storage::record_batch::RecordBatchBuilder;

    use super::super::epochs::Epochs;
    use super::super::truncation::FollowerLog;
    use super::*;

    /// The starts that a follower in epoch 80 learns from batches of one record, and how many round trips that takes.
    fn learnt(
        leader: &[(i32, i64)],
        (last_epoch, fetch_offset): (Option<i32>, i64),
        batches: &[(i32, i64)],
    ) -> (Vec<(i32, i64)>, usize) {
        let leader = Epochs(leader.to_vec(), 100, 100);
        let sent = FetchPosition {
            fetch_offset,
            leader_epoch: LeaderEpoch(80),
            last_fetched_epoch: last_epoch.map(LeaderEpoch),
        };
        let records = Vec::from_iter(batches.iter().flat_map(|(epoch, offset)| {
            let mut builder = RecordBatchBuilder::new()
                .base_offset(*offset)
                .leader_epoch(*epoch);
            builder.append(0, None, None);
            builder.build().expect("a batch")
        }));
        let (mut gaps, mut starts, mut rounds) = (epoch_gaps(sent, &&records[..]), Vec::new(), 0);
        while let Some(gap) = gaps.pop() {
            rounds += 1;
            let answers = Vec::from_iter(gap.questions().map(|epoch| {
                let (epoch, end_offset) = leader.end_offset_for_epoch(epoch)?;
                Some(EpochEnd { epoch, end_offset })
            }));
            gaps.extend(gap.on_answers(&answers, &mut starts));
        }
        let starts = starts.iter().rev().map(|(epoch, start)| (epoch.0, *start));
        (starts.collect(), rounds)
    }

    const LEADER: &[(i32, i64)] = &[(0, 0), (2, 10), (3, 20), (6, 30), (8, 40), (90, 50)];

    #[test]
    fn a_follower_learns_each_start_in_a_gap() {
        let all = LEADER[..4].to_vec();
        assert_eq!(learnt(LEADER, (None, 0), &[(6, 35)]), (all, 1));
        let later = LEADER[1..5].to_vec();
        let batches = [(0, 4), (3, 20), (3, 25), (8, 41)];
        assert_eq!(learnt(LEADER, (Some(0), 2), &batches), (later, 2));
        let one = vec![(2, 10)];
        assert_eq!(learnt(LEADER, (Some(0), 10), &[(2, 15)]), (one, 1));
    }

    #[test]
    fn one_round_trip_tells_many_epochs_and_skips_those_without_records() {
        let many = Vec::from_iter((0..=70).map(|epoch| (epoch, i64::from(epoch))));
        assert_eq!(learnt(&many, (None, 0), &[(70, 75)]), (many, 3));
        let few = vec![(0, 0), (1, 5), (79, 10)];
        assert_eq!(learnt(&few, (None, 0), &[(79, 75)]), (few, 2));
    }

    #[test]
    fn nothing_is_asked_without_a_gap_between_epochs_that_are_appended() {
        for (position, batches) in [
            ((Some(0), 9), vec![(0, 9), (2, 10), (2, 19), (3, 20)]),
            ((Some(6), 31), vec![(6, 35), (90, 55)]),
            ((None, 0), vec![(-1, 5)]),
        ] {
            assert_eq!(learnt(LEADER, position, &batches), (Vec::new(), 0));
        }
    }

    #[test]
    fn no_epoch_begins_before_the_followers_log() {
        let starts = vec![(2, 13), (3, 20)];
        assert_eq!(learnt(LEADER, (None, 13), &[(3, 25)]).0, starts);
    }

    #[test]
    fn no_epoch_is_made_up_where_the_leader_knows_none() {
        assert_eq!(learnt(&[(5, 20)], (None, 0), &[(5, 25)]).0, [(5, 20)]);
        assert_eq!(learnt(&[(5, 30)], (None, 0), &[(5, 25)]).0, []);
    }
}
