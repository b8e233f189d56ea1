//! The loop of one fetcher: fetch, carry out the answer, fetch again.

use std::future::pending;
use std::mem::take;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use highwater_host::system::Threads;
use highwater_host::{clock, task};
use highwater_storage::{BrokerEpoch, BrokerId, StorageError};
use tokio::sync::{Semaphore, mpsc};

use super::followed::{Followed, FollowedPartitions, Limits, THROTTLE_CHECK_MS};
use super::session::FetchSession;
use crate::log_at;
use crate::runtime::BoxFuture;
use crate::runtime::condition::Obstacle;
use crate::runtime::context::ReplicaContext;
use crate::runtime::leader_endpoint::{
    FetchRequest, FetchResponse, LeaderEndpoint, LeaderEndpointError,
};
use crate::runtime::log_names;
use crate::runtime::outage::Outage;
use crate::runtime::partition::{FollowError, Partition};
use crate::state::follower::FollowerState;

/// Called when a follower's log cannot be written any more. May block.
pub(crate) type StorageErrorHandler = Arc<dyn Fn(Arc<Partition>, StorageError) + Send + Sync>;

/// The first pause after a fetch without an answer; it doubles up to `replica.fetch.backoff.ms`.
const FIRST_BACKOFF: Duration = Duration::from_millis(50);

/// How many blocking threads a fetcher may take.
pub(super) fn disk_turns() -> usize {
    Threads::share(16)
}

/// One fetcher: a task that fetches a set of partitions from one leader, over one connection.
pub(super) struct Fetcher {
    pub(super) leader: BrokerId,
    pub(super) context: Arc<ReplicaContext>,
    pub(super) endpoint: Arc<dyn LeaderEndpoint>,
    pub(super) followed: Arc<FollowedPartitions>,
    on_storage_error: StorageErrorHandler,
    /// Takes the futures that run concurrently with the fetch loop, in the same task: for each
    /// partition its watch, and at most one slow step.
    beside: mpsc::UnboundedSender<BoxFuture<'static, ()>>,
    /// A slow step that works on its log takes all of these, so that a fetcher has one blocking thread
    /// for them. On a slow disk it takes one, or their syncs would add up to minutes.
    pub(super) disk_turns: Semaphore,
    /// The bytes of records that unfinished slow steps hold.
    pub(super) kept_bytes: tokio::sync::watch::Sender<usize>,
}

/// The current series of fetches that got no answer.
#[derive(Default)]
struct Failures {
    count: u32,
    outage: Outage,
}

impl Fetcher {
    /// Runs a fetcher for `leader` until `followed` has no partitions left.
    pub(super) async fn run(
        leader: BrokerId,
        context: Arc<ReplicaContext>,
        endpoint: Arc<dyn LeaderEndpoint>,
        followed: Arc<FollowedPartitions>,
        on_storage_error: StorageErrorHandler,
    ) {
        tracing::debug!(%leader, "replica fetcher started");
        followed.begin_anew(context.now_ms());
        followed.set_failure(None);
        let (beside, mut begun) = mpsc::unbounded_channel();
        let fetcher = Arc::new(Self {
            leader,
            context,
            endpoint,
            followed,
            on_storage_error,
            beside,
            disk_turns: Semaphore::new(disk_turns()),
            kept_bytes: tokio::sync::watch::Sender::new(0),
        });
        let begun = stream::poll_fn(|cx| begun.poll_recv(cx));
        tokio::select! {
            biased;
            () = fetcher.keep_fetching() => {}
            () = begun.for_each_concurrent(None, std::convert::identity) => {}
        }
        tracing::debug!(%leader, "replica fetcher stopped");
    }

    /// Runs `work` concurrently with the fetch loop, until it or the fetcher ends.
    pub(super) fn run_beside(&self, work: impl Future<Output = ()> + Send + 'static) {
        // The receiver outlives all who can call this.
        let _ = self.beside.send(Box::pin(work));
    }

