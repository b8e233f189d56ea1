//! The state of a loaded shard, with its parked requests and its appends in flight.
//!
//! The first offset commit that reaches a partition in each millisecond is written at once, in a batch of its own.
//! Further commits to that partition within the same millisecond are *gathered* into one batch, so that a busy
//! coordinator writes once for many commits. The shard's task writes the batch as soon as the worker thread has served
//! its other ready connections, so no timer is involved. Any other append writes the gathered commits first, which
//! keeps the log in the order of the requests.

use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use kafka_protocol::ResponseError;
use tokio::sync::oneshot;

use crate::answer::Waiting;
use crate::batches::PARTLY_WRITTEN;
use crate::log::{Appended, Commit, CoordinatorLog};
use crate::state_machine::{Effects, Now, ReplyToken, StateMachine};

/// Gathered appends are written without waiting for more once they exceed this size.
const MAX_GATHERED_BYTES: usize = 32 << 10;

/// The outcome of an append is unknown, so the state may differ from the log and the shard must be unloaded.
pub(crate) struct Diverged;

pub(crate) struct Active<S: StateMachine> {
    pub(crate) state: S,
    /// Whether the records that were loaded are committed.
    pub(crate) is_load_committed: bool,
    partition: i32,
    leader_epoch: i32,
    log: Arc<dyn CoordinatorLog<S>>,
    waiting: BTreeMap<ReplyToken, oneshot::Sender<S::Reply>>,
    next_token: ReplyToken,
    /// Appends that wait for the shard's task, which writes them as one batch.
    gathered: Vec<S::Append>,
    gathered_bytes: usize,
    /// When the last append that may share a batch arrived, on the monotonic clock.
    shareable_at_ms: Option<i64>,
    /// The commits being awaited, in log order, each with what to do once it completes.
    uncommitted: VecDeque<(Option<Commit>, AfterCommit<S>)>,
    /// The error of the last append, if it was refused. Clients retry many times a second, so a repeated error is
    /// logged only once.
    refusal: Option<ResponseError>,
}

enum AfterCommit<S: StateMachine> {
    Report { append: S::Append, base_offset: i64 },
    Reply(Vec<(ReplyToken, S::Reply)>),
}

impl<S: StateMachine> Active<S> {
    /// Wraps a freshly loaded `state`. `loaded` completes when the records that were replayed into it are committed.
    pub(crate) fn new(
        state: S,
        partition: i32,
        leader_epoch: i32,
        log: Arc<dyn CoordinatorLog<S>>,
        loaded: Option<Commit>,
    ) -> Self {
        Active {
            state,
            is_load_committed: false,
            partition,
            leader_epoch,
            log,
            waiting: BTreeMap::new(),
            next_token: 0,
            gathered: Vec::new(),
            gathered_bytes: 0,
            shareable_at_ms: None,
            uncommitted: VecDeque::from([(loaded, AfterCommit::Reply(Vec::new()))]),
            refusal: None,
        }
    }

    pub(crate) fn park(&mut self) -> (ReplyToken, Waiting<S::Reply>) {
        let token = self.next_token;
        self.next_token += 1;
        let (sender, receiver) = oneshot::channel();
        self.waiting.insert(token, sender);
        (token, Waiting(receiver))
    }

    pub(crate) fn waiting_requests(&self) -> usize {
        self.waiting.len()
    }

    /// Carries out `effects`, and those of every batch that is committed by now.
    ///
    /// The oldest commit is polled here with the waker of the shard's task, so that task runs when the high watermark
    /// has moved, and not once more for each append.
    pub(crate) fn advance(
        &mut self,
        effects: Effects<S>,
        now: Now,
        task: &Waker,
        is_task: bool,
        actions: &mut Vec<S::Action>,
    ) -> Result<(), Diverged> {
        let had_gathered = !self.gathered.is_empty();
        self.carry_out(effects, now, actions)?;
        if is_task {
            self.write_gathered(now, actions)?;
        } else if !had_gathered && !self.gathered.is_empty() {
            // Wakes the task when this worker has served the other connections that are ready.
            let _pending = pin!(tokio::task::yield_now()).poll(&mut Context::from_waker(task));
        }
        let gathered = self.gathered.len();
        while let Some(then) = self.pop_committed(task)? {
            match then {
                AfterCommit::Report {
                    append,
                    base_offset,
                } => {
                    let effects = self.state.on_appended(append, Ok(base_offset), now);
                    self.carry_out(effects, now, actions)?;
                }
                AfterCommit::Reply(replies) => send(&mut self.waiting, replies),
            }
        }
        if self.gathered.len() != gathered {
            self.write_gathered(now, actions)?;
            task.wake_by_ref();
        }
        Ok(())
    }

