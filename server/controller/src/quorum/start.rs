//! Starts the quorum on this node: opens what is on disk, then runs Raft and its helper tasks on a thread.

use std::sync::Arc;
use std::time::Duration;

use highwater_config::settings::QuorumSettings;
use highwater_host::{clock, task};
use highwater_storage::StorageError;
use highwater_wire::client::resolver::prefetch;
use openraft::{Config, SnapshotPolicy};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;

use super::admission::{announce, until_admitted};
use super::copy_detector::CopyDetector;
use super::dialer::Dialer;
use super::disk_space::DiskSpace;
use super::disk_speed::probe_disk;
use super::election::stand_for_elections;
use super::event::{Events, QuorumEvent};
use super::heartbeats::send_bare_heartbeats;
use super::leading::lead;
use super::lease::Lease;
use super::log_file::LOG_FILE;
use super::log_store::{Durability, LogStore};
use super::member::is_alone;
use super::node::Node;
use super::origin;
use super::raft_runtime::NO_LIMIT_MS;
use super::reach::{Reach, call_leaders};
use super::reachable::Reachable;
use super::reconfigure::{Reconfigurer, Request};
use super::roster::Roster;
use super::rpc::QuorumServer;
use super::running::Quorum;
use super::state_machine::StateMachine;
use super::types::Raft;
use super::watch::watch_consensus;
use crate::error::ControllerError;
use crate::metadata::MetadataReplica;
use crate::network_threads::NetworkThreads;
use crate::quorum_view::QuorumView;
use crate::reserve::Reserve;

/// How many entries stay in the quorum log behind a snapshot, so that a follower that lags a little needs no snapshot.
const ENTRIES_KEPT: u64 = 100;
/// The most entries in one AppendEntries request.
const MAX_ENTRIES: u64 = 1000;

impl Quorum {
    /// Opens or creates the quorum log beside `replica` and starts the quorum's thread, which reports to `events`.
    /// Blocks on the disk.
    ///
    /// # Errors
    /// When what is on disk cannot be read, or does not fit the settings.
    pub(crate) fn start(
        replica: MetadataReplica,
        view: &Arc<QuorumView>,
        settings: &QuorumSettings,
        events: Events,
    ) -> Result<Self, ControllerError> {
        let dir = replica.dir().to_owned();
        let reserve = Arc::new(Mutex::new(Reserve::new(&dir)));
        let store = reserve.lock().write_when_full(|| {
            let store = LogStore::open(&dir.join(LOG_FILE), Durability::WithRequests)?;
            store.reserve(0)?;
            Ok(store)
        })?;
        store.fall_back_on(Arc::clone(&reserve));
        let mut copy_detector = CopyDetector::open(&dir)?;
        let awaits_bootstrap_server = origin::awaits_bootstrap_server(&store, &replica, settings)?;
        let (membership, admitted_id) =
            origin::prepare(&store, &replica, settings, &mut copy_detector)?;
        let lease = Duration::from_millis(raft_config(settings).election_timeout_max);
        let image = replica.image();
        let roster = Roster::new(
            admitted_id,
            settings.clone(),
            lease,
            image,
            Arc::clone(view),
        );
        roster.set_membership(membership);
        // A cluster that had a leader before may have one now: wait a lease for it before calling an election.
        let knows_a_leader = store.vote().is_some_and(|vote| vote.leader_id().term > 0);
        let node = Arc::new(Node {
            cluster_id: Arc::clone(image.cluster_id()),
            needed_admission: admitted_id.is_none(),
            awaits_bootstrap_server,
            has_data: replica.was_lost() || image.offset() >= 0,
            store: store.clone(),
            disk_space: DiskSpace::new(store.clone(), replica.log().clone(), reserve.clone()),
            sync_times: Mutex::default(),
            lease: Lease::new(lease),
            reach: Reach::default(),
            roster,
            last_contact: Mutex::new(knows_a_leader.then(clock::now)),
            loyalty: Mutex::default(),
            stood_at: Mutex::default(),
            dialer: Dialer::new(settings),
            reachable: Reachable::default(),
            view: Arc::clone(view),
            events,
        });
        node.disk_space.measure_room();
        let state_machine = StateMachine::open(replica, store, reserve, node.events.clone())?;
        let (change_voters, changes) = mpsc::channel(1);
        let (running, raft) = watch::channel(None);
        let server = Arc::new(QuorumServer::new(raft, Arc::clone(&node), change_voters));
        let started_alone = node.is_alone();

        let runtime = task::build_runtime(&mut tokio::runtime::Builder::new_current_thread())
            .map_err(|error| StorageError::io("create a runtime for", &dir, error))?;
        #[cfg(test)]
        let runtime = crate::simulated_time::ThreadRuntime::instead_of(runtime);
        let handle = runtime.handle().clone();
        let (stop, stopped) = oneshot::channel();
        let (machine, threads) = (state_machine.clone(), NetworkThreads::current());
        let consensus = run(
            node,
            machine,
            threads,
            copy_detector,
            running,
            changes,
            stopped,
        );
        let thread = task::spawn_thread("quorum", move || runtime.block_on(consensus))
            .map_err(|error| StorageError::io("start a thread for", &dir, error))?;
        Ok(Self {
            runtime: handle,
            started_alone,
            server,
            state_machine,
            stop: Some(stop),
            thread,
        })
    }
}

