//! One run of a node, from startup to shutdown, on its own threads.

use std::sync::{Arc, Weak};

use highwater_assembly::{LocalRegistry, Owner};
use highwater_broker::broker::{BoundListeners, Broker};
use highwater_config::DynamicConfig;
use highwater_console::Console;
use highwater_host::task;
use tokio::runtime::Handle;
use tokio::sync::watch;

use crate::error::{CallError, Result};
use crate::machine::Machine;
use crate::plan::{CONTROLLER, Options, node_name};
use crate::requests::{Faults, Interceptor};
use crate::state::BrokerState;

#[derive(Clone)]
enum Phase {
    Starting,
    /// The broker reference is weak, so that the broker's files are closed when the node exits.
    Serving(Weak<Broker>, Handle, Console, Option<LocalRegistry>),
    /// The node has exited. Holds the error, unless the node was stopped or killed on request.
    Ended(Option<String>),
}

pub(crate) struct Node {
    id: i32,
    pub(crate) machine: Arc<Machine>,
    phase: watch::Receiver<Phase>,
    /// Asks the node to shut down. Dropping the sender has the same effect.
    end: watch::Sender<bool>,
}

/// A handle to a node that is serving requests.
pub(crate) struct Serving {
    pub(crate) id: i32,
    pub(crate) broker: Arc<Broker>,
    /// Requests sent through the console bypass the interceptor, so no request fault affects them.
    pub(crate) console: Console,
    pub(crate) registry: Option<LocalRegistry>,
    runtime: Handle,
}

impl Serving {
    /// Runs a future on the node's runtime, so that its I/O goes through the node's machine.
    pub(crate) async fn run<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
        self,
        work: impl FnOnce(Arc<Broker>) -> F,
    ) -> Result<T> {
        let Serving {
            id,
            broker,
            runtime,
            ..
        } = self;
        let done = runtime.spawn(task::boxed(work(broker))).await;
        done.map_err(|_| CallError::conflict(format!("{} stopped during this call", node_name(id))))
    }
}

impl Node {
    pub(crate) fn start(
        machine: Machine,
        config: DynamicConfig,
        cluster_id: String,
        faults: Arc<Faults>,
        options: Options,
    ) -> std::io::Result<Self> {
        let (id, machine) = (config.current().node_id, Arc::new(machine));
        let (tell, phase) = watch::channel(Phase::Starting);
        let (end, asked_to_end) = watch::channel(false);
        let run = Run {
            machine: Arc::clone(&machine),
            config: Arc::new(config),
            cluster_id,
            faults,
            has_kafka_timing: options.has_kafka_timing,
            tell,
            asked_to_end,
        };
        std::thread::Builder::new()
            .name(node_name(id))
            .spawn(move || run.on_this_thread())?;
        Ok(Node {
            id,
            machine,
            phase,
            end,
        })
    }

    pub(crate) fn state(&self) -> BrokerState {
        match *self.phase.borrow() {
            _ if self.phase.has_changed().is_err() => BrokerState::Stopped,
            Phase::Ended(_) => BrokerState::Stopped,
            _ if self.machine.is_paused() => BrokerState::Paused,
            Phase::Starting => BrokerState::Starting,
            Phase::Serving(..) => BrokerState::Running,
        }
    }

    /// A handle to the node; `None` while it is starting, paused, shutting down or stopped.
    pub(crate) fn serving(&self) -> Option<Serving> {
        let Phase::Serving(broker, runtime, console, registry) = self.phase.borrow().clone() else {
            return None;
        };
        let broker = broker
            .upgrade()
            .filter(|_| !self.machine.is_paused() && !*self.end.borrow())?;
        Some(Serving {
            id: self.id,
            broker,
            console,
            registry,
            runtime,
        })
    }

    /// Begins a graceful shutdown.
    pub(crate) fn stop(&self) {
        self.machine.set_paused(false);
        self.end.send_replace(true);
    }

    pub(crate) fn kill(&self) {
        self.machine.kill();
        self.end.send_replace(true);
    }

