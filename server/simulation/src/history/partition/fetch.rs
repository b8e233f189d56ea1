//! Judges what consumers read.

use super::cleanup::LAST_VALUE_STAYS;
use super::state::{PartitionHistory, Record};
use crate::history::answer::{Answer, MayHaveLost};
use crate::verdict::{Verdict, ensure};

const EPOCHS: &str = "leader epochs do not go back";
const OFFSETS: &str = "one record an offset";

#[derive(Debug)]
pub(crate) struct FetchedBatch {
    pub(crate) next_offset: i64,
    pub(crate) leader_epoch: i32,
    pub(crate) records: Vec<(i64, Record)>,
}

/// One partition of a successful fetch.
#[derive(Debug)]
pub(crate) struct Fetched {
    pub(crate) fetch_offset: i64,
    pub(crate) log_start_offset: i64,
    pub(crate) high_watermark: i64,
    pub(crate) batches: Vec<FetchedBatch>,
}

impl Fetched {
    pub(crate) fn next_offset(&self) -> i64 {
        self.batches
            .last()
            .map_or(self.fetch_offset, |batch| batch.next_offset)
    }
}

impl PartitionHistory {
    pub(crate) fn on_fetched(
        &mut self,
        fetched: &Fetched,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        let Fetched {
            fetch_offset,
            high_watermark,
            ..
        } = *fetched;
        self.on_log_start(fetched.log_start_offset, answer, lost)?;
        self.on_high_watermark(high_watermark, answer, lost)?;
        let mut position = fetch_offset;
        let mut seen = Vec::new();
        for batch in &fetched.batches {
            let end = batch.next_offset;
            ensure!(
                end <= high_watermark,
                "consumers read below the high watermark",
                "{answer} served offsets up to {end} with a high watermark of {high_watermark}"
            );
            ensure!(
                end > position,
                OFFSETS,
                "{answer} served a batch that ends at {end} in place of offset {position}"
            );
            for (offset, record) in batch
                .records
                .iter()
                .skip_while(|(offset, _)| *offset < fetch_offset)
            {
                ensure!(
                    (position..end).contains(offset),
                    OFFSETS,
                    "{answer} served {} at offset {offset} in place of {position}",
                    record.id
                );
                self.on_skipped(position, *offset, answer, lost)?;
                self.commit(*offset, record, answer, lost)?;
                self.on_read(*offset, record, batch.leader_epoch, answer, lost)?;
                seen.push((*offset, record));
                position = offset + 1;
            }
            self.on_skipped(position, end, answer, lost)?;
            position = end;
        }
        seen.into_iter()
            .try_for_each(|(offset, record)| self.check_not_deleted(offset, record, answer, lost))
    }

    fn on_read(
        &mut self,
        offset: i64,
        record: &Record,
        epoch: i32,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        let entry = self.committed.get_mut(&offset);
        let Some(entry) = entry.filter(|entry| entry.record == *record && !lost(entry.sent_ms))
        else {
            return Ok(());
        };
        if let Some((earlier, known)) = entry.read {
            ensure!(
                known == epoch,
                EPOCHS,
                "{entry} has epoch {known} for {earlier}, but {epoch} for {answer}"
            );
            return Ok(());
        }
        entry.read = Some((answer, epoch));
        let before = self.between(0, offset).rfind(|entry| entry.read.is_some());
        let after = self
            .between(offset + 1, i64::MAX)
            .find(|entry| entry.read.is_some());
        for other in before.into_iter().chain(after) {
            let other_epoch = other.read.map_or(epoch, |(_, epoch)| epoch);
            ensure!(
                other_epoch == epoch
                    || (other_epoch < epoch) == (other.offset < offset)
                    || lost(other.sent_ms),
                EPOCHS,
                "{answer} has epoch {epoch} at offset {offset}, but {other} has {other_epoch}"
            );
        }
        self.check_sequence_error(offset, lost)
    }

    fn on_skipped(&mut self, from: i64, to: i64, answer: Answer, lost: MayHaveLost<'_>) -> Verdict {
        if from == to {
            return Ok(());
        }
        let is_lost = || lost(0) && self.between(from, to).all(|entry| lost(entry.sent_ms));
        ensure!(
            self.cleanup.is_compacted() || is_lost(),
            "no gaps without compaction",
            "{answer} skipped offsets {from}..{to}; known there: {:?}",
            self.between(from, to).next().map(ToString::to_string)
        );
        let mut offsets = Vec::new();
        for entry in self
            .between(from, to)
            .filter(|entry| self.must_agree(&answer, entry, lost))
        {
            ensure!(
                entry.skipped.is_some() || self.may_be_compacted(entry, answer.max_wall_ms, lost),
                LAST_VALUE_STAYS,
                "{answer} skipped {entry}"
            );
            offsets.push(entry.offset);
        }
        for offset in offsets {
            let Some(entry) = self.committed.get_mut(&offset) else {
                continue;
            };
            entry.skipped.get_or_insert(answer);
            if entry.record.is_tombstone {
                self.dropped_tombstones
                    .insert((answer.broker, entry.record.key), (offset, answer));
            }
        }
        Ok(())
    }

    /// The broker may be back at a time before it dropped its tombstones, or copy them again with their values.
    pub(crate) fn on_data_loss(&mut self, broker: i32) {
        if !self.cleanup.is_compacted() {
            return;
        }
        self.dropped_tombstones
            .retain(|(holder, _), _| *holder != broker);
        for entry in self.committed.values_mut() {
            entry.holders.remove(&broker);
        }
    }

    fn check_not_deleted(
        &self,
        offset: i64,
        record: &Record,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        let Some((tombstone, dropped)) = self.dropped_tombstones.get(&(answer.broker, record.key))
        else {
            return Ok(());
        };
        let tombstone = &self.committed[tombstone];
        let is_binding = match tombstone.holders.get(&answer.broker) {
            Some(held) => !lost(tombstone.sent_ms) || self.freshness.has_led_since(&answer, held),
            // A replica need not copy a tombstone whose key has a later record.
            None => !lost(tombstone.sent_ms) && self.successors(tombstone, lost).next().is_none(),
        };
        let is_same_fetch =
            (dropped.asked_ms, dropped.answered_ms) == (answer.asked_ms, answer.answered_ms);
        ensure!(
            offset > tombstone.offset
                || record.is_tombstone
                || !(is_same_fetch || answer.is_after(dropped))
                || tombstone.record.key != record.key
                || tombstone.skipped.is_none()
                || !is_binding,
            "no deleted key comes back",
            "{answer} has {} at offset {offset}, although {dropped} had dropped {tombstone}",
            record.id
        );
        Ok(())
    }
}
