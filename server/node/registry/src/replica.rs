//! This broker's copy of the registry's state, which one task keeps up to date with the topic.
//!
//! The task works in rounds: it asks the leader where the topic ends, and replays up to there. A request waits for a
//! round that begins after its arrival, so any number of requests share one question to the leader.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use bytes::Bytes;
use highwater_broker::broker::Broker;
use highwater_host::memory::{Account, Count, Tally};
use highwater_host::{clock, task};
use highwater_storage::record_batch::{
    AbortedTransactions, BatchFate, Batches, RecordReader, verify_crc,
};
use highwater_subjects::{Change, Subjects, TOPIC};
use kafka_protocol::messages::fetch_response::PartitionData;
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::sleep;

use crate::failure::{Failure, RETRY_BACKOFF, Result};
use crate::memory::{Overflow, apply};
use crate::topic::{EARLIEST, LATEST, Leader, Position, Topic};

/// How long the fetch waits that watches for other brokers' writes.
const WATCH_TIME: Duration = Duration::from_secs(10);
/// A key or value is cut off here, and is then unreadable.
const MAX_FIELD_BYTES: usize = 16 << 20;
/// The bytes of records whose changes are handed over at once. A compressed batch can hold far more.
const CHUNK_BYTES: usize = 128 << 10;
const OUT_OF_MEMORY: &str = "its schemas do not fit into memory";

/// The state at one position. There is no position while there is no topic.
#[derive(Default)]
pub(crate) struct Snapshot {
    pub(crate) subjects: Subjects,
    pub(crate) position: Option<Position>,
}

pub(crate) struct Replica {
    pub(crate) latest: ArcSwap<Snapshot>,
    pub(crate) account: Account,
    reader: Topic,
    watcher: Topic,
    wanted: Notify,
    rounds_begun: AtomicU64,
    /// The number and the outcome of the round that has ended last.
    last_round: watch::Sender<(u64, Result<()>)>,
    /// The last replay that did not fit into memory, and where it began.
    overflow: ArcSwapOption<(Position, Overflow)>,
}

impl Replica {
    pub(crate) fn new(broker: &Arc<Broker>, account: &Account) -> Self {
        Self {
            latest: ArcSwap::default(),
            account: account.clone(),
            reader: Topic::new(broker),
            watcher: Topic::new(broker),
            wanted: Notify::new(),
            rounds_begun: AtomicU64::new(0),
            last_round: watch::Sender::new((0, Ok(()))),
            overflow: ArcSwapOption::empty(),
        }
    }

    /// A state that has everything that was committed before this call.
    pub(crate) async fn catch_up(&self) -> Result<Arc<Snapshot>> {
        let begun = self.rounds_begun.load(Ordering::SeqCst);
        self.wanted.notify_one();
        let mut rounds = self.last_round.subscribe();
        let round = rounds.wait_for(|(number, _)| *number > begun).await;
        let (_, outcome) = round.map_err(Failure::unusable)?.clone();
        outcome.map(|()| self.latest.load_full())
    }

    /// Never completes.
    pub(crate) async fn run(&self) {
        tokio::join!(self.run_rounds(), self.watch());
    }

    async fn run_rounds(&self) {
        let mut tally = Tally::new(&self.account);
        loop {
            self.wanted.notified().await;
            let number = self.rounds_begun.fetch_add(1, Ordering::SeqCst) + 1;
            let began = clock::now();
            let outcome = self.read().await.map(|snapshot| {
                tally.set(Count::new(snapshot.subjects.bytes(), 0));
                self.latest.store(Arc::new(snapshot));
            });
            let (_, before) = self.last_round.send_replace((number, outcome.clone()));
            if let Err(Failure::Final(error)) = outcome {
                if !matches!(before, Err(Failure::Final(_))) {
                    tracing::error!("the schema registry is unavailable. {}", error.message);
                }
                // A replay that fails near its end must not keep a core busy.
                sleep((4 * (clock::now() - began)).min(WATCH_TIME)).await;
            }
        }
    }

    /// Asks for a round whenever the topic changes, so that this broker knows the ids if the leader is lost later.
    async fn watch(&self) {
        let mut backoff = RETRY_BACKOFF;
        loop {
            if let Err(failure) = self.until_changed().await {
                tracing::debug!(?failure, "cannot follow {TOPIC}");
                sleep(backoff).await;
                backoff = (2 * backoff).min(WATCH_TIME);
            } else {
                backoff = RETRY_BACKOFF;
            }
        }
    }

    async fn until_changed(&self) -> Result<()> {
        match self.catch_up().await?.position {
            Some(position) => _ = self.watcher.fetch(position, WATCH_TIME).await?,
            None => self.watcher.until_replaced(None).await,
        }
        Ok(())
    }

    /// Reads on from the latest state, or else from the start of the topic.
    async fn read(&self) -> Result<Snapshot> {
        let Some(leader) = self.reader.leader().await? else {
            return Ok(Snapshot::default());
        };
        let ask = |timestamp| self.reader.offset(leader, timestamp);
        let (offset, end) = tokio::try_join!(ask(EARLIEST), ask(LATEST))?;
        let latest = self.latest.load_full();
        if let Some(position) = latest.position
            && position.leader.topic_id == leader.topic_id
        {
            let earlier = Some(&latest.subjects);
            // After DeleteRecords, this broker must not keep ids that a restarted one gives to other schemas.
            if position.log_start_offset == offset
                && let Some(snapshot) = self.read_on(earlier, position, leader, end).await?
            {
                return Ok(snapshot);
            }
            tracing::warn!("reading {TOPIC} again after a truncation or compaction");
        }
        let position = Position {
            leader,
            offset,
            log_start_offset: offset,
            last_epoch: -1,
        };
        let snapshot = self.read_on(None, position, leader, end).await?;
        snapshot.ok_or_else(|| Failure::retriable("it was truncated while it was read"))
    }

