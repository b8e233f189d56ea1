//! The batches that one fetch has brought, what became of their transactions, and their records.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;
use highwater_contents::fetched::{FetchedBatch, FetchedBatches};
use highwater_contents::search::{Matches, Search, Searcher};
use highwater_storage::record_batch::{
    BatchError, BatchFate, BatchHeader, Keep, KeptRecord, RecordHeader,
};

use super::decoding::{self, Decoding, Outcome};
use super::scan::Direction;

/// Which records are wanted, how much of each, and the schemas to decode them with.
pub(super) type Reading<'a> = (Option<&'a Search>, Keep, Option<&'a Decoding>);

/// The answer to a fetch.
pub(super) struct Chunk {
    /// The offset that was asked for.
    pub(super) from: i64,
    /// Up to where this fetch could have read: the last stable offset or the high watermark.
    pub(super) end: i64,
    pub(super) bytes: Bytes,
    /// The producer and the first offset of each aborted transaction; `None` beyond the last stable offset.
    pub(super) aborted: Option<Vec<(i64, i64)>>,
}

/// What a batch is to a consumer of committed records. `None` for one of a transaction beyond the last stable offset: its
/// own or an earlier one is still open.
pub(super) type Kind = Option<BatchFate>;

pub(super) struct Batch {
    pub(super) fetched: FetchedBatch,
    kind: Kind,
}

/// A record with what its batch says of it.
pub(super) struct Entry {
    pub(super) offset: i64,
    pub(super) timestamp: i64,
    pub(super) header: BatchHeader,
    pub(super) kind: Kind,
    /// Or why the batch cannot be read, which then has this one entry.
    pub(super) record: Result<KeptRecord, String>,
    /// The memory that the whole record would take.
    pub(super) size: usize,
    pub(super) matches: Matches,
    /// Of the key and of the value.
    pub(super) outcomes: [Option<Outcome>; 2],
}

impl Chunk {
    /// The whole batches before any damaged header, in the order of the log.
    pub(super) fn batches(&self) -> Vec<Batch> {
        let aborted = self.aborted.iter().flatten().copied();
        let batches = FetchedBatches::new(self.bytes.clone(), aborted).map_while(Result::ok);
        let batches = batches.map(|fetched| {
            let is_known = self.aborted.is_some() || fetched.fate != BatchFate::Committed;
            Batch {
                kind: is_known.then_some(fetched.fate),
                fetched,
            }
        });
        batches.collect()
    }
}

impl Batch {
    /// The first `limit` records, in this direction, that lie in `range` and match.
    pub(super) fn entries(
        &self,
        range: &Range<i64>,
        reading: Reading<'_>,
        direction: Direction,
        limit: usize,
    ) -> Vec<Entry> {
        let entries = self.entries_unless(range, reading, direction, limit, &|| false);
        entries.unwrap_or_default()
    }

    /// As [`entries`](Self::entries), but `None` if `gives_up` says so between two records.
    pub(super) fn entries_unless(
        &self,
        range: &Range<i64>,
        reading: Reading<'_>,
        direction: Direction,
        limit: usize,
        gives_up: &dyn Fn() -> bool,
    ) -> Option<Vec<Entry>> {
        let (first, last) = (
            self.fetched.header.base_offset.max(range.start),
            self.fetched.header.last_offset().min(range.end - 1),
        );
        Some(
            match self.records(range, reading, direction, limit, gives_up) {
                _ if first > last => Vec::new(),
                Ok(entries) => entries?.into(),
                Err(error) => {
                    let offset = if direction == Direction::Forward {
                        last
                    } else {
                        first
                    };
                    let reason =
                        format!("The batch of offsets {first} to {last} cannot be read: {error}");
                    vec![self.entry(
                        offset,
                        self.fetched.header.max_timestamp,
                        Err(reason),
                        Matches::default(),
                    )]
                }
            },
        )
    }

    fn entry(
        &self,
        offset: i64,
        timestamp: i64,
        record: Result<KeptRecord, String>,
        matches: Matches,
    ) -> Entry {
        Entry {
            offset,
            timestamp,
            header: self.fetched.header,
            kind: self.kind,
            record,
            size: 0,
            matches,
            outcomes: [None, None],
        }
    }

