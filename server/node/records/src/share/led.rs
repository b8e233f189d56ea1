//! One share partition in this broker's memory: its lock, and the work that its changes lead to.
//!
//! It has no task of its own. Loading, a write, the timer of its locks and its dead letters each have one while they
//! last, and a write that completes at once needs none.

use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicUsize};
use std::time::Duration;

use futures_util::FutureExt;
use highwater_host::task;
use highwater_replication::runtime::offset_watch::{OffsetWatch, Registration};
use highwater_replication::runtime::partition::Partition;
use highwater_share::{
    Acknowledgement, Acquired, Failure, SharePartition, SharePartitionKey, StoredState, Tally,
};
use kafka_protocol::ResponseError;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, oneshot, watch};
use tokio::task::AbortHandle;

use super::{Settings, SharePart, dead_letters};

/// Between a write that has failed and the next.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_millis(100);

/// The outcome of the write that an acknowledgement waits for.
pub(crate) type Stored = oneshot::Receiver<Result<(), Failure>>;
type Waiter = oneshot::Sender<Result<(), Failure>>;

/// A share partition that this broker leads.
pub(crate) struct Led {
    pub(super) key: SharePartitionKey,
    pub(super) partition: Arc<Partition>,
    /// The latest epoch up to which this broker is known to have led without a break.
    leader_epoch: AtomicI32,
    /// It takes no more requests, and only finishes its writes and dead letters.
    is_retired: AtomicBool,
    /// Set when a retired one has finished, so that its successor loads all that it has stored.
    has_ended: watch::Sender<bool>,
    guarded: Mutex<Guarded>,
    /// Wakes the fetch that has waited longest, which wakes the next if it leaves anything. So a new record costs the
    /// same however many members wait for it.
    pub(crate) turn: Arc<Notify>,
    _new_records: Registration,
    /// The fetches that wait for `min_bytes`. They are all woken, since one that goes on waiting would keep the turn.
    gathering: Arc<OffsetWatch>,
    /// Tells the task of the dead letters that they hold up the queue, or that a successor waits.
    pub(super) letters_are_urgent: Notify,
    /// How much the next read begins with.
    pub(super) read_bytes: AtomicUsize,
    /// The memory of all windows, of which [`Guarded::window_bytes`] is this one's part.
    all_windows: Arc<AtomicUsize>,
}

impl Drop for Led {
    fn drop(&mut self) {
        (self.all_windows).fetch_sub(self.guarded.get_mut().window_bytes, Relaxed);
    }
}

#[derive(Default)]
pub(super) struct Guarded {
    /// `None` while it loads, and when it is closed.
    pub(super) state: Option<SharePartition>,
    closed_by: Option<Failure>,
    /// For the next write.
    waiters: Vec<Waiter>,
    timer: Option<(i64, AbortHandle)>,
    pub(super) is_loading: bool,
    is_writing: bool,
    pub(super) letters: Letters,
    window_bytes: usize,
}

/// The task that writes dead letters.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Letters {
    #[default]
    Idle,
    Running,
    /// They are stored as waiting, and the next load takes them up.
    LeftToSuccessor,
}

impl Led {
    pub(super) fn new(
        key: SharePartitionKey,
        partition: Arc<Partition>,
        all_windows: &Arc<AtomicUsize>,
    ) -> Self {
        let turn = Arc::new(Notify::new());
        Self {
            key,
            leader_epoch: partition.leader_epoch().0.into(),
            is_retired: false.into(),
            has_ended: watch::Sender::new(false),
            guarded: Mutex::new(Guarded {
                is_loading: true,
                ..Guarded::default()
            }),
            _new_records: (partition.high_watermark_watch()).register(i64::MIN, Arc::clone(&turn)),
            turn,
            gathering: Arc::default(),
            letters_are_urgent: Notify::new(),
            read_bytes: 0.into(),
            all_windows: Arc::clone(all_windows),
            partition,
        }
    }

    pub(super) fn leader_epoch(&self) -> i32 {
        self.leader_epoch.load(Relaxed)
    }

    pub(super) fn is_retired(&self) -> bool {
        self.is_retired.load(Acquire)
    }

    pub(super) fn retire(&self) {
        self.is_retired.store(true, Release);
    }

    pub(super) async fn until_ended(&self) {
        self.letters_are_urgent.notify_one();
        // The sender is a field of `self`, and so outlives the wait.
        let _ = self.has_ended.subscribe().wait_for(|ended| *ended).await;
    }

    /// Closes it unless this broker has led all the time. Another leader would have had an epoch in between.
    pub(super) fn follow_leadership(&self, part: &SharePart) {
        let view = self.partition.view();
        let known = self.leader_epoch.fetch_max(view.leader_epoch.0, Relaxed);
        if !view.is_leader() || view.leader_epoch.0.saturating_sub(known) > 1 {
            let cause = "The partition has had another leader.";
            self.close(
                part,
                &Failure::new(ResponseError::NotLeaderOrFollower, cause),
            );
        }
    }

