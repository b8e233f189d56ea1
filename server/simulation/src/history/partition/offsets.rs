//! Judges where brokers say that a log starts and ends, and their offsets by time.

use std::collections::BTreeMap;

use super::state::{NOTHING_LOST, PartitionHistory, Record};
use crate::history::answer::{Answer, MayHaveLost};
use crate::restores::Restores;
use crate::verdict::{Verdict, Violation, ensure};

const BY_TIME: &str = "offsets by time are right";

impl PartitionHistory {
    pub(crate) fn on_deletion_sent(&mut self, before_offset: i64) {
        self.deletion_sent = self.deletion_sent.max(before_offset);
    }

    pub(crate) fn on_deleted(&mut self, before_offset: i64, answer: Answer) {
        if self.deleted.is_none_or(|(known, _)| before_offset > known) {
            self.deleted = Some((before_offset, answer));
        }
    }

    pub(crate) fn on_log_start(
        &mut self,
        offset: i64,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        self.freshness.on_read(answer);
        advance(
            &mut self.log_starts,
            "the log start does not go back",
            offset,
            answer,
            lost,
        )?;
        self.check_not_below_deletion(offset, answer, lost)?;
        let mut judged = offset.max(self.judged_log_start);
        for entry in self.between(self.judged_log_start, offset) {
            if !lost(entry.sent_ms) && !self.may_be_removed(entry, &answer, lost) {
                ensure!(
                    !self.must_agree(&answer, entry, lost),
                    "retention removes only what it may",
                    "{entry} is gone: the log starts at {offset} for {answer}, with {:?}",
                    self.cleanup
                );
                judged = judged.min(entry.offset);
            }
        }
        self.judged_log_start = judged;
        Ok(())
    }

    /// A share fetch has acquired `record`.
    pub(crate) fn on_delivered(
        &mut self,
        offset: i64,
        record: &Record,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        self.check_not_below_deletion(offset, answer, lost)?;
        self.commit(offset, record, answer, lost)
    }

    fn check_not_below_deletion(
        &self,
        offset: i64,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        if let Some((before, deleted)) = self.deleted
            && offset < before
        {
            ensure!(
                !self.must_know_deletion(&answer, &deleted) || lost(0),
                "deleted records stay deleted",
                "{answer} has offset {offset}, but {deleted} deleted up to {before}"
            );
        }
        Ok(())
    }

    pub(crate) fn on_restores(&mut self, restores: Restores) {
        self.restores = restores;
    }

    /// Only a leader that was deposed before the deletion, and has run since, may not know of it, and a replica that has
    /// its log start from a backup.
    fn must_know_deletion(&self, answer: &Answer, deleted: &Answer) -> bool {
        if (self.restores).may_lack(answer.broker, deleted.asked_ms, answer.asked_ms) {
            return false;
        }
        let has_restarted =
            (deleted.answered_ms + 1..=answer.asked_ms).contains(&answer.started_ms);
        has_restarted || self.freshness.must_know(answer, deleted)
    }

    /// The high watermark of a fetch, which may be behind that of the previous leader.
    pub(super) fn on_high_watermark(
        &mut self,
        offset: i64,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        advance(
            &mut self.high_watermarks,
            "the high watermark does not go back",
            offset,
            answer,
            lost,
        )
    }

    /// The latest offset of ListOffsets, which a new leader withholds until it has caught up (KIP-207).
    pub(crate) fn on_latest(
        &mut self,
        offset: i64,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        for entry in self.between(offset, i64::MAX) {
            ensure!(
                !self.must_know(&answer, entry, lost),
                NOTHING_LOST,
                "{entry} is beyond the latest offset {offset} of {answer}"
            );
        }
        for (known, earlier) in self.high_watermarks.values() {
            ensure!(
                offset >= *known || !self.freshness.must_know(&answer, earlier) || lost(0),
                "the latest offset does not go back",
                "it is {offset} for {answer}, but was {known} for {earlier}"
            );
        }
        self.on_high_watermark(offset, answer, lost)
    }

    /// A fetch from `offset` got OFFSET_OUT_OF_RANGE.
    pub(crate) fn on_out_of_range(
        &self,
        offset: i64,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        let Some(entry) = self
            .committed
            .get(&offset)
            .or_else(|| self.committed.get(&(offset - 1)))
        else {
            return Ok(());
        };
        ensure!(
            !self.must_know(&answer, entry, lost) || self.may_be_removed(entry, &answer, lost),
            NOTHING_LOST,
            "offset {offset} is out of range for {answer}, in spite of {entry}"
        );
        Ok(())
    }

    /// `found` is the offset and timestamp of the first record at or after `time`.
    pub(crate) fn on_offset_by_time(
        &self,
        time: i64,
        found: Option<(i64, i64)>,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        let says = || format!("{answer} found (offset, time) {found:?} for time {time}");
        if let Some((offset, timestamp)) = found {
            ensure!(timestamp >= time, BY_TIME, "{}", says());
            if let Some(entry) = self.committed.get(&offset) {
                ensure!(
                    entry.record.timestamp == timestamp || !self.must_agree(&answer, entry, lost),
                    BY_TIME,
                    "{}, but there is {entry}",
                    says()
                );
            }
        }
        let end = found.map_or(i64::MAX, |(offset, _)| offset);
        let missed = self.between(self.judged_log_start, end).find(|entry| {
            let is_binding = || match found {
                Some(_) => self.must_agree(&answer, entry, lost),
                None => self.must_know(&answer, entry, lost),
            };
            entry.record.timestamp >= time
                && is_binding()
                && !self.may_be_removed(entry, &answer, lost)
        });
        match missed {
            None => Ok(()),
            Some(entry) => Err(Violation {
                invariant: BY_TIME,
                message: format!("{} and missed {entry}", says()),
            }),
        }
    }
}

/// Notes an offset that must not go back within a leader epoch.
fn advance(
    by_epoch: &mut BTreeMap<i32, (i64, Answer)>,
    invariant: &'static str,
    offset: i64,
    answer: Answer,
    lost: MayHaveLost<'_>,
) -> Verdict {
    let Some(epoch) = answer.leader_epoch else {
        return Ok(());
    };
    let (known, earlier) = by_epoch.entry(epoch).or_insert((offset, answer));
    ensure!(
        earlier.broker == answer.broker,
        "one leader per epoch",
        "both {earlier} and {answer} led"
    );
    ensure!(
        offset >= *known || !answer.is_after(earlier) || lost(earlier.asked_ms),
        invariant,
        "it is {offset} for {answer}, but was {known} for {earlier}"
    );
    if offset > *known {
        (*known, *earlier) = (offset, answer);
    }
    Ok(())
}