/// The body of the quorum's thread: waits until this node is admitted, starts openraft and the helper tasks, and shuts
/// them down when the sender of `stopped` is dropped. `running` receives openraft's handle once it runs.
async fn run(
    node: Arc<Node>,
    machine: StateMachine,
    threads: NetworkThreads,
    mut copy_detector: CopyDetector,
    running: watch::Sender<Option<Raft>>,
    changes: mpsc::Receiver<Request>,
    mut stopped: oneshot::Receiver<()>,
) {
    let Node { roster, store, .. } = &*node;
    // Resolve the peers' names now, so that an election does not wait for a name server.
    for (host, _) in roster.others().iter().filter_map(|id| roster.address(*id)) {
        prefetch(&host);
    }
    let mut tasks = JoinSet::new();
    let keeper = Arc::clone(&node);
    tasks.spawn(task::boxed(async move {
        keeper.disk_space.keep_reserve().await
    }));
    if node.needed_admission {
        let admitted = tokio::select! {
            biased;
            _ = &mut stopped => return,
            admitted = until_admitted(&node, &mut copy_detector) => admitted,
        };
        if let Err(error) = admitted {
            return node.report(QuorumEvent::Failed(error.to_string()));
        }
    }
    let (id, config) = (roster.id(), Arc::new(raft_config(&roster.settings)));
    store.resign(id);
    let raft = match Raft::new(id, config, node.clone(), store.clone(), machine.clone()).await {
        Ok(raft) => raft,
        Err(error) => return node.report(QuorumEvent::Failed(error.to_string())),
    };
    running.send_replace(Some(raft.clone()));
    copy_detector.advance(0);
    let quorum_thread = Handle::current();
    let network = threads.runtime().unwrap_or(&quorum_thread).clone();
    let probes = probe_disk(raft.clone(), node.clone(), quorum_thread);
    tasks.spawn_on(task::boxed(probes), &network);
    let heartbeats = send_bare_heartbeats(raft.clone(), node.clone());
    tasks.spawn_on(task::boxed(heartbeats), &network);
    tasks.spawn_on(task::boxed(call_leaders(node.clone())), &network);
    let watcher = watch_consensus(raft.clone(), node.clone(), machine.clone(), copy_detector);
    tasks.spawn(task::boxed(watcher));
    tasks.spawn(task::boxed(
        Reconfigurer::new(raft.clone(), node.clone()).run(changes),
    ));
    tasks.spawn(task::boxed(lead(raft.clone(), node.clone(), threads)));
    tasks.spawn(task::boxed(find_leaders(raft.clone(), node.clone())));
    let _ = stopped.await;
    tasks.abort_all();
    if let Err(error) = raft.shutdown().await {
        tracing::error!(%error, "Raft did not shut down cleanly");
    }
    if let Err(error) = machine.close().and_then(|()| store.sync()) {
        tracing::error!(%error, "cannot close the quorum log cleanly; the next startup will read more of it");
    }
}

/// Gets the quorum a leader whenever it has none. A sole controller elects itself at once. With peers, this runs the
/// election timer and pings them until Raft shuts down.
async fn find_leaders(raft: Raft, node: Arc<Node>) {
    if node.is_alone() {
        if let Err(error) = raft.trigger().elect().await {
            tracing::error!(%error, "the only controller cannot elect itself");
        }
        let mut metrics = raft.server_metrics();
        let has_company = metrics.wait_for(|now| {
            let stored = &now.membership_config;
            stored.log_id().is_some() && !is_alone(stored.membership(), now.id)
        });
        if has_company.await.is_err() {
            return;
        }
    }
    let elections = stand_for_elections(raft.clone(), node.clone());
    tokio::join!(elections, announce(raft, node));
}

/// openraft's settings. They skip openraft's validation, which compares the time limits with timers that are off here.
fn raft_config(settings: &QuorumSettings) -> Config {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let lease = millis(settings.election_timeout.min(settings.fetch_timeout / 2)).max(20);
    Config {
        cluster_name: "controllers".to_owned(),
        // The lease: for this long after it has heard from the leader, a follower votes for nobody else.
        election_timeout_max: lease,
        // openraft uses these as the timeouts for votes, entries and snapshots. `transfer` sets its own instead.
        election_timeout_min: NO_LIMIT_MS,
        heartbeat_interval: u32::MAX.into(),
        install_snapshot_timeout: u32::MAX.into(),
        max_payload_entries: MAX_ENTRIES,
        // `watch` triggers the snapshots, mostly by the size of the log.
        snapshot_policy: SnapshotPolicy::Never,
        replication_lag_threshold: u64::MAX,
        max_in_snapshot_log_to_keep: ENTRIES_KEPT,
        snapshot_max_chunk_size: settings.snapshot_max_bytes.max(1),
        // `election` and `leading` have the timers for elections and heartbeats.
        enable_elect: false,
        enable_heartbeat: false,
        enable_tick: false,
        ..Config::default()
    }
}