    /// Forgets the state and all locks. Waiting requests get `failure`, but for those of a write that is under way.
    pub(super) fn close(&self, part: &SharePart, failure: &Failure) {
        self.retire();
        let mut guarded = self.guarded.lock();
        guarded.state = None;
        guarded.closed_by.get_or_insert_with(|| failure.clone());
        for waiter in guarded.waiters.drain(..) {
            // Its connection may be gone.
            let _ = waiter.send(Err(failure.clone()));
        }
        self.end_if_finished(part, guarded);
        self.wake();
    }

    /// Reads the state, if it is loaded.
    pub(super) fn look<T>(&self, look: impl FnOnce(&SharePartition) -> T) -> Option<T> {
        self.guarded.lock().state.as_ref().map(look)
    }

    /// Changes the state for a request. `None` while it loads.
    ///
    /// # Errors
    /// When it is closed or retired.
    pub(super) fn serve<T>(
        self: &Arc<Self>,
        part: &Arc<SharePart>,
        settings: &Settings,
        serve: impl FnOnce(&mut SharePartition, &mut Vec<Waiter>) -> T,
    ) -> Result<Option<T>, Failure> {
        let mut guarded = self.guarded.lock();
        if self.is_retired() {
            let cause = "The share partition has left the broker's memory.";
            let retired = || Failure::new(ResponseError::NotLeaderOrFollower, cause);
            return Err(guarded.closed_by.clone().unwrap_or_else(retired));
        }
        let Guarded { state, waiters, .. } = &mut *guarded;
        let served = state.as_mut().map(|state| serve(state, waiters));
        if let Some(write) = self.follow_up(part, settings, guarded) {
            let mut write = Box::pin(Arc::clone(self).write(Arc::clone(part), write));
            if (&mut write).now_or_never().is_none() {
                task::spawn(write);
            }
        }
        Ok(served)
    }

    /// Changes anything for the broker's own sake, and wakes a fetch if that has given it something to do.
    pub(super) fn change<T>(
        self: &Arc<Self>,
        part: &Arc<SharePart>,
        settings: &Settings,
        change: impl FnOnce(&mut Guarded) -> T,
    ) -> T {
        let mut guarded = self.guarded.lock();
        let changed = change(&mut guarded);
        if let Some(write) = self.follow_up(part, settings, guarded) {
            task::spawn(Arc::clone(self).write(Arc::clone(part), write));
        }
        self.pass_turn(settings);
        changed
    }

    /// Begins a member's acknowledgements. With `Some`, their outcome is that of a write.
    pub(crate) fn acknowledge(
        self: &Arc<Self>,
        part: &Arc<SharePart>,
        settings: &Settings,
        member_id: &str,
        acknowledgements: &[Acknowledgement],
    ) -> Result<Option<Stored>, Failure> {
        self.follow_leadership(part);
        let served = self.serve(part, settings, |state, waiters| {
            let needs_write =
                state.acknowledge(member_id, acknowledgements, &settings.limits, part.now_ms())?;
            Ok(needs_write.then(|| {
                let (waiter, stored) = oneshot::channel();
                waiters.push(waiter);
                stored
            }))
        })?;
        served.unwrap_or_else(|| {
            let cause = "The share partition is being loaded, so no record is acquired.";
            Err(Failure::new(ResponseError::InvalidRecordState, cause))
        })
    }

    pub(super) fn release_all(
        self: &Arc<Self>,
        part: &Arc<SharePart>,
        member_id: &str,
        settings: &Settings,
    ) {
        self.change(part, settings, |guarded| {
            if let Some(state) = &mut guarded.state {
                state.release_all(member_id, &settings.limits, part.now_ms());
            }
        });
    }

    /// Undoes a delivery that its member was never sent.
    pub(crate) fn take_back(
        self: &Arc<Self>,
        part: &Arc<SharePart>,
        (member_id, settings): (&str, &Settings),
        delivery: &[Acquired],
    ) {
        self.change(part, settings, |guarded| {
            if let Some(state) = &mut guarded.state {
                state.take_back(member_id, delivery);
            }
        });
    }

    /// Has the share coordinator confirm that the state is still the group's. The session of a member that hangs keeps it
    /// in memory, although the group is empty and an operator may have altered its offsets.
    pub(crate) fn verify(self: &Arc<Self>, part: &Arc<SharePart>, settings: &Settings) {
        // One that is retired is loaded anew anyway.
        let _ = self.serve(part, settings, |state, _| state.ask_for_write());
    }

    /// Whether the log has records that a fetch could acquire.
    pub(crate) fn has_available(&self, settings: &Settings) -> bool {
        let wanted = self
            .look(|state| state.wanted(1, &settings.limits))
            .flatten();
        wanted
            .is_some_and(|wanted| *wanted.start() < self.partition.upper_bound(settings.isolation))
    }

    /// Wakes the next fetch if there are records or an error for it.
    pub(crate) fn pass_turn(&self, settings: &Settings) {
        if self.is_retired() || self.has_available(settings) {
            self.wake();
        }
    }

    /// Has `notify` woken by all that may bring more records.
    pub(crate) fn gather(&self, notify: &Arc<Notify>) -> [Registration; 2] {
        [self.partition.high_watermark_watch(), &self.gathering]
            .map(|watch| watch.register(i64::MIN, Arc::clone(notify)))
    }

