//! Starting the consensus on this node: what is on disk, then the thread.

use std::sync::Arc;
use std::time::Duration;

use highwater_host::task;
use highwater_metadata::{MetadataError, MetadataReplica};
use highwater_storage::StorageError;
use openraft::{Config, SnapshotPolicy};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;

use super::admission::until_seated;
use super::announce::announce;
use super::dialer::Dialer;
use super::disk_space::DiskSpace;
use super::election::{Contact, ElectionTimer, Electorate};
use super::leading::lead;
use super::lease::Lease;
use super::log_file::LOG_FILE;
use super::log_store::{Durability, LogStore};
use super::member::is_alone;
use super::network::QuorumNetwork;
use super::origin::{self, Origin};
use super::place::Place;
use super::reachable::Reachable;
use super::reconfigure::{Reconfigurer, Request};
use super::roster::{Roster, own_address};
use super::state_machine::{OnImage, StateMachine};
use super::types::Raft;
use super::watch::Watcher;
use super::{Events, Quorum, QuorumEvent, QuorumServer, QuorumSettings};
use crate::reserve::Reserve;
use crate::{ControllerError, QuorumView};

/// Entries that stay in the quorum's log although a snapshot has them: for controllers that are a little behind.
const ENTRIES_KEPT: u64 = 100;
/// Entries in one message.
const MAX_ENTRIES: u64 = 1000;

/// What the thread of the consensus is made of.
struct Parts {
    config: Arc<Config>,
    state_machine: StateMachine,
    network: QuorumNetwork,
    electorate: Electorate,
    place: Place,
    events: Events,
    /// Gets the consensus once it runs.
    raft: watch::Sender<Option<Raft>>,
    origin: Origin,
}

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
        let mut place = Place::open(&dir, own_address(settings))?;
        let origin = origin::prepare(&store, &replica, settings, &mut place)?;
        let disk_space = DiskSpace::new(store.clone(), replica.log().clone(), reserve.clone());
        disk_space.measure_room();
        let disk_space = Arc::new(disk_space);
        let config = Arc::new(raft_config(settings)?);
        let leader_lease = Duration::from_millis(config.election_timeout_max);
        let voters = origin.membership.get_joint_config().clone();
        let roster = Roster::new(
            origin.seat,
            settings.clone(),
            leader_lease,
            replica.image(),
            Arc::clone(view),
        );
        let roster = Arc::new(roster);
        roster.set_membership(origin.membership.clone());
        let lease = Arc::new(Lease::new(leader_lease, roster.id(), voters));
        let network = QuorumNetwork {
            cluster_id: Arc::clone(replica.image().cluster_id()),
            roster: Arc::clone(&roster),
            view: Arc::clone(view),
            store: store.clone(),
            retry_backoff: settings.retry_backoff.max(Duration::from_millis(1)),
            dialer: Dialer::new(settings),
            reachable: Reachable::default(),
            lease: Arc::clone(&lease),
        };
        let cluster_id = Arc::clone(replica.image().cluster_id());
        let log = Arc::clone(replica.metadata_log());
        let has_data = replica.was_lost() || replica.image().offset() >= 0;
        let on_image: OnImage = {
            let events = events.clone();
            Box::new(move |image, delta| {
                // Nobody listens once the controller has stopped.
                let _ = events.send(QuorumEvent::Image { image, delta });
            })
        };
        let state_machine = StateMachine::open(replica, store.clone(), reserve, on_image)?;
        let knows_a_leader = store.vote().is_some_and(|vote| vote.leader_id().term > 0);
        let stall = Arc::default();
        let electorate = Electorate {
            contact: Arc::new(Contact::new(knows_a_leader)),
            store: store.clone(),
            leader_lease,
            roster: Arc::clone(&roster),
            disk_space: Arc::clone(&disk_space),
            stall: Arc::clone(&stall),
            has_data,
            lease: Arc::clone(&lease),
        };
        let (change_voters, changes) = mpsc::channel(1);
        let (raft, running_raft) = watch::channel(None);
        let server = QuorumServer::new(
            running_raft,
            electorate.clone(),
            cluster_id,
            log,
            events.clone(),
            change_voters,
        );
        let started_alone = origin.is_alone;
        let parts = Parts {
            config,
            state_machine: state_machine.clone(),
            network,
            electorate,
            place,
            events: events.clone(),
            raft,
            origin,
        };

        let runtime = task::build_runtime(&mut tokio::runtime::Builder::new_current_thread())
            .map_err(|error| StorageError::io("make a runtime for", &dir, error))?;
        let handle = runtime.handle().clone();
        let (stop, stopped) = oneshot::channel();
        let thread = task::spawn_thread("quorum", move || {
            runtime.block_on(parts.run(changes, stopped))
        })
        .map_err(|error| StorageError::io("start a thread for", &dir, error))?;
        Ok(Self {
            runtime: handle,
            events,
            disk_space,
            stall,
            lease,
            roster,
            started_alone,
            server: Arc::new(server),
            state_machine,
            stop: Some(stop),
            thread,
        })
    }
}

