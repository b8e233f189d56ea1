//! What must hold of a history of transactions once the readers have reached the end. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::history::{Event, History, Partition, Topic, TransactionId};
use crate::faults::checkers as lists;
use crate::faults::history::{Event as ListEvent, Polled, Value};

/// Something that must not be.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Finding {
    /// The committed values are no proper lists: one is lost, unseen, doubled, skipped or out of order.
    List(lists::Finding),
    /// G1a: read, though its commit was never asked for.
    AbortedRead(Value),
    /// Read before its commit was asked for.
    PrecommittedRead(Value),
    /// Never read, though another value of the transaction was.
    PartialCommit(TransactionId, Value),
    /// Acknowledged, though sent after a later epoch had begun.
    FencedWrite(Value),
    /// Committed, though asked for after a later epoch had begun.
    FencedCommit(TransactionId),
    /// Copied so many times. It must be once for a value in the lists, and never for another.
    Copied(Value, usize),
    /// This reader got nothing for so long from healthy brokers.
    StoodStill(u32, Partition, Duration),
}

/// The outcome of all checks.
#[derive(Debug, Default)]
pub struct Verdict {
    /// Transactions whose commit succeeded.
    pub committed: usize,
    /// Transactions that were aborted or abandoned.
    pub aborted: usize,
    /// Transactions whose commit gave an error or no answer.
    pub unknown: usize,
    /// Writes and commits that a fenced producer tried.
    pub fenced: usize,
    /// Values that were copied.
    pub copied: usize,
    /// The longest time that a reader got nothing from a partition of healthy brokers.
    pub longest_wait: Duration,
    /// What must not be.
    pub findings: BTreeSet<Finding>,
}

#[derive(Default)]
struct Transaction {
    producer_id: i64,
    epoch: i16,
    is_commit_sent: bool,
    is_commit_fenced: bool,
    is_committed: bool,
    is_read: bool,
}

struct Write {
    transaction: TransactionId,
    partition: i32,
    is_fenced: bool,
    is_read: bool,
    is_read_early: bool,
}

#[derive(Default)]
struct Known {
    transactions: BTreeMap<TransactionId, Transaction>,
    writes: BTreeMap<Value, Write>,
    /// The latest of each producer id.
    epochs: BTreeMap<i64, i16>,
    copies: BTreeMap<Value, BTreeSet<(i32, i64)>>,
}

impl Known {
    fn transaction(&mut self, id: TransactionId) -> &mut Transaction {
        self.transactions.entry(id).or_default()
    }

    fn is_fenced(&mut self, id: TransactionId) -> bool {
        let Transaction {
            producer_id, epoch, ..
        } = *self.transaction(id);
        self.epochs.get(&producer_id) > Some(&epoch)
    }

    fn add(&mut self, event: Event) {
        match event {
            Event::Begin(id, producer_id, epoch) => {
                *self.transaction(id) = Transaction {
                    producer_id,
                    epoch,
                    ..Transaction::default()
                };
                let latest = self.epochs.entry(producer_id).or_default();
                *latest = epoch.max(*latest);
            }
            Event::Send(transaction, value, partition) => {
                let write = Write {
                    transaction,
                    partition,
                    is_fenced: self.is_fenced(transaction),
                    is_read: false,
                    is_read_early: false,
                };
                self.writes.insert(value, write);
            }
            Event::Commit(id) => {
                self.transaction(id).is_commit_fenced = self.is_fenced(id);
                self.transaction(id).is_commit_sent = true;
            }
            Event::Committed(id) => self.transaction(id).is_committed = true,
            Event::Read(_, (Topic::Lists, _), _, Some(value)) => {
                if let Some(write) = self.writes.get_mut(&value) {
                    let transaction = self.transactions.entry(write.transaction).or_default();
                    (transaction.is_read, write.is_read) = (true, true);
                    write.is_read_early |= !transaction.is_commit_sent;
                }
            }
            Event::Read(_, (Topic::Copies, partition), offset, Some(value)) => {
                self.copies
                    .entry(value)
                    .or_default()
                    .insert((partition, offset));
            }
            Event::Acknowledged(..) | Event::Read(..) | Event::Healthy | Event::Disturbed => {}
        }
    }
}