    fn records(
        &self,
        range: &Range<i64>,
        (search, keep, decoding): Reading<'_>,
        direction: Direction,
        limit: usize,
        gives_up: &dyn Fn() -> bool,
    ) -> Result<Option<VecDeque<Entry>>, BatchError> {
        let (mut reader, mut found) = (self.fetched.reader()?, VecDeque::new());
        let (mut searcher, mut is_first) = (search.map(Searcher::new), true);
        let decoding = decoding.filter(|_| !self.fetched.header.is_control());
        let needed = decoding.map_or(keep, |_| decoding::widen(keep));
        let needed = search.map_or(needed, |search| search.widen(needed));
        while let Some((offset, timestamp)) =
            reader.advance()?.filter(|(offset, _)| *offset < range.end)
        {
            if offset < range.start {
                continue;
            }
            if !std::mem::take(&mut is_first) && gives_up() {
                return Ok(None);
            }
            let mut size = 0;
            let mut record = reader.read(needed, &mut |kind, piece, is_last| {
                size += piece.len();
                if let Some(searcher) = searcher
                    .as_mut()
                    .filter(|_| !self.fetched.header.is_control())
                {
                    searcher.take(kind, piece, is_last);
                }
            })?;
            let matches = searcher.as_mut().and_then(|searcher| {
                for header in &record.headers {
                    let [name, value] = header.each_ref().map(|it| Some(&*it.as_ref()?.start));
                    searcher.take_header(name.unwrap_or_default(), value);
                }
                searcher.finish()
            });
            if search.is_some() && matches.is_none() && decoding.is_none() {
                continue;
            }
            let mut matches = matches.unwrap_or_default();
            let outcomes = decoding.map(|it| it.apply(&record, keep, &mut searcher, &mut matches));
            if search.is_some() && matches == Matches::default() {
                continue;
            }
            if decoding.is_some() || search.is_some() {
                decoding::narrow(&mut record, keep);
            }
            size += record.header_count * size_of::<RecordHeader>();
            let mut record = self.entry(offset, timestamp, Ok(record), matches);
            record.size = size;
            record.outcomes = outcomes.unwrap_or_default();
            match direction {
                Direction::Forward if found.len() == limit => break,
                Direction::Forward => found.push_back(record),
                Direction::Backward => found.push_front(record),
            }
            found.truncate(limit);
        }
        Ok(Some(found))
    }
}

#[cfg(test)]
mod tests {
    use highwater_contents::search::Place;
    use highwater_storage::record_batch::{Compression, EndTransactionMarker, RecordBatchBuilder};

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
        let aborted = aborted.map(<[_]>::to_vec);
        Chunk {
            from: 0,
            end: 9,
            bytes: batches.concat().into(),
            aborted,
        }
    }

    #[test]
    fn a_transaction_is_aborted_from_its_first_offset_to_its_marker() {
        use BatchFate::*;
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
            kinds(Some(&[(7, 2)])),
            [
                Committed,
                CommitMarker,
                Aborted,
                Committed,
                Plain,
                AbortMarker,
                Committed
            ]
            .map(Some)
        );
        assert_eq!(kinds(None)[3..6], [None, Some(Plain), Some(AbortMarker)]);
    }

    #[test]
    fn a_search_looks_only_where_it_is_told_to() {
        let batches = chunk(&[data(0, None)], None).batches();
        let finds = |needle: &str, place| {
            let search = Search::new(needle.as_bytes(), false, place).unwrap();
            !batches[0]
                .entries(
                    &(0..1),
                    (Some(&search), Keep::default(), None),
                    Direction::Forward,
                    1,
                )
                .is_empty()
        };
        for (needle, place) in [
            ("ke", Place::Key),
            ("alu", Place::Value),
            ("name", Place::Headers),
            ("text", Place::Headers),
            ("name=text", Place::Headers),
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
    fn a_search_finds_what_lies_across_the_pieces_of_a_compressed_value() {
        for at in (4080..4100).chain([0, 8190, 19_990]) {
            let mut value = vec![0; 20_000];
            value[at..at + 10].copy_from_slice(b"the needle");
            let mut builder = RecordBatchBuilder::new().compression(Compression::Zstd);
            builder.append(1, Some(b"the ne"), Some(b"edle"));
            builder.append(1, None, Some(&value));
            let batches = chunk(&[builder.build().unwrap()], None).batches();
            let search = Search::new(b"the needle", false, Place::Anywhere).unwrap();
            let found = batches[0].entries(
                &(0..2),
                (Some(&search), Keep::default(), None),
                Direction::Forward,
                2,
            );
            assert_eq!(
                Vec::from_iter(found.iter().map(|entry| entry.offset)),
                [1],
                "{at}"
            );
        }
    }

    #[test]
    fn a_damaged_batch_is_shown_as_such() {
        let mut bytes = data(3, None).to_vec();
        *bytes.last_mut().unwrap() ^= 1;
        let entries = chunk(&[bytes.into()], None).batches()[0].entries(
            &(0..9),
            (None, Keep::default(), None),
            Direction::Forward,
            5,
        );
        assert!(
            entries[0]
                .record
                .as_ref()
                .unwrap_err()
                .contains("offsets 3 to 3 cannot be read")
        );
    }
}