impl Parts {
    /// The life of the consensus on its thread. It ends also when the sender of `stopped` is gone.
    async fn run(mut self, changes: mpsc::Receiver<Request>, mut stopped: oneshot::Receiver<()>) {
        let Electorate { roster, store, .. } = &self.electorate;
        self.network.prefetch_addresses();
        let admitted = match roster.own() {
            (_, true) => Ok(()),
            _ => tokio::select! {
                biased;
                _ = &mut stopped => return,
                admitted = until_seated(&self.electorate, &self.network, &mut self.place, &self.origin) => admitted,
            },
        };
        let started = match admitted {
            Ok(()) => self.start_raft().await,
            Err(error) => Err(error.to_string()),
        };
        let raft = match started {
            Ok(raft) => raft,
            // Nobody listens once the controller has stopped.
            Err(reason) => return drop(self.events.send(QuorumEvent::Failed(reason))),
        };
        self.place.advance(0);
        let watcher = Watcher {
            raft: raft.clone(),
            state_machine: self.state_machine.clone(),
            lease: Arc::clone(&self.electorate.lease),
            roster: Arc::clone(roster),
            metadata_dir: self.network.view.metadata_log().dir().to_owned(),
            events: self.events.clone(),
            max_bytes_between_snapshots: roster.settings.max_bytes_between_snapshots,
            place: self.place,
            floor: self.electorate.floor(),
            is_new_seat: self.origin.seat.is_none(),
        };
        let (electorate, network) = (&self.electorate, &self.network);
        let disk_space = Arc::clone(&electorate.disk_space);
        let mut tasks = JoinSet::new();
        tasks.spawn(watcher.run());
        tasks.spawn(Reconfigurer::new(raft.clone(), network.clone(), disk_space).run(changes));
        tasks.spawn(lead(raft.clone(), electorate.clone()));
        tasks.spawn(find_leaders(
            raft.clone(),
            electorate.clone(),
            network.clone(),
        ));
        let _ = stopped.await;
        tasks.abort_all();
        if let Err(error) = raft.shutdown().await {
            tracing::error!(%error, "the consensus did not end in order");
        }
        let closed = self.state_machine.close().and_then(|()| store.sync());
        if let Err(error) = closed {
            tracing::error!(%error, "the quorum's log cannot be closed, the next start reads more of it");
        }
    }

    async fn start_raft(&self) -> Result<Raft, String> {
        let Electorate {
            roster,
            store,
            lease,
            ..
        } = &self.electorate;
        let id = roster.id();
        store.resign(id);
        lease.set_voters(id, roster.membership().get_joint_config().clone());
        let made = Raft::new(
            id,
            Arc::clone(&self.config),
            self.network.clone(),
            store.clone(),
            self.state_machine.clone(),
        );
        let raft = made.await.map_err(|error| error.to_string())?;
        self.raft.send_replace(Some(raft.clone()));
        Ok(raft)
    }
}

/// Looks for a leader, or stands for election, whenever there is none.
async fn find_leaders(raft: Raft, electorate: Electorate, network: QuorumNetwork) {
    if electorate.is_alone() {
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
    let timer = ElectionTimer {
        raft: raft.clone(),
        election_timeout: electorate.leader_lease,
        electorate: electorate.clone(),
        network: network.clone(),
    };
    tokio::join!(timer.run(), announce(raft, electorate, network));
}

/// openraft's settings. A follower votes for nobody else until it has not heard from the leader for the longest election
/// timeout; see [`ElectionTimer`] for when it asks for votes itself.
fn raft_config(settings: &QuorumSettings) -> Result<Config, MetadataError> {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let longest = millis(settings.election_timeout)
        .min(millis(settings.fetch_timeout) / 2)
        .max(20);
    // openraft has it shorter than both election timeouts.
    let message_timeout = millis(settings.request_timeout).clamp(1, longest - 2);
    let config = Config {
        cluster_name: "controllers".to_owned(),
        election_timeout_max: longest,
        // The limit for a vote to be answered.
        election_timeout_min: message_timeout + 1,
        // The limit for other messages: heartbeats are sent by us.
        heartbeat_interval: message_timeout,
        install_snapshot_timeout: millis(settings.fetch_timeout).max(1000) * 5,
        max_payload_entries: MAX_ENTRIES,
        // Snapshots are taken by the size of the log, not by the number of entries.
        snapshot_policy: SnapshotPolicy::Never,
        replication_lag_threshold: u64::MAX,
        max_in_snapshot_log_to_keep: ENTRIES_KEPT,
        snapshot_max_chunk_size: settings.snapshot_max_bytes.max(1),
        // The election timer asks for elections, and signs of life have a timer of their own.
        enable_elect: false,
        enable_heartbeat: false,
        enable_tick: false,
        ..Config::default()
    };
    config
        .validate()
        .map_err(|error| MetadataError::corrupt("controller.quorum.*", error.to_string()))
}