    /// Replays up to `end`, on top of an `earlier` state if there is one. Returns `None` if the log does not continue
    /// that state. A new leader is asked at least once, since it may have other records up to the same offset.
    async fn read_on(
        &self,
        earlier: Option<&Subjects>,
        mut position: Position,
        leader: Leader,
        end: i64,
    ) -> Result<Option<Snapshot>> {
        let mut subjects = earlier.cloned().unwrap_or_default();
        if position.offset < end || position.leader != leader {
            position.leader = leader;
            let memory = &self.account.memory;
            if let Some((began, overflow)) = self.overflow.load().as_deref()
                && *began == position
                && !overflow.is_worth_retrying(clock::now(), memory.measure_free())
            {
                return Err(Failure::unusable(OUT_OF_MEMORY));
            }
            // One thread reads the records while another applies them.
            let ((sender, mut receiver), account) = (mpsc::channel(2), self.account.clone());
            let chunks = std::iter::from_fn(move || receiver.blocking_recv());
            let applying = task::spawn_blocking(move || apply(subjects, chunks, &account));
            let read = self
                .send_changes(sender, position, end, earlier.is_none())
                .await;
            let applied = applying.await.map_err(Failure::unusable)?;
            subjects = applied.map_err(|overflow| {
                self.overflow.store(Some(Arc::new((position, overflow))));
                Failure::unusable(OUT_OF_MEMORY)
            })?;
            let Some(reached) = read? else {
                return Ok(None);
            };
            position = reached;
            self.overflow.store(None);
        }
        let position = Some(position);
        Ok(Some(Snapshot { subjects, position }))
    }

    /// Fetches at least once, and returns the position that it has reached.
    async fn send_changes(
        &self,
        sender: mpsc::Sender<Vec<Change>>,
        mut position: Position,
        end: i64,
        is_from_start: bool,
    ) -> Result<Option<Position>> {
        while let Some(fetched) = self.reader.fetch(position, Duration::ZERO).await? {
            let reading = Reading {
                sender: sender.clone(),
                chunk: Vec::new(),
                chunk_bytes: 0,
            };
            let read =
                task::spawn_blocking(move || reading.fetch(fetched, position, is_from_start));
            match read.await.map_err(Failure::unusable)?? {
                Some(next) if next.offset >= end => return Ok(Some(next)),
                Some(next) if next != position => position = next,
                Some(_) => return Err(Failure::retriable("its leader returns no records")),
                None => break,
            }
        }
        Ok(None)
    }
}

/// Turns the records of one fetch into changes.
struct Reading {
    sender: mpsc::Sender<Vec<Change>>,
    chunk: Vec<Change>,
    chunk_bytes: usize,
}

impl Reading {
    /// Returns `None` if compaction has removed records that follow an earlier state, since one may have been a
    /// tombstone. A damaged batch is an error: skipping it could give its ids to other schemas.
    fn fetch(
        mut self,
        fetched: PartitionData,
        mut position: Position,
        is_from_start: bool,
    ) -> Result<Option<Position>> {
        let batches = &fetched.records.unwrap_or_default();
        let aborted = fetched.aborted_transactions.iter().flatten();
        let mut aborted =
            AbortedTransactions::new(aborted.map(|it| (it.producer_id.0, it.first_offset)));
        // The last batch of a fetch may be incomplete.
        for (header, batch) in Batches::new(batches).map_while(Result::ok) {
            let next_offset = header.last_offset() + 1;
            if next_offset - position.offset != i64::from(header.records_count) && !is_from_start {
                return Ok(None);
            }
            let batch = batches.slice_ref(batch);
            let fate = aborted.judge(&header, &batch).map_err(Failure::unusable)?;
            if matches!(fate, BatchFate::Plain | BatchFate::Committed) {
                self.batch(&batch, position.offset)?;
            }
            (position.offset, position.last_epoch) = (next_offset, header.partition_leader_epoch);
        }
        self.hand_over().map(|()| Some(position))
    }

    fn batch(&mut self, batch: &Bytes, from: i64) -> Result<()> {
        let damaged =
            |error| Failure::unusable(format!("the batch at offset {from} is damaged: {error}"));
        verify_crc(batch).map_err(damaged)?;
        let mut reader = RecordReader::new(batch).map_err(damaged)?;
        while let Some(record) = reader.next_record(MAX_FIELD_BYTES).map_err(damaged)? {
            let offset = record.offset;
            let [key, value] = [record.key, record.value].map(Option::unwrap_or_default);
            self.chunk_bytes += key.len() + value.len();
            match Change::read(&key, &value) {
                Ok(change) => self.chunk.push(change),
                Err(it) => {
                    tracing::warn!(reason = it.message, "skipping offset {offset} of {TOPIC}")
                }
            }
            if self.chunk_bytes > CHUNK_BYTES {
                self.hand_over()?;
            }
        }
        Ok(())
    }

    fn hand_over(&mut self) -> Result<()> {
        self.chunk_bytes = 0;
        let sent = self.sender.blocking_send(std::mem::take(&mut self.chunk));
        sent.map_err(Failure::unusable)
    }
}
