//! Answers a call: catches up, decides, and appends the decision's records at the offset that it was made for.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use highwater_broker::broker::Broker;
use highwater_host::memory::{Account, Growth};
use highwater_host::{clock, task};
use highwater_storage::record_batch::{Batches, RecordBatchBuilder, RecordReader};
use highwater_subjects::{ApiError, Call, Decision, Record, Subjects};
use tokio::sync::{Mutex, Semaphore};

use crate::failure::{Deadline, Failure, STORE_FAILED, TOO_LARGE};
use crate::replica::{Replica, Snapshot};
use crate::topic::{Position, Topic};

/// The node's memory for each decision that may run at once. They share what is free of it.
const MEMORY_PER_DECISION: usize = 256 << 20;
/// After so many conflicts, a write asks the leader for a turn. An earlier loser often finds that the winner has
/// registered the same schema, and its unused turn would hold up the others.
const CONFLICTS_BEFORE_TURN: u32 = 2;
/// A turn lasts for this time plus twice that of the slowest attempt, so that it grows with the distance.
const MIN_TURN: Duration = Duration::from_millis(100);
const MAX_TURN: Duration = Duration::from_secs(8);
const CONFLICT_BACKOFF: Duration = Duration::from_millis(2);

pub(crate) struct Registry {
    pub(crate) replica: Replica,
    pub(crate) topic: Topic,
    deciding: Arc<Semaphore>,
    max_deciding: usize,
    /// This broker's writes queue here, as they would only conflict with each other. Reads never wait for it.
    writing: Mutex<()>,
}

impl Registry {
    pub(crate) fn new(broker: &Arc<Broker>, account: &Account) -> Self {
        let max_deciding = (account.memory.limit / MEMORY_PER_DECISION).clamp(2, 4);
        Self {
            replica: Replica::new(broker, account),
            topic: Topic::new(broker),
            deciding: Arc::new(Semaphore::new(max_deciding)),
            max_deciding,
            writing: Mutex::new(()),
        }
    }

    /// The state as far as it has been replayed.
    pub(crate) fn cached(&self) -> Subjects {
        self.replica.latest.load().subjects.clone()
    }

    /// The state with every change that has been acknowledged.
    pub(crate) async fn current(&self) -> Result<Subjects, ApiError> {
        Ok(self
            .catch_up(&mut Deadline::begin())
            .await?
            .subjects
            .clone())
    }

    /// The body of the response to `call`.
    pub(crate) async fn answer(&self, call: &Arc<Call>) -> Result<String, ApiError> {
        let mut snapshot = self.replica.latest.load_full();
        if let Some(body) = call.answer_from_memory(&snapshot.subjects) {
            return Ok(body);
        }
        let mut deadline = Deadline::begin();
        if !call.is_known_id(&snapshot.subjects) {
            snapshot = self.catch_up(&mut deadline).await?;
        }
        let decision = deadline.wait(self.decide(call, &snapshot)).await??;
        if decision.records.is_empty() {
            return Ok(decision.body);
        }
        // A write that has to queue will be decided again, and keeps no records meanwhile.
        let (_writing, decided) = if let Ok(writing) = self.writing.try_lock() {
            (writing, Some((snapshot.position, decision)))
        } else {
            drop(decision);
            (deadline.wait(self.writing.lock()).await?, None)
        };
        Box::pin(self.write(call, decided, deadline)).await
    }

