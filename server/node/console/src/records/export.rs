//! The committed records that a search matches, whole, as the lines that `highwater consume --json` prints.
//!
//! An export is a series of calls. The first fixes where each partition ends, and each returns what is left. A fetch is
//! read twice: once to find the matches and their sizes, and again for those that fit into the answer.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use highwater_config::Budget;
use highwater_contents::json_lines;
use highwater_contents::search::Search;
use highwater_host::clock;
use highwater_storage::record_batch::{
    BatchError, BatchFate, Field, Keep, Record, RecordHeader, RecordReader,
};
use hyper::StatusCode;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::{Instant, sleep_until};

use super::batches::{Chunk, Entry, Kind};
use super::decoding::Decoding;
use super::scan::{Direction, Found, Scan};
use super::{READ_TIME, Reader, Start, Wanted};
use crate::caller::Caller;
use crate::failure::{Failure, Result};
use crate::offsets::{self, Position};

/// An answer takes no further record once it has this size.
const ANSWER_BYTES: usize = 2 << 20;
const FETCH_BYTES: i32 = 512 << 10;
/// The matches of one fetch that are remembered.
const MAX_MATCHES: usize = 5000;
/// A record may take this part of the budget for responses. JSON needs up to six bytes for one, in a growing buffer.
const BUDGET_DIVISOR: usize = 16;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Export {
    /// Records are exported oldest first, whichever way they are listed, so that loading them keeps their order.
    wanted: Wanted,
    /// From the last answer.
    rest: Option<BTreeMap<i32, Range<i64>>>,
}

/// The lines, followed by a line without an end that has the `counts`, the `rest` and the `topic_id`.
pub(crate) async fn export(caller: &Caller<'_>, Export { wanted, rest }: Export) -> Result<Bytes> {
    let topic_id = wanted.permit(caller)?;
    let mut rest = match rest {
        Some(rest) if rest.values().all(|it| it.start >= 0) => rest,
        Some(_) => return Err(Failure::invalid("An offset cannot be negative.")),
        None => ranges(caller, &wanted).await?,
    };
    let reader = Reader::new(caller, &wanted.topic, true).await?;
    let mut answer = Answer {
        topic: Arc::clone(&reader.topic),
        search: wanted.search()?,
        decoding: reader.decoding.clone(),
        max_record_bytes: caller.console.responses.limit() / BUDGET_DIVISOR,
        deadline: clock::now() + READ_TIME,
        has_advanced: false,
        lines: Vec::new(),
        counts: Counts::default(),
    };
    'reading: for (&partition, range) in &mut rest {
        while !range.is_empty() && !answer.is_complete() {
            let chunk = reader.fetch(partition, range.start, FETCH_BYTES).await;
            // A quota only slows an export down. The next call asks for the same offset.
            if reader.is_throttled.load(Ordering::Relaxed) {
                sleep_until(answer.deadline).await;
                break 'reading;
            }
            let (chunk, offsets) = (chunk.map_err(|it| about(partition, it))?, range.clone());
            let taken = reader.blocking(move || {
                let next = answer.take(partition, &chunk, offsets)?;
                Ok((answer, next))
            });
            (answer, range.start) = taken.await?.map_err(|it| about(partition, it))?;
        }
    }
    rest.retain(|_, range| !range.is_empty());
    let undecoded = reader.decoding.as_ref().and_then(|it| it.failure.get());
    let summary = json!({"topic_id": topic_id, "rest": rest, "counts": answer.counts, "undecoded": undecoded});
    answer.lines.extend(summary.to_string().bytes());
    // The reader keeps its place meanwhile, so that few answers wait outside the budget.
    Ok(caller.console.responses.hold(answer.lines).await)
}

async fn ranges(caller: &Caller<'_>, wanted: &Wanted) -> Result<BTreeMap<i32, Range<i64>>> {
    let position = match wanted.start {
        Start::Newest => Position::Earliest,
        Start::From(position) => position,
        Start::Tail => {
            return Err(Failure::invalid(
                "A live tail has no end. Choose another start.",
            ));
        }
    };
    let Wanted {
        topic,
        partition,
        cursors,
        ..
    } = wanted;
    let located = offsets::locate(caller, topic, *partition, position, cursors).await?;
    let ranges = located.into_iter().map(|(partition, located)| {
        let located = located.map_err(|it| about(partition, it))?;
        Ok((partition, located.offset..located.readable.end))
    });
    ranges.collect()
}

fn about(partition: i32, failure: Failure) -> Failure {
    Failure::new(
        failure.status,
        format!("Partition {partition}: {}", failure.text),
    )
}

fn conflict(reason: impl std::fmt::Display) -> Failure {
    Failure::new(StatusCode::CONFLICT, reason)
}

/// What became of the matches.
#[derive(Default, Serialize)]
struct Counts {
    exported: usize,
    aborted: usize,
    /// Behind the start of an open transaction.
    unstable: usize,
    /// Exported although the filter could not test them.
    unfiltered: usize,
}

