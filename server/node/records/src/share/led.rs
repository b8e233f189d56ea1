//! One share partition in this broker's memory: the mutex around its state, and the work that follows each change.
//!
//! A share partition has no task of its own. Its load, a write, the timer of its acquisition locks and its dead letters
//! each have one while they last, and a write that completes at once needs none.
//!
//! It is first *loading*, then serves requests, and is at last *retired*: it takes no more requests, but finishes its
//! writes and dead letters. *Closing* retires it and also discards its state, as when the leadership is lost.
//!
//! Only one write is in progress at a time, and the next write contains everything that changed meanwhile. Members
//! therefore share writes, and the busier the partition is, the more they share. Each write can also carry the new
//! start offset, since no earlier write can still fail.

mod letters;

use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicUsize};
use std::time::Duration;

use futures_util::FutureExt;
use highwater_coordinator::share::{
    Acknowledgement, Acquired, Failure, SharePartition, SharePartitionKey, StoredState, Tally,
};
use highwater_host::task;
use highwater_replication::runtime::offset_watch::{OffsetWatch, Registration};
use highwater_replication::runtime::partition::Partition;
use kafka_protocol::ResponseError;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, oneshot, watch};
use tokio::task::AbortHandle;

use self::letters::Letters;
use super::context::Context;
use super::settings::Settings;

/// The pause after a failed write, before the next one.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_millis(100);

/// The outcome of the write that an acknowledgement waits for.
pub(crate) type Stored = oneshot::Receiver<Result<(), Failure>>;
type Waiter = oneshot::Sender<Result<(), Failure>>;
type OnEnd = Box<dyn Fn(&LedPartition) + Send + Sync>;

/// A share partition that this broker leads.
pub(crate) struct LedPartition {
    pub(super) context: Arc<Context>,
    pub(super) key: SharePartitionKey,
    pub(crate) partition: Arc<Partition>,
    /// The latest leader epoch up to which this broker is known to have led without a break.
    leader_epoch: AtomicI32,
    /// The leader epoch in which the state was last read from the share coordinator.
    pub(super) read_epoch: AtomicI32,
    /// Set when the share partition takes no more requests, and only finishes its writes and dead letters.
    is_retired: AtomicBool,
    /// Set when a retired share partition has finished. Its successor waits for that, so that it loads all that was
    /// stored.
    has_ended: watch::Sender<bool>,
    /// Removes a retired share partition from the broker's registry, just before `has_ended` is set.
    on_end: OnEnd,
    /// Set when a newer load of the same group and partition waits for this one to end.
    has_successor: AtomicBool,
    guarded: Mutex<Guarded>,
    /// Wakes the fetch that has waited longest, which wakes the next if it leaves records. So a new record costs the
    /// same however many members wait for it.
    pub(crate) turn: Arc<Notify>,
    /// Notifies `turn` whenever the high watermark moves.
    _new_records: Registration,
    /// The fetches that wait for `min_bytes`. They are all woken, since one that goes on waiting would not pass the
    /// turn on.
    gathering: Arc<OffsetWatch>,
    /// Tells the dead-letter task to retry now, because a successor is waiting.
    letters_are_urgent: Notify,
    /// How many bytes the next read of the log asks for at first.
    pub(super) read_bytes: AtomicUsize,
}

impl Drop for LedPartition {
    fn drop(&mut self) {
        (self.context.window_bytes).fetch_sub(self.guarded.get_mut().window_bytes, Relaxed);
    }
}

/// The part of a share partition that is behind its mutex.
#[derive(Default)]
pub(super) struct Guarded {
    /// `None` while the share partition loads, and once it is closed.
    pub(super) state: Option<SharePartition>,
    /// The error that requests get once the share partition is closed.
    closed_by: Option<Failure>,
    /// The acknowledgements that wait for the next write.
    waiters: Vec<Waiter>,
    /// When the timer for the next expiring acquisition lock fires, and its task.
    timer: Option<(i64, AbortHandle)>,
    pub(super) is_loading: bool,
    is_writing: bool,
    letters: Letters,
    /// This share partition's part of [`Context::window_bytes`].
    window_bytes: usize,
}

impl LedPartition {
    /// Creates a share partition in the loading state. The caller starts the load.
    pub(super) fn new(
        context: Arc<Context>,
        key: SharePartitionKey,
        partition: Arc<Partition>,
        on_end: OnEnd,
    ) -> Self {
        let turn = Arc::new(Notify::new());
        Self {
            context,
            key,
            leader_epoch: partition.leader_epoch().0.into(),
            read_epoch: (-1).into(),
            is_retired: false.into(),
            has_ended: watch::Sender::new(false),
            on_end,
            has_successor: false.into(),
            guarded: Mutex::new(Guarded {
                is_loading: true,
                ..Guarded::default()
            }),
            _new_records: (partition.high_watermark_watch()).register(i64::MIN, Arc::clone(&turn)),
            turn,
            gathering: Arc::default(),
            letters_are_urgent: Notify::new(),
            read_bytes: 0.into(),
            partition,
        }
    }

