//! One machine of the cluster, and the Highwater process on it.

use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use highwater_broker::broker::{BoundListeners, Broker, RunningBroker, StartError};
use highwater_broker::log_dirs;
use highwater_config::{DynamicConfig, StaticConfig};
use highwater_host::net::Loopback;
use highwater_peer::lifecycle::LifecycleEnded;
use highwater_storage::MetaProperties;
use parking_lot::{Condvar, Mutex};
use simulation_machine::disk::Disk;
use simulation_machine::network::{Interface, Network};
use simulation_machine::{Machine, Process, now_ms, rng};
use tokio::runtime::Builder;
use tokio::sync::oneshot;
use uuid::Uuid;

use crate::exposure::Exposure;
use crate::invariants::Observer;
use crate::plan::{NodePlan, ip, one_of};
use crate::quorum::{CLUSTER_ID, Setup};
use crate::settings::Settings;
use crate::story;

/// Added to the id of a node, it is the number of its second machine.
const SECOND_MACHINES: i32 = 10;
/// An orderly stop may take so long, whatever else is wrong.
const STOP_TIMEOUT: Duration = Duration::from_secs(90);

/// From a start until the process has ended and its sockets and files are closed.
struct Run {
    process: Process,
    /// Dropping it is SIGTERM.
    stop: Option<oneshot::Sender<()>>,
    may_fail: bool,
    ends_silently: bool,
}

#[derive(Default)]
struct State {
    run: Option<Run>,
    wall_clock_offset_ms: i64,
    /// For the next start.
    setup: Option<Setup>,
    /// That of the last start.
    last_setup: Option<Setup>,
}

pub(crate) struct Node {
    pub(crate) plan: NodePlan,
    pub(crate) disk: Disk,
    settings: Settings,
    network: Network,
    observer: Observer,
    exposure: Exposure,
    state: Mutex<State>,
    ended: Condvar,
}

impl Node {
    /// Its disk is a new folder in the working directory.
    pub(crate) fn new(
        plan: NodePlan,
        common: Settings,
        network: Network,
        observer: Observer,
        exposure: Exposure,
    ) -> Self {
        Self {
            plan,
            disk: Disk::new(plan.disk_root(), rng()),
            settings: common,
            network,
            observer,
            exposure,
            state: Mutex::default(),
            ended: Condvar::new(),
        }
    }

    /// Another machine with this `node.id`, an address of its own and an empty disk, which is to be left empty.
    pub(crate) fn second_machine(&self, is_broker: bool) -> Self {
        let plan = NodePlan {
            machine: self.plan.id + SECOND_MACHINES,
            is_broker,
            ..self.plan
        };
        let (network, observer) = (self.network.clone(), self.observer.clone());
        let node = Self::new(
            plan,
            self.settings.clone(),
            network,
            observer,
            self.exposure.clone(),
        );
        node.set_up(self.setup());
        node
    }

    pub(crate) fn set_up(&self, setup: Setup) {
        self.state.lock().setup = Some(setup);
    }

    pub(crate) fn setup(&self) -> Setup {
        self.state.lock().setup.clone().expect("it was set up")
    }

    /// Whether the quorum waits for it to start with its new file.
    pub(crate) fn needs_restart(&self) -> bool {
        let running = self.state.lock().last_setup.clone();
        running.is_some_and(|running| self.setup().outdates(&running))
    }

    /// Its plan, with the roles of its last start.
    pub(crate) fn roles(&self) -> NodePlan {
        let state = self.state.lock();
        let setup = state.last_setup.as_ref().or(state.setup.as_ref());
        NodePlan {
            is_controller: setup.is_some_and(|setup| setup.is_controller),
            ..self.plan
        }
    }

    /// Of the directory with the metadata, as an operator reads it in `meta.properties`.
    pub(crate) fn directory_id(&self) -> Option<Uuid> {
        let properties = MetaProperties::read(&self.plan.log_dir(0)).ok()??;
        Some(properties.directory_id.0)
    }

    pub(crate) fn log_dirs(&self) -> impl Iterator<Item = PathBuf> {
        (0..self.plan.log_dirs).map(|index| self.plan.log_dir(index))
    }

    pub(crate) fn start(self: &Arc<Self>) {
        let (plan, disk, observer) = (self.plan, self.disk.clone(), self.observer.clone());
        self.start_with(move |broker| observer.watch(plan, disk, broker));
    }

    /// `on_ready` is called inside the node's process and runtime.
    pub(crate) fn start_with(
        self: &Arc<Self>,
        on_ready: impl FnOnce(Arc<Broker>) + Send + 'static,
    ) {
        let name = format!("node {}", self.plan.machine);
        tracing::info!("{name} starts");
        self.exposure.on_start(self.plan.machine, now_ms());
        self.observer.before_start(self.plan.machine);
        let (stop, stopped) = oneshot::channel();
        let node = Arc::clone(self);
        let setup = self.setup();
        let last_setup = Some(setup.clone());
        let process = Process::spawn(&name, move || node.main(&setup, stopped, on_ready));
        let mut state = self.state.lock();
        state.last_setup = last_setup;
        assert!(state.run.is_none(), "{name} runs already");
        process.set_wall_clock_offset(state.wall_clock_offset_ms);
        state.run = Some(Run {
            process,
            stop: Some(stop),
            may_fail: false,
            ends_silently: false,
        });
        let node = Arc::clone(self);
        thread::spawn(move || node.clean_up_after(process));
    }

