//! Brokers with real logs, fetchers and repairs, which start and stop in the steps of a node.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use highwater_host::clock::now_ms;
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::runtime::partition::{AppendOptions, Partition};
use highwater_replication::runtime::replica_manager::{LogDefaults, Peers, ReplicaManager};
use highwater_replication::state::commit::Acks;
use highwater_storage::record_batch::BatchHeader;
use highwater_storage::{
    AppendOrigin, BrokerEpoch, BrokerId, LogManager, LogManagerSettings, StorageError,
};
use parking_lot::{Mutex, MutexGuard};
use tokio::runtime::Handle;

use crate::controller::{Controller, TOPIC, directory_id};
use crate::files::{Files, scratch};
use crate::machine::Machine;
use crate::network::{Connections, Network};

pub(crate) const B1: BrokerId = BrokerId(1);
pub(crate) const B2: BrokerId = BrokerId(2);
pub(crate) const B3: BrokerId = BrokerId(3);

/// For how long brokers may work on something, by their clock.
const PATIENCE: Duration = Duration::from_secs(60);

/// Afterwards nothing runs beside the caller until it waits again. A paused clock moves only when no other thread works.
pub(crate) async fn finish_blocking_work() {
    tokio::time::sleep(Duration::from_millis(1)).await;
}

pub(crate) struct Cluster {
    pub(crate) machine: Arc<Machine>,
    pub(crate) ids: Vec<BrokerId>,
    controller: Arc<Mutex<Controller>>,
    network: Arc<Network>,
    brokers: BTreeMap<BrokerId, Arc<ReplicaManager>>,
    scratch: tempfile::TempDir,
}

impl Cluster {
    /// A cluster whose brokers have no files yet, and do not run. The first leads, in `leader_epoch`.
    pub(crate) fn new(machine: Arc<Machine>, ids: &[BrokerId], leader_epoch: i32) -> Self {
        Self {
            machine,
            ids: ids.to_vec(),
            controller: Arc::new(Mutex::new(Controller::new(ids, leader_epoch))),
            network: Arc::default(),
            brokers: BTreeMap::new(),
            scratch: scratch(),
        }
    }

