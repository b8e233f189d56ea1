//! Carries out what the life cycle decides.

use std::future::pending;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::{BoxFuture, Shared};
use highwater_controller::{ControllerHandle, ControllerNode};
use highwater_error_code::missing_cluster_action;
use highwater_host::clock;
use highwater_replication::cluster::disks::DiskReport;
use highwater_replication::cluster::log_ends::encode_reports;
use highwater_replication::cluster::registration::BrokerRegistrationRequest as Registration;
use highwater_replication::log_at;
use highwater_replication::runtime::log_names;
use highwater_replication::runtime::outage::Outage;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::BrokerEpoch;
use highwater_storage::tags::decode_offset;
use highwater_wire::kafka_names::error_text;
use highwater_wire::messages::{BrokerHeartbeatRequest, BrokerHeartbeatResponse, Opaque};
use kafka_protocol::ResponseError;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep_until, timeout};

use super::request;
use super::state::{BrokerState, Communication, HeartbeatAnswer, Lifecycle, LifecycleSettings};
use crate::controller_channel::{ChannelError, ControllerChannel};

/// Why a broker does not come to run.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LifecycleEnded {
    /// The controllers did not take it in time.
    #[error("the broker was not registered by the controllers: {0}")]
    NotRegistered(Arc<str>),
    /// Another process has registered under its id, or it was taken out of the cluster.
    #[error(
        "another process is registered with this broker's id, or this broker was unregistered: {0}"
    )]
    Superseded(Arc<str>),
    /// It was told to stop.
    #[error("the broker is stopping")]
    Stopping,
}

/// The life of one run of this broker. Handles ask and tell; [`run`](Self::run) talks to the controller.
pub struct BrokerLifecycle {
    lifecycle: Mutex<Lifecycle>,
    /// Something was reported that may make a request due.
    wake: Notify,
    state: watch::Sender<BrokerState>,
    session_end: watch::Sender<Option<Instant>>,
    outdated_at: watch::Sender<Option<Instant>>,
    /// Why the registration was refused last.
    refusal: Mutex<Arc<str>>,
    started: Instant,
    /// The replicas whose log ends and full disks the heartbeats report.
    replicas: OnceLock<Arc<ReplicaManager>>,
    /// The source of the cordoned directories that the heartbeats report.
    directories: OnceLock<Arc<ReplicaManager>>,
}

/// What became of a request.
enum Outcome {
    Registered(i64),
    Heartbeat(HeartbeatAnswer),
    /// The controller knows this run of the broker no more.
    Stale(Arc<str>),
    /// A refusal that waiting does not cure.
    Refused(Arc<str>),
    Failed(Arc<str>),
}

impl BrokerLifecycle {
    /// Starts the life cycle now, at the metadata offset that `controller` has.
    pub fn new(settings: LifecycleSettings, controller: &ControllerHandle) -> Arc<Self> {
        let lifecycle = Lifecycle::new(settings, controller.image().offset(), 0);
        Arc::new(BrokerLifecycle {
            state: watch::Sender::new(lifecycle.state()),
            session_end: watch::Sender::new(None),
            outdated_at: watch::Sender::new(None),
            lifecycle: Mutex::new(lifecycle),
            wake: Notify::new(),
            refusal: Mutex::new("no controller answered".into()),
            started: clock::now(),
            replicas: OnceLock::new(),
            directories: OnceLock::new(),
        })
    }

    fn now_ms(&self) -> i64 {
        i64::try_from(self.started.elapsed().as_millis()).unwrap_or(i64::MAX)
    }

    fn instant(&self, ms: i64) -> Instant {
        self.started + Duration::from_millis(u64::try_from(ms).unwrap_or(0))
    }

    /// Where the broker is, and word of each change.
    pub fn state(&self) -> watch::Receiver<BrokerState> {
        self.state.subscribe()
    }

    /// See `Lifecycle::session_end_ms`; with word of each change.
    pub fn session_end(&self) -> watch::Receiver<Option<Instant>> {
        self.session_end.subscribe()
    }

    /// See `Lifecycle::outdated_at_ms`; with word of each change.
    pub fn outdated_at(&self) -> watch::Receiver<Option<Instant>> {
        self.outdated_at.subscribe()
    }

