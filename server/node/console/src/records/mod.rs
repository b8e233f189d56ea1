//! Records: a page of them in either direction, a search, the live tail, a single one, and an export.
//!
//! No call leaves anything behind. Each reads for a bounded time and answers with a cursor for every partition, so a
//! search is a series of calls, and it stops when the page makes no further one.

mod batches;
mod decoding;
mod encoding;
mod export;
mod merge;
mod scan;
mod view;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use highwater_config::Budget;
use highwater_contents::fetched::aborted;
use highwater_contents::search::{Place, Search};
use highwater_controller::authorizer::Resource;
use highwater_diagnosis::transport::unobserved;
use highwater_host::{clock, random, task};
use highwater_storage::BrokerId;
use highwater_storage::record_batch::{Batches, Keep};
use highwater_wire::client::requests;
use hyper::StatusCode;
use kafka_protocol::messages::ApiKey;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout};

use self::batches::{Chunk, Entry};
use self::decoding::Decoding;
pub(crate) use self::encoding::{Encoded, NewRecord, check_record, example};
pub(crate) use self::export::export;
use self::merge::Merged;
use self::scan::{Direction, Scan};
use self::view::Detail;
use crate::base64;
use crate::caller::Caller;
use crate::failure::{Failure, Result, check, only};
use crate::offsets::{self, Position};

const PAGE: usize = 50;
/// How long a call reads on. The partitions share this time, but each gets its first records.
const READ_TIME: Duration = Duration::from_millis(500);
/// After so long a call begins no further partition.
const MAX_READ_TIME: Duration = Duration::from_secs(5);
const READ_UNCOMMITTED: i8 = 0;
const READ_COMMITTED: i8 = 1;

/// Where reading begins.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Start {
    /// Backwards from the end.
    Newest,
    /// The newest of what has come since the last call. The others are passed over, so that it never falls behind.
    Tail,
    /// Forwards.
    From(Position),
}

/// A page of records.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Wanted {
    topic: String,
    partition: Option<i32>,
    start: Start,
    /// From the last answer. A partition without one begins at `start`.
    #[serde(default)]
    cursors: BTreeMap<i32, i64>,
    /// From the last answer: the topic that the cursors are of.
    topic_id: Option<String>,
    /// A text or a filter that a record must match, in Base64.
    search: Option<String>,
    #[serde(default)]
    ignore_case: bool,
    #[serde(default)]
    search_in: Place,
}

impl Wanted {
    /// The topic's id, if the caller may read the topic and it is still the same one.
    fn permit(&self, caller: &Caller<'_>) -> Result<String> {
        caller.permit(ApiKey::Fetch, Resource::Topic(&self.topic))?;
        same_topic(caller, &self.topic, self.topic_id.as_deref())
    }

    fn search(&self) -> Result<Option<Arc<Search>>> {
        let needle = self.search.as_deref().map(base64::decode).transpose()?;
        let needle = needle.filter(|needle| !needle.is_empty());
        let search = needle.map(|needle| Search::new(&needle, self.ignore_case, self.search_in));
        Ok(search.transpose().map_err(Failure::invalid)?.map(Arc::new))
    }
}

/// The topic's id, unless it is another than the one that a page has `known`.
pub(crate) fn same_topic(caller: &Caller<'_>, topic: &str, known: Option<&str>) -> Result<String> {
    let topic_id = caller.topic(topic)?.id.to_string();
    if known.is_some_and(|it| it != topic_id) {
        let text = "The topic has been deleted and created again since these records were read.";
        return Err(Failure::new(StatusCode::CONFLICT, text));
    }
    Ok(topic_id)
}