    /// The current settings of its group.
    pub(super) fn settings(&self) -> Settings {
        self.context.settings(&self.key.group_id)
    }

    /// The latest leader epoch up to which this broker is known to have led the partition without a break.
    pub(super) fn leader_epoch(&self) -> i32 {
        self.leader_epoch.load(Relaxed)
    }

    /// Whether the share partition refuses further requests, and only finishes its writes and dead letters.
    pub(super) fn is_retired(&self) -> bool {
        self.is_retired.load(Acquire)
    }

    /// Makes the share partition refuse further requests. Its writes and dead letters go on.
    pub(super) fn retire(&self) {
        self.is_retired.store(true, Release);
    }

    /// Called by the successor. Waits until this share partition, which takes no more requests, has finished its state
    /// writes and dead letters. It cuts short a pause in which the dead letters wait for an operator.
    pub(super) async fn until_ended(&self) {
        self.has_successor.store(true, Release);
        self.letters_are_urgent.notify_one();
        // The sender is a field of `self`, and so outlives the wait.
        let _ = self.has_ended.subscribe().wait_for(|ended| *ended).await;
    }

    /// Closes the share partition unless this broker has led the partition without a break. A jump of more than one
    /// leader epoch means that another broker may have led in between, and changed the state.
    pub(super) fn follow_leadership(&self) {
        let view = self.partition.view();
        if view.is_leader() && view.leader_epoch.0.saturating_sub(self.leader_epoch()) <= 1 {
            self.leader_epoch.fetch_max(view.leader_epoch.0, Relaxed);
        } else {
            let cause = "The partition's leader has changed.";
            self.close(&Failure::new(ResponseError::NotLeaderOrFollower, cause));
        }
    }

    /// Retires the share partition and discards its state with all acquisition locks. Waiting and later requests get
    /// `failure`, except those whose write is already under way.
    pub(super) fn close(&self, failure: &Failure) {
        self.retire();
        let mut guarded = self.guarded.lock();
        guarded.state = None;
        guarded.closed_by.get_or_insert_with(|| failure.clone());
        for waiter in guarded.waiters.drain(..) {
            // Sending fails only if the member's connection has closed.
            let _ = waiter.send(Err(failure.clone()));
        }
        self.end_if_finished(guarded);
        self.wake();
    }

    /// Calls `read` on the state under the mutex; `None` while the share partition loads or once it is closed.
    pub(super) fn with_state<T>(&self, read: impl FnOnce(&SharePartition) -> T) -> Option<T> {
        self.guarded.lock().state.as_ref().map(read)
    }

    /// Calls `serve` on the state for a client's request, and then starts the work that has become due. A write is
    /// polled once on this thread before it gets a task. Returns `None` while the share partition loads.
    ///
    /// # Errors
    /// If the share partition is closed or retired.
    pub(super) fn serve<T>(
        self: &Arc<Self>,
        settings: &Settings,
        serve: impl FnOnce(&mut SharePartition, &mut Vec<Waiter>) -> T,
    ) -> Result<Option<T>, Failure> {
        let mut guarded = self.guarded.lock();
        if self.is_retired() {
            let cause = "The share partition has been unloaded from the broker's memory.";
            let retired = || Failure::new(ResponseError::NotLeaderOrFollower, cause);
            return Err(guarded.closed_by.clone().unwrap_or_else(retired));
        }
        let Guarded { state, waiters, .. } = &mut *guarded;
        let served = state.as_mut().map(|state| serve(state, waiters));
        if let Some(write) = self.follow_up(settings, guarded) {
            let mut write = Box::pin(Arc::clone(self).write(write));
            if (&mut write).now_or_never().is_none() {
                task::spawn(write);
            }
        }
        Ok(served)
    }

    /// Calls `change` under the mutex for the broker's own work, even while loading or retired. Then starts the work
    /// that has become due, and wakes a waiting fetch if there is something for it.
    pub(super) fn change<T>(
        self: &Arc<Self>,
        settings: &Settings,
        change: impl FnOnce(&mut Guarded) -> T,
    ) -> T {
        let mut guarded = self.guarded.lock();
        let changed = change(&mut guarded);
        if let Some(write) = self.follow_up(settings, guarded) {
            task::spawn(Arc::clone(self).write(write));
        }
        self.pass_turn(settings);
        changed
    }