    /// Waits until no controller has taken a heartbeat for a session, or until this broker is fenced: others may lead then
    /// what it leads.
    pub(super) async fn until_session_ends(&self) {
        let mut session_end = self.session_end();
        loop {
            let end = *session_end.borrow_and_update();
            let Some(end) = end.filter(|end| *end > clock::now()) else {
                return;
            };
            tokio::select! {
                // The sender lives as long as `self`.
                _ = session_end.changed() => {}
                () = sleep_until(end) => {}
            }
        }
    }

    /// Like [`update`](Self::update), and wakes [`run`](Self::run), since a request may be due now.
    fn notify<R>(&self, notify: impl FnOnce(&mut Lifecycle, i64) -> R) -> R {
        let result = self.update(notify);
        self.wake.notify_one();
        result
    }

    /// Applies an event to the state machine, and publishes the state and the end of the session that result.
    fn update<R>(&self, notify: impl FnOnce(&mut Lifecycle, i64) -> R) -> R {
        let mut lifecycle = self.lifecycle.lock();
        let result = notify(&mut lifecycle, self.now_ms());
        let now = lifecycle.state();
        for (sender, ms) in [
            (&self.outdated_at, lifecycle.outdated_at_ms()),
            (&self.session_end, lifecycle.session_end_ms()),
        ] {
            let time = ms.map(|ms| self.instant(ms));
            sender.send_if_modified(|known| std::mem::replace(known, time) != time);
        }
        self.state.send_if_modified(|state| {
            let before = std::mem::replace(state, now);
            if before != now {
                tracing::info!(
                    ?before,
                    ?now,
                    broker_epoch = lifecycle.broker_epoch(),
                    "broker state"
                );
            }
            before != now
        });
        result
    }

    /// The broker was registered by other means than [`run`](Self::run), which goes on from there.
    pub fn set_registered(&self, epoch: BrokerEpoch) {
        self.notify(|lifecycle, now_ms| lifecycle.on_registered(epoch.0, now_ms));
    }

    /// More of the metadata that the registration waits for has arrived, so its timeout begins anew.
    pub fn on_fetching_metadata(&self) {
        self.update(Lifecycle::on_fetching_metadata);
    }

    /// The broker is ready to lead and to serve: from now on it asks to be unfenced.
    pub fn set_ready_to_unfence(&self) {
        self.notify(Lifecycle::on_ready_to_unfence);
    }

    /// Has the heartbeats report the log ends of partitions without a leader, new ones at once. Never returns.
    pub async fn report_log_ends(self: Arc<Self>, replicas: Arc<ReplicaManager>) {
        let replicas = self.replicas.get_or_init(|| replicas);
        loop {
            replicas.log_end_reports_due().await;
            self.notify(Lifecycle::on_log_ends);
        }
    }

    /// Has the heartbeats report the cordoned directories (KIP-1066), at once when the metadata have changed them.
    pub fn report_cordoned(&self, replicas: &Arc<ReplicaManager>) {
        self.directories.get_or_init(|| Arc::clone(replicas));
    }

    /// The next heartbeat's log end reports, and the intact parts of those logs.
    fn log_ends(&self) -> Option<(Opaque, Opaque)> {
        let reports = self.replicas.get()?.next_log_end_reports();
        let (ends, intact) = encode_reports(&reports);
        (!reports.is_empty()).then(|| (Opaque(ends.into()), Opaque(intact.into())))
    }

    /// Waits until the broker is unfenced for the first time.
    ///
    /// # Errors
    /// When it will not be.
    pub async fn until_running(&self) -> Result<(), LifecycleEnded> {
        let mut state = self.state();
        // The sender lives as long as `self`.
        let reached = state.wait_for(|state| *state >= BrokerState::Running).await;
        match reached.map(|state| *state) {
            Ok(BrokerState::Running) => Ok(()),
            _ if self.lifecycle.lock().is_superseded() => {
                Err(LifecycleEnded::Superseded(self.refusal.lock().clone()))
            }
            _ if self.lifecycle.lock().broker_epoch().is_none() => {
                Err(LifecycleEnded::NotRegistered(self.refusal.lock().clone()))
            }
            _ => Err(LifecycleEnded::Stopping),
        }
    }

