//! The one task that writes this broker's changes to the topic.
//!
//! It decides the waiting calls in order, each on the state that those before it would leave, and appends all their
//! records as one batch, at the offset of the state that it began with. An append takes several round trips, so one for
//! each call would let a distant broker register only a few schemas a second.
//!
//! It makes no slow check, for which all later changes would wait. A call has been checked before it gets here, so its
//! verdict is in the cache. If its subject has changed since, and a light check is not enough, it goes back.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use highwater_contents::fetched::replay::Position;
use highwater_host::memory::Account;
use highwater_host::{clock, task};
use highwater_storage::record_batch::{Batches, RecordBatchBuilder, RecordReader};
use highwater_subjects::{Allowance, Call, Code, Context, Effort, Error, Record};
use tokio::sync::{mpsc, oneshot};

use crate::failure::{ApiError, Deadline, Failure};
use crate::lanes::Turns;
use crate::memory;
use crate::registry::Registry;
use crate::replica::Snapshot;
use crate::topic::Topic;

/// Limits on the calls that share a batch, on their records and answers, and on the time to decide them.
const MAX_CALLS: usize = 100;
const MAX_SHARED_BYTES: usize = 512 << 10;
const MAX_PLANNING: Duration = Duration::from_millis(200);
/// After so many conflicts, a write asks the leader for a turn. An earlier loser often finds that the winner has
/// registered the same schema, and its unused turn would hold up the others.
const CONFLICTS_BEFORE_TURN: u32 = 2;
/// A turn lasts for this time plus twice that of the slowest attempt, so that it grows with the distance.
const MIN_TURN: Duration = Duration::from_millis(100);
const MAX_TURN: Duration = Duration::from_secs(8);
const CONFLICT_BACKOFF: Duration = Duration::from_millis(2);

/// `None` if the call needs a slow check on the state that the writer has.
type Answer = Result<Option<String>, ApiError>;

pub(crate) struct Writer {
    registry: Arc<Registry>,
    queue: mpsc::Sender<Write>,
    /// Calls that are checked again take turns, or each would undo the checks of all others.
    retries: Turns,
}

struct Write {
    /// Weak, because only a request whose client still waits is charged for its memory.
    call: Weak<Call>,
    deadline: Deadline,
    reply: oneshot::Sender<Answer>,
}

impl Writer {
    /// The writer, and its task.
    pub(crate) fn new(registry: Arc<Registry>) -> (Self, impl Future<Output = ()>) {
        let (queue, writes) = mpsc::channel(MAX_CALLS);
        let writing = run(Arc::clone(&registry), writes);
        (
            Self {
                registry,
                queue,
                retries: Turns::default(),
            },
            writing,
        )
    }

    /// Carries out a call that [`Registry::answer`] has just checked.
    pub(crate) async fn write(&self, call: &Arc<Call>) -> Result<String, ApiError> {
        let deadline = Deadline::begin();
        let mut turn = None;
        loop {
            if let Some(body) = self.enqueue(call, deadline.clone()).await? {
                return Ok(body);
            }
            if turn.is_none() {
                turn = Some(deadline.queue(self.retries.take(call.subject())).await?);
            }
            if let Some(body) = self.registry.answer(call, &deadline).await? {
                return Ok(body);
            }
        }
    }

    async fn enqueue(&self, call: &Arc<Call>, deadline: Deadline) -> Answer {
        let stopped = || ApiError::new(Code::StoreFailed, "The broker is stopping");
        let (reply, answer) = oneshot::channel();
        let write = Write {
            call: Arc::downgrade(call),
            deadline,
            reply,
        };
        self.queue.send(write).await.map_err(|_| stopped())?;
        answer.await.map_err(|_| stopped())?
    }
}

async fn run(registry: Arc<Registry>, mut writes: mpsc::Receiver<Write>) {
    let (mut waiting, mut max_calls) = (VecDeque::new(), MAX_CALLS);
    loop {
        let arrived = std::iter::from_fn(|| writes.try_recv().ok());
        waiting.extend(arrived.take(MAX_CALLS - waiting.len()));
        let mut calls = Vec::new();
        waiting.retain(|write| write.call.upgrade().map(|call| calls.push(call)).is_some());
        let Some(Write { deadline, .. }) = waiting.front_mut() else {
            match writes.recv().await {
                Some(write) => waiting.push_back(write),
                None => return,
            }
            max_calls = MAX_CALLS;
            continue;
        };
        calls.truncate(max_calls);
        let mut in_doubt = 0;
        let answers = match commit(&registry, &calls, deadline, &mut in_doubt).await {
            Ok(answers) => answers,
            Err(error) if error.code == Code::TooLarge && calls.len() > 1 => {
                max_calls = calls.len() / 2;
                continue;
            }
            // The later calls have time left, but those that may have taken effect cannot be decided again.
            Err(error) => {
                let cause = deadline.cause.take();
                for write in &mut waiting {
                    write.deadline.cause.clone_from(&cause);
                }
                vec![Err(error); in_doubt.max(1)]
            }
        };
        for (write, answer) in waiting.drain(..answers.len()).zip(answers) {
            // The client may have gone.
            let _ = write.reply.send(answer);
        }
    }
}

/// The answers to the first few calls, which hold once `records` are committed at `position`.
#[derive(Default)]
struct Plan {
    position: Option<Position>,
    records: Vec<Record>,
    answers: Vec<Answer>,
}

