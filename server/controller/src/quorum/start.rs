//! Starting the consensus on this node: what is on disk, then the thread.

use std::sync::Arc;
use std::time::Duration;

use highwater_client::resolver::prefetch;
use highwater_host::{clock, task};
use highwater_metadata::MetadataReplica;
use highwater_storage::StorageError;
use openraft::{Config, SnapshotPolicy};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;

use super::admission::{announce, until_seated};
use super::dialer::Dialer;
use super::disk_space::DiskSpace;
use super::election::stand_for_elections;
use super::leading::lead;
use super::lease::Lease;
use super::log_file::LOG_FILE;
use super::log_store::{Durability, LogStore};
use super::member::is_alone;
use super::node::Node;
use super::origin;
use super::place::Place;
use super::reachable::Reachable;
use super::reconfigure::{Reconfigurer, Request};
use super::roster::Roster;
use super::state_machine::StateMachine;
use super::types::Raft;
use super::watch::watch_consensus;
use super::{Events, Quorum, QuorumEvent, QuorumServer, QuorumSettings};
use crate::network_threads::NetworkThreads;
use crate::reserve::Reserve;
use crate::{ControllerError, QuorumView};

/// Entries that stay in the quorum's log although a snapshot has them: for controllers that are a little behind.
const ENTRIES_KEPT: u64 = 100;
/// Entries in one message.
const MAX_ENTRIES: u64 = 1000;

impl Quorum {
    /// Takes up the consensus where this node left it, or begins it. Blocks on the disk.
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
        let mut place = Place::open(&dir)?;
        let (membership, seat) = origin::prepare(&store, &replica, settings, &mut place)?;
        let lease = Duration::from_millis(raft_config(settings).election_timeout_max);
        let image = replica.image();
        let roster = Roster::new(seat, settings.clone(), lease, image, Arc::clone(view));
        roster.set_membership(membership);
        // If there was a leader before this start, there may be one now.
        let knows_a_leader = store.vote().is_some_and(|vote| vote.leader_id().term > 0);
        let node = Arc::new(Node {
            cluster_id: Arc::clone(image.cluster_id()),
            is_new_seat: seat.is_none(),
            has_data: replica.was_lost() || image.offset() >= 0,
            store: store.clone(),
            disk_space: DiskSpace::new(store.clone(), replica.log().clone(), reserve.clone()),
            lease: Lease::new(lease),
            roster,
            last_contact: Mutex::new(knows_a_leader.then(clock::now)),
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
            .map_err(|error| StorageError::io("make a runtime for", &dir, error))?;
        let handle = runtime.handle().clone();
        let (stop, stopped) = oneshot::channel();
        let (machine, threads) = (state_machine.clone(), NetworkThreads::current());
        let consensus = run(node, machine, threads, place, running, changes, stopped);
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

/// The life of the consensus on its thread, until the sender of `stopped` is gone. `running` gets openraft's handle once
/// this node has a seat.
async fn run(
    node: Arc<Node>,
    machine: StateMachine,
    threads: NetworkThreads,
    mut place: Place,
    running: watch::Sender<Option<Raft>>,
    changes: mpsc::Receiver<Request>,
    mut stopped: oneshot::Receiver<()>,
) {
    let Node { roster, store, .. } = &*node;
    // Now, so that an election does not wait for a name server.
    for (host, _) in roster.others().iter().filter_map(|id| roster.address(*id)) {
        prefetch(&host);
    }
    if node.is_new_seat {
        let admitted = tokio::select! {
            biased;
            _ = &mut stopped => return,
            admitted = until_seated(&node, &mut place) => admitted,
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
    place.advance(0);
    let mut tasks = JoinSet::new();
    let watcher = watch_consensus(raft.clone(), node.clone(), machine.clone(), place);
    tasks.spawn(watcher);
    tasks.spawn(Reconfigurer::new(raft.clone(), node.clone()).run(changes));
    tasks.spawn(lead(raft.clone(), node.clone(), threads));
    tasks.spawn(find_leaders(raft.clone(), node.clone()));
    let _ = stopped.await;
    tasks.abort_all();
    if let Err(error) = raft.shutdown().await {
        tracing::error!(%error, "the consensus did not end in order");
    }
    if let Err(error) = machine.close().and_then(|()| store.sync()) {
        tracing::error!(%error, "the quorum's log cannot be closed, the next start reads more of it");
    }
}

/// Looks for a leader, or stands for election, whenever there is none.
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

/// openraft's settings. They are not validated, since openraft holds its time limits against timers that are off here.
fn raft_config(settings: &QuorumSettings) -> Config {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let lease = millis(settings.election_timeout.min(settings.fetch_timeout / 2)).max(20);
    Config {
        cluster_name: "controllers".to_owned(),
        // For so long after it has heard from the leader, a follower votes for nobody else.
        election_timeout_max: lease,
        // The limit for a vote to be answered. openraft panics unless it is below the maximum.
        election_timeout_min: millis(settings.request_timeout).clamp(1, lease - 1),
        // The limits for entries and snapshots, which `transfer` sets instead.
        heartbeat_interval: u32::MAX.into(),
        install_snapshot_timeout: u32::MAX.into(),
        max_payload_entries: MAX_ENTRIES,
        // Snapshots are taken by the size of the log, not by the number of entries.
        snapshot_policy: SnapshotPolicy::Never,
        replication_lag_threshold: u64::MAX,
        max_in_snapshot_log_to_keep: ENTRIES_KEPT,
        snapshot_max_chunk_size: settings.snapshot_max_bytes.max(1),
        // Elections and heartbeats have timers of our own.
        enable_elect: false,
        enable_heartbeat: false,
        enable_tick: false,
        ..Config::default()
    }
}
