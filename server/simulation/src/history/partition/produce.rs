//! Judges the answers to producers, and every new record that turns out to be committed.

use std::collections::BTreeMap;

use super::state::{Committed, NOTHING_LOST, PartitionHistory, Record, RecordId, Sent, Sequence};
use crate::history::answer::{Answer, MayHaveLost};
use crate::verdict::{Verdict, Violation, ensure};

const REFUSED: &str = "nothing refused is stored";

impl PartitionHistory {
    /// A batch is about to be sent for the first time. Without a sequence it is the only time.
    pub(crate) fn on_sent(
        &mut self,
        records: &[Record],
        first: Option<Sequence>,
        bytes: usize,
        sent_ms: u64,
    ) {
        for (index, record) in (0..).zip(records) {
            let sent = Sent {
                record: *record,
                sequence: first.map(|first| Sequence {
                    number: first.number + index,
                    ..first
                }),
                sent_ms,
                batch_bytes: if Some(record) == records.last() {
                    bytes
                } else {
                    0
                },
                refused: None,
                placed: None,
                is_duplicated: false,
            };
            self.sent.insert(record.id, sent);
        }
    }

    /// The only attempt to write `records` got an error that rules out an append.
    pub(crate) fn on_refused(&mut self, records: &[Record], answer: Answer) -> Verdict {
        for Record { id, .. } in records {
            let sent = self.sent_mut(*id);
            sent.refused = Some(answer);
            ensure!(
                sent.placed.is_none(),
                REFUSED,
                "{answer} refused {id}, which was read: {:?}",
                sent.placed
            );
        }
        Ok(())
    }

    /// Success with `acks=1`: the records may get lost, but cannot move.
    pub(crate) fn on_appended(
        &mut self,
        records: &[Record],
        base_offset: i64,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        (base_offset..)
            .zip(records)
            .try_for_each(|(offset, record)| self.place(offset, record.id, answer, lost))
    }

    /// Success with `acks=all`.
    pub(crate) fn on_acknowledged(
        &mut self,
        records: &[Record],
        base_offset: i64,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        self.freshness
            .on_write(self.sent[&records[0].id].sent_ms, answer);
        (base_offset..)
            .zip(records)
            .try_for_each(|(offset, record)| self.commit(offset, record, answer, lost))
    }

    /// Whether the record with this sequence, if the log took it, may lie below `log_start`.
    pub(crate) fn may_lie_below(
        &self,
        sequence: Sequence,
        log_start: i64,
        lost: MayHaveLost<'_>,
    ) -> bool {
        let sent = self.sent.values().rfind(|it| it.sequence == Some(sequence));
        let placed = sent.and_then(|sent| sent.placed.filter(|_| !lost(sent.sent_ms)));
        placed.map_or(0, |(offset, _)| offset) < log_start
    }

    /// OUT_OF_ORDER_SEQUENCE for a batch whose predecessors were all acknowledged. The answer's epoch
    /// is the one in which the producer believed the broker to lead.
    pub(crate) fn on_out_of_order(
        &mut self,
        first: Sequence,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        let Some(before) = self.sequences.get(&Sequence {
            number: first.number - 1,
            ..first
        }) else {
            ensure!(
                first.number > 0,
                "no false sequence error",
                "{answer} refused {first:?}, the first of its epoch"
            );
            return Ok(());
        };
        let before = &self.sent[before];
        match before.placed {
            Some((offset, _)) if !lost(before.sent_ms) => {
                self.open_sequence_errors.insert(offset, answer);
                self.check_sequence_error(offset, lost)
            }
            _ => Ok(()),
        }
    }

    pub(super) fn check_sequence_error(&self, offset: i64, lost: MayHaveLost<'_>) -> Verdict {
        let (Some(answer), Some(before)) = (
            self.open_sequence_errors.get(&offset),
            self.committed.get(&offset),
        ) else {
            return Ok(());
        };
        let led_later = before
            .read
            .is_some_and(|(_, epoch)| answer.leader_epoch >= Some(epoch));
        // A replica that began at the log start knows no batch below it.
        ensure!(
            !(self.must_know(answer, before, lost) || led_later && !lost(0))
                || self.may_be_deleted(before.offset, answer, lost),
            "no false sequence error",
            "{answer} said OUT_OF_ORDER_SEQUENCE to the batch after {before}, {:?}",
            self.sent[&before.record.id].sequence
        );
        Ok(())
    }

