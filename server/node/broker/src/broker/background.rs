//! Work that comes back at intervals: retention, flushing, checkpoints, compaction, the scrub. Each runs on a blocking
//! thread, one of a kind at a time, and the storage crate is passed the time. Between two runs there is one timer and nothing else.
//!
//! The disk watchdog also runs here, on its own thread. `highwater_host::disk_calls` explains how it detects a hang.
//!
//! When one log directory hangs, the broker has itself fenced as a whole. Its network threads, its replica fetchers and
//! the thread that applies the metadata serve all directories. Each of them would get stuck in turn, and the broker
//! would keep leading partitions with stale metadata.

use std::sync::{Arc, mpsc};
use std::time::Duration;

use futures_util::future::BoxFuture;
use highwater_config::{BrokerConfig, DynamicConfig};
use highwater_controller::metadata::{MetadataPublisher, MetadataSubscriber};
use highwater_host::clock::now_ms;
use highwater_host::{clock, task};
use highwater_replication::cluster::disks::MEASURE_INTERVAL_MS;
use highwater_replication::cluster::slow_disks::HUNG;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::Room;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{MissedTickBehavior, interval_at, sleep, timeout, timeout_at};

use super::memory_watch::MemoryWatch;
use super::scrubbing::Scrubbing;
use crate::node::Broker;

/// How often files of closed and deleted logs are looked through, and segments that were rolled are forced to disk.
const HOUSEKEEPING_INTERVAL: Duration = Duration::from_secs(5);
/// The pause after each run of an upkeep queue. A fast log asks every millisecond, and each run wakes a thread and makes
/// the same system calls however little has been appended.
const UPKEEP_PAUSE: Duration = Duration::from_millis(20);
/// How long stopping waits for work that is running; compaction of a large log is cut off safely by the next start.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the watchdog looks at the unfinished calls of each log directory.
const WATCHDOG_INTERVAL: Duration = Duration::from_secs(1);
const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// Makes the future that ends when a job is due ahead of its interval.
type Event = Box<dyn Fn(Arc<ReplicaManager>) -> BoxFuture<'static, ()> + Send>;
type Work = Arc<dyn Fn(&Arc<ReplicaManager>) + Send + Sync>;

pub(super) struct Background {
    replicas: Arc<ReplicaManager>,
    stop: watch::Sender<bool>,
    tasks: JoinSet<()>,
    /// The watchdog ends when this is dropped.
    _watchdog: Option<mpsc::Sender<()>>,
}

impl Background {
    /// Without any work yet.
    pub(super) fn new(replicas: &Arc<ReplicaManager>) -> Self {
        Background {
            replicas: Arc::clone(replicas),
            stop: watch::Sender::new(false),
            tasks: JoinSet::new(),
            _watchdog: None,
        }
    }

    /// Begins all periodic work but compaction and the scrub, at the intervals of the configuration at start. Must run inside a
    /// tokio runtime.
    pub(super) fn start(replicas: &Arc<ReplicaManager>, config: &BrokerConfig) -> Self {
        let mut background = Background {
            _watchdog: Some(start_watchdog(replicas, config)),
            ..Self::new(replicas)
        };
        let first = millis(config.log_initial_task_delay_ms);
        let interval = millis(config.log_retention_check_interval_ms);
        background.every("retention", first, interval, run_retention);
        // Producers do not wait for the next regular run if segments are due, as after an operator has lowered a retention.
        let name = "retention on full disks";
        background.every(name, first, HOUSEKEEPING_INTERVAL, |replicas| {
            if replicas.disk_report().worst().room != Room::Ample {
                run_retention(replicas);
            }
        });
        let interval = millis(MEASURE_INTERVAL_MS);
        background.every("free space", Duration::ZERO, interval, |replicas| {
            replicas.look_for_space()
        });
        let checkpoints = [
            i64::from(config.log_flush_offset_checkpoint_interval_ms),
            i64::from(config.log_flush_start_offset_checkpoint_interval_ms),
            config.replica_high_watermark_checkpoint_interval_ms,
        ];
        let interval = millis(checkpoints.into_iter().min().unwrap_or(i64::MAX));
        let created =
            |replicas: Arc<ReplicaManager>| async move { replicas.replica_created().await };
        background.every_and_on("checkpoints", interval, interval, created, |replicas| {
            if let Err(error) = replicas.logs().write_checkpoints() {
                tracing::error!(%error, "cannot write the checkpoint files");
            }
        });
        // Moves between log directories: first those that the previous run left unfinished, then each that is started.
        let started = |replicas: Arc<ReplicaManager>| async move { replicas.move_started().await };
        background.every_and_on("moves", Duration::ZERO, YEAR, started, |replicas| {
            replicas.run_moves()
        });
        let due = |replicas: Arc<ReplicaManager>| async move { replicas.backlog_due().await };
        let stop = background.stop.subscribe();
        background.every_and_on("backlog of logs", YEAR, YEAR, due, move |replicas| {
            while !*stop.borrow() && replicas.work_on_backlog(now_ms()) {}
        });
        background.start_upkeep(config);
        background.start_watching_syncs();
        let interval = millis(config.log_flush_scheduler_interval_ms).min(HOUSEKEEPING_INTERVAL);
        for dir in 0..replicas.logs().dir_count() {
            background.every("copied logs", Duration::ZERO, YEAR, move |replicas| {
                replicas.logs().sync_copied_logs(dir)
            });
            background.every("flush", interval, interval, move |replicas| {
                replicas.logs().run_flush(dir, now_ms())
            });
        }
        let interval = HOUSEKEEPING_INTERVAL;
        background.every("deletion of files", interval, interval, |replicas| {
            replicas.logs().delete_renamed(now_ms())
        });
        let name = "offline partitions";
        background.every(name, interval, interval, |replicas| {
            replicas.reopen_offline(now_ms());
        });
        background
    }