impl Plan {
    fn new(calls: &[Arc<Call>], snapshot: &Snapshot, context: &Context, account: &Account) -> Self {
        let mut plan = Self {
            position: snapshot.position,
            ..Self::default()
        };
        let mut subjects = snapshot.subjects.clone();
        let allowance = Allowance::for_repeat(memory::for_work(account, Effort::Light));
        let (began, mut shared_bytes, mut added_bytes) = (clock::now(), 0, 0);
        for call in calls {
            let is_full = shared_bytes > MAX_SHARED_BYTES || clock::now() - began > MAX_PLANNING;
            if is_full && !plan.answers.is_empty() {
                break;
            }
            let decision = match call.decide(&subjects, context, allowance) {
                Ok(decision) => decision,
                Err(error) => {
                    plan.answers.push(match error {
                        Error::NeedsMoreEffort => Ok(None),
                        refusal => Err(refusal.into()),
                    });
                    continue;
                }
            };
            shared_bytes += decision.body.len() + decision.records.iter().map(size).sum::<usize>();
            if shared_bytes > MAX_SHARED_BYTES && !plan.answers.is_empty() {
                break;
            }
            if decision.added_bytes > 0
                && let Err(refusal) = memory::admit(account, added_bytes + decision.added_bytes)
            {
                plan.answers.push(Err(refusal));
                continue;
            }
            added_bytes += decision.added_bytes;
            subjects = decision.after;
            plan.records.extend(decision.records);
            plan.answers.push(Ok(Some(decision.body)));
        }
        plan
    }

    /// Whether the committed batch at the plan's position has its records.
    async fn is_written(&self, topic: &Topic, deadline: &mut Deadline) -> Result<bool, ApiError> {
        let look = || async {
            let Some((leader, position)) = topic.leader().await?.zip(self.position) else {
                return Ok(false);
            };
            let from = Position { leader, ..position };
            let fetched = topic.fetch(from, Duration::ZERO).await?;
            let batches = fetched.and_then(|it| it.records).unwrap_or_default();
            begins_with(&batches, &self.records)
        };
        loop {
            if let Some(is_there) = deadline.attempt(look()).await? {
                return Ok(is_there);
            }
        }
    }
}

/// Plans and appends until a plan is committed or needs no records, and returns its answers. `in_doubt` counts the
/// calls whose records were sent with an unknown outcome.
async fn commit(
    registry: &Registry,
    calls: &[Arc<Call>],
    deadline: &mut Deadline,
    in_doubt: &mut usize,
) -> Result<Vec<Answer>, ApiError> {
    let Registry { replica, topic, .. } = registry;
    let (mut snapshot, mut last) = (replica.latest.load_full(), None::<Plan>);
    if !snapshot.is_replayed {
        snapshot = registry.current(deadline).await?;
    }
    let (mut conflicts, mut slowest) = (0, Duration::ZERO);
    loop {
        let began = clock::now();
        let plan = match last {
            Some(plan) if plan.position == snapshot.position => plan,
            // Decided again, a delete would fail because of its own effect.
            Some(plan) if *in_doubt > 0 && plan.is_written(topic, deadline).await? => {
                return Ok(plan.answers);
            }
            _ => {
                let (calls, account) = (calls.to_vec(), replica.account.clone());
                let context = Arc::clone(&registry.context);
                let plan = move || Plan::new(&calls, &snapshot, &context, &account);
                task::spawn_blocking(plan)
                    .await
                    .map_err(ApiError::internal)?
            }
        };
        if plan.records.is_empty() {
            return Ok(plan.answers);
        }
        if let Some(position) = plan.position {
            let turn = (conflicts >= CONFLICTS_BEFORE_TURN).then_some(MIN_TURN + 2 * slowest);
            let turn = turn.unwrap_or_default().min(MAX_TURN);
            let append = topic.append(position, batch_of(&plan.records)?, turn);
            let appended = deadline.attempt(append).await;
            if !matches!(appended, Ok(Some(_))) {
                *in_doubt = plan.answers.len();
            }
            match appended? {
                Some(true) => {
                    // This is for look-ups from memory and the next plan. The change is committed even if it fails.
                    let _ = deadline.wait(replica.catch_up()).await;
                    return Ok(plan.answers);
                }
                Some(false) => {
                    conflicts += 1;
                    deadline.cause = Some("earlier writes are not committed yet".to_owned());
                    tokio::time::sleep(CONFLICT_BACKOFF * conflicts.min(25)).await;
                }
                None => {}
            }
        } else {
            deadline.attempt(topic.create()).await?;
        }
        last = Some(plan);
        snapshot = registry.current(deadline).await?;
        slowest = slowest.max(clock::now() - began);
    }
}

fn size((key, value): &Record) -> usize {
    key.len() + value.as_ref().map_or(0, Vec::len)
}

fn batch_of(records: &[Record]) -> Result<Bytes, ApiError> {
    let (mut batch, now_ms) = (RecordBatchBuilder::new(), clock::now_ms());
    for (key, value) in records {
        batch.append(now_ms, Some(key), value.as_deref());
    }
    batch.build().map_err(ApiError::internal)
}

fn begins_with(batches: &Bytes, records: &[Record]) -> Result<bool, Failure> {
    let Some(Ok((_, batch))) = Batches::new(batches).next() else {
        return Ok(false);
    };
    let batch = batches.slice_ref(batch);
    let mut reader = RecordReader::new(&batch).map_err(Failure::unusable)?;
    for record in records {
        let read = reader.next_record(size(record) + 1);
        let read = read.map_err(Failure::unusable)?;
        let read = read.and_then(|it| Some((it.key?.to_vec(), it.value.map(Vec::from))));
        if read.as_ref() != Some(record) {
            return Ok(false);
        }
    }
    Ok(true)
}
