//! A *shard*: one partition of a coordinator's topic, from when it is loaded until it is unloaded.
//!
//! Operations run in the request's own task, under the shard's lock. With one replica, a request is therefore answered
//! without a task switch. The shard's own task wakes only for the high watermark, for timers, and to write appends that
//! share a batch.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};

use highwater_host::aside;
use kafka_protocol::ResponseError;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;

use crate::active::Active;
use crate::answer::Waiting;
use crate::budget::StateBudget;
use crate::log::{Commit, CoordinatorLog};
use crate::state_machine::{Effects, Now, ReplyToken, StateMachine};
use crate::time::Clock;

type Perform<S> = dyn Fn(&Arc<Shard<S>>, <S as StateMachine>::Action) + Send + Sync;

/// What all shards of a coordinator have in common.
pub(crate) struct Shared<S: StateMachine> {
    pub(crate) log: Arc<dyn CoordinatorLog<S>>,
    pub(crate) new_state: Box<dyn Fn(i32, i32) -> S + Send + Sync>,
    pub(crate) perform: Box<Perform<S>>,
    pub(crate) clock: Clock,
    pub(crate) budget: OnceLock<StateBudget>,
    /// [`takeovers`](crate::Count::takeovers) of each partition that this broker leads.
    pub(crate) takeovers: Mutex<BTreeMap<i32, isize>>,
}

/// A partition that this broker leads. Each load creates a new shard, so a late result of background work never reaches
/// a state that was loaded afterwards.
///
/// Operations run in the caller's task. They fail with COORDINATOR_LOAD_IN_PROGRESS before the shard is loaded and with
/// NOT_COORDINATOR after it is unloaded.
pub struct Shard<S: StateMachine> {
    partition: i32,
    leader_epoch: i32,
    shared: Arc<Shared<S>>,
    inner: Mutex<Inner<S>>,
}

struct Inner<S: StateMachine> {
    phase: Phase<S>,
    /// Wakes the shard's task: for a commit, an earlier deadline, or unloading.
    task: Waker,
    /// The deadline that the task sleeps for.
    armed_ms: Option<i64>,
    /// The earliest time for the next timer pass. Timers run at most once per millisecond, so a timer that is always
    /// due cannot make the task spin.
    next_pass_ms: i64,
    is_unloaded: watch::Sender<bool>,
}

enum Phase<S: StateMachine> {
    Loading,
    Active(Box<Active<S>>),
    Unloaded,
}

impl<S: StateMachine> Shard<S> {
    pub(crate) fn new(partition: i32, leader_epoch: i32, shared: Arc<Shared<S>>) -> Arc<Self> {
        Arc::new(Shard {
            partition,
            leader_epoch,
            shared,
            inner: Mutex::new(Inner {
                phase: Phase::Loading,
                task: Waker::noop().clone(),
                armed_ms: None,
                next_pass_ms: i64::MIN,
                is_unloaded: watch::Sender::new(false),
            }),
        })
    }

    pub fn partition(&self) -> i32 {
        self.partition
    }

    /// The leader epoch of the partition: the coordinator epoch.
    pub fn leader_epoch(&self) -> i32 {
        self.leader_epoch
    }

    pub(crate) fn is_unloaded(&self) -> bool {
        matches!(aside::lock(&self.inner).phase, Phase::Unloaded)
    }

    pub async fn unloaded(&self) {
        let mut is_unloaded = aside::lock(&self.inner).is_unloaded.subscribe();
        // `wait_for` fails only if the sender is dropped, and `self` owns the sender.
        let _ = is_unloaded.wait_for(|is_unloaded| *is_unloaded).await;
    }

    /// The number of parked requests.
    pub fn waiting_requests(&self) -> usize {
        let mut inner = aside::lock(&self.inner);
        inner
            .phase
            .active()
            .map_or(0, |active| active.waiting_requests())
    }