    /// Applies a member's acknowledgements to the state. Returns the outcome of the write to wait for, or `None` if
    /// nothing has to be stored.
    pub(crate) fn acknowledge(
        self: &Arc<Self>,
        settings: &Settings,
        member_id: &str,
        acknowledgements: &[Acknowledgement],
    ) -> Result<Option<Stored>, Failure> {
        self.follow_leadership();
        let served = self.serve(settings, |state, waiters| {
            let needs_write = state.acknowledge(
                member_id,
                acknowledgements,
                &settings.limits,
                self.context.now_ms(),
            )?;
            Ok(needs_write.then(|| {
                let (waiter, stored) = oneshot::channel();
                waiters.push(waiter);
                stored
            }))
        })?;
        served.unwrap_or_else(|| {
            let cause = "The share partition is still loading, so none of its records is currently acquired.";
            Err(Failure::new(ResponseError::InvalidRecordState, cause))
        })
    }

    /// Releases all records that the member `member_id` has acquired, because its session has ended. Their deliveries
    /// still count.
    pub(super) fn release_all(self: &Arc<Self>, member_id: &str, settings: &Settings) {
        self.change(settings, |guarded| {
            if let Some(state) = &mut guarded.state {
                state.release_all(member_id, &settings.limits, self.context.now_ms());
            }
        });
    }

    /// Undoes a delivery that was never sent to its member, so that it does not count.
    pub(crate) fn take_back(
        self: &Arc<Self>,
        (member_id, settings): (&str, &Settings),
        delivery: &[Acquired],
    ) {
        self.change(settings, |guarded| {
            if let Some(state) = &mut guarded.state {
                state.take_back(member_id, delivery);
            }
        });
    }

    /// Forces a write, by which the share coordinator confirms that this state is still the group's. The session of a
    /// hung member can keep it in memory while the group is empty and an operator alters its offsets.
    pub(crate) fn verify(self: &Arc<Self>, settings: &Settings) {
        // A retired share partition is loaded anew anyway.
        let _ = self.serve(settings, |state, _| state.ask_for_write());
    }

    /// Whether the log has records that a fetch could acquire.
    pub(crate) fn has_available(&self, settings: &Settings) -> bool {
        let wanted = self
            .with_state(|state| state.wanted(1, &settings.limits))
            .flatten();
        wanted
            .is_some_and(|wanted| *wanted.start() < self.partition.upper_bound(settings.isolation))
    }

    /// Wakes the next fetch that waits for this share partition, if records are available or the share partition takes
    /// no more requests, which that fetch has to report. A fetch calls this when it is done with the partition.
    pub(crate) fn pass_turn(&self, settings: &Settings) {
        if self.is_retired() || self.has_available(settings) {
            self.wake();
        }
    }

    /// Has `notify` woken by everything that may make more records available, for a fetch with `min_bytes`. Dropping
    /// the result cancels that.
    pub(crate) fn gather(&self, notify: &Arc<Notify>) -> [Registration; 2] {
        [self.partition.high_watermark_watch(), &self.gathering]
            .map(|watch| watch.register(i64::MIN, Arc::clone(notify)))
    }

    /// Wakes the fetch that has waited longest, and all fetches that wait for `min_bytes`.
    fn wake(&self) {
        self.turn.notify_one();
        self.gathering.wake_all();
    }

    /// Does what is due after any change, and releases `guard`: expires acquisition locks, sets their timer, starts the
    /// dead-letter task, and updates the memory and record counts. A write that is due is returned with its waiters,
    /// for the caller to run outside the mutex.
    fn follow_up(
        self: &Arc<Self>,
        settings: &Settings,
        mut guard: MutexGuard<'_, Guarded>,
    ) -> Option<(StoredState, Vec<Waiter>)> {
        let guarded = &mut *guard;
        if guarded.closed_by.is_some() {
            guarded.state = None;
        }
        let (mut write, mut tally) = (None, Tally::default());
        if let Some(state) = &mut guarded.state {
            state.end_locks(&settings.limits, self.context.now_ms());
            tally = state.take_tally();
            if !guarded.is_writing
                && let Some(change) = state.begin_write()
            {
                guarded.is_writing = true;
                write = Some((change, std::mem::take(&mut guarded.waiters)));
            }
            if let Some(at_ms) = state.next_lock_end_ms()
                && guarded
                    .timer
                    .as_ref()
                    .is_none_or(|(set_ms, _)| at_ms < *set_ms)
                && let Some((_, later)) = guarded.timer.replace((at_ms, self.set_timer(at_ms)))
            {
                later.abort();
            }
            if guarded.letters == Letters::Idle && state.given_up().next().is_some() {
                guarded.letters = Letters::Running;
                task::spawn(Arc::clone(self).write_dead_letters());
            }
        }
        // Counted in steps of 1 KiB, so that most changes do not touch the counter that all share partitions share.
        let bytes = guarded
            .state
            .as_ref()
            .map_or(0, SharePartition::window_bytes)
            / 1024
            * 1024;
        if bytes != guarded.window_bytes {
            (self.context.window_bytes)
                .fetch_add(bytes.wrapping_sub(guarded.window_bytes), Relaxed);
            guarded.window_bytes = bytes;
        }
        self.end_if_finished(guard);
        if tally != Tally::default() {
            self.context.counts.lock().records += tally;
        }
        write
    }

