//! Compares a transaction index with the aborts that a replay of its segment finds, and replaces it if they differ.
//! Neither list is held in memory, and nothing is written while they agree.

use std::io;

use crate::index::{AbortedTxn, Entries, TransactionIndex};

pub(super) struct TxnIndexRecovery<'a> {
    index: &'a TransactionIndex,
    /// How many entries the index has; `None` if it is unusable.
    known: Option<usize>,
    /// So many of its first entries are right.
    confirmed: usize,
    /// Kept only from one abort to the next, since a log may have more segments than a process has maps.
    reader: Option<Entries<'a>>,
    /// The right entries, once they differ from the index.
    draft: Option<TransactionIndex>,
}

impl<'a> TxnIndexRecovery<'a> {
    /// The entries of markers below `trusted_end` stay without being replayed.
    pub(super) fn new(index: &'a TransactionIndex, trusted_end: Option<i64>) -> io::Result<Self> {
        let entries = index.entries().ok();
        let known = entries.as_ref().map(Entries::len);
        let confirmed = match entries.zip(trusted_end) {
            Some((mut entries, offset)) => entries.count_below(offset)?,
            None => 0,
        };
        Ok(Self {
            index,
            known,
            confirmed,
            reader: None,
            draft: None,
        })
    }

    /// Takes the next abort of the replay.
    pub(super) fn on_abort(&mut self, txn: AbortedTxn) -> io::Result<()> {
        if self.draft.is_none() && Some(self.confirmed) < self.known {
            let mut entries = self
                .reader
                .take()
                .map_or_else(|| self.index.entries(), Ok)?;
            if entries.get(self.confirmed)? == Some(txn) {
                self.confirmed += 1;
                self.reader = (self.confirmed < entries.len()).then_some(entries);
                return Ok(());
            }
        }
        let draft = self.take_draft()?;
        self.draft.insert(draft).append_buffered(txn)
    }

    /// The draft, which begins as a copy of the confirmed entries.
    fn take_draft(&mut self) -> io::Result<TransactionIndex> {
        if let Some(draft) = self.draft.take() {
            return Ok(draft);
        }
        let draft = self.index.draft()?;
        if self.confirmed > 0 {
            for txn in self.index.entries()?.starting_at(0).take(self.confirmed) {
                draft.append_buffered(txn?)?;
            }
        }
        Ok(draft)
    }

    /// After a replay that could not read every batch, also keeps the entries of the index that `may_stay`.
    pub(super) fn keep_unreplayed(
        &mut self,
        may_stay: impl Fn(&AbortedTxn) -> bool,
    ) -> io::Result<()> {
        if Some(self.confirmed) >= self.known {
            return Ok(());
        }
        let (index, mut number) = (self.index, self.confirmed);
        let known = index.entries()?.starting_at(number);
        let mut staying = known.filter(|txn| txn.as_ref().map_or(true, &may_stay));
        let Some(draft) = self.draft.take() else {
            return staying.try_for_each(|txn| self.on_abort(txn?));
        };
        // The merge may need a new draft. This one is read on through its map.
        let mut replayed = draft.entries()?.mapped()?;
        draft.create()?;
        for txn in staying {
            let txn = txn?;
            while let Some(next) = replayed.get(number)?
                && next.last_offset <= txn.last_offset
            {
                number += 1;
                if next.last_offset < txn.last_offset {
                    self.on_abort(next)?;
                }
            }
            self.on_abort(txn)?;
        }
        replayed
            .starting_at(number)
            .try_for_each(|txn| self.on_abort(txn?))
    }

    /// Whether the index is right as it is.
    pub(super) fn fits(&self) -> bool {
        self.draft.is_none() && Some(self.confirmed) == self.known
    }

    pub(super) fn replace_index(mut self) -> io::Result<()> {
        self.index.replace_by(&self.take_draft()?)
    }
}