    /// Stops it in order and waits for the end.
    pub(crate) fn stop(&self) {
        let id = self.plan.machine;
        if let Some(stop) = self.with_run(|run| run.stop.take()) {
            tracing::info!("node {id} is asked to stop");
            drop(stop);
        }
        if !self.ends_within(STOP_TIMEOUT) {
            story::fail(
                "a node stops",
                format_args!("node {id} still runs after {STOP_TIMEOUT:?}"),
            );
        }
    }

    pub(crate) fn kill(&self) {
        if let Some(process) = self.process() {
            tracing::info!("node {} is killed", self.plan.machine);
            process.kill();
            assert!(self.ends_within(STOP_TIMEOUT));
        }
    }

    pub(crate) fn ends_within(&self, timeout: Duration) -> bool {
        let mut state = self.state.lock();
        self.ended
            .wait_while_for(&mut state, |state| state.run.is_some(), timeout);
        state.run.is_none()
    }

    pub(crate) fn process(&self) -> Option<Process> {
        self.with_run(|run| Some(run.process))
    }

    /// From now on this run may exit with an error without failing the seed.
    pub(crate) fn allow_failure(&self) {
        if let Some(run) = &mut self.state.lock().run {
            run.may_fail = true;
        }
    }

    /// When this run ends, no kernel is left to close its connections.
    pub(crate) fn end_silently(&self) {
        if let Some(run) = &mut self.state.lock().run {
            run.ends_silently = true;
        }
    }

    pub(crate) fn set_wall_clock_offset(&self, offset_ms: i64) {
        self.state.lock().wall_clock_offset_ms = offset_ms;
        if let Some(process) = self.process() {
            process.set_wall_clock_offset(offset_ms);
        }
    }

    fn with_run<R>(&self, call: impl FnOnce(&mut Run) -> Option<R>) -> Option<R> {
        self.state.lock().run.as_mut().and_then(call)
    }

    fn clean_up_after(&self, process: Process) {
        process.wait();
        let id = self.plan.machine;
        if id == self.plan.id {
            self.observer.on_down(id);
        }
        self.check_unwatched_writes();
        self.disk.release();
        match self.with_run(|run| Some(run.ends_silently)) {
            Some(true) => self.network.forget_sockets(ip(id)),
            _ => self.network.close_sockets(ip(id)),
        }
        let run = self.state.lock().run.take();
        drop(run);
        self.ended.notify_all();
    }

    /// A start repairs or replaces the other files of a log, so only those of segments count.
    fn check_unwatched_writes(&self) {
        let is_of_segment = |path: &PathBuf| {
            let kinds = ["log", "index", "timeindex", "txnindex"];
            kinds
                .iter()
                .any(|kind| path.extension() == Some(kind.as_ref()))
        };
        let unwatched = self.disk.take_unwatched_writes();
        if let Some(path) = unwatched.into_iter().find(is_of_segment) {
            story::fail(
                "writeback is watched",
                format_args!(
                    "node {} has closed {} before its writeback, and used it again",
                    self.plan.machine,
                    path.display()
                ),
            );
        }
    }

    /// What `highwater start` does, without arguments, signals and the console.
    fn main(
        &self,
        setup: &Setup,
        stopped: oneshot::Receiver<()>,
        on_ready: impl FnOnce(Arc<Broker>),
    ) {
        let _entered = highwater_host::enter(Arc::new(Machine {
            disk: self.disk.clone(),
            network: Interface::new(&self.network, ip(self.plan.machine)),
        }));
        let mut builder = Builder::new_multi_thread();
        builder.worker_threads(one_of(&mut rng(), &[1, 2, 2]));
        let runtime = highwater_host::task::build_runtime(&mut builder).expect("a runtime");
        match runtime.block_on(self.serve(setup, stopped, on_ready)) {
            Ok(()) => tracing::info!("exits"),
            Err(error) if self.with_run(|run| Some(run.may_fail)) == Some(true) => {
                tracing::info!("exits: {error}");
            }
            Err(error) => story::fail(
                "a node stays up",
                format_args!("node {} exits: {error}", self.plan.machine),
            ),
        }
        runtime.shutdown_background();
    }

    async fn serve(
        &self,
        setup: &Setup,
        mut stopped: oneshot::Receiver<()>,
        on_ready: impl FnOnce(Arc<Broker>),
    ) -> anyhow::Result<()> {
        let own = setup.settings(self.plan);
        let entries = self
            .settings
            .iter()
            .chain(&own)
            .map(|(key, value)| (*key, value.as_str()));
        let config = Arc::new(DynamicConfig::new(StaticConfig::from_entries(entries)?)?);
        let current = config.current();
        setup.format(&current)?;
        let listeners = BoundListeners::bind(&current, Loopback::AsNamed)?;
        let dirs = log_dirs::open(current.log_manager(), current.node_id, Some(CLUSTER_ID))?;
        if current.quorum.is_quorum_of_one() {
            dirs.refuse_lost_metadata()?;
        }
        let cancelled = async { drop((&mut stopped).await) };
        let running = match RunningBroker::start(listeners, dirs, config, cancelled, |_| {}).await {
            Err(StartError::Lifecycle(LifecycleEnded::Stopping)) => return Ok(()),
            started => started?,
        };
        tracing::info!("ready");
        on_ready(Arc::clone(running.broker()));
        let failure = tokio::select! {
            _ = stopped => None,
            reason = running.until_failed() => Some(reason),
        };
        running.stop().await?;
        failure.map_or(Ok(()), |reason| Err(anyhow::anyhow!("{reason}")))
    }
}