    /// Starts the task that [watches the node's memory](MemoryWatch).
    pub(super) fn start_watching_memory(&mut self, broker: &Arc<Broker>) {
        let (broker, watch) = (Arc::downgrade(broker), Mutex::new(MemoryWatch::default()));
        self.every(
            "memory",
            HOUSEKEEPING_INTERVAL,
            HOUSEKEEPING_INTERVAL,
            move |_| {
                if let Some(broker) = broker.upgrade() {
                    watch.lock().look(&broker, now_ms());
                }
            },
        );
    }

    /// Starts the tasks that sample the ends of the logs and the replicas that are out of sync, for the doctor.
    pub(super) fn start_sampling(&mut self, broker: &Arc<Broker>) {
        let records = Arc::downgrade(&broker.parts.records);
        let period = millis(highwater_diagnosis::samples::PERIOD_MS);
        // The first round tells the records from before the start from later ones.
        self.every("samples", Duration::ZERO, period, move |replicas| {
            if let Some(records) = records.upgrade() {
                records.readers.sample(replicas);
            }
        });
        let broker = Arc::downgrade(broker);
        self.every("replicas out of sync", period, period, move |_| {
            if let Some(broker) = broker.upgrade() {
                crate::diagnosis::replicas::sample(&broker);
            }
        });
    }

    /// Begins compaction, with rests of `log.cleaner.backoff.ms` as it is at the time.
    pub(super) fn start_cleaner(
        &mut self,
        config: &Arc<DynamicConfig>,
        publisher: &MetadataPublisher,
    ) {
        if !config.current().log_cleaner_enable {
            return;
        }
        let changed = config_changes(publisher);
        let (config, of_rests) = (Arc::clone(config), Arc::clone(config));
        let rested = move |_| cleaner_rest(Arc::clone(&of_rests), Arc::clone(&changed));
        self.every_and_on("cleaner", YEAR, YEAR, rested, move |replicas| {
            replicas.logs().run_cleaners(cleaner_backoff(&config))
        });
    }

    /// Scrubs each directory in a task of its own.
    pub(super) fn start_scrubs(&mut self, broker: &Broker) {
        for scrub in broker.replicas.logs().scrubs() {
            let changed = config_changes(broker.controller.publisher());
            let scrubbing = Arc::new(Scrubbing::new(scrub, &broker.config, changed));
            let resting = Arc::clone(&scrubbing);
            let rested = move |_| Arc::clone(&resting).rest();
            self.every_and_on("scrub", YEAR, YEAR, rested, move |replicas| {
                scrubbing.run(replicas.logs())
            });
        }
    }

    /// Looks at the disks' syncs without waiting for any, and probes each disk in a task of its own.
    fn start_watching_syncs(&mut self) {
        let dirs = 0..self.replicas.logs().dir_count();
        let probes = Vec::from_iter(dirs.map(|_| Arc::new(Notify::new())));
        for (dir, due) in probes.iter().cloned().enumerate() {
            let due = move |_| Arc::clone(&due).notified_owned();
            self.every_and_on("probe", YEAR, YEAR, due, move |replicas| {
                replicas.logs().probe(dir)
            });
        }
        let (mut stop, replicas) = (self.stop.subscribe(), Arc::clone(&self.replicas));
        self.tasks.spawn(task::boxed(async move {
            let mut ticks = interval_at(clock::now(), millis(MEASURE_INTERVAL_MS));
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            loop {
                tokio::select! {
                    _ = ticks.tick() => {}
                    _ = stop.wait_for(|stop| *stop) => return,
                }
                for dir in replicas.look_at_syncs() {
                    probes[dir].notify_one();
                }
            }
        }));
    }

    /// Does what appends ask for. Each queue has its own task, so that a slow disk holds up no other.
    fn start_upkeep(&mut self, config: &BrokerConfig) {
        for queue in self.replicas.logs().start_upkeep(config.log_upkeep()) {
            let due = Arc::new(Notify::new());
            let notify = Arc::clone(&due);
            queue.watch(Box::new(move || notify.notify_one()));
            let asked = move |_| {
                let due = Arc::clone(&due);
                async move {
                    sleep(UPKEEP_PAUSE).await;
                    due.notified().await;
                }
            };
            self.every_and_on("upkeep", YEAR, YEAR, asked, move |replicas| {
                replicas.logs().run_upkeep(&queue)
            });
        }
    }