    fn pop_committed(&mut self, task: &Waker) -> Result<Option<AfterCommit<S>>, Diverged> {
        if let Some((Some(commit), _)) = self.uncommitted.front_mut() {
            match commit.as_mut().poll(&mut Context::from_waker(task)) {
                Poll::Pending => return Ok(None),
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(error)) => {
                    let (topic, partition) = (S::TOPIC, self.partition);
                    tracing::debug!(
                        topic, partition, %error,
                        "cannot tell whether a coordinator's append was committed; unloading the partition"
                    );
                    return Err(Diverged);
                }
            }
        }
        // The commit of the loaded records is the first in the queue.
        self.is_load_committed = true;
        Ok(self.uncommitted.pop_front().map(|(_, then)| then))
    }

    fn carry_out(
        &mut self,
        effects: Effects<S>,
        now: Now,
        actions: &mut Vec<S::Action>,
    ) -> Result<(), Diverged> {
        send(&mut self.waiting, effects.replies);
        for append in effects.appends {
            // Gathering costs a task switch, which is worthwhile only while appends arrive close together. The first
            // append of each millisecond is written at once, so no append waits long if the shard's task is delayed.
            let bytes = self.log.shareable_bytes(&append).filter(|_| {
                self.shareable_at_ms.replace(now.monotonic_ms) == Some(now.monotonic_ms)
            });
            self.gathered_bytes += bytes.unwrap_or(0);
            if bytes.is_none() || self.gathered_bytes > MAX_GATHERED_BYTES {
                self.write_gathered(now, actions)?;
                self.write(append, now, actions)?;
            } else {
                self.gathered.push(append);
            }
        }
        if !effects.replies_after_commit.is_empty() {
            self.write_gathered(now, actions)?;
        }
        self.reply_after_commit(effects.replies_after_commit);
        actions.extend(effects.actions);
        Ok(())
    }

    /// Writes the gathered appends as one batch. If the log refuses the batch, for example because it is too large,
    /// each append is retried separately.
    fn write_gathered(&mut self, now: Now, actions: &mut Vec<S::Action>) -> Result<(), Diverged> {
        self.gathered_bytes = 0;
        let gathered = mem::take(&mut self.gathered);
        if gathered.is_empty() {
            return Ok(());
        }
        let (partition, epoch) = (self.partition, self.leader_epoch);
        let shared = (self.log).append_shared(partition, epoch, &gathered, now.wall_ms);
        let mut shared = shared.into_iter().flatten();
        for append in gathered {
            match shared.next() {
                Some(appended) => self.await_commit(append, appended),
                None => self.write(append, now, actions)?,
            }
        }
        Ok(())
    }

    fn write(
        &mut self,
        append: S::Append,
        now: Now,
        actions: &mut Vec<S::Action>,
    ) -> Result<(), Diverged> {
        let (partition, epoch) = (self.partition, self.leader_epoch);
        match self.log.append(partition, epoch, &append, now.wall_ms) {
            Ok(appended) => self.await_commit(append, appended),
            Err(PARTLY_WRITTEN) => return Err(Diverged),
            Err(error) => {
                if self.refusal.replace(error) != Some(error) {
                    log_refusal(S::TOPIC, partition, error);
                }
                let effects = self.state.on_appended(append, Err(error), now);
                self.carry_out(effects, now, actions)?;
            }
        }
        Ok(())
    }

    fn await_commit(&mut self, append: S::Append, appended: Appended) {
        self.refusal = None;
        let then = AfterCommit::Report {
            append,
            base_offset: appended.base_offset,
        };
        self.uncommitted.push_back((appended.commit, then));
    }

    fn reply_after_commit(&mut self, replies: Vec<(ReplyToken, S::Reply)>) {
        if replies.is_empty() {
            return;
        }
        let Some((_, AfterCommit::Reply(earlier))) = self.uncommitted.back_mut() else {
            self.uncommitted
                .push_back((None, AfterCommit::Reply(replies)));
            return;
        };
        // While the high watermark stands still, requests time out and are sent again. Replies that nobody waits for
        // any more are dropped, so that they do not pile up.
        if earlier.len() == earlier.capacity() {
            let waiting = &mut self.waiting;
            earlier.retain(|(token, _)| {
                let is_given_up = waiting.get(token).is_none_or(oneshot::Sender::is_closed);
                if is_given_up {
                    waiting.remove(token);
                }
                !is_given_up
            });
            earlier.reserve(earlier.len());
        }
        earlier.extend(replies);
    }

    /// Unloads the state and completes every parked request.
    pub(crate) fn unload(mut self) {
        send(&mut self.waiting, self.state.unload());
    }
}

fn log_refusal(topic: &str, partition: i32, error: ResponseError) {
    match error {
        ResponseError::InvalidProducerEpoch
        | ResponseError::InvalidTxnState
        | ResponseError::TransactionCoordinatorFenced => {
            tracing::debug!(topic, partition, %error, "a transaction's append was fenced");
        }
        _ => tracing::warn!(
            topic, partition, %error,
            "a coordinator's append was refused: the records were not written to its internal topic"
        ),
    }
}

fn send<R>(waiting: &mut BTreeMap<ReplyToken, oneshot::Sender<R>>, replies: Vec<(ReplyToken, R)>) {
    for (token, reply) in replies {
        if let Some(sender) = waiting.remove(&token) {
            // Sending fails if the request was abandoned, which does not affect the state.
            let _ = sender.send(reply);
        }
    }
}