    /// Calls `look` with the state, under the shard's lock.
    pub fn read<R>(&self, look: impl FnOnce(&S) -> R) -> Result<R, ResponseError> {
        Ok(look(&aside::lock(&self.inner).phase.active()?.state))
    }

    /// As [`read`](Self::read), but the shard counts as loading until what it has loaded is committed: before that,
    /// another leader may still drop the last records.
    pub fn read_committed<R>(&self, look: impl FnOnce(&S) -> R) -> Result<R, ResponseError> {
        let mut inner = aside::lock(&self.inner);
        let active = inner.phase.active()?;
        if !active.is_load_committed {
            return Err(ResponseError::CoordinatorLoadInProgress);
        }
        Ok(look(&active.state))
    }

    /// Runs an operation and carries out its effects.
    pub fn run<R, E: Into<Effects<S>>>(
        self: &Arc<Self>,
        operation: impl FnOnce(&mut S, Now) -> (R, E),
    ) -> Result<R, ResponseError> {
        let mut inner = aside::lock(&self.inner);
        let now = self.shared.clock.now();
        let (result, effects) = operation(&mut inner.phase.active()?.state, now);
        self.finish(inner, effects.into(), now);
        Ok(result)
    }

    /// Parks a request under a new token and runs `operation`, which replies to that token now or later.
    pub fn run_with_token<R, E: Into<Effects<S>>>(
        self: &Arc<Self>,
        operation: impl FnOnce(&mut S, ReplyToken, Now) -> (R, E),
    ) -> Result<(R, Waiting<S::Reply>), ResponseError> {
        let mut inner = aside::lock(&self.inner);
        let active = inner.phase.active()?;
        let now = self.shared.clock.now();
        let (token, waiting) = active.park();
        let (result, effects) = operation(&mut active.state, token, now);
        self.finish(inner, effects.into(), now);
        Ok((result, waiting))
    }

    fn finish(
        self: &Arc<Self>,
        mut inner: MutexGuard<'_, Inner<S>>,
        effects: Effects<S>,
        now: Now,
    ) {
        let actions = inner.advance(self, effects, now, false);
        if inner.arm() {
            inner.task.wake_by_ref();
        }
        drop(inner);
        self.perform(actions);
    }

    fn perform(self: &Arc<Self>, actions: Vec<S::Action>) {
        for action in actions {
            (self.shared.perform)(self, action);
        }
    }

    pub(crate) fn new_state(&self) -> S {
        (self.shared.new_state)(self.partition, self.leader_epoch)
    }

    /// Replays the log to its end. Waits for the disk.
    pub(crate) fn replay(&self) -> Result<S, ResponseError> {
        let mut state = self.new_state();
        let mut next_offset = Some(0);
        while let Some(offset) = next_offset {
            if self.is_unloaded() {
                return Err(ResponseError::NotCoordinator);
            }
            let chunk = self.shared.log.read(self.partition, offset)?;
            let now = self.shared.clock.now();
            for (offset, record) in chunk.records {
                state.replay(offset, record, now);
            }
            next_offset = chunk.next_offset;
        }
        Ok(state)
    }

    /// Opens the shard for requests, unless it was unloaded meanwhile.
    pub(crate) fn activate(self: &Arc<Self>, mut state: S, loaded: Option<Commit>) {
        let mut inner = aside::lock(&self.inner);
        if !matches!(inner.phase, Phase::Loading) {
            return;
        }
        let now = self.shared.clock.now();
        let effects = state.on_loaded(now);
        self.count(&mut state);
        let log = self.shared.log.clone();
        let active = Active::new(state, self.partition, self.leader_epoch, log, loaded);
        inner.phase = Phase::Active(Box::new(active));
        self.finish(inner, effects, now);
    }

    fn count(&self, state: &mut S) {
        let mut count = state.count();
        count.takeovers = *self
            .shared
            .takeovers
            .lock()
            .get(&self.partition)
            .unwrap_or(&0);
        if let Some((charge, budget)) = state.charge().zip(self.shared.budget.get()) {
            charge.set(budget, count);
        }
    }