    /// Asks the controller to move the broker's leaderships away, and waits until it is let go, at most for `max_wait`, and
    /// no longer than its session: then there is nothing left to hand over. Says whether it was let go.
    pub async fn controlled_shutdown(&self, max_wait: Duration) -> bool {
        self.notify(Lifecycle::on_begin_controlled_shutdown);
        let mut state = self.state();
        let waiting = async {
            tokio::select! {
                // The sender lives as long as `self`.
                _ = state.wait_for(|state| *state == BrokerState::ShuttingDown) => {}
                () = self.until_session_ends() => {}
            }
        };
        // Whether it was let go is asked below: one that is let go is fenced by the same answer, which ends its session.
        let _ = timeout(max_wait, waiting).await;
        self.lifecycle.lock().state() == BrokerState::ShuttingDown
    }

    /// Registers the broker and sends heartbeats until it is let go. The `registration` may wait for metadata.
    pub async fn run(
        self: Arc<Self>,
        registration: Shared<BoxFuture<'static, Registration>>,
        channel: ControllerChannel,
        controller: ControllerHandle,
    ) {
        let mut offset = controller.publisher().published_offset();
        let mut outage = Outage::default();
        let mut in_flight: Option<BoxFuture<'static, Outcome>> = None;
        let (mut cordoned, mut gives_way) = (None, false);
        loop {
            let published = *offset.borrow_and_update();
            let now_cordoned = (self.directories.get()).map(|it| it.cordoned_directory_ids());
            let was_cordoned = std::mem::replace(&mut cordoned, now_cordoned);
            let communication = self.update(|lifecycle, now_ms| {
                if cordoned != was_cordoned {
                    lifecycle.on_change_to_report(now_ms);
                }
                lifecycle.on_metadata_offset(published, now_ms);
                if let Err(error) = lifecycle.check(now_ms) {
                    tracing::error!(%error, last = &**self.refusal.lock(), "shutting down");
                }
                lifecycle.next(now_ms)
            });
            if *self.state.borrow() == BrokerState::ShuttingDown {
                return;
            }
            if let Some(communication) = communication {
                let (channel, id) = (channel.clone(), controller.broker_id());
                in_flight = Some(match communication {
                    Communication::Register => {
                        Box::pin(register(registration.clone(), channel, controller.clone()))
                    }
                    Communication::Heartbeat {
                        broker_epoch,
                        metadata_offset,
                        want_fence,
                        want_shut_down,
                    } => {
                        // A broker that has asked to be fenced goes on asking until its own metadata shows it fenced.
                        // Unfenced before that, it would serve partitions that others lead by now.
                        let is_behind = || controller.image().is_active(id);
                        gives_way = (gives_way && is_behind())
                            || self.replicas.get().is_some_and(|it| it.wants_fence());
                        let (log_ends, intact) = self.log_ends().unzip();
                        let replicas = self.replicas.get().cloned();
                        let disks = replicas.as_ref().map(|it| it.disk_report_for_controller());
                        let field = |encode: fn(&DiskReport) -> Vec<u8>| {
                            disks.as_ref().map(|disks| Opaque(encode(disks).into()))
                        };
                        let handovers = (self.replicas.get())
                            .map(|replicas| replicas.handovers().encode())
                            .filter(|field| !field.is_empty());
                        let request = BrokerHeartbeatRequest {
                            broker_id: id.0,
                            broker_epoch,
                            current_metadata_offset: metadata_offset,
                            want_fence: want_fence || gives_way,
                            want_shut_down,
                            // Replicas that are lost are reported one by one, by AssignReplicasToDirs.
                            offline_log_dirs: Vec::new(),
                            cordoned_log_dirs: cordoned.clone(),
                            log_ends,
                            intact,
                            shortages: field(DiskReport::encode_shortages),
                            sync_times: field(DiskReport::encode_sync_times),
                            handovers: handovers.map(|field| Opaque(field.into())),
                        };
                        Box::pin(async move {
                            let response = channel.call(&request).await;
                            if let (Some(replicas), Ok(response)) = (replicas, &response)
                                && response.error_code == 0
                            {
                                replicas.set_asked_to_probe(response.probe.is_some());
                            }
                            answered(response)
                        })
                    }
                });
            }
            let due_ms = self.lifecycle.lock().due_ms();
            let due = async {
                match due_ms {
                    Some(ms) => sleep_until(self.instant(ms)).await,
                    None => pending().await,
                }
            };
            let outcome = async {
                match &mut in_flight {
                    Some(request) => request.await,
                    None => pending().await,
                }
            };
            tokio::select! {
                outcome = outcome => {
                    in_flight = None;
                    self.on_outcome(outcome, &controller, &mut outage);
                }
                () = due => {}
                () = self.wake.notified() => {}
                // The sender lives as long as the controller's handle.
                _ = offset.changed() => {}
            }
        }
    }

