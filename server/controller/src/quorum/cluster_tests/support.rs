//! The cluster of the tests: nodes, the network between them, and what must hold at the end.

mod chaos;
mod host;
mod time;
mod voters;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
pub(super) use chaos::chaos;
use highwater_config::{BrokerConfig, QuorumVoter, StaticConfig};
use highwater_host::net::Loopback;
use highwater_host::testing::copy_as_backup;
use highwater_host::{Entered, task};
use highwater_network::{
    ListenerConfig, ListenerKind, NetworkConfig, RequestContext, RequestHandler, SocketServer,
};
use highwater_replication::cluster::records::TopicRecord;
use highwater_replication::cluster::{ClusterImage, MetadataRecord};
use highwater_storage::{LogManager, LogManagerSettings};
use highwater_wire::{CloseReason, Dispatched, Reply, ResponseWriter};
use host::{ClusterHost, LATENCY};
use parking_lot::Mutex;
use tempfile::TempDir;
pub(super) use time::SEVERAL_ELECTIONS;
use time::TIMEOUT;
use tokio::runtime::Runtime;
use uuid::Uuid;
pub(super) use voters::Trap;

use super::super::QuorumSettings;
use super::super::message::{Envelope, QUORUM_API_KEY};
use crate::metadata::{
    MetadataReplica, metadata_log_config, metadata_topic_id, metadata_topic_partition,
};
use crate::raft_id::node_id;
use crate::simulated_time::on_clock_of;
use crate::{
    Controller, ControllerError, ControllerHandle, ControllerSettings, Decision, QuorumServer,
};

const CLUSTER_ID: &str = "5L6g3nShT-eMCtK--X86sw";
const NODES: [i32; 3] = [1, 2, 3];
/// With those that may be added.
const ALL_NODES: [i32; 5] = [1, 2, 3, 4, 5];

/// Which way messages do not get through: from, to.
type Cuts = Arc<Mutex<BTreeSet<(i32, i32)>>>;

/// As the negative of a node: its requests, but not its answers.
const fn requests_of(node: i32) -> i32 {
    -node
}

/// The requests that get through go to the controller.
struct Gate {
    node: i32,
    server: Arc<QuorumServer>,
    cuts: Cuts,
    trap: Arc<Mutex<Option<Trap>>>,
    /// How long a byte of a request takes to this node.
    byte_time: Duration,
}

impl RequestHandler for Gate {
    fn handle(self: &Arc<Self>, ctx: &mut RequestContext, mut frame: Bytes) -> Dispatched {
        assert_eq!(frame[..2], QUORUM_API_KEY.to_be_bytes());
        ctx.correlation_id = i32::from_be_bytes(frame[4..8].try_into().expect("four bytes"));
        let body = frame.split_off(10);
        let (gate, ctx) = (Arc::clone(self), ctx.clone());
        Dispatched::Running(Box::pin(async move {
            tokio::time::sleep(LATENCY + gate.byte_time * body.len() as u32).await;
            let envelope: Envelope = postcard::from_bytes(&body).expect("a message");
            let sender = node_id(envelope.sender);
            let is_cut = |from, to| gate.cuts.lock().contains(&(from, to));
            if is_cut(sender, gate.node)
                || is_cut(requests_of(sender), gate.node)
                || gate.is_trapped(&envelope.message)
            {
                return Reply::Close(CloseReason::Idle);
            }
            let answer = gate.server.handle(0, &body).await.expect("it parses");
            if is_cut(gate.node, sender) {
                return Reply::Close(CloseReason::Idle);
            }
            let mut writer = ResponseWriter::new(ctx.correlation_id, 0, answer.len());
            writer.buffer().extend_from_slice(&answer);
            writer.finish().into()
        }))
    }
}

struct Node {
    dir: TempDir,
    port: u16,
    /// Differs from its key for a second machine of another node.
    node_id: i32,
    /// The machine on which its directory was formatted.
    directory: i32,
    /// `controller.quorum.voters`.
    list: Vec<i32>,
    /// What of the metadata log a crash has lost: everything from this offset on.
    lost_from: Option<i64>,
    /// [`Gate::byte_time`].
    byte_time: Duration,
    running: Option<(Controller, SocketServer)>,
}