/// What the first reading notes of a record.
struct Match {
    kind: Kind,
    /// Or why the batch cannot be read.
    size: std::result::Result<usize, String>,
    is_unfiltered: bool,
}

struct Answer {
    topic: Arc<str>,
    search: Option<Arc<Search>>,
    decoding: Option<Arc<Decoding>>,
    max_record_bytes: usize,
    deadline: Instant,
    has_advanced: bool,
    lines: Vec<u8>,
    counts: Counts,
}

impl Answer {
    fn is_complete(&self) -> bool {
        self.has_advanced && (self.lines.len() >= ANSWER_BYTES || clock::now() >= self.deadline)
    }

    /// Adds matches among `offsets`, and returns the offset at which to go on.
    fn take(&mut self, partition: i32, chunk: &Chunk, offsets: Range<i64>) -> Result<i64> {
        let scan = self.scan(chunk, offsets)?;
        // The first reading may have used up the time of the call.
        let (end, deadline) = (scan.rest().start, clock::now() + READ_TIME);
        let mut matches = scan.found.into_iter().peekable();
        for batch in chunk.batches() {
            let is_inside = |it: &Found<Match>| it.offset <= batch.fetched.header.last_offset();
            if !matches.peek().is_some_and(is_inside) {
                continue;
            }
            let mut reader = batch.fetched.reader().map_err(conflict)?;
            while let Some(found) = matches.next_if(is_inside) {
                let next = found.offset + 1;
                self.add(partition, found, &mut reader)?;
                if self.lines.len() >= ANSWER_BYTES || clock::now() >= deadline {
                    return Ok(next);
                }
            }
        }
        Ok(end)
    }

    fn scan(&mut self, chunk: &Chunk, offsets: Range<i64>) -> Result<Scan<Match>> {
        let mut scan = Scan::new(offsets.clone(), Direction::Forward, MAX_MATCHES);
        let search = self.search.as_deref();
        let decoding = search.and(self.decoding.as_deref());
        let keep = super::view::Detail::Row.keep(&self.topic);
        let note = |entry: &Entry| Match {
            kind: entry.kind,
            size: entry
                .record
                .as_ref()
                .map(|_| entry.size)
                .map_err(String::clone),
            is_unfiltered: entry.matches.is_too_large && entry.matches.value.is_empty(),
        };
        // A scan begins again when it meets the first record with a schema.
        while scan.rest() == offsets {
            if scan.next_fetch().is_none() {
                return Err(Failure::unavailable("Its leader has changed. Try again."));
            }
            scan.take(chunk, (search, keep, decoding), &note, &|| {
                clock::now() >= self.deadline
            });
        }
        self.has_advanced = true;
        Ok(scan)
    }

    fn add(
        &mut self,
        partition: i32,
        found: Found<Match>,
        reader: &mut RecordReader<'_>,
    ) -> Result<()> {
        let Found {
            offset,
            timestamp,
            row,
        } = found;
        let size = row.size.map_err(conflict)?;
        match row.kind {
            None => self.counts.unstable += 1,
            Some(BatchFate::Aborted) => self.counts.aborted += 1,
            Some(BatchFate::CommitMarker | BatchFate::AbortMarker | BatchFate::Control) => {}
            Some(_) if size > self.max_record_bytes => {
                return Err(conflict(format!(
                    "The record at offset {offset} has {size} bytes, which is more than 1/{BUDGET_DIVISOR} of {}. \
                     Use highwater consume --json.",
                    Budget::HTTP.key
                )));
            }
            Some(BatchFate::Plain | BatchFate::Committed) => {
                let record = read_whole(reader, offset, timestamp, size).map_err(conflict)?;
                let decoded = self.decoding.as_ref().map(|it| it.whole(&record));
                let decoded = decoded.unwrap_or_default();
                json_lines::write(&mut self.lines, &self.topic, partition, &record, &decoded);
                self.counts.exported += 1;
                self.counts.unfiltered += usize::from(row.is_unfiltered);
            }
        }
        Ok(())
    }
}

/// Reads on to the record at `offset`, whose fields have `size` bytes together.
fn read_whole(
    reader: &mut RecordReader<'_>,
    offset: i64,
    timestamp: i64,
    size: usize,
) -> std::result::Result<Record, BatchError> {
    while reader.advance()?.is_some_and(|(next, _)| next < offset) {}
    let keep = Keep {
        headers: size,
        header_bytes: size,
        ..Keep::fields(size)
    };
    let record = reader.read(keep, &mut |_, _, _| {})?;
    let bytes = |field: Option<Field>| field.map(|it| it.start);
    let headers = record.headers.into_iter().map(|[key, value]| RecordHeader {
        key: bytes(key).unwrap_or_default(),
        value: bytes(value),
    });
    Ok(Record {
        offset,
        timestamp,
        key: bytes(record.key),
        value: bytes(record.value),
        headers: headers.collect(),
    })
}
