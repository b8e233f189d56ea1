//! Turns answers about records and offsets into evidence about their transactions.

use std::collections::BTreeMap;

use super::outcome::{Evidence, FENCED, NO_DIRTY_READ, Outcome, TransactionId};
use crate::history::answer::Answer;
use crate::history::partition::{Cleanup, RecordId};
use crate::verdict::{Verdict, ensure, violated};

pub(super) const ONCE: &str = "a transactional write is stored once";
pub(super) const EPOCHS_GROW: &str = "producer epochs grow";
pub(super) const ONLY_SENT: &str = "only what was sent is read";

#[derive(Debug, Clone, Copy)]
pub(crate) struct StableRecord {
    pub(crate) offset: i64,
    pub(crate) id: RecordId,
    pub(crate) key: u64,
    /// Whether the response's list of aborted transactions makes a client drop it.
    pub(crate) is_aborted: bool,
}

/// The response to a `read_committed` fetch.
#[derive(Debug)]
pub(crate) struct StableFetch {
    pub(crate) fetch_offset: i64,
    pub(crate) next_offset: i64,
    pub(crate) last_stable_offset: i64,
    pub(crate) high_watermark: i64,
    pub(crate) records: Vec<StableRecord>,
}

/// A record, or an offset of a group. The value of such an offset is its id, so that later ones are larger.
#[derive(Debug, Clone, Copy)]
struct Write {
    transaction: TransactionId,
    key: u64,
    /// Sent after its transaction was complete.
    is_late: bool,
    acknowledged: Option<(i64, Answer)>,
}

#[derive(Debug, Default)]
struct Transaction {
    outcome: Outcome,
    is_complete: bool,
    /// Its transactional id.
    name: &'static str,
    is_version_1: bool,
}

#[derive(Debug, Default)]
pub(crate) struct TransactionHistory {
    transactions: BTreeMap<TransactionId, Transaction>,
    /// By the name of the partition or group.
    writes: BTreeMap<String, BTreeMap<RecordId, Write>>,
    epochs: BTreeMap<i64, (i16, Answer)>,
}

impl TransactionHistory {
    fn transaction(&mut self, id: TransactionId) -> &mut Transaction {
        self.transactions.entry(id).or_default()
    }

    fn writes(&self, target: &str) -> impl DoubleEndedIterator<Item = (RecordId, Write)> {
        let writes = self.writes.get(target).into_iter().flatten();
        writes.map(|(id, write)| (*id, *write))
    }

    fn sent(&mut self, target: &str, id: RecordId, answer: Answer) -> Verdict<&mut Write> {
        match self.writes.get_mut(target).and_then(|all| all.get_mut(&id)) {
            Some(write) => Ok(write),
            None => violated!(ONLY_SENT, "{answer} has {id}"),
        }
    }

    fn learn(&mut self, id: TransactionId, evidence: Evidence, answer: Answer) -> Verdict {
        let verdict = self.transaction(id).outcome.learn(evidence, answer);
        verdict.map_err(|violation| violation.at(id))
    }

    pub(crate) fn on_epoch(&mut self, producer_id: i64, epoch: i16, answer: Answer) -> Verdict {
        if let Some((old, earlier)) = self.epochs.insert(producer_id, (epoch, answer)) {
            ensure!(
                epoch > old,
                EPOCHS_GROW,
                "{answer} gave {producer_id}/{epoch} after {earlier} gave {producer_id}/{old}"
            );
        }
        Ok(())
    }

    pub(crate) fn on_begun(&mut self, id: TransactionId, name: &'static str, is_version_1: bool) {
        let transaction = self.transaction(id);
        (transaction.name, transaction.is_version_1) = (name, is_version_1);
    }

    pub(crate) fn on_sent(
        &mut self,
        transaction: TransactionId,
        target: &str,
        id: RecordId,
        key: u64,
    ) {
        let write = Write {
            transaction,
            key,
            is_late: self.transaction(transaction).is_complete,
            acknowledged: None,
        };
        self.writes
            .entry(target.to_owned())
            .or_default()
            .insert(id, write);
    }

    pub(crate) fn on_acknowledged(
        &mut self,
        target: &str,
        id: RecordId,
        offset: i64,
        answer: Answer,
    ) -> Verdict {
        let write = self.sent(target, id, answer)?;
        write.acknowledged = Some((offset, answer));
        ensure!(
            !write.is_late,
            FENCED,
            "{answer} took {id} after the end of {}",
            write.transaction
        );
        Ok(())
    }

    pub(crate) fn on_commit_sent(&mut self, id: TransactionId) {
        let transaction = self.transaction(id);
        transaction.outcome.is_commit_sent |= !transaction.is_complete;
    }

    pub(crate) fn on_committed(&mut self, id: TransactionId, answer: Answer) -> Verdict {
        self.learn(id, Evidence::Confirmed, answer)
    }

    /// Every attempt at the commit was refused.
    pub(crate) fn on_commit_refused(&mut self, id: TransactionId, answer: Answer) -> Verdict {
        self.learn(id, Evidence::Refused, answer)
    }