/// Up to [`PAGE`] records, the cursors for the next call, how many offsets were `passed` and are `left`, and the
/// `problems` of partitions that could not be read. They are not `in_order` if time ran out before every partition had
/// given its first records.
pub(crate) async fn page(caller: &Caller<'_>, wanted: Wanted) -> Result {
    let (topic_id, search) = (wanted.permit(caller)?, wanted.search()?);
    let (direction, position) = match wanted.start {
        Start::Newest | Start::Tail => (Direction::Backward, Position::Latest),
        Start::From(position) => (Direction::Forward, position),
    };
    let mut located = offsets::locate(
        caller,
        &wanted.topic,
        wanted.partition,
        position,
        &wanted.cursors,
    )
    .await?;
    // So that it is not always the same partitions for which no time is left.
    let first = random::u32() as usize % located.len();
    located.rotate_left(first);
    let reader = Reader::new(caller, &wanted.topic, true).await?;
    let mut is_in_order = true;
    let (began, share) = (clock::now(), READ_TIME.div_f64(located.len() as f64));
    let (mut merged, mut asked, mut problems) = (
        Merged::new(direction, PAGE),
        BTreeMap::new(),
        BTreeMap::new(),
    );
    for (partition, located) in located {
        let Ok(located) = located.map_err(|failure| problems.insert(partition, failure.text))
        else {
            continue;
        };
        let Range { start, end } = located.readable;
        let cursor = located.offset;
        let range = match wanted.start {
            Start::Newest => start..cursor,
            Start::Tail | Start::From(_) => cursor..end,
        };
        let mut scan = Scan::new(range.clone(), direction, PAGE);
        if began.elapsed() < MAX_READ_TIME {
            let read = reader.read(partition, &mut scan, &search, clock::now() + share);
            problems.extend(read.await.err().map(|failure| (partition, failure.text)));
        }
        is_in_order &= scan.next_fetch().is_none() || problems.contains_key(&partition);
        asked.insert(partition, range);
        merged.add(partition, scan);
    }
    let (records, rests) = merged.finish();
    let (mut cursors, mut passed, mut left) = (wanted.cursors, 0, 0);
    for ((partition, asked), rest) in asked.into_iter().zip(rests.into_values()) {
        let is_tail = wanted.start == Start::Tail;
        if is_tail && rest == asked && problems.contains_key(&partition) {
            cursors.insert(partition, asked.start);
            continue;
        }
        let cursor = match wanted.start {
            Start::Newest => rest.end,
            Start::Tail => asked.end,
            Start::From(_) => rest.start,
        };
        cursors.insert(partition, cursor);
        passed += (asked.end - asked.start) - (rest.end - rest.start);
        left += rest.end - rest.start;
    }
    Ok(json!({
        "records": records,
        "topic_id": topic_id,
        "cursors": cursors,
        "passed": passed,
        "left": left,
        "in_order": is_in_order,
        "search_warning": search.as_ref().and_then(|search| search.warning()),
        "is_filter": search.is_some_and(|search| search.is_filter()),
        "problems": problems,
        "undecoded": reader.decoding.as_ref().and_then(|it| it.failure.get()),
    }))
}

/// The address of one record.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Address {
    topic: String,
    partition: i32,
    offset: i64,
    /// The topic that the page has listed the record in.
    topic_id: Option<String>,
    /// For a download: the key in place of the value.
    #[serde(default)]
    key: bool,
}

/// One record, as far as a page can show it.
pub(crate) async fn record(caller: &Caller<'_>, address: Address) -> Result {
    let topic = address.topic.clone();
    let mut row = one(
        caller,
        &address,
        Detail::Whole.keep(&topic),
        move |entry, decoding| view::row(&topic, address.partition, entry, Detail::Whole, decoding),
    )
    .await?;
    row["topic_id"] = same_topic(caller, &address.topic, None)?.into();
    Ok(row)
}