    /// Decides and appends until the records are committed, or the call needs none any more.
    async fn write(
        &self,
        call: &Arc<Call>,
        mut decided: Option<(Option<Position>, Decision)>,
        mut deadline: Deadline,
    ) -> Result<String, ApiError> {
        let mut snapshot = self.replica.latest.load_full();
        let (mut conflicts, mut slowest, mut may_be_written) = (0, Duration::ZERO, false);
        loop {
            let began = clock::now();
            let decision = match decided {
                Some((position, decision)) if position == snapshot.position => decision,
                // Decided again, a delete would fail because of its own effect.
                Some((Some(position), decision))
                    if may_be_written
                        && self.was_written(&decision, position, &mut deadline).await? =>
                {
                    return Ok(decision.body);
                }
                _ => deadline.wait(self.decide(call, &snapshot)).await??,
            };
            if decision.records.is_empty() {
                return Ok(decision.body);
            }
            let admitted =
                self.replica
                    .account
                    .admit("The change", decision.added_bytes, Growth::New);
            admitted.map_err(|reason| ApiError::new(STORE_FAILED, reason))?;
            if let Some(position) = snapshot.position {
                let turn = if conflicts < CONFLICTS_BEFORE_TURN {
                    Duration::ZERO
                } else {
                    (MIN_TURN + 2 * slowest).min(MAX_TURN)
                };
                let append = self
                    .topic
                    .append(position, batch_of(&decision.records)?, turn);
                match deadline.attempt(append).await? {
                    Some(true) => {
                        // This is for look-ups from memory. The change is committed, whether or not it succeeds.
                        let _ = deadline.wait(self.replica.catch_up()).await;
                        return Ok(decision.body);
                    }
                    Some(false) => {
                        conflicts += 1;
                        deadline.cause =
                            "earlier writes are not yet replicated, or keep coming first"
                                .to_owned();
                        deadline
                            .wait(tokio::time::sleep(CONFLICT_BACKOFF * conflicts.min(25)))
                            .await?;
                    }
                    None => may_be_written = true,
                }
            } else {
                deadline.attempt(self.topic.create()).await?;
            }
            decided = Some((snapshot.position, decision));
            snapshot = self.catch_up(&mut deadline).await?;
            slowest = slowest.max(clock::now() - began);
        }
    }

    async fn catch_up(&self, deadline: &mut Deadline) -> Result<Arc<Snapshot>, ApiError> {
        loop {
            if let Some(snapshot) = deadline.attempt(self.replica.catch_up()).await? {
                return Ok(snapshot);
            }
        }
    }

    /// Runs the rules on a blocking thread, because parsing and comparing schemas can take seconds.
    async fn decide(
        &self,
        call: &Arc<Call>,
        snapshot: &Arc<Snapshot>,
    ) -> Result<Decision, ApiError> {
        let permit = Arc::clone(&self.deciding).acquire_owned().await;
        let (call, snapshot) = (Arc::clone(call), Arc::clone(snapshot));
        let (memory, sharers) = (Arc::clone(&self.replica.account.memory), self.max_deciding);
        let decided = task::spawn_blocking(move || {
            let _permit = permit;
            call.decide(&snapshot.subjects, memory.measure_free() / sharers)
        });
        decided.await.map_err(|error| ApiError::new(500, error))?
    }

    /// Whether the committed batch at `position` has the records of `decision`.
    async fn was_written(
        &self,
        decision: &Decision,
        position: Position,
        deadline: &mut Deadline,
    ) -> Result<bool, ApiError> {
        loop {
            let look = async {
                let leader = self.topic.leader().await?.unwrap_or(position.leader);
                let batches = self
                    .topic
                    .fetch(Position { leader, ..position }, Duration::ZERO)
                    .await?;
                begins_with(&batches.unwrap_or_default(), &decision.records)
            };
            if let Some(is_there) = deadline.attempt(look).await? {
                return Ok(is_there);
            }
        }
    }
}

fn batch_of(records: &[Record]) -> Result<Bytes, ApiError> {
    let (mut batch, now_ms) = (RecordBatchBuilder::new(), clock::now_ms());
    for (key, value) in records {
        batch.append(now_ms, Some(key), value.as_deref());
    }
    batch
        .build()
        .map_err(|error| ApiError::new(TOO_LARGE, error))
}

fn begins_with(batches: &Bytes, records: &[Record]) -> Result<bool, Failure> {
    let Some(Ok((_, batch))) = Batches::new(batches).next() else {
        return Ok(false);
    };
    let batch = batches.slice_ref(batch);
    let mut reader = RecordReader::new(&batch).map_err(Failure::unusable)?;
    for (key, value) in records {
        let longer = 1 + key.len() + value.as_ref().map_or(0, Vec::len);
        let read = reader.next_record(longer).map_err(Failure::unusable)?;
        if !read.is_some_and(|it| {
            it.key.as_deref() == Some(key) && it.value.as_deref() == value.as_deref()
        }) {
            return Ok(false);
        }
    }
    Ok(true)
}