/// Three controllers, or what is left of them.
pub(super) struct Cluster {
    runtime: Runtime,
    watchdog: time::Watchdog,
    nodes: BTreeMap<i32, Node>,
    cuts: Cuts,
    trap: Arc<Mutex<Option<Trap>>>,
    settings: fn(&mut ControllerSettings),
    _host: Entered,
}

fn listener(port: u16) -> ListenerConfig {
    ListenerConfig {
        name: "CONTROLLER".to_owned(),
        kind: ListenerKind::Controller,
        host: "127.0.0.1".to_owned(),
        port,
        advertised_host: "127.0.0.1".to_owned(),
        advertised_port: 0,
    }
}

/// The record that makes a topic.
pub(super) fn create_topic(name: &str) -> MetadataRecord {
    TopicRecord {
        name: name.to_owned(),
        topic_id: Uuid::new_v4(),
    }
    .into()
}

fn topics(image: &ClusterImage) -> Vec<String> {
    image.topics().map(|topic| topic.name.to_string()).collect()
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("made");
    for entry in std::fs::read_dir(from).expect("listed") {
        let path = entry.expect("an entry").path();
        let to = to.join(path.file_name().expect("a name"));
        if path.is_dir() {
            copy(&path, &to)
        } else {
            // Files may go away meanwhile, as under a crash.
            drop(copy_as_backup(&path, &to))
        }
    }
}

/// The files below a directory.
fn names(dir: &Path) -> BTreeSet<PathBuf> {
    let entries = std::fs::read_dir(dir).expect("listed");
    entries
        .map(|entry| entry.expect("an entry").path())
        .flat_map(|path| {
            if path.is_dir() {
                names(&path)
            } else {
                BTreeSet::from([path])
            }
        })
        .collect()
}

/// A copy of a directory in use as it was at one moment: files may have grown while it was taken, but none came and none
/// went. A snapshot that is missing beside the log that begins where it ends was never on any disk.
fn image_of(dir: &Path) -> TempDir {
    loop {
        let image = tempfile::tempdir().expect("a directory");
        let before = names(dir);
        copy(dir, image.path());
        if names(dir) == before {
            return image;
        }
    }
}

impl Cluster {
    /// Starts all and waits for nothing.
    pub(super) fn start() -> Self {
        Self::start_with(|_| {})
    }

    pub(super) fn start_with(settings: fn(&mut ControllerSettings)) -> Self {
        let mut cluster = Self::stopped(settings);
        for node in NODES {
            cluster.restart(node);
        }
        cluster
    }

    pub(super) fn stopped(settings: fn(&mut ControllerSettings)) -> Self {
        // Side by side, these tests have more than the 256 descriptors that macOS allows by default.
        highwater_host::system::raise_open_file_limit().expect("the limit is raised");
        let host = highwater_host::enter(Arc::new(ClusterHost::new()));
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .expect("a runtime");
        let mut nodes = BTreeMap::new();
        for node in ALL_NODES {
            let dir = tempfile::tempdir().expect("a directory");
            let port = 9000 + node as u16;
            nodes.insert(
                node,
                Node {
                    dir,
                    port,
                    node_id: node,
                    directory: node,
                    list: NODES.to_vec(),
                    lost_from: None,
                    byte_time: Duration::ZERO,
                    running: None,
                },
            );
        }
        Self {
            runtime,
            watchdog: time::Watchdog::start(),
            nodes,
            cuts: Cuts::default(),
            trap: Arc::default(),
            settings,
            _host: host,
        }
    }

    fn settings_of(&self, node: i32) -> ControllerSettings {
        let voters = self.nodes[&node].list.iter().map(|id| self.voter(*id));
        let id = self.nodes[&node].node_id;
        let own = QuorumVoter {
            id,
            ..self.voter(node)
        };
        let shipped = BrokerConfig::from_static(&StaticConfig::default()).expect("the defaults");
        let mut settings = ControllerSettings {
            quorum: QuorumSettings {
                node_id: id,
                voters: voters.collect(),
                directory_id: voters::directory_id(self.nodes[&node].directory),
                bootstrap_servers: vec![("127.0.0.1".to_owned(), self.port(1))],
                snapshot_max_bytes: 1_000,
                max_bytes_between_snapshots: u64::MAX,
                ..shipped.quorum_settings(own)
            },
            min_insync_replicas: Some(1),
        };
        (self.settings)(&mut settings);
        settings
    }