/// A record's whole key or value. The record is read twice: for the size, and again once there is room for it.
pub(crate) async fn download(caller: &Caller<'_>, address: Address) -> Result<Bytes> {
    let field = move |entry: &Entry, _: Option<&Decoding>| match &entry.record {
        Ok(record) if address.key => Ok(record.key.clone()),
        Ok(record) => Ok(record.value.clone()),
        Err(reason) => Err(Failure::new(StatusCode::CONFLICT, reason)),
    };
    let size = one(caller, &address, Keep::default(), field).await??;
    let (size, budget) = (
        size.map_or(0, |field| field.size),
        &caller.console.responses,
    );
    if size > budget.limit() {
        let (key, limit) = (Budget::HTTP.key, budget.limit());
        let text = format!(
            "The download has {size} bytes, and {key} is {limit}. Use a consumer to read this record."
        );
        return Err(Failure::new(StatusCode::CONFLICT, text));
    }
    let room = budget.reserve(size).await;
    let whole = one(caller, &address, Keep::fields(size), field).await??;
    // A slice would keep the whole answer to the fetch alive.
    Ok(room.hold(
        whole
            .map(|field| Vec::from(field.start))
            .unwrap_or_default()
            .into(),
    ))
}

async fn one<T: Send + 'static>(
    caller: &Caller<'_>,
    address: &Address,
    keep: Keep,
    take: impl Fn(&Entry, Option<&Decoding>) -> T + Send + 'static,
) -> Result<T> {
    caller.permit(ApiKey::Fetch, Resource::Topic(&address.topic))?;
    same_topic(caller, &address.topic, address.topic_id.as_deref())?;
    let missing = || {
        Failure::missing(format!(
            "record at offset {} of {}-{}",
            address.offset, address.topic, address.partition
        ))
    };
    let (_, located) = only(
        offsets::locate(
            caller,
            &address.topic,
            Some(address.partition),
            Position::Latest,
            &BTreeMap::new(),
        )
        .await?,
    )?;
    if !located?.readable.contains(&address.offset) {
        return Err(missing());
    }
    // A download keeps no headers, and needs no schemas.
    let reader = Reader::new(caller, &address.topic, keep.headers > 0).await?;
    let chunk = reader.fetch(address.partition, address.offset, 1).await?;
    let range = address.offset..address.offset + 1;
    let decoding = reader.decoding.clone();
    let found = reader.blocking(move || {
        let batch = chunk.batches().into_iter().next()?;
        let reading = (None, keep, decoding.as_deref());
        batch
            .entries(&range, reading, Direction::Forward, 1)
            .first()
            .map(|entry| take(entry, decoding.as_deref()))
    });
    found.await?.ok_or_else(missing)
}

/// Waits for one of the few places for work on records.
async fn reader_place(caller: &Caller<'_>) -> Result<OwnedSemaphorePermit> {
    let place = Arc::clone(&caller.console.readers).acquire_owned();
    match timeout(MAX_READ_TIME, place).await {
        Ok(Ok(place)) => Ok(place),
        _ => Err(Failure::unavailable(
            "The console is busy reading records for other pages. Try again.",
        )),
    }
}

/// Reads one topic, which the caller may read.
struct Reader<'a> {
    caller: &'a Caller<'a>,
    topic: Arc<str>,
    decoding: Option<Arc<Decoding>>,
    /// Also held by the blocking work, which goes on when a browser hangs up.
    place: Arc<OwnedSemaphorePermit>,
    /// Leaders that have not answered. They are not waited for once more for each of their partitions.
    silent: parking_lot::Mutex<BTreeMap<BrokerId, Failure>>,
    /// Whether a fetch has failed because of a quota.
    is_throttled: AtomicBool,
}

impl<'a> Reader<'a> {
    async fn new(caller: &'a Caller<'a>, topic: &str, decodes: bool) -> Result<Self> {
        let decodes = decodes && view::coordinator_of(topic).is_none();
        let decoding = match caller.console.schemas.get() {
            Some(schemas) if decodes => Some(Arc::new(Decoding::new(caller, schemas, topic).await)),
            _ => None,
        };
        Ok(Reader {
            caller,
            topic: topic.into(),
            decoding,
            place: Arc::new(reader_place(caller).await?),
            silent: Default::default(),
            is_throttled: AtomicBool::new(false),
        })
    }