    /// A later transaction of the same transactional id has written, so all markers of this one are in.
    pub(crate) fn on_complete(&mut self, id: TransactionId) {
        self.transaction(id).is_complete = true;
    }

    fn on_shown(&mut self, target: &str, id: RecordId, answer: Answer) -> Verdict<Write> {
        let write = *self.sent(target, id, answer)?;
        ensure!(
            !write.is_late,
            FENCED,
            "{answer} showed {id}, sent after the end of {}",
            write.transaction
        );
        self.learn(write.transaction, Evidence::Shown(id), answer)?;
        Ok(write)
    }

    /// A partition that has lost records, and perhaps a marker, shows this one as committed. In version 1 of the
    /// protocol, the marker of the producer's next transaction cannot always be told from the lost one.
    pub(crate) fn on_shown_after_loss(
        &mut self,
        target: &str,
        id: RecordId,
        answer: Answer,
    ) -> Verdict {
        let own = self.sent(target, id, answer)?.transaction;
        let name = self.transactions[&own].name;
        let mut later = self.transactions.range(own..).skip(1);
        if later.any(|(_, it)| it.name == name && it.is_version_1 && it.outcome.is_commit_sent) {
            return Ok(());
        }
        self.on_shown(target, id, answer).map(drop)
    }

    /// A share fetch has acquired the record.
    pub(crate) fn on_delivered(
        &mut self,
        partition: &str,
        id: RecordId,
        is_read_committed: bool,
        answer: Answer,
    ) -> Verdict {
        if is_read_committed {
            self.on_shown(partition, id, answer).map(drop)
        } else {
            self.sent(partition, id, answer).map(drop)
        }
    }

    /// Holds for a deposed leader too: what is below its last stable offset is final.
    pub(crate) fn on_fetched(
        &mut self,
        partition: &str,
        cleanup: Cleanup,
        fetch: &StableFetch,
        answer: Answer,
    ) -> Verdict {
        let range = fetch.fetch_offset..fetch.next_offset;
        let (stable, high_watermark) = (fetch.last_stable_offset, fetch.high_watermark);
        ensure!(
            stable <= high_watermark && (range.is_empty() || range.end <= stable),
            NO_DIRTY_READ,
            "{answer} gave {range:?} with last stable offset {stable} and high watermark {high_watermark}"
        );
        for &StableRecord { offset, id, .. } in
            fetch.records.iter().filter(|record| !record.is_aborted)
        {
            let write = self.on_shown(partition, id, answer)?;
            let expected = write.acknowledged.map(|(offset, _)| offset);
            // A replica that began after the original was deleted cannot recognise a retry.
            ensure!(
                expected == Some(offset) || cleanup.retention_bytes.is_some(),
                ONCE,
                "{answer} has {id} at {offset}, acknowledged at {expected:?}"
            );
        }
        let passed: Vec<_> = self
            .writes(partition)
            .filter_map(|(id, write)| Some((id, write, write.acknowledged?.0)))
            .filter(|(_, _, offset)| range.contains(offset))
            .collect();
        for (id, write, offset) in passed {
            let found = fetch
                .records
                .iter()
                .find(|record| (record.offset, record.id) == (offset, id));
            let is_hidden = match found {
                Some(record) => record.is_aborted,
                None if cleanup.is_compacted() => {
                    !self.may_be_replaced(partition, write.key, offset)
                }
                None => violated!(ONCE, "{answer} lacks {id}, acknowledged at {offset}"),
            };
            if is_hidden {
                self.learn(write.transaction, Evidence::Hidden(id), answer)?;
            }
        }
        Ok(())
    }

    fn may_be_replaced(&self, partition: &str, key: u64, offset: i64) -> bool {
        self.writes(partition).any(|(_, write)| {
            write.key == key
                && write.acknowledged.is_some_and(|(own, _)| own > offset)
                && self.transactions[&write.transaction]
                    .outcome
                    .may_be_committed()
        })
    }

    /// `is_stable`: the request had `require_stable`, so no offset that the broker knows of is pending.
    pub(crate) fn on_offset_fetched(
        &mut self,
        group: &str,
        found: Option<RecordId>,
        is_stable: bool,
        answer: Answer,
    ) -> Verdict {
        if let Some(id) = found {
            self.on_shown(group, id, answer)?;
        }
        if !is_stable {
            return Ok(());
        }
        // A deposed coordinator knows only the writes up to the last that it acknowledged.
        let dropped: Vec<_> = self
            .writes(group)
            .rev()
            .filter_map(|(id, write)| Some((id, write.transaction, write.acknowledged?.1)))
            .skip_while(|(_, _, done)| done.broker != answer.broker || !answer.is_after(done))
            .take_while(|(id, _, _)| Some(*id) > found)
            .collect();
        dropped.into_iter().try_for_each(|(id, transaction, _)| {
            self.learn(transaction, Evidence::Hidden(id), answer)
        })
    }

    /// The offset after the last acknowledged record.
    pub(crate) fn end_offset(&self, partition: &str) -> i64 {
        let ends = self
            .writes(partition)
            .filter_map(|(_, write)| Some(write.acknowledged?.0 + 1));
        ends.max().unwrap_or(0)
    }
}