    pub(crate) fn controller(&self) -> MutexGuard<'_, Controller> {
        self.controller.lock()
    }

    pub(crate) fn leader(&self) -> Option<BrokerId> {
        self.controller().partition().leader
    }

    pub(crate) fn dir(&self, id: BrokerId) -> PathBuf {
        self.scratch.path().join(format!("broker-{id}"))
    }

    pub(crate) fn logs(&self, id: BrokerId) -> &LogManager {
        self.brokers[&id].logs()
    }

    pub(crate) fn replica(&self, id: BrokerId) -> Result<Arc<Partition>, PartitionError> {
        let broker = self.brokers.get(&id).ok_or(PartitionError::NotHosted)?;
        broker.partition(TOPIC, 0)
    }

    /// Gives a broker its first `files`.
    pub(crate) fn install(&self, id: BrokerId, files: &Files) {
        files.write(&self.dir(id));
    }

    /// Starts a broker in the role that the metadata gives it, as if it had never stopped.
    pub(crate) fn resume(&mut self, id: BrokerId) -> Result<(), StorageError> {
        let logs = self.open(id)?;
        self.host(id, logs);
        Ok(())
    }

    /// Starts a new run of a broker.
    pub(crate) fn start(&mut self, id: BrokerId) -> Result<(), StorageError> {
        tracing::info!(%id, "a broker starts");
        let logs = self.open(id)?;
        logs.verify_clean_shutdown();
        let dir = logs.log_dirs().remove(0);
        let is_clean = dir.was_clean && logs.missing_logs().is_empty();
        let stopped = Some(dir.previous_broker_epoch).filter(|epoch| is_clean && *epoch >= 0);
        self.controller().register(id, stopped.map(BrokerEpoch));
        self.host(id, logs);
        self.controller().unfence(id);
        Ok(())
    }

    fn open(&self, id: BrokerId) -> Result<LogManager, StorageError> {
        LogManager::open(LogManagerSettings {
            log_dirs: vec![self.dir(id)],
            recovery_threads_per_dir: 1,
            cleaner_dedupe_buffer_bytes: 64 << 10,
            ..LogManagerSettings::default()
        })
    }

    fn host(&mut self, id: BrokerId, logs: LogManager) {
        let defaults = [
            ("min.insync.replicas", "2"),
            ("index.interval.bytes", "1500"),
        ];
        let defaults = LogDefaults::from(defaults.map(|(key, value)| (key, value.to_owned())));
        let broker = Arc::new(ReplicaManager::new(id, Arc::new(logs), defaults));
        broker.set_directory_ids([(self.dir(id), directory_id(id))].into());
        let mut controller = self.controller.lock();
        broker.load(&controller.image, &controller.image, now_ms());
        broker.context().set_broker_epoch(controller.epoch_of(id));
        let connections = Arc::new(Connections {
            from: id,
            network: Arc::clone(&self.network),
            controller: Arc::downgrade(&self.controller),
        });
        let peers = Peers {
            endpoints: connections.clone(),
            controller: connections,
        };
        broker.start(peers, &Handle::current());
        controller.running.push(Arc::clone(&broker));
        (self.network.brokers.lock()).insert(id, Arc::downgrade(&broker));
        self.brokers.insert(id, broker);
    }

    /// Stops a broker as cleanly as its logs allow.
    pub(crate) async fn stop(&mut self, id: BrokerId) {
        let broker = self.brokers.remove(&id).expect("running");
        self.network.brokers.lock().remove(&id);
        (self.controller().running).retain(|it| !Arc::ptr_eq(it, &broker));
        broker.wake_all();
        broker.stop().await;
        finish_blocking_work().await;
        if let Err(error) = broker.logs().close(self.controller().epoch_of(id).0) {
            tracing::warn!(%id, %error, "the next start has to recover the log");
        }
        // The parked fetches of other brokers may still hold the log, and with it the lock on the old file.
        std::fs::remove_file(self.dir(id).join(".lock")).expect("removed");
    }

    /// Cuts these brokers off from all others, and connects the rest.
    pub(crate) fn isolate(&self, ids: &[BrokerId]) {
        *self.network.isolated.lock() = ids.iter().copied().collect();
    }

    /// Appends a batch on the leader, and returns its base offset.
    pub(crate) fn append(&self, batch: &Bytes, acks: Acks) -> Result<i64, PartitionError> {
        let mut options = AppendOptions::new(acks);
        if BatchHeader::parse(batch).expect("a batch").is_control() {
            options.origin = AppendOrigin::Coordinator;
        }
        let leader = self.replica(self.leader().ok_or(PartitionError::NotHosted)?)?;
        let appended = leader.append_as_leader(batch, options, now_ms())?;
        Ok(appended.info.base_offset)
    }

    /// Lets the brokers work for `time`, and then send their heartbeats.
    pub(crate) async fn work_for(&self, time: Duration) {
        tokio::time::sleep(time).await;
        self.machine.pass(time);
        self.controller().take_heartbeats();
    }

    /// Runs the periodic sweep of a broker, which also rebuilds indexes.
    pub(crate) fn sweep(&self, id: BrokerId) {
        self.logs(id).run_flush(0, now_ms());
    }

    /// Lets the brokers work until `is_done`. Returns whether they have got there.
    pub(crate) async fn work_until(&self, is_done: impl Fn() -> bool) -> bool {
        let (mut pause, mut passed) = (Duration::from_millis(4), Duration::ZERO);
        while !is_done() {
            if passed > PATIENCE {
                return false;
            }
            self.work_for(pause).await;
            passed += pause;
            pause = (2 * pause).min(Duration::from_secs(4));
            if passed > Duration::from_secs(4) {
                self.brokers.keys().for_each(|id| self.sweep(*id));
            }
        }
        true
    }

    /// Whether all replicas are in sync, and know that their whole logs are committed.
    pub(crate) fn is_in_sync(&self) -> bool {
        let ends = |id| {
            let replica = self.replica(id).ok()?;
            let log = replica.log();
            (log.high_watermark() == log.log_end_offset()).then(|| log.log_end_offset())
        };
        let end = self.leader().and_then(ends);
        let isr = self.controller().partition().isr.len();
        end.is_some() && isr == self.ids.len() && self.ids.iter().all(|id| ends(*id) == end)
    }

    /// The leader, the ISR and the state of each replica, for the report of a failure.
    pub(crate) fn describe(&self) -> String {
        let isr = self.controller().partition().isr.clone();
        let mut text = format!("leader {:?}, ISR {isr:?}", self.leader());
        for &id in &self.ids {
            text += &match self.replica(id) {
                Ok(replica) => {
                    let log = replica.log();
                    let (committed, end) = (log.high_watermark(), log.log_end_offset());
                    let damage = log.damage().into_iter();
                    let damage =
                        Vec::from_iter(damage.map(|it| (replica.copies_of(&it), it.offsets)));
                    format!("; {id}: {committed} of {end} committed, damage {damage:?}")
                }
                Err(error) => format!("; {id}: {error}"),
            };
        }
        text
    }
}
