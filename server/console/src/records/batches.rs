//! The batches that one fetch has brought, what became of their transactions, and their records.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;

use bytes::Bytes;
use highwater_storage::record_batch::{
    BatchError, BatchHeader, Batches, ControlRecord, DecompressLimits, Record, decode_records,
    verify_crc,
};
use memchr::memmem::Finder;
use serde::Deserialize;

use super::scan::Direction;

/// The answer to a fetch.
pub(super) struct Chunk {
    /// The offset that was asked for.
    pub(super) from: i64,
    /// Up to where this fetch could have read: the last stable offset or the high watermark.
    pub(super) end: i64,
    pub(super) bytes: Bytes,
    /// The first offset and the producer of each aborted transaction; `None` beyond the last stable offset.
    pub(super) aborted: Option<BTreeSet<(i64, i64)>>,
}

/// What a batch is to a consumer of committed records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Of no transaction.
    Plain,
    Committed,
    Aborted,
    /// Of a transaction, beyond the last stable offset: its own or an earlier one is still open.
    Unstable,
    CommitMarker,
    AbortMarker,
    /// Another control batch, or a marker that compaction has emptied.
    Control,
}

pub(super) struct Batch {
    pub(super) header: BatchHeader,
    kind: Kind,
    bytes: Bytes,
}

/// A record with what its batch says of it.
pub(super) struct Entry {
    pub(super) offset: i64,
    pub(super) timestamp: i64,
    pub(super) header: BatchHeader,
    pub(super) kind: Kind,
    /// Or why the batch cannot be read, which then has this one entry.
    pub(super) record: Result<Record, String>,
}

impl Chunk {
    /// The whole batches, in the order of the log.
    pub(super) fn batches(&self) -> Vec<Batch> {
        let mut later = self.aborted.iter().flatten().peekable();
        let mut aborting: BTreeSet<i64> = BTreeSet::new();
        let batches = Batches::new(&self.bytes)
            .map_while(Result::ok)
            .map(|(header, bytes)| {
                while let Some((_, producer)) =
                    later.next_if(|(first, _)| *first <= header.last_offset())
                {
                    aborting.insert(*producer);
                }
                let bytes = self.bytes.slice_ref(bytes);
                let kind = match (header.is_control(), header.is_transactional()) {
                    (true, _) => marker(&bytes).unwrap_or(Kind::Control),
                    (false, false) => Kind::Plain,
                    (false, true) if self.aborted.is_none() => Kind::Unstable,
                    (false, true) if aborting.contains(&header.producer_id) => Kind::Aborted,
                    (false, true) => Kind::Committed,
                };
                if kind == Kind::AbortMarker {
                    aborting.remove(&header.producer_id);
                }
                Batch {
                    header,
                    kind,
                    bytes,
                }
            });
        batches.collect()
    }
}

fn marker(batch: &Bytes) -> Option<Kind> {
    let record = decode_records(batch, DecompressLimits::default())
        .ok()?
        .next()?
        .ok()?;
    match ControlRecord::parse(record.key.as_deref(), record.value.as_deref()).ok()? {
        ControlRecord::EndTransaction(marker) if marker.is_commit => Some(Kind::CommitMarker),
        ControlRecord::EndTransaction(_) => Some(Kind::AbortMarker),
        ControlRecord::Other { .. } => None,
    }
}

impl Batch {
    /// The first `limit` records, in this direction, that lie in `range` and match.
    pub(super) fn entries(
        &self,
        range: &Range<i64>,
        search: Option<&Search>,
        direction: Direction,
        limit: usize,
    ) -> Vec<Entry> {
        let entry = |offset, timestamp, record| Entry {
            offset,
            timestamp,
            header: self.header,
            kind: self.kind,
            record,
        };
        let (first, last) = (
            self.header.base_offset.max(range.start),
            self.header.last_offset().min(range.end - 1),
        );
        match self.records(range, search, direction, limit) {
            _ if first > last => Vec::new(),
            Ok(records) => records
                .into_iter()
                .map(|record| entry(record.offset, record.timestamp, Ok(record)))
                .collect(),
            Err(error) => {
                let offset = if direction == Direction::Forward {
                    last
                } else {
                    first
                };
                let reason =
                    format!("The batch of offsets {first} to {last} cannot be read: {error}");
                vec![entry(offset, self.header.max_timestamp, Err(reason))]
            }
        }
    }

