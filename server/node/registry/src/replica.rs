//! This broker's copy of the registry's state, which one task keeps up to date with the topic.
//!
//! The task works in rounds: it asks the leader where the topic ends, and replays up to there. A request waits for a
//! round that begins after its arrival, so any number of requests share one question to the leader.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use highwater_broker::broker::Broker;
use highwater_contents::fetched::replay::{Position, Replay, Step};
use highwater_host::memory::{Account, Count, Tally};
use highwater_host::{clock, task};
use highwater_subjects::{Change, Subjects, TOPIC};
use highwater_wire::client::requests::{EARLIEST, LATEST};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::{sleep, timeout};

use crate::failure::{Failure, RETRY_BACKOFF, Result};
use crate::health::Health;
use crate::memory::{Overflow, apply, spare};
use crate::reading::read_changes;
use crate::topic::Topic;

/// How long the fetch waits that watches for other brokers' writes.
const WATCH_TIME: Duration = Duration::from_secs(10);
const MAX_BACKOFF: Duration = Duration::from_secs(1);
const READ_AGAIN: &str = "it is being read again";
const OUT_OF_MEMORY: &str = "its schemas do not fit into memory";

/// The state at one position. There is no position while there is no topic.
#[derive(Default)]
pub(crate) struct Snapshot {
    pub(crate) subjects: Subjects,
    pub(crate) position: Option<Position>,
    /// Otherwise it is empty only because the topic has not been read yet.
    pub(crate) is_replayed: bool,
}

impl Snapshot {
    fn at(position: Position, subjects: Subjects) -> Self {
        Self {
            subjects,
            position: Some(position),
            is_replayed: true,
        }
    }
}

pub(crate) struct Replica {
    pub(crate) latest: Arc<ArcSwap<Snapshot>>,
    pub(crate) account: Account,
    pub(crate) health: Health,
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
            latest: Arc::default(),
            account: account.clone(),
            health: Health::new(broker),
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
        outcome?;
        // A later round may have dropped the state already.
        let latest = Some(self.latest.load_full()).filter(|it| it.is_replayed);
        latest.ok_or_else(|| Failure::retriable(READ_AGAIN))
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
            let mut read = Box::pin(self.read());
            let outcome = match timeout(WATCH_TIME, &mut read).await {
                Ok(outcome) => outcome,
                Err(_) => {
                    let cause = "its leader has not answered, or the replay takes long";
                    self.health.set_outage(Some(Failure::retriable(cause)));
                    read.await
                }
            };
            let outcome = outcome.map(|snapshot| self.latest.store(Arc::new(snapshot)));
            tally.set(Count::new(self.latest.load().subjects.bytes(), 0));
            self.health.set_outage(outcome.clone().err());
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
                backoff = (2 * backoff).min(MAX_BACKOFF);
            } else {
                backoff = RETRY_BACKOFF;
            }
        }
    }

    async fn until_changed(&self) -> Result<()> {
        match self.catch_up().await?.position {
            Some(position) => _ = self.watcher.fetch(position, WATCH_TIME).await?,
            None => {
                // A request's failed round would otherwise count as an outage until the next request.
                let mut rounds = self.last_round.subscribe();
                tokio::select! {
                    biased;
                    () = self.watcher.until_replaced(None) => {}
                    _ = rounds.wait_for(|(_, outcome)| outcome.is_err()) => {}
                }
            }
        }
        Ok(())
    }

    /// Reads on from the latest state, or else from the start of the topic.
    async fn read(&self) -> Result<Snapshot> {
        let Some(whole) = self.health.ask(self.whole_replay()).await? else {
            return Ok(Snapshot {
                is_replayed: true,
                ..Snapshot::default()
            });
        };
        let latest = self.latest.load_full();
        if let Some(position) = latest.position {
            let subjects = latest.subjects.clone();
            let continued = match whole.after(position) {
                Step::Done(reached) => Some((subjects, reached)),
                Step::Fetch(rest) => self.replay(subjects, rest).await?,
                Step::StartOver => None,
            };
            if let Some((subjects, reached)) = continued {
                return Ok(Snapshot::at(reached.position, subjects));
            }
            if position.leader.topic_id == whole.position.leader.topic_id {
                tracing::warn!("reading {TOPIC} again after a truncation or compaction");
            }
        }
        let outcome = self.read_all(whole).await;
        if latest.position.is_some() && matches!(outcome, Err(Failure::Final(_))) {
            // The old state may have deleted schemas, and may take the memory that the new one lacks.
            self.latest.store(Arc::default());
            self.overflow.store(None);
            return Err(Failure::retriable(READ_AGAIN));
        }
        outcome
    }

    /// A replay of all that the topic has now, if there is a topic.
    async fn whole_replay(&self) -> Result<Option<Replay>> {
        let Some(leader) = self.reader.leader().await? else {
            return Ok(None);
        };
        let ask = |timestamp| self.reader.offset(leader, timestamp);
        let (start, end) = tokio::try_join!(ask(EARLIEST), ask(LATEST))?;
        Ok(Some(Replay::from_start(leader, start..end)))
    }

    async fn read_all(&self, whole: Replay) -> Result<Snapshot> {
        let mut previous = None;
        loop {
            // The wall clock also counts the time for which a machine is suspended.
            let began_ms = clock::now_ms();
            let replayed = self.replay(Subjects::default(), whole).await?;
            let (subjects, Replay { position, gaps, .. }) = replayed.ok_or_else(|| {
                Failure::retriable("it was truncated or compacted while it was read")
            })?;
            let took_ms = clock::now_ms() - began_ms;
            if !gaps.may_hide_tombstone(previous, took_ms, self.reader.delete_retention_ms()) {
                return Ok(Snapshot::at(position, subjects));
            }
            previous = Some(gaps);
        }
    }

    /// Replays on top of `subjects`. Returns `None` if the log does not continue that state.
    async fn replay(&self, subjects: Subjects, from: Replay) -> Result<Option<(Subjects, Replay)>> {
        if let Some((began, overflow)) = self.overflow.load().as_deref()
            && *began == from.position
            && !overflow.is_worth_retrying(clock::now(), spare(&self.account.memory))
        {
            return Err(Failure::unusable(OUT_OF_MEMORY));
        }
        // One thread reads the records while another applies them.
        let ((sender, mut receiver), account) = (mpsc::channel(2), self.account.clone());
        let chunks = std::iter::from_fn(move || receiver.blocking_recv());
        let applying = task::spawn_blocking(move || apply(subjects, chunks, &account));
        let read = self.send_changes(sender, from).await;
        let applied = applying.await.map_err(Failure::unusable)?;
        let subjects = applied.map_err(|overflow| {
            self.overflow
                .store(Some(Arc::new((from.position, overflow))));
            Failure::unusable(OUT_OF_MEMORY)
        })?;
        self.overflow.store(None);
        Ok(read?.map(|reached| (subjects, reached)))
    }

    /// Fetches at least once.
    async fn send_changes(
        &self,
        sender: mpsc::Sender<Vec<Change>>,
        mut replay: Replay,
    ) -> Result<Option<Replay>> {
        let fetch = |position| self.health.ask(self.reader.fetch(position, Duration::ZERO));
        while let Some(fetched) = fetch(replay.position).await? {
            let sender = sender.clone();
            let read = task::spawn_blocking(move || read_changes(replay, &fetched, &sender));
            match read.await.map_err(Failure::unusable)?? {
                Step::Done(reached) => return Ok(Some(reached)),
                Step::Fetch(rest) => replay = rest,
                Step::StartOver => break,
            }
        }
        Ok(None)
    }
}
