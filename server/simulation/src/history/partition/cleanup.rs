//! Which records compaction, retention and DeleteRecords may remove.

use super::state::{Committed, PartitionHistory, Sent};
use crate::history::answer::{Answer, MayHaveLost};
use crate::verdict::{Verdict, ensure};

pub(super) const LAST_VALUE_STAYS: &str = "compaction keeps each key's last value";

impl PartitionHistory {
    /// Whether the log start may have passed `offset`.
    pub(super) fn may_be_deleted(
        &self,
        offset: i64,
        answer: &Answer,
        lost: MayHaveLost<'_>,
    ) -> bool {
        let is_expired = |retention_ms| {
            self.committed.get(&offset).is_none_or(|entry| {
                // Once it is compacted away, a record does not keep its segment young.
                answer.max_wall_ms - entry.record.timestamp > retention_ms
                    || self.may_be_compacted(entry, answer.max_wall_ms, lost)
            })
        };
        let is_excess = |retention_bytes| {
            let later = self
                .sent
                .values()
                .rev()
                .filter(|sent| sent.may_be_after(offset, lost));
            let mut bytes = 0;
            later.map(|sent| sent.batch_bytes).any(|batch_bytes| {
                bytes += batch_bytes;
                bytes >= retention_bytes
            })
        };
        offset < self.deletion_sent
            || self.cleanup.retention_ms.is_some_and(is_expired)
            || self.cleanup.retention_bytes.is_some_and(is_excess)
    }

    pub(super) fn may_be_compacted(
        &self,
        entry: &Committed,
        max_wall_ms: i64,
        lost: MayHaveLost<'_>,
    ) -> bool {
        self.cleanup.delete_retention_ms.is_some_and(|keep_ms| {
            (entry.record.is_tombstone && max_wall_ms - entry.record.timestamp >= keep_ms)
                || self.successors(entry, lost).next().is_some()
        })
    }

    pub(super) fn may_be_removed(
        &self,
        entry: &Committed,
        answer: &Answer,
        lost: MayHaveLost<'_>,
    ) -> bool {
        self.may_be_deleted(entry.offset, answer, lost)
            || self.may_be_compacted(entry, answer.max_wall_ms, lost)
    }

    /// Whether some replica may have compacted the record at `offset` away by `max_wall_ms`.
    pub(crate) fn is_compactable(
        &self,
        offset: i64,
        max_wall_ms: i64,
        lost: MayHaveLost<'_>,
    ) -> bool {
        (self.committed.get(&offset)).is_some_and(|it| self.may_be_compacted(it, max_wall_ms, lost))
    }

    /// The records that may have overwritten the key of `entry`.
    pub(super) fn successors(
        &self,
        entry: &Committed,
        lost: MayHaveLost<'_>,
    ) -> impl Iterator<Item = &Sent> {
        let newest_first = self.sent.values().rev();
        newest_first.filter(move |sent| {
            sent.record.key == entry.record.key && sent.may_be_after(entry.offset, lost)
        })
    }

    /// After the whole log was read, a value that nobody has seen no longer explains why an earlier
    /// one was compacted away.
    pub(crate) fn check_read_back(&self, lost: MayHaveLost<'_>) -> Verdict {
        let is_committed = |sent: &Sent| {
            let entry = sent
                .placed
                .and_then(|(offset, _)| self.committed.get(&offset));
            entry.is_some_and(|entry| entry.record == sent.record)
        };
        for entry in self.between(self.judged_log_start, i64::MAX) {
            let Some(skipped) = entry.skipped else {
                continue;
            };
            ensure!(
                entry.record.is_tombstone
                    || lost(entry.sent_ms)
                    || self
                        .successors(entry, lost)
                        .any(|sent| sent.record.is_tombstone || is_committed(sent)),
                LAST_VALUE_STAYS,
                "{skipped} skipped {entry}, and the log has no later record of that key"
            );
        }
        Ok(())
    }
}