    /// The fetch loop: builds a request, sends it, and carries out the response. Returns when no
    /// partition is left.
    async fn keep_fetching(self: &Arc<Self>) {
        let (mut session, mut failures) = (FetchSession::default(), Failures::default());
        loop {
            // A fetch without a broker epoch would be credited to whichever run of this broker is
            // registered.
            let broker_epoch = self.context.wait_for_broker_epoch().await;
            self.start_new_ones().await;
            let Some(request) = self.next_request(&mut session, broker_epoch) else {
                if self.followed.end_if_empty() {
                    return;
                }
                self.sleep_until_ready().await;
                continue;
            };
            let sent_ms = self.context.now_ms();
            match self.fetch(request).await {
                Ok(response) => {
                    if take(&mut failures).count > 0 {
                        self.followed.set_failure(None);
                    }
                    session.on_response(response.session_id);
                    self.on_answers(&session, response.partitions).await;
                    self.context.on_fetch_answered(self.leader, sent_ms);
                }
                Err(error) => self.on_failure(&mut session, &mut failures, error).await,
            }
        }
    }

    /// Finds the first fetch position of each newly added partition, on a blocking thread, since
    /// that may truncate its log.
    async fn start_new_ones(&self) {
        let new_ones = self.followed.take_new_ones();
        if new_ones.is_empty() {
            return;
        }
        let started = task::spawn_blocking(move || {
            let start = |new: Arc<Followed>| {
                let start = || new.partition.start_following(new.leader_epoch);
                let started = catch_unwind(AssertUnwindSafe(start)).unwrap_or_else(|_| {
                    let dir = new.partition.log().dir();
                    Err(StorageError::Panicked { dir }.into())
                });
                (new, started)
            };
            new_ones.into_iter().map(start).collect::<Vec<_>>()
        });
        // The work is cancelled only when the runtime ends.
        for (followed, started) in started.await.unwrap_or_default() {
            self.on_started(followed, started);
        }
    }

    /// Gives a newly added partition its follower state, or removes it if it could not be started.
    fn on_started(&self, followed: Arc<Followed>, started: Result<FollowerState, FollowError>) {
        match started {
            Ok(state) => {
                self.followed.start(&followed, state);
                self.watch(followed);
            }
            Err(FollowError::Stale) => self.followed.remove_stale(&followed),
            Err(error) => {
                self.followed.remove_stale(&followed);
                self.fail(&followed, error);
            }
        }
    }

    /// Watches a partition for changes that its next fetch depends on: a finished flush, new
    /// settings, or a log start that retention has moved.
    fn watch(&self, followed: Arc<Followed>) {
        let watch = &followed.partition.flush_watch;
        let registration = watch.register(i64::MIN, Arc::clone(&followed.woken));
        let all = Arc::clone(&self.followed);
        self.run_beside(async move {
            let _registration = registration;
            followed.woken.notified().await;
            while all.on_woken(&followed) {
                followed.woken.notified().await;
            }
        });
    }

    /// Builds the next Fetch request of `session`; `None` when no partition is ready to be fetched.
    fn next_request(
        &self,
        session: &mut FetchSession,
        broker_epoch: BrokerEpoch,
    ) -> Option<FetchRequest> {
        let now_ms = self.context.now_ms();
        let settings = self.context.settings();
        let limits = Limits {
            max_bytes: settings.replica_fetch_max_bytes,
            is_throttle_exceeded: self.context.follower_throttle().is_exceeded(now_ms),
        };
        let next = session.next(self.followed.take_changes(limits, now_ms))?;
        Some(FetchRequest {
            replica: self.context.local_broker(),
            broker_epoch,
            max_wait_ms: if next.may_wait {
                settings.replica_fetch_wait_max_ms
            } else {
                0
            },
            min_bytes: settings.replica_fetch_min_bytes,
            max_bytes: settings.replica_fetch_response_max_bytes,
            session_id: next.session_id,
            session_epoch: next.session_epoch,
            partitions: next.partitions,
            forgotten: next.forgotten,
        })
    }