    /// Unloads the shard: requests that wait are answered, and later ones are refused.
    pub(crate) fn unload(&self) {
        aside::lock(&self.inner).unload();
    }

    /// Reports commits and runs timers until the shard is unloaded.
    pub(crate) async fn drive(self: &Arc<Self>) {
        let clock = self.shared.clock;
        let mut sleep = pin!(tokio::time::sleep_until(clock.start));
        poll_fn(|context| {
            let Ok(armed_ms) = self.on_wake(context) else {
                return Poll::Ready(());
            };
            if let Some(deadline) = armed_ms.map(|armed_ms| clock.instant(armed_ms)) {
                if sleep.deadline() != deadline {
                    sleep.as_mut().reset(deadline);
                }
                if sleep.as_mut().poll(context).is_ready() {
                    context.waker().wake_by_ref();
                }
            }
            Poll::Pending
        })
        .await;
    }

    /// Runs the timers that are due and reports commits. Returns the next deadline to sleep for.
    fn on_wake(self: &Arc<Self>, context: &Context<'_>) -> Result<Option<i64>, ResponseError> {
        let mut inner = aside::lock(&self.inner);
        inner.task.clone_from(context.waker());
        let now = self.shared.clock.now();
        let due = inner
            .armed_ms
            .take_if(|armed_ms| *armed_ms <= now.monotonic_ms);
        let state = &mut inner.phase.active()?.state;
        let effects = due.map(|_| state.on_time(now)).unwrap_or_default();
        if due.is_some() {
            inner.next_pass_ms = now.monotonic_ms + 1;
        }
        let actions = inner.advance(self, effects, now, true);
        inner.arm();
        let armed_ms = inner.armed_ms;
        drop(inner);
        self.perform(actions);
        Ok(armed_ms)
    }
}

impl<S: StateMachine> Inner<S> {
    fn advance(
        &mut self,
        shard: &Shard<S>,
        effects: Effects<S>,
        now: Now,
        is_task: bool,
    ) -> Vec<S::Action> {
        let mut actions = Vec::new();
        if let Phase::Active(active) = &mut self.phase
            && active
                .advance(effects, now, &self.task, is_task, &mut actions)
                .is_err()
        {
            self.unload();
            actions.clear();
        }
        if let Phase::Active(active) = &mut self.phase
            && (active.state.charge()).is_some_and(|charge| charge.is_due(now.monotonic_ms))
        {
            shard.count(&mut active.state);
        }
        actions
    }

    /// Moves the task's deadline earlier if necessary, and returns whether it did. A later deadline is picked up when
    /// the task next wakes, so timeouts that are constantly set and cancelled cost nothing.
    fn arm(&mut self) -> bool {
        let Phase::Active(active) = &mut self.phase else {
            return false;
        };
        let count_ms = active.state.charge().and_then(|charge| charge.count_at_ms);
        let next_ms = active
            .state
            .next_deadline_ms()
            .into_iter()
            .chain(count_ms)
            .min();
        let next_ms = next_ms.map(|next_ms| next_ms.max(self.next_pass_ms));
        let is_earlier = next_ms.unwrap_or(i64::MAX) < self.armed_ms.unwrap_or(i64::MAX);
        if is_earlier {
            self.armed_ms = next_ms;
        }
        is_earlier
    }

    fn unload(&mut self) {
        if let Phase::Active(active) = std::mem::replace(&mut self.phase, Phase::Unloaded) {
            active.unload();
        }
        self.is_unloaded.send_replace(true);
        self.task.wake_by_ref();
    }
}

impl<S: StateMachine> Phase<S> {
    fn active(&mut self) -> Result<&mut Active<S>, ResponseError> {
        match self {
            Phase::Active(active) => Ok(active),
            Phase::Loading => Err(ResponseError::CoordinatorLoadInProgress),
            Phase::Unloaded => Err(ResponseError::NotCoordinator),
        }
    }
}