/// Checks a whole history. `max_wait` is the transaction time-out plus a margin.
#[must_use]
pub fn check(history: &History, max_wait: Duration) -> Verdict {
    let (mut known, mut verdict) = (Known::default(), Verdict::default());
    history.iter().for_each(|(_, event)| known.add(*event));
    check_outcomes(&known, &mut verdict);
    check_lists(history, &known, &mut verdict);
    check_copies(&known, &mut verdict);
    check_waits(history, max_wait, &mut verdict);
    verdict
}

fn check_outcomes(known: &Known, verdict: &mut Verdict) {
    for (&id, transaction) in &known.transactions {
        match (transaction.is_commit_sent, transaction.is_committed) {
            (false, _) => verdict.aborted += 1,
            (true, false) => verdict.unknown += 1,
            (true, true) => verdict.committed += 1,
        }
        verdict.fenced += usize::from(transaction.is_commit_fenced);
        if transaction.is_commit_fenced && (transaction.is_committed || transaction.is_read) {
            verdict.findings.insert(Finding::FencedCommit(id));
        }
    }
    for (&value, write) in &known.writes {
        verdict.fenced += usize::from(write.is_fenced);
        let transaction = &known.transactions[&write.transaction];
        let finding = match (transaction.is_commit_sent, write.is_read) {
            (false, true) => Finding::AbortedRead(value),
            (true, true) if write.is_read_early => Finding::PrecommittedRead(value),
            (true, false) if transaction.is_read => {
                Finding::PartialCommit(write.transaction, value)
            }
            _ => continue,
        };
        verdict.findings.insert(finding);
    }
}

/// For the checks of plain lists, a value is acknowledged only if its transaction is committed.
fn check_lists(history: &History, known: &Known, verdict: &mut Verdict) {
    let producer = |id: TransactionId| (id >> 32) as u32;
    let events = history.iter().filter_map(|(_, event)| match *event {
        Event::Send(id, value, partition) => Some(ListEvent::Send {
            producer: producer(id),
            value,
            partition,
        }),
        Event::Acknowledged(value, offset) => {
            let write = known.writes.get(&value)?;
            if write.is_fenced {
                verdict.findings.insert(Finding::FencedWrite(value));
            }
            let is_committed = write.is_read || known.transactions[&write.transaction].is_committed;
            is_committed.then_some(ListEvent::Acknowledged {
                producer: producer(write.transaction),
                value,
                partition: write.partition,
                offset: Some(offset),
            })
        }
        Event::Read(consumer, (Topic::Lists, partition), offset, Some(value)) => {
            Some(ListEvent::Poll {
                consumer,
                records: vec![Polled {
                    partition,
                    offset,
                    value,
                }],
            })
        }
        _ => None,
    });
    let found = lists::check(&Vec::from_iter(events)).findings;
    verdict
        .findings
        .extend(found.into_iter().map(Finding::List));
}

fn check_copies(known: &Known, verdict: &mut Verdict) {
    verdict.copied = known.copies.len();
    for value in known.writes.keys().chain(known.copies.keys()) {
        let is_listed = known.writes.get(value).is_some_and(|write| write.is_read);
        let times = known.copies.get(value).map_or(0, BTreeSet::len);
        if times != usize::from(is_listed) {
            verdict.findings.insert(Finding::Copied(*value, times));
        }
    }
}

/// The lists only: the copies also stand still while the copier starts.
fn check_waits(history: &History, max_wait: Duration, verdict: &mut Verdict) {
    let mut last_reads = BTreeMap::new();
    let mut healthy_since = None;
    for &(now, event) in history {
        let waits = match event {
            Event::Read(reader, partition @ (Topic::Lists, _), ..) => {
                let last = last_reads.insert((reader, partition), now);
                vec![((reader, partition), last.unwrap_or_default())]
            }
            Event::Disturbed => Vec::from_iter(last_reads.clone()),
            _ => Vec::new(),
        };
        for ((reader, partition), last) in waits {
            let wait = now.saturating_sub(healthy_since.unwrap_or(now).max(last));
            verdict.longest_wait = verdict.longest_wait.max(wait);
            if wait > max_wait {
                verdict
                    .findings
                    .insert(Finding::StoodStill(reader, partition, wait));
            }
        }
        match event {
            Event::Healthy => healthy_since = Some(now),
            Event::Disturbed => healthy_since = None,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests;
