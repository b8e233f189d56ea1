//! Judges a share partition that has nothing left to deliver, by the records that its log still has.

use std::collections::BTreeSet;

use super::delivery::Acknowledge::{self, Reject, Release};
use super::delivery::Delivery;
use super::judge::{FINAL, ShareHistory, WRITTEN};
use super::losses::Losses;
use crate::history::answer::MayHaveLost;
use crate::history::transactions::StableRecord;
use crate::verdict::{Verdict, ensure};

pub(super) const NONE_SKIPPED: &str = "every record is accepted, or archived for a reason";
pub(super) const SAME_RECORD: &str = "what is delivered is what was produced";
pub(super) const LETTERS: &str = "dead letters are written for what is given up";

/// Where a share partition without state begins.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Start {
    Earliest,
    /// `latest`, and it first began before anything was produced.
    LatestOfEmptyLog,
    Latest,
}

/// The last leader's log, and how the logs of earlier leaders may have differed from it.
pub(crate) struct FinalLog<'a> {
    pub(crate) records: &'a [StableRecord],
    /// The offsets that an earlier leader may have compacted away.
    pub(crate) compactable: &'a BTreeSet<i64>,
    /// Below this offset, a log that was given up may have had the same epochs, but a gap or an aborted record.
    pub(crate) hidden_below: i64,
}

impl ShareHistory {
    /// Whether the offset may have been delivered as often as the group allows, by those of its deliveries that `count`.
    fn may_be_over_limit(&self, offset: i64, count: impl Fn(&&Delivery) -> bool) -> bool {
        let counts = self.deliveries_of(offset).iter().filter(count);
        let seen = counts
            .map(|delivery| delivery.acquired.delivery_count)
            .max();
        i64::from(seen.unwrap_or(0)) + self.unseen_deliveries(offset)
            >= self.rules.delivery_limit.into()
    }

    /// Whether the delivery was acknowledged as one of `kinds`, and no loss can have undone that.
    fn is_kept(&self, delivery: &Delivery, kinds: &[Acknowledge], losses: Losses<'_>) -> bool {
        let stored = delivery.stored(kinds);
        stored.is_some_and(|by| !self.stored.may_be_gone(by.answer.asked_ms, losses))
    }

    /// The group is owed the records from this offset on. With `latest`, a loss of the state moves its start.
    fn first_owed(&self, start: Start, losses: Losses<'_>) -> Option<i64> {
        let mut deliveries = self.deliveries.values().flatten();
        let first = match start {
            Start::Earliest => return Some(0),
            _ if losses.any(0) => deliveries.find(|it| self.is_kept(it, WRITTEN, losses)),
            Start::LatestOfEmptyLog => return Some(0),
            Start::Latest => deliveries.next(),
        };
        first.map(|delivery| delivery.acquired.offset)
    }

    /// What the group did with a lost record does not count for the one that has taken its offset.
    pub(crate) fn check_end(
        &self,
        log: &FinalLog<'_>,
        start: Start,
        losses: Losses<'_>,
    ) -> Verdict {
        let first_owed = self.first_owed(start, losses);
        for &StableRecord {
            offset,
            id,
            is_aborted,
            ..
        } in log.records
        {
            let deliveries = self.deliveries_of(offset);
            let is_hidden = is_aborted && self.rules.is_read_committed;
            let may_be_gone = log.compactable.contains(&offset) || offset < log.hidden_below;
            for delivery in deliveries {
                let record = delivery.acquired.record;
                ensure!(
                    record == (!is_hidden).then_some(id)
                        || (may_be_gone && record.is_none())
                        || (losses.records)(delivery.by.answer.asked_ms),
                    SAME_RECORD,
                    "{delivery} had {record:?}, but the log has {id}, aborted: {is_aborted}"
                );
            }
            let is_owed = !is_hidden && first_owed.is_some_and(|first| first <= offset);
            let is_own = |it: &&Delivery| it.acquired.record == Some(id);
            let is_settled = (deliveries.iter().filter(is_own)).any(|it| it.is_one_of(FINAL));
            ensure!(
                !is_owed || is_settled || may_be_gone || self.may_be_over_limit(offset, is_own),
                NONE_SKIPPED,
                "{id} at offset {offset} is left behind; deliveries: {:?}",
                Vec::from_iter(deliveries.iter().map(ToString::to_string))
            );
        }
        Ok(())
    }

    /// `letters` are the offsets that have one, and `lost` speaks of their topic.
    pub(crate) fn check_dead_letters(
        &self,
        log: &[StableRecord],
        letters: &BTreeSet<i64>,
        lost: MayHaveLost<'_>,
        losses: Losses<'_>,
    ) -> Verdict {
        for &offset in letters {
            let mut deliveries = self.deliveries_of(offset).iter();
            ensure!(
                deliveries.any(|it| it.is_one_of(&[Reject]))
                    || self.may_be_over_limit(offset, |_| true),
                LETTERS,
                "offset {offset} has one, but was neither rejected nor over its limit"
            );
        }
        let without = log.iter().filter(|it| !letters.contains(&it.offset));
        for delivery in without.flat_map(|record| self.deliveries_of(record.offset)) {
            let is_last = delivery.acquired.delivery_count == self.rules.delivery_limit;
            let kinds: &[_] = if is_last {
                &[Reject, Release]
            } else {
                &[Reject]
            };
            let may_be_lost = (delivery.confirmed).is_some_and(|by| lost(by.answer.asked_ms));
            ensure!(
                may_be_lost || !self.is_kept(delivery, kinds, losses),
                LETTERS,
                "there is none for {delivery}"
            );
        }
        Ok(())
    }
}