    /// Takes `scan` on until it is done or its time is over. Without a search it gets more than its share, because the
    /// partitions can be merged in the order of time only once each has given a page.
    async fn read(
        &self,
        partition: i32,
        scan: &mut Scan,
        search: &Option<Arc<Search>>,
        deadline: Instant,
    ) -> Result<()> {
        let deadline = if search.is_some() {
            deadline
        } else {
            deadline + READ_TIME
        };
        let before = scan.rest();
        while let Some((offset, max_bytes)) = scan.next_fetch() {
            let chunk = self.fetch(partition, offset, max_bytes).await?;
            let (mut taken, topic, search) =
                (scan.clone(), Arc::clone(&self.topic), search.clone());
            let decoding = self.decoding.clone();
            *scan = self
                .blocking(move || {
                    let row = |entry: &Entry| -> Value {
                        view::row(&topic, partition, entry, Detail::Row, decoding.as_deref())
                    };
                    let keep = Detail::Row.keep(&topic);
                    let reading = (search.as_deref(), keep, decoding.as_deref());
                    taken.take(&chunk, reading, &row, &|| clock::now() >= deadline);
                    taken
                })
                .await?;
            if clock::now() >= deadline && scan.rest() != before {
                break;
            }
        }
        Ok(())
    }

    /// Inflating and searching take too long for a network thread.
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T> {
        let place = Arc::clone(&self.place);
        let work = task::spawn_blocking(move || (work(), place).0);
        work.await.map_err(Failure::unavailable)
    }

    /// Only a fetch of committed records is told which transactions were aborted, but it ends at the last stable offset.
    async fn fetch(&self, partition: i32, offset: i64, max_bytes: i32) -> Result<Chunk> {
        let stable = self
            .fetch_at(READ_COMMITTED, partition, offset, max_bytes)
            .await?;
        if offset < stable.end {
            Ok(stable)
        } else {
            self.fetch_at(READ_UNCOMMITTED, partition, offset, max_bytes)
                .await
        }
    }

    async fn fetch_at(
        &self,
        isolation_level: i8,
        partition: i32,
        offset: i64,
        max_bytes: i32,
    ) -> Result<Chunk> {
        let leader = self.caller.leader(&self.topic, partition)?;
        if let Some(failure) = self.silent.lock().get(&leader) {
            return Err(failure.clone());
        }
        let request = requests::fetch([(&*self.topic, partition, offset)], max_bytes)
            .with_isolation_level(isolation_level)
            .with_max_bytes(max_bytes);
        let response = self.caller.call(leader, unobserved(request)).await;
        let response = response
            .inspect_err(|failure| drop(self.silent.lock().insert(leader, failure.clone())))?;
        check(response.error_code, None)?;
        let data = response
            .responses
            .into_iter()
            .flat_map(|topic| topic.partitions)
            .next();
        let is_empty = data
            .as_ref()
            .and_then(|data| data.records.as_ref())
            .is_none_or(Bytes::is_empty);
        if is_empty && response.throttle_time_ms > 0 {
            self.is_throttled.store(true, Ordering::Relaxed);
            let wait = response.throttle_time_ms;
            return Err(Failure::unavailable(format!(
                "The console has exceeded its quota. Try again in {wait} ms."
            )));
        }
        let data = only(data)?;
        check(data.error_code, None)?;
        let is_stable = isolation_level == READ_COMMITTED;
        // Without batches, the rest of the partition would pass for a gap that compaction has left.
        if let Some(Err(error)) = Batches::new(data.records.as_deref().unwrap_or_default()).next() {
            let text = format!("The batch at offset {offset} cannot be read: {error}");
            return Err(Failure::new(StatusCode::CONFLICT, text));
        }
        Ok(Chunk {
            from: offset,
            end: if is_stable {
                data.last_stable_offset
            } else {
                data.high_watermark
            },
            aborted: is_stable.then(|| aborted(&data).collect()),
            bytes: data.records.unwrap_or_default(),
        })
    }
}