    fn wake(&self) {
        self.turn.notify_one();
        self.gathering.wake_all();
    }

    /// Starts what a change has made due, but for the write, which is returned.
    fn follow_up(
        self: &Arc<Self>,
        part: &Arc<SharePart>,
        settings: &Settings,
        mut guard: MutexGuard<'_, Guarded>,
    ) -> Option<(StoredState, Vec<Waiter>)> {
        let guarded = &mut *guard;
        if guarded.closed_by.is_some() {
            guarded.state = None;
        }
        let (mut write, mut tally) = (None, Tally::default());
        if let Some(state) = &mut guarded.state {
            state.end_locks(&settings.limits, part.now_ms());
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
                && let Some((_, later)) =
                    guarded.timer.replace((at_ms, self.set_timer(part, at_ms)))
            {
                later.abort();
            }
            if guarded.letters == Letters::Idle && state.given_up().next().is_some() {
                guarded.letters = Letters::Running;
                task::spawn(dead_letters::write_all(Arc::clone(part), Arc::clone(self)).boxed());
            }
        }
        // In steps, so that most changes touch nothing that all share partitions share.
        let bytes = guarded
            .state
            .as_ref()
            .map_or(0, SharePartition::window_bytes)
            / 1024
            * 1024;
        if bytes != guarded.window_bytes {
            (self.all_windows).fetch_add(bytes.wrapping_sub(guarded.window_bytes), Relaxed);
            guarded.window_bytes = bytes;
        }
        self.end_if_finished(part, guard);
        if tally != Tally::default() {
            part.counts.lock().records += tally;
        }
        write
    }

    fn end_if_finished(&self, part: &SharePart, mut guarded: MutexGuard<'_, Guarded>) {
        let is_busy =
            guarded.is_loading || guarded.is_writing || guarded.letters == Letters::Running;
        if is_busy || !self.is_retired() {
            return;
        }
        if let Some((_, timer)) = guarded.timer.take() {
            timer.abort();
        }
        drop(guarded);
        let mut registry = part.registry.lock();
        if registry.is_latest(self) {
            registry.partitions.remove(&self.key);
        }
        self.has_ended.send_replace(true);
    }

    fn set_timer(self: &Arc<Self>, part: &Arc<SharePart>, at_ms: i64) -> AbortHandle {
        let deadline = part.began + Duration::from_millis(at_ms.max(0).unsigned_abs());
        let (led, part) = (Arc::clone(self), Arc::clone(part));
        let timer = task::spawn(async move {
            tokio::time::sleep_until(deadline).await;
            led.change(&part, &part.settings(&led.key.group_id), |guarded| {
                guarded.timer.take_if(|(set_ms, _)| *set_ms == at_ms);
            });
        });
        timer.abort_handle()
    }

    #[expect(
        clippy::manual_async_fn,
        reason = "it starts itself, so Send cannot be inferred"
    )]
    fn write(
        self: Arc<Self>,
        part: Arc<SharePart>,
        (change, waiters): (StoredState, Vec<Waiter>),
    ) -> impl Future<Output = ()> + Send {
        async move {
            let written = part.persister.write(&self.key, change).await;
            let written = written.map_err(|failure| self.on_write_failed(&part, failure));
            let settings = part.settings(&self.key.group_id);
            self.change(&part, &settings, |guarded| {
                if let Some(state) = &mut guarded.state {
                    state.on_written(written.is_ok());
                }
                guarded.is_writing = written.is_err();
            });
            for waiter in waiters {
                // Its connection may be gone.
                let _ = waiter.send(written.clone());
            }
            if written.is_err() {
                tokio::time::sleep(PAUSE_AFTER_FAILURE).await;
                self.change(&part, &settings, |guarded| guarded.is_writing = false);
            }
        }
    }

    /// Closes it unless a later write may succeed, and returns what the members are told.
    fn on_write_failed(&self, part: &SharePart, failure: Failure) -> Failure {
        let is_passing = failure.error == ResponseError::CoordinatorNotAvailable;
        self.log_failure(part, "stored", &failure);
        let failure = if is_passing {
            failure
        } else {
            for_members(failure)
        };
        if !is_passing || self.is_retired() {
            self.close(part, &for_members(failure.clone()));
        }
        failure
    }

    /// What follows from a change of leader or from an operator's command is no warning.
    pub(super) fn log_failure(&self, part: &SharePart, done: &str, failure: &Failure) {
        let (group_id, topic_partition) = (&*self.key.group_id, self.partition.topic_partition());
        let is_expected = for_members(failure.clone()).error != ResponseError::UnknownServerError
            || failure.error == ResponseError::InvalidRequest;
        if is_expected || part.records.stop.is_set() {
            tracing::debug!(group_id, %topic_partition, failure.message, "share state is not {done}")
        } else {
            tracing::warn!(group_id, %topic_partition, failure.message, "share state cannot be {done}")
        }
    }
}

/// A refusal of the share coordinator as one of the errors that Java's consumer survives in a fetch.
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