    /// Starts a node that does not run.
    pub(super) fn restart(&mut self, id: i32) {
        self.try_restart(id).expect("the controller starts");
    }

    pub(super) fn try_restart(&mut self, id: i32) -> Result<(), ControllerError> {
        let settings = self.settings_of(id);
        let node = &self.nodes[&id];
        assert!(node.running.is_none(), "node {id} runs");
        let mut logs = None;
        // A message that was on its way when the node was ended holds the directory until it is answered.
        self.wait_until("the directory opens", || {
            let settings = LogManagerSettings {
                log_dirs: vec![node.dir.path().to_owned()],
                ..LogManagerSettings::default()
            };
            logs = LogManager::open(settings).ok();
            logs.is_some()
        });
        let log = logs.expect("waited for").get_or_create(
            &metadata_topic_partition(),
            Some(metadata_topic_id()),
            metadata_log_config(),
            0,
        );
        let log = log.expect("the log opens");
        let node = self.nodes.get_mut(&id).expect("a node");
        if let Some(offset) = node.lost_from.take() {
            log.truncate_to(offset.max(log.log_start_offset()))
                .expect("cut");
        }
        let replica = MetadataReplica::open(log, CLUSTER_ID);
        let replica = replica.expect("the log replays");
        let start = || Controller::start(replica, settings, Vec::new());
        let controller = on_clock_of(self.runtime.handle(), start)?;
        let _guard = self.runtime.enter();
        let listeners = [listener(node.port)];
        let bound = SocketServer::bind(
            Loopback::AsNamed,
            highwater_host::process_memory(),
            &listeners,
            NetworkConfig::default(),
            Arc::default(),
        );
        let mut server = bound.expect("bound");
        server.start(&Arc::new(Gate {
            node: id,
            server: Arc::clone(controller.handle().quorum_server().expect("a controller")),
            cuts: Arc::clone(&self.cuts),
            trap: Arc::clone(&self.trap),
            byte_time: node.byte_time,
        }));
        node.running = Some((controller, server));
        Ok(())
    }

    /// Ends a node as a loss of power would: what it had forced to disk at one moment is what it finds again, and it
    /// answered nothing after that moment.
    pub(super) fn kill(&mut self, id: i32) {
        let cut: Vec<_> = ALL_NODES
            .into_iter()
            .filter(|other| *other != id)
            .flat_map(|other| [(id, other), (other, id)])
            .filter(|way| self.cuts.lock().insert(*way))
            .collect();
        let node = self.nodes.get_mut(&id).expect("a node");
        let (controller, _) = node.running.as_ref().expect("it runs");
        let server_of_quorum = controller.handle().quorum_server().cloned();
        let synced = server_of_quorum.expect("a controller").synced();
        let log = Arc::clone(controller.handle().metadata_log().log());
        node.lost_from = Some(log.recovery_point());
        let image = image_of(node.dir.path());
        self.stop(id);
        let node = &self.nodes[&id];
        let metadata_dir: PathBuf = node.dir.path().join("__cluster_metadata-0");
        std::fs::remove_dir_all(&metadata_dir).expect("removed");
        copy(image.path(), node.dir.path());
        let quorum_log = std::fs::OpenOptions::new()
            .write(true)
            .open(metadata_dir.join("quorum-log"))
            .expect("the quorum's log");
        let len = quorum_log.metadata().expect("its length").len();
        quorum_log.set_len(len.min(synced)).expect("cut");
        self.vouch_for(id);
        self.cuts.lock().retain(|way| !cut.contains(way));
    }

    /// Makes the directory of a node that does not run count as the original, like a snapshot of its whole disk.
    pub(super) fn vouch_for(&self, id: i32) {
        for path in names(self.nodes[&id].dir.path()) {
            if path.to_string_lossy().contains("quorum-place.") {
                std::fs::remove_file(path).expect("removed");
            }
        }
    }