    /// Sends `request` and waits for the response. If the leader has parked the fetch when another
    /// partition becomes ready, the leader is asked to answer at once.
    async fn fetch(&self, request: FetchRequest) -> Result<FetchResponse, LeaderEndpointError> {
        let may_be_parked = request.max_wait_ms > 0;
        let hurry = async {
            self.until_one_is_joining().await;
            self.endpoint.hurry().await;
            pending().await
        };
        tokio::select! {
            biased;
            answer = self.endpoint.fetch(request) => answer,
            never = hurry, if may_be_parked => never,
        }
    }

    /// Waits until a partition that is left out of the current fetch is ready to be fetched.
    async fn until_one_is_joining(&self) {
        loop {
            match self.followed.next_joining_ms() {
                Some(at_ms) if at_ms <= self.context.now_ms() => return,
                at_ms => self.until_changed(at_ms).await,
            }
        }
    }

    /// Handles a fetch that failed as a whole: resets the session, logs, and sleeps for an
    /// exponential back-off. A first session error is retried at once.
    async fn on_failure(
        &self,
        session: &mut FetchSession,
        failures: &mut Failures,
        error: LeaderEndpointError,
    ) {
        failures.count = failures.count.saturating_add(1);
        match &error {
            LeaderEndpointError::Session(reason) => {
                session.on_session_error();
                tracing::info!(
                    leader = %self.leader, reason,
                    "the fetch session with the leader cannot be used; falling back to a full fetch"
                );
                if failures.count == 1 {
                    return;
                }
            }
            error => {
                session.on_no_response();
                self.followed.set_failure(Some(error.to_string()));
                let level = failures.outage.on_failure(clock::now());
                log_at!(
                    level, name: log_names::OUTAGE, leader = %self.leader, %error, failures = failures.count,
                    "a replica fetch got no answer from the leader"
                );
            }
        }
        let longest = self.context.settings().replica_fetch_backoff_ms.max(0);
        let longest = Duration::from_millis(longest.unsigned_abs());
        let doubled = FIRST_BACKOFF.saturating_mul(1 << (failures.count - 1).min(16));
        tokio::time::sleep(doubled.min(longest)).await;
    }

    /// Sleeps while there is nothing to fetch, until a partition may be ready again, is added or is
    /// removed.
    async fn sleep_until_ready(&self) {
        let is_throttled = self.followed.is_any_held_back();
        let throttled_ms = is_throttled.then(|| self.context.now_ms() + THROTTLE_CHECK_MS);
        let ends_ms = [self.followed.next_joining_ms(), throttled_ms];
        self.until_changed(ends_ms.into_iter().flatten().min())
            .await;
    }

    /// Waits for a change of the partitions, at most until `latest_ms`.
    async fn until_changed(&self, latest_ms: Option<i64>) {
        let Some(latest_ms) = latest_ms else {
            return self.followed.changed().await;
        };
        let wait_ms = latest_ms.saturating_sub(self.context.now_ms()).max(1);
        let wait = Duration::from_millis(wait_ms.unsigned_abs());
        // A timeout and a change both mean that the caller checks again.
        let _ = tokio::time::timeout(wait, self.followed.changed()).await;
    }

    /// Stops following a partition for the rest of its leader epoch, after an `error` that will not
    /// pass. A storage error also takes the replica offline.
    pub(super) fn fail(&self, followed: &Followed, error: FollowError) {
        let topic_partition = followed.partition.topic_partition();
        (self.followed).on_setback(followed, Obstacle::AppendFails(error.to_string()));
        match error {
            FollowError::Storage(error) if !matches!(error, StorageError::Panicked { .. }) => {
                tracing::error!(%topic_partition, %error, "the local log of a follower replica failed");
                let handler = Arc::clone(&self.on_storage_error);
                let partition = Arc::clone(&followed.partition);
                // The handler may block, and the fetcher need not wait for it.
                drop(task::spawn_blocking(move || {
                    handler(partition, error);
                }));
            }
            error => {
                tracing::error!(
                    %topic_partition, %error, leader = %self.leader,
                    "stopped replicating the partition until its leader epoch changes"
                );
            }
        }
        self.followed.update(followed, FollowerState::on_failed);
    }
}
