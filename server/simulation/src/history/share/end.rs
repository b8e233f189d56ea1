//! Judges a share partition that has nothing left to deliver, by the records that its log still has.

use std::collections::BTreeSet;

use super::delivery::Acknowledge::{Accept, Reject, Release};
use super::judge::ShareHistory;
use crate::history::transactions::StableRecord;
use crate::verdict::{Verdict, ensure};

pub(super) const NONE_SKIPPED: &str = "every record is accepted, or archived for a reason";
pub(super) const SAME_RECORD: &str = "what is delivered is what was produced";
pub(super) const LETTERS: &str = "dead letters are written for what is given up";

impl ShareHistory {
    /// Whether the offset may have been delivered as often as the group allows.
    fn may_be_over_limit(&self, offset: i64) -> bool {
        let counts = self.deliveries_of(offset).iter();
        let seen = counts
            .map(|delivery| delivery.acquired.delivery_count)
            .max();
        i64::from(seen.unwrap_or(0)) + self.unanswered_fetches >= self.rules.delivery_limit.into()
    }

    /// Unless the group is known to have begun at the log's start, it is owed what follows its lowest delivery.
    /// An earlier leader may have compacted the offsets of `compactable` away, although `log` has them.
    pub(crate) fn check_end(
        &self,
        log: &[StableRecord],
        compactable: &BTreeSet<i64>,
        began_at_start: bool,
    ) -> Verdict {
        let lowest = self.deliveries.keys().next();
        for &StableRecord {
            offset,
            id,
            is_aborted,
            ..
        } in log
        {
            let deliveries = self.deliveries_of(offset);
            let is_hidden = is_aborted && self.rules.is_read_committed;
            let may_be_gone = compactable.contains(&offset);
            for delivery in deliveries {
                let record = delivery.acquired.record;
                ensure!(
                    record == (!is_hidden).then_some(id) || (may_be_gone && record.is_none()),
                    SAME_RECORD,
                    "{delivery} had {record:?}, but the log has {id}, aborted: {is_aborted}"
                );
            }
            let is_owed = !is_hidden && (began_at_start || lowest.is_some_and(|at| *at <= offset));
            let is_settled = deliveries.iter().any(|it| it.is_one_of(&[Accept, Reject]));
            ensure!(
                !is_owed || is_settled || may_be_gone || self.may_be_over_limit(offset),
                NONE_SKIPPED,
                "{id} at offset {offset} is left behind; deliveries: {:?}",
                Vec::from_iter(deliveries.iter().map(ToString::to_string))
            );
        }
        Ok(())
    }

    /// `letters` are the offsets that have one.
    pub(crate) fn check_dead_letters(
        &self,
        log: &[StableRecord],
        letters: &BTreeSet<i64>,
    ) -> Verdict {
        for &offset in letters {
            let mut deliveries = self.deliveries_of(offset).iter();
            ensure!(
                deliveries.any(|it| it.is_one_of(&[Reject])) || self.may_be_over_limit(offset),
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
            ensure!(
                delivery.stored(kinds).is_none(),
                LETTERS,
                "there is none for {delivery}"
            );
        }
        Ok(())
    }
}