    pub(crate) async fn until_serving(&self) -> Result {
        match self.until(|phase| !matches!(phase, Phase::Starting)).await {
            Phase::Ended(cause) => {
                let cause =
                    cause.unwrap_or_else(|| "the node was stopped during startup".to_owned());
                Err(CallError::conflict(format!(
                    "{}: {cause}",
                    node_name(self.id)
                )))
            }
            _ => Ok(()),
        }
    }

    /// Waits until the node's threads have exited, and returns the error if the node has failed.
    pub(crate) async fn until_ended(&self) -> Option<String> {
        match self.until(|phase| matches!(phase, Phase::Ended(_))).await {
            Phase::Ended(cause) => cause,
            _ => None,
        }
    }

    async fn until(&self, is_so: impl FnMut(&Phase) -> bool) -> Phase {
        let mut phase = self.phase.clone();
        let reached = phase.wait_for(is_so).await.map(|phase| phase.clone());
        reached.unwrap_or_else(|_| Phase::Ended(Some("the node panicked".to_owned())))
    }
}

/// The state that a node's main thread owns.
struct Run {
    machine: Arc<Machine>,
    config: Arc<DynamicConfig>,
    cluster_id: String,
    faults: Arc<Faults>,
    has_kafka_timing: bool,
    tell: watch::Sender<Phase>,
    asked_to_end: watch::Receiver<bool>,
}

impl Run {
    fn on_this_thread(self) {
        let _entered = highwater_host::enter(self.machine.clone());
        let name = node_name(self.config.current().node_id);
        let runtime = highwater_broker::runtime::build(1, &name).map_err(anyhow::Error::from);
        let outcome = runtime.and_then(|runtime| runtime.block_on(Box::pin(self.serve())));
        // A killed node's I/O fails on purpose, so its errors are not reported.
        let failure = outcome.err().filter(|_| !self.machine.is_killed());
        let cause = failure.map(|error| error.to_string());
        if let Some(cause) = &cause
            && matches!(*self.tell.borrow(), Phase::Serving(..))
        {
            tracing::error!(cause, "the node exited with an error");
        }
        self.tell.send_replace(Phase::Ended(cause));
    }

    async fn until_asked_to_end(&self) {
        // An error means that the cluster has been dropped, in which case the node must shut down too.
        let _ = self
            .asked_to_end
            .clone()
            .wait_for(|is_asked| *is_asked)
            .await;
    }

    async fn serve(&self) -> anyhow::Result<()> {
        let config = Arc::clone(&self.config);
        let cancelled = Box::pin(self.until_asked_to_end());
        let started = highwater_assembly::Node::start(config, self, cancelled);
        let Some(node) = started.await? else {
            return Ok(());
        };
        let (network, faults) = (self.machine.network.clone(), Arc::clone(&self.faults));
        let controller = node.broker().controller.clone();
        node.console().show_faults(Box::new(move || {
            [
                network.links().describe(),
                faults.describe(&controller.image()),
            ]
            .concat()
        }));
        self.tell.send_replace(Phase::Serving(
            Arc::downgrade(node.broker()),
            Handle::current(),
            node.console().clone(),
            node.registry().cloned(),
        ));
        let served = tokio::select! {
            () = self.until_asked_to_end() => Ok(()),
            reason = node.until_failed() => Err(anyhow::anyhow!("{reason}")),
        };
        // A killed node also runs its shutdown, so that its threads exit. The machine keeps that shutdown from writing
        // or sending anything.
        let stopped = if self.machine.is_killed() {
            node.stop_without_handover().await
        } else {
            node.stop().await
        };
        served.and(stopped)
    }
}

impl Owner for Run {
    fn is_set_by_user(&self, _: &str) -> bool {
        false
    }

    fn on_bound(&self, listeners: BoundListeners) -> anyhow::Result<BoundListeners> {
        let (faults, has_kafka_timing) = (Arc::clone(&self.faults), self.has_kafka_timing);
        let hides_disconnects = has_kafka_timing && self.config.current().node_id == CONTROLLER;
        Ok(listeners.through(move |broker| {
            if has_kafka_timing {
                broker.use_kafka_timing();
            }
            Interceptor::new(broker, Arc::clone(&faults), hides_disconnects)
        }))
    }

    fn cluster_id(&self) -> Option<&str> {
        Some(&self.cluster_id)
    }
}