    fn on_outcome(&self, outcome: Outcome, controller: &ControllerHandle, outage: &mut Outage) {
        if !matches!(outcome, Outcome::Failed(_)) {
            outage.end();
        }
        match outcome {
            Outcome::Registered(broker_epoch) => {
                tracing::info!(broker_epoch, "registered with the controller");
                controller.set_broker_epoch(BrokerEpoch(broker_epoch));
                self.update(|lifecycle, now_ms| lifecycle.on_registered(broker_epoch, now_ms));
            }
            Outcome::Heartbeat(answer) => {
                self.update(|lifecycle, now_ms| lifecycle.on_heartbeat(answer, now_ms));
            }
            Outcome::Stale(reason) => {
                tracing::error!(
                    reason = &*reason,
                    "the controller no longer recognises this broker's registration"
                );
                *self.refusal.lock() = reason;
                self.update(Lifecycle::on_stale_epoch);
            }
            Outcome::Failed(reason) => self.on_failure(outage.on_failure(clock::now()), reason),
            Outcome::Refused(reason) => self.on_failure(tracing::Level::WARN, reason),
        }
    }

    fn on_failure(&self, level: tracing::Level, reason: Arc<str>) {
        log_at!(
            level, name: log_names::OUTAGE,
            reason = &*reason,
            "this broker's registration or heartbeat request to the controller failed"
        );
        *self.refusal.lock() = reason;
        self.update(Lifecycle::on_failure);
    }
}

const HEARTBEAT: &str = "the heartbeat";

/// What comes of a request that was refused with `error_code`.
fn refused(api: &str, error_code: i16) -> Outcome {
    let error = error_text(error_code);
    let reason = match missing_cluster_action(error_code) {
        Some(hint) => format!("{api} was refused: {error}; {hint}").into(),
        None => format!("{api} was refused: {error}").into(),
    };
    match ResponseError::try_from_code(error_code) {
        Some(ResponseError::StaleBrokerEpoch) if api == HEARTBEAT => Outcome::Stale(reason),
        // After a restart the session of the last run may not be over yet.
        Some(ResponseError::DuplicateBrokerRegistration) => Outcome::Failed(reason),
        Some(error) if error.is_retriable() => Outcome::Failed(reason),
        _ => Outcome::Refused(reason),
    }
}

async fn register(
    registration: impl Future<Output = Registration>,
    channel: ControllerChannel,
    controller: ControllerHandle,
) -> Outcome {
    let Ok(registration) = timeout(channel.timeout(), registration).await else {
        let reason = match &*controller.active_controller().borrow() {
            Some(ControllerNode { host, port, .. }) => format!(
                "the current metadata has not arrived from the active controller at {host}:{port}"
            ),
            None => "no active controller has answered this broker's metadata fetch".to_owned(),
        };
        return Outcome::Failed(reason.into());
    };
    match channel.call(&request::registration(&registration)).await {
        Ok(response) if response.error_code == 0 => Outcome::Registered(response.broker_epoch),
        Ok(response) => refused("the registration", response.error_code),
        Err(error) => Outcome::Failed(error.to_string().into()),
    }
}

fn answered(response: Result<BrokerHeartbeatResponse, ChannelError>) -> Outcome {
    match response {
        Ok(response) if response.error_code == 0 => Outcome::Heartbeat(HeartbeatAnswer {
            is_caught_up: response.is_caught_up,
            is_fenced: response.is_fenced,
            should_shut_down: response.should_shut_down,
            deposed_offset: response.deposed.and_then(|field| decode_offset(&field.0)),
        }),
        Ok(response) => refused(HEARTBEAT, response.error_code),
        Err(error) => Outcome::Failed(error.to_string().into()),
    }
}

impl std::fmt::Debug for BrokerLifecycle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("BrokerLifecycle")
            .field("state", &*self.state.borrow())
            .finish_non_exhaustive()
    }
}