    /// If the share partition is retired and has no load, write or dead letters under way, removes it from the registry
    /// and lets its successor load.
    fn end_if_finished(&self, mut guarded: MutexGuard<'_, Guarded>) {
        let is_busy =
            guarded.is_loading || guarded.is_writing || guarded.letters == Letters::Running;
        if is_busy || !self.is_retired() {
            return;
        }
        if let Some((_, timer)) = guarded.timer.take() {
            timer.abort();
        }
        drop(guarded);
        (self.on_end)(self);
        self.has_ended.send_replace(true);
    }

    /// Spawns a task that expires the acquisition locks at `at_ms`, on the clock of [`Context::now_ms`].
    fn set_timer(self: &Arc<Self>, at_ms: i64) -> AbortHandle {
        let deadline = self.context.began + Duration::from_millis(at_ms.max(0).unsigned_abs());
        let led = Arc::clone(self);
        let timer = task::spawn(async move {
            tokio::time::sleep_until(deadline).await;
            led.change(&led.settings(), |guarded| {
                guarded.timer.take_if(|(set_ms, _)| *set_ms == at_ms);
            });
        });
        timer.abort_handle()
    }

    #[expect(
        clippy::manual_async_fn,
        reason = "it starts itself, so Send cannot be inferred"
    )]
    /// Stores `change` with the share coordinator, sends the outcome to `waiters`, and starts the next write if one is
    /// due. After a failure that one waits for [`PAUSE_AFTER_FAILURE`].
    fn write(
        self: Arc<Self>,
        (change, waiters): (StoredState, Vec<Waiter>),
    ) -> impl Future<Output = ()> + Send {
        async move {
            let written = self.write_state(change).await;
            let written = written.map_err(|failure| self.on_write_failed(failure));
            let settings = self.settings();
            self.change(&settings, |guarded| {
                debug_assert!(guarded.is_writing, "one write is under way at a time");
                if let Some(state) = &mut guarded.state {
                    state.on_written(written.is_ok());
                }
                guarded.is_writing = written.is_err();
            });
            for waiter in waiters {
                // Sending fails only if the member's connection has closed.
                let _ = waiter.send(written.clone());
            }
            if written.is_err() {
                tokio::time::sleep(PAUSE_AFTER_FAILURE).await;
                self.change(&settings, |guarded| guarded.is_writing = false);
            }
        }
    }

    /// Handles a failed write: logs it, and closes the share partition unless a later write may succeed. Returns the
    /// failure that the waiting members get.
    fn on_write_failed(&self, failure: Failure) -> Failure {
        let is_transient = failure.error == ResponseError::CoordinatorNotAvailable;
        self.log_failure("stored", &failure);
        let failure = if is_transient {
            failure
        } else {
            for_members(failure)
        };
        if !is_transient || self.is_retired() {
            self.close(&for_members(failure.clone()));
        }
        failure
    }

    /// Logs that the state could not be `done` ("loaded" or "stored"). It is a warning unless a change of leader, an
    /// operator's command or a stop explains it.
    pub(super) fn log_failure(&self, done: &str, failure: &Failure) {
        let (group_id, topic_partition) = (&*self.key.group_id, self.partition.topic_partition());
        let is_expected = for_members(failure.clone()).error != ResponseError::UnknownServerError
            || failure.error == ResponseError::InvalidRequest;
        if is_expected || self.context.records.stop.is_set() {
            tracing::debug!(group_id, %topic_partition, failure.message, "the state of a share partition was not \
                 {done}")
        } else {
            tracing::warn!(group_id, %topic_partition, failure.message, "the state of a share partition cannot be \
                 {done}")
        }
    }
}

/// Maps a failure of the share coordinator to one of the errors that Java's share consumer survives in a fetch.
pub(super) fn for_members(mut failure: Failure) -> Failure {
    use ResponseError::*;
    failure.error = match failure.error {
        FencedLeaderEpoch | FencedStateEpoch | NotLeaderOrFollower | CoordinatorNotAvailable => {
            NotLeaderOrFollower
        }
        UnknownTopicOrPartition => UnknownTopicOrPartition,
        _ => UnknownServerError,
    };
    failure
}