    /// Runs `work` first after `first`, then every `interval`; a run that takes longer delays the next.
    fn every(
        &mut self,
        name: &'static str,
        first: Duration,
        interval: Duration,
        work: impl Fn(&Arc<ReplicaManager>) + Send + Sync + 'static,
    ) {
        self.every_and_on(name, first, interval, |_| std::future::pending(), work);
    }

    /// As [`every`](Self::every), and also each time that `event` comes.
    fn every_and_on<E: Future<Output = ()> + Send + 'static>(
        &mut self,
        name: &'static str,
        first: Duration,
        interval: Duration,
        event: impl Fn(Arc<ReplicaManager>) -> E + Send + 'static,
        work: impl Fn(&Arc<ReplicaManager>) + Send + Sync + 'static,
    ) {
        let event = Box::new(move |replicas| task::boxed(event(replicas)));
        self.spawn(name, first, interval, event, Arc::new(work));
    }

    /// The part of [`every_and_on`](Self::every_and_on) that is compiled once for all jobs.
    fn spawn(
        &mut self,
        name: &'static str,
        first: Duration,
        interval: Duration,
        event: Event,
        work: Work,
    ) {
        let (mut stop, replicas) = (self.stop.subscribe(), Arc::clone(&self.replicas));
        self.tasks.spawn(task::boxed(async move {
            let start = clock::now() + first;
            let mut ticks = interval_at(start, interval.max(Duration::from_millis(1)));
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            loop {
                tokio::select! {
                    _ = ticks.tick() => {}
                    () = event(Arc::clone(&replicas)) => {}
                    _ = stop.wait_for(|stop| *stop) => return,
                }
                let (work, replicas) = (Arc::clone(&work), Arc::clone(&replicas));
                let run: JoinHandle<()> = task::spawn_blocking(move || work(&replicas));
                if let Err(error) = run.await {
                    // The panic hook has logged the place; the next run tries again.
                    tracing::error!(name, %error, "a periodic background task failed");
                }
            }
        }));
    }

    /// Stops all periodic work and waits for what is running.
    pub(super) async fn stop(mut self) {
        self.stop.send_replace(true);
        self.replicas.logs().stop_cleaner();
        self.replicas.logs().stop_moves();
        let all_ended = async { while self.tasks.join_next().await.is_some() {} };
        if timeout(STOP_TIMEOUT, all_ended).await.is_err() {
            tracing::warn!(
                "a periodic background task is still running; shutting down without waiting for it"
            );
        }
    }
}

fn run_retention(replicas: &Arc<ReplicaManager>) {
    for topic_partition in replicas.logs().run_retention(now_ms()) {
        tracing::debug!(%topic_partition, "retention advanced the log start offset");
    }
}

/// Watches for log directories that hang, on a thread of its own: every thread of the runtime may be stuck in one.
fn start_watchdog(replicas: &Arc<ReplicaManager>, config: &BrokerConfig) -> mpsc::Sender<()> {
    // If the node is also the active controller, an election and a session may pass after this before others lead.
    let max_call = HUNG.max(millis(config.broker_session_timeout_ms.into()));
    let max_looks = max_call.as_secs() / WATCHDOG_INTERVAL.as_secs();
    let (running, ended) = mpsc::channel();
    let replicas = Arc::downgrade(replicas);
    let runtime = tokio::runtime::Handle::current();
    let started = task::spawn_thread("watchdog", move || {
        while ended.recv_timeout(WATCHDOG_INTERVAL) == Err(mpsc::RecvTimeoutError::Timeout)
            && let Some(replicas) = replicas.upgrade()
        {
            replicas.look_at_disks(max_looks);
            // The stuck thread may be the worker that polls the sockets. An empty task wakes another worker, which
            // takes that over.
            drop(runtime.spawn(async {}));
        }
    });
    if let Err(error) = started {
        tracing::error!(%error, "cannot start the disk watchdog thread, so a hung disk will not be detected");
    }
    running
}

/// Is notified when a dynamic setting may have changed.
fn config_changes(publisher: &MetadataPublisher) -> Arc<Notify> {
    let changed = Arc::new(Notify::new());
    let notify = Arc::clone(&changed);
    // Subscribers are called in order, so the configuration is the new one by then.
    let subscriber: MetadataSubscriber = Box::new(move |_, delta| {
        if !delta.changed_configs.is_empty() {
            notify.notify_one();
        }
    });
    publisher.join(&publisher.image(), vec![subscriber]);
    changed
}

fn cleaner_backoff(config: &DynamicConfig) -> Duration {
    millis(config.current().log_cleaner_backoff_ms.max(1))
}

async fn cleaner_rest(config: Arc<DynamicConfig>, changed: Arc<Notify>) {
    let began = clock::now();
    let end = || began + cleaner_backoff(&config);
    while timeout_at(end(), changed.notified()).await.is_ok() {}
}

/// A configured time; what is negative or beyond a year never comes within this run.
fn millis(ms: i64) -> Duration {
    u64::try_from(ms).map_or(YEAR, |ms| Duration::from_millis(ms).min(YEAR))
}