    fn records(
        &self,
        range: &Range<i64>,
        search: Option<&Search>,
        direction: Direction,
        limit: usize,
    ) -> Result<VecDeque<Record>, BatchError> {
        verify_crc(&self.bytes)?;
        let mut found = VecDeque::new();
        for record in decode_records(&self.bytes, DecompressLimits::default())? {
            let record = record?;
            let is_match = |search: &Search| !self.header.is_control() && search.matches(&record);
            if !range.contains(&record.offset) || !search.is_none_or(is_match) {
                continue;
            }
            match direction {
                Direction::Forward if found.len() == limit => break,
                Direction::Forward => found.push_back(record),
                Direction::Backward => found.push_front(record),
            }
            found.truncate(limit);
        }
        Ok(found)
    }
}

/// Where in a record a search looks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Place {
    #[default]
    Anywhere,
    Key,
    Value,
    /// Their names and their values.
    Headers,
}

/// A search for a sequence of bytes.
pub(super) struct Search {
    finder: Finder<'static>,
    place: Place,
}

impl Search {
    pub(super) fn new(needle: &[u8], place: Place) -> Self {
        Search {
            finder: Finder::new(needle).into_owned(),
            place,
        }
    }

    fn matches(&self, record: &Record) -> bool {
        let has = |place, bytes: Option<&Bytes>| {
            [Place::Anywhere, place].contains(&self.place)
                && bytes.is_some_and(|bytes| self.finder.find(bytes).is_some())
        };
        has(Place::Key, record.key.as_ref())
            || has(Place::Value, record.value.as_ref())
            || record.headers.iter().any(|header| {
                has(Place::Headers, Some(&header.key)) || has(Place::Headers, header.value.as_ref())
            })
    }
}

#[cfg(test)]
mod tests {
    use highwater_storage::record_batch::{EndTransactionMarker, RecordBatchBuilder};

    use super::*;

    fn data(offset: i64, producer: Option<i64>) -> Bytes {
        let mut builder = RecordBatchBuilder::new().base_offset(offset);
        if let Some(id) = producer {
            builder = builder.producer(id, 0, 0).transactional();
        }
        builder.append_with_headers(1, Some(b"key"), Some(b"value"), &[(b"name", Some(b"text"))]);
        builder.build().unwrap()
    }

    fn end(offset: i64, producer: i64, is_commit: bool) -> Bytes {
        let marker = EndTransactionMarker {
            is_commit,
            coordinator_epoch: 0,
        };
        RecordBatchBuilder::end_transaction(marker, producer, 0, 1)
            .base_offset(offset)
            .build()
            .unwrap()
    }

    fn chunk(batches: &[Bytes], aborted: Option<&[(i64, i64)]>) -> Chunk {
        let aborted = aborted.map(|aborted| aborted.iter().copied().collect());
        Chunk {
            from: 0,
            end: 9,
            bytes: batches.concat().into(),
            aborted,
        }
    }

    #[test]
    fn a_transaction_is_aborted_from_its_first_offset_to_its_marker() {
        use Kind::*;
        let log = [
            data(0, Some(7)),
            end(1, 7, true),
            data(2, Some(7)),
            data(3, Some(8)),
            data(4, None),
            end(5, 7, false),
            data(6, Some(7)),
        ];
        let kinds = |aborted| {
            Vec::from_iter(
                chunk(&log, aborted)
                    .batches()
                    .iter()
                    .map(|batch| batch.kind),
            )
        };
        assert_eq!(
            kinds(Some(&[(2, 7)])),
            [
                Committed,
                CommitMarker,
                Aborted,
                Committed,
                Plain,
                AbortMarker,
                Committed
            ]
        );
        assert_eq!(kinds(None)[3..6], [Unstable, Plain, AbortMarker]);
    }

    #[test]
    fn a_search_looks_only_where_it_is_told_to() {
        let batches = chunk(&[data(0, None)], None).batches();
        let finds = |needle: &str, place| {
            let search = Search::new(needle.as_bytes(), place);
            !batches[0]
                .entries(&(0..1), Some(&search), Direction::Forward, 1)
                .is_empty()
        };
        for (needle, place) in [
            ("ke", Place::Key),
            ("alu", Place::Value),
            ("name", Place::Headers),
            ("text", Place::Headers),
        ] {
            for other in [Place::Anywhere, Place::Key, Place::Value, Place::Headers] {
                assert_eq!(
                    finds(needle, other),
                    [place, Place::Anywhere].contains(&other),
                    "{needle} {other:?}"
                );
            }
        }
    }

    #[test]
    fn a_damaged_batch_is_shown_as_such() {
        let mut bytes = data(3, None).to_vec();
        *bytes.last_mut().unwrap() ^= 1;
        let entries =
            chunk(&[bytes.into()], None).batches()[0].entries(&(0..9), None, Direction::Forward, 5);
        assert!(
            entries[0]
                .record
                .as_ref()
                .unwrap_err()
                .contains("offsets 3 to 3 cannot be read")
        );
    }
}