    /// Starts a copy of the directory of `original` at the address of `machine`.
    pub(super) fn start_copy(&mut self, machine: i32, original: i32) {
        let (dir, list) = (self.backup(original), self.nodes[&original].list.clone());
        let node = self.nodes.get_mut(&machine).expect("a node");
        (node.dir, node.list, node.node_id) = (dir, list, original);
        node.directory = original;
        self.restart(machine);
    }

    /// Gives a node that does not run the address of the machine `spare`, which never runs.
    pub(super) fn readdress(&mut self, id: i32, spare: i32) {
        let port = self.port(spare);
        self.nodes.get_mut(&id).expect("a node").port = port;
    }

    /// Makes `machine` a second one with this `node.id`.
    pub(super) fn rename(&mut self, machine: i32, node_id: i32) {
        self.nodes.get_mut(&machine).expect("a node").node_id = node_id;
    }

    /// From its next start on, requests get to this node at this rate.
    pub(super) fn slow_down(&mut self, id: i32, bytes_per_second: u32) {
        self.nodes.get_mut(&id).expect("a node").byte_time =
            Duration::from_secs(1) / bytes_per_second;
    }

    /// Waits until all that run vote with the directories that they have.
    pub(super) fn until_all_vote(&self) {
        self.wait_until("all vote", || {
            let mut running = self.running().into_iter();
            running.all(|id| self.handle(id).quorum().is_committed_voter())
        });
    }

    /// Empties the disk of a node that does not run.
    pub(super) fn wipe(&mut self, id: i32) {
        let node = self.nodes.get_mut(&id).expect("a node");
        assert!(node.running.is_none(), "node {id} runs");
        node.dir = tempfile::tempdir().expect("a directory");
        node.lost_from = None;
    }

    /// The file of a node's quorum log.
    pub(super) fn quorum_log(&self, id: i32) -> PathBuf {
        self.nodes[&id]
            .dir
            .path()
            .join("__cluster_metadata-0/quorum-log")
    }

    /// Stops all nodes cleanly.
    pub(super) fn stop_all(&mut self) {
        for id in self.running() {
            self.stop(id);
        }
    }

    fn stop(&mut self, id: i32) {
        let node = self.nodes.get_mut(&id).expect("a node");
        let (controller, server) = node.running.take().expect("it runs");
        self.block_on(async {
            server.stop(Duration::from_millis(100)).await;
            let quorum = controller.handle().quorum_server().expect("a controller");
            quorum.shut_down_controller().await;
            let stopped = task::spawn_blocking(|| controller.stop());
            let stopped = test_clock::finish("the controller's threads end", stopped).await;
            stopped.expect("no panic");
        });
        // Its tasks are on the cluster's runtime, so they do not end with its threads.
        self.run_for(LATENCY);
    }

    pub(super) fn backup(&self, id: i32) -> TempDir {
        image_of(self.nodes[&id].dir.path())
    }

    pub(super) fn restore(&mut self, id: i32, backup: TempDir) {
        let node = self.nodes.get_mut(&id).expect("a node");
        (node.dir, node.lost_from) = (backup, None);
    }

    /// Copies a backup over the directory of a node that does not run, without emptying that.
    pub(super) fn lay_over(&mut self, id: i32, backup: &TempDir) {
        copy(backup.path(), self.nodes[&id].dir.path());
    }

    /// Truncates the metadata log of a node before its next start.
    pub(super) fn lose_metadata_from(&mut self, id: i32, offset: i64) {
        self.nodes.get_mut(&id).expect("a node").lost_from = Some(offset);
    }

    /// Waits until a node has failed, and returns why.
    pub(super) fn until_failed(&self, id: i32) -> Arc<str> {
        let (controller, _) = self.nodes[&id].running.as_ref().expect("it runs");
        self.block_on(controller.until_failed())
    }

    /// Cuts a node off, both ways.
    pub(super) fn isolate(&self, id: i32) {
        for other in NODES.into_iter().filter(|other| *other != id) {
            self.cuts.lock().extend([(id, other), (other, id)]);
        }
    }

    /// Lets nothing from `from` get to `to`.
    pub(super) fn block_one_way(&self, from: i32, to: i32) {
        self.cuts.lock().insert((from, to));
    }

    /// Lets no request of `from` get to `to`, but its answers.
    pub(super) fn block_requests(&self, from: i32, to: i32) {
        self.cuts.lock().insert((requests_of(from), to));
    }