    /// `answer` says that `record` is committed at `offset`.
    pub(super) fn commit(
        &mut self,
        offset: i64,
        record: &Record,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        let id = record.id;
        if self
            .committed
            .get(&offset)
            .is_none_or(|known| known.record != *record)
        {
            let sent_ms = self.check_sent(offset, record, answer)?;
            let is_certain = !lost(sent_ms);
            let mut displaced = self.between(offset, i64::MAX).filter(|entry| {
                (entry.offset == offset || entry.confirmed.answered_ms < sent_ms)
                    && !lost(entry.sent_ms)
            });
            if let Some(entry) = displaced.next() {
                ensure!(
                    !is_certain && !self.must_know(&answer, entry, lost),
                    NOTHING_LOST,
                    "{entry} is gone: {answer} has {id}, sent at {sent_ms} ms, at offset {offset}"
                );
                // A deposed leader still serves what was lost.
                return Ok(());
            }
            drop(displaced);
            let entry = Committed {
                offset,
                record: *record,
                sent_ms,
                confirmed: answer,
                read: None,
                holders: BTreeMap::new(),
                skipped: None,
            };
            self.committed.insert(offset, entry);
            self.judged_log_start = self.judged_log_start.min(offset);
            self.place(offset, id, answer, lost)?;
            self.check_order(offset, id, answer, lost)?;
        }
        if record.is_tombstone
            && let Some(entry) = self.committed.get_mut(&offset)
            // A broker acknowledges a duplicate even if it copied the batch after compaction.
            && (answer.leader_epoch.is_some() || !answer.is_after(&entry.confirmed))
        {
            entry.holders.insert(answer.broker, answer);
        }
        Ok(())
    }

    /// Returns when the record was sent.
    fn check_sent(&self, offset: i64, record: &Record, answer: Answer) -> Result<u64, Violation> {
        let sent = self.sent.get(&record.id);
        let original = sent.map(|sent| sent.record);
        ensure!(
            original == Some(*record),
            "only what was sent is read",
            "{answer} has {record:?} at offset {offset}; sent to this partition: {original:?}"
        );
        let sent = &self.sent[&record.id];
        match sent.refused {
            None => Ok(sent.sent_ms),
            Some(refused) => Err(Violation {
                invariant: REFUSED,
                message: format!(
                    "{answer} has {} at offset {offset}, refused by {refused}",
                    record.id
                ),
            }),
        }
    }

    fn place(
        &mut self,
        offset: i64,
        id: RecordId,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        let sent = &self.sent[&id];
        if let Some((other, earlier)) = sent.placed
            && other != offset
        {
            // A retry is recognised only as long as the first copy is in the log.
            ensure!(
                sent.sequence.is_some()
                    && (lost(sent.sent_ms)
                        || self.may_be_deleted(offset.min(other), &answer, lost)),
                "no duplicates",
                "{id} ({:?}) is at offset {other} for {earlier}, and at {offset} for {answer}",
                sent.sequence
            );
            self.sent_mut(id).is_duplicated = true;
        }
        self.sent_mut(id).placed = Some((offset, answer));
        Ok(())
    }

    fn check_order(
        &mut self,
        offset: i64,
        id: RecordId,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        let sent = &self.sent[&id];
        let Some(sequence) = sent.sequence else {
            return Ok(());
        };
        self.sequences.insert(sequence, id);
        let before = self.sequences.range(..sequence).next_back();
        let after = self.sequences.range(sequence..).nth(1);
        for (other, other_id) in before.into_iter().chain(after) {
            let neighbour = &self.sent[other_id];
            let Some((other_offset, earlier)) = neighbour.placed else {
                continue;
            };
            // A broker that has lost a producer's earlier batches accepts any sequence.
            let lowest = offset.min(other_offset);
            ensure!(
                other.producer_id != sequence.producer_id
                    || (*other < sequence) == (other_offset < offset)
                    || self.may_have_forgotten(sequence.min(*other), lowest, &answer, lost),
                "a producer's order is kept",
                "{id} ({sequence:?}) is at offset {offset} for {answer}, but {other_id} ({other:?}) at {other_offset} for {earlier}"
            );
        }
        Ok(())
    }

    fn may_have_forgotten(
        &self,
        sequence: Sequence,
        offset: i64,
        answer: &Answer,
        lost: MayHaveLost<'_>,
    ) -> bool {
        let mut recent = self.sequences.range(..=sequence).rev().take(2);
        self.may_be_deleted(offset, answer, lost)
            || recent.any(|(_, id)| lost(self.sent[id].sent_ms))
    }

    fn sent_mut(&mut self, id: RecordId) -> &mut Sent {
        self.sent
            .get_mut(&id)
            .expect("a record is sent before it is answered")
    }
}