    /// Everything gets through again.
    pub(super) fn heal(&self) {
        self.cuts.lock().clear();
    }

    /// The nodes that run.
    pub(super) fn running(&self) -> Vec<i32> {
        let running = self.nodes.iter().filter(|(_, node)| node.running.is_some());
        running.map(|(id, _)| *id).collect()
    }

    pub(super) fn port(&self, id: i32) -> u16 {
        self.nodes[&id].port
    }

    pub(super) fn handle(&self, id: i32) -> &ControllerHandle {
        let (controller, _) = self.nodes[&id].running.as_ref().expect("it runs");
        controller.handle()
    }

    fn active(&self) -> Vec<i32> {
        let mut running = self.running();
        running.retain(|id| self.handle(*id).is_active());
        running
    }

    /// The active controller, when there is one.
    pub(super) fn leader(&self) -> i32 {
        let mut found = None;
        self.wait_until("one controller is active", || {
            found = self.active().first().copied();
            found.is_some()
        });
        found.expect("waited for")
    }

    /// The active controller among the others.
    pub(super) fn leader_but(&self, old: i32) -> i32 {
        let mut found = None;
        self.wait_until("another controller is active", || {
            found = self.active().into_iter().find(|id| *id != old);
            found.is_some()
        });
        found.expect("waited for")
    }

    /// Has the active controller make a topic, and returns that node. Asks again as a client would, because a leader
    /// may be about to lose its lease.
    pub(super) fn create(&self, name: &str) -> i32 {
        let mut leader = 0;
        self.wait_until("the topic is created", || {
            leader = self.leader();
            match self.create_at(leader, name) {
                Ok(()) => true,
                Err(ControllerError::NotController { .. }) => false,
                Err(error) => panic!("{name} at node {leader}: {error}"),
            }
        });
        leader
    }

    /// Asks a node once to make a topic.
    pub(super) fn create_at(&self, id: i32, name: &str) -> Result<(), ControllerError> {
        self.block_on(create(self.handle(id), name))
    }

    /// Waits until all that run have these topics and no others, and checks that their logs are the same.
    pub(super) fn until_alike(&self, names: &[&str]) {
        self.wait_until("all have the same topics", || {
            self.running()
                .into_iter()
                .all(|id| topics(&self.handle(id).image()) == names)
        });
        self.check_logs();
    }

    /// Every node has the same records, and each epoch one leader.
    fn check_logs(&self) {
        let nodes = self.running();
        // Only up to this end: an election may append more at any moment.
        let mut end = 0;
        self.wait_until("all logs end alike", || {
            let ends = Vec::from_iter(
                nodes
                    .iter()
                    .map(|id| self.handle(*id).metadata_log().log().log_end_offset()),
            );
            end = ends[0];
            ends.iter().all(|other| *other == end)
        });
        let log = |id| Arc::clone(self.handle(id).metadata_log().log());
        let start = nodes.iter().map(|id| log(*id).log_start_offset());
        let start = start.max().expect("one runs");
        let records = |id| {
            let log = log(id);
            let mut bytes = Vec::new();
            let mut offset = start;
            while offset < end {
                let read = log.read(offset, 1 << 20, end, true).expect("read");
                for batch in highwater_storage::record_batch::Batches::new(&read.records) {
                    let (header, batch) = batch.expect("a batch");
                    if header.base_offset >= start {
                        bytes.extend_from_slice(batch);
                    }
                    offset = header.next_offset();
                }
            }
            bytes
        };
        let first = records(nodes[0]);
        assert!(!first.is_empty() || start >= end);
        for id in &nodes[1..] {
            assert!(
                records(*id) == first,
                "node {id} has other records than the first"
            );
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // A second panic would abort all tests.
        if !std::thread::panicking() {
            self.stop_all();
        }
    }
}

async fn create(handle: &ControllerHandle, name: &str) -> Result<(), ControllerError> {
    let name = name.to_owned();
    let submitted = handle.submit(move |image, _| match image.topic(&name) {
        Some(_) => Decision::unchanged(()),
        None => Decision {
            records: vec![create_topic(&name)],
            response: (),
        },
    });
    submitted.await
}
