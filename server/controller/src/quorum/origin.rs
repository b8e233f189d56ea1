//! Checks the quorum log at a start, and initialises a new one with the voters that the settings suggest.
//!
//! That initial membership, entry 0, is each node's own guess. It matters only in the first election of a new cluster:
//! a node that joins an existing cluster does so under a new Raft id, which entry 0 does not name.

use std::path::Path;

use highwater_config::settings::QuorumSettings;
use highwater_storage::LeaderEpoch;
use openraft::entry::RaftEntry;

use super::bootstrap_server::{foreign_bootstrap_server, remote_bootstrap_server};
use super::copy_detector::CopyDetector;
use super::identity::has_only_initial_entry;
use super::log_file::LOG_FILE;
use super::log_store::LogStore;
use super::lost_records::{refuse_damaged_log, refuse_missing_records};
use super::member::{Details, Ids, Membership, is_alone, is_dynamic, restore};
use super::rebuild::{adopt_rebuilt, is_rebuilt};
use super::roster::listed;
use super::snapshot_meta::SnapshotMetaFile;
use super::types::{Entry, LogId, vote_for_nobody};
use crate::error::ControllerError;
use crate::initial_controllers::InitialControllers;
use crate::metadata::{MetadataError, MetadataReplica, RECOVERY_HINT};
use crate::quorum_state;
use crate::raft_id::{node_id, node_ids, raft_id};

/// Makes `store` ready for Raft: initialises a new log, detects a copied one, reconciles the log with the snapshot, and
/// turns on syncing of every write unless this controller runs alone.
///
/// Returns the newest membership, and this node's Raft id if the log is admitted. Fails if the data contradicts the
/// settings. Blocks on the disk.
pub(super) fn prepare(
    store: &LogStore,
    replica: &MetadataReplica,
    settings: &QuorumSettings,
    copy_detector: &mut CopyDetector,
) -> Result<(Membership, Option<u64>), ControllerError> {
    let initial = InitialControllers::read(data_dir(replica.dir()))?;
    let is_new = store.last_log_id().is_none();
    let first = first_membership(settings, initial, replica.was_lost());
    // Until a node has voted or received anything, changed settings may still replace its entry 0.
    let is_unused = has_only_initial_entry(store.last_log_id())
        && store
            .vote()
            .is_none_or(|vote| vote.leader_id.voted_for.is_none())
        && store
            .identity()
            .is_none_or(|identity| identity == Default::default())
        && replica.image().offset() < 0;
    if is_new || (is_unused && newest_membership(store, None)? != first) {
        begin(store, replica, settings, &first)?;
    }
    let snapshot = SnapshotMetaFile::read(replica.dir())?;
    if let Some(meta) = &snapshot {
        meta.add_checksum(replica.dir());
    }
    let mut membership = newest_membership(store, snapshot.as_ref())?;
    let stored_id = || {
        store
            .identity()
            .map(|identity| identity.id(settings.node_id))
    };
    let last = store.last_log_id();
    let in_snapshot = snapshot.as_ref().and_then(|meta| meta.last_log_id);
    let mut is_copy = copy_detector.is_copy(last.max(in_snapshot).map_or(0, |last| last.index))?;
    // A copy of the only voter is trusted if it has no controller listener. With a listener it must wait: a leader that
    // joined after the copy was taken may call.
    if is_copy && settings.own.port == 0 && membership.voter_ids().eq(stored_id()) {
        copy_detector.adopt()?;
        is_copy = false;
    }
    let admitted_id = || stored_id().filter(|_| !is_copy);
    let is_alone = admitted_id().is_some_and(|id| runs_alone(&membership, id, settings, store));
    if !is_alone {
        store.sync_always()?;
    }
    store.recover(in_snapshot, Entry::new_membership(LogId::default(), first))?;
    // Raft would count such entries as present on this node, in elections too.
    assert!(
        is_alone || store.purged() <= in_snapshot.max(store.applied().last_applied),
        "entries of the quorum's log were purged that no snapshot has"
    );
    if is_alone {
        refuse_missing_records(store, replica, snapshot.as_ref())?;
    }
    if store.last_log_id() != last {
        membership = newest_membership(store, snapshot.as_ref())?;
    }
    check_settings(&membership, settings)?;
    Ok((membership, admitted_id()))
}

/// Whether this node must not found a cluster unless it answers at its bootstrap server itself:
/// nothing has declared the cluster new, and that server seems to be another machine. Blocks.
///
/// Fails if such a node has no controller listener, without which it cannot join either.
pub(super) fn awaits_bootstrap_server(
    store: &LogStore,
    replica: &MetadataReplica,
    settings: &QuorumSettings,
) -> Result<bool, ControllerError> {
    let is_used = !has_only_initial_entry(store.last_log_id()) || replica.image().offset() >= 0;
    if is_used || InitialControllers::read(data_dir(replica.dir()))?.is_some() {
        return Ok(false);
    }
    match remote_bootstrap_server(settings) {
        Some((host, port)) if settings.own.port == 0 => {
            Err(ControllerError::Incompatible(format!(
                "controller.quorum.bootstrap.servers names another machine, {host}:{port}. To join its cluster, add a \
             controller listener to the listeners setting. For a cluster of one node, remove that setting"
            )))
        }
        remote => Ok(remote.is_some()),
    }
}

/// Whether this node has no controller listener, or its settings name no other controller.
pub(super) fn has_nobody_to_ask(settings: &QuorumSettings) -> bool {
    settings.own.port == 0
        || (settings.is_quorum_of_one() && foreign_bootstrap_server(settings).is_none())
}

/// Whether `id` may elect itself without asking anyone: it is the only member, the voter list names no second node, and
/// its log reaches its `min_log_id`, the last entry that it may have acknowledged before it lost its log.
pub(super) fn runs_alone(
    membership: &Membership,
    id: u64,
    settings: &QuorumSettings,
    store: &LogStore,
) -> bool {
    is_alone(membership, id)
        && settings.voters.len() <= 1
        && store.last_log_id() >= store.identity().and_then(|identity| identity.min_log_id)
}

/// Overwrites the stored initial controllers with "none", once the quorum has other voters. If this node loses its
/// metadata later, it then joins the cluster again instead of founding a new one.
pub(super) fn mark_joined(metadata_dir: &Path) -> Result<(), MetadataError> {
    let dir = data_dir(metadata_dir);
    match InitialControllers::read(dir)? {
        Some(InitialControllers::None) => Ok(()),
        _ => InitialControllers::None.write(dir),
    }
}

/// The directory that holds `meta.properties` and the folder of the metadata log.
fn data_dir(metadata_dir: &Path) -> &Path {
    metadata_dir.parent().unwrap_or(metadata_dir)
}

/// The membership for entry 0: the voter list, or else what `storage format` stored, or else this node alone if the
/// settings name no other. It is empty for a node that must join an existing cluster.
fn first_membership(
    settings: &QuorumSettings,
    initial: Option<InitialControllers>,
    lost_metadata: bool,
) -> Membership {
    let of = |voters: Ids| Membership::new(vec![voters], ());
    if !settings.voters.is_empty() {
        return of(listed(settings));
    }
    let alone = of([raft_id(settings.node_id)].into());
    match initial {
        Some(InitialControllers::Listed(voters)) => {
            let mut membership = of(voters.iter().map(|(it, _)| raft_id(it.id)).collect());
            let details = voters.into_iter().map(|(voter, directory)| {
                let details = Details {
                    address: (voter.host, voter.port),
                    directory_id: directory.0.into_bytes(),
                    is_dynamic: false,
                };
                (raft_id(voter.id), details)
            });
            restore(&mut membership, details.collect());
            membership
        }
        Some(InitialControllers::Standalone) if !lost_metadata => alone,
        None if settings.is_quorum_of_one() => alone,
        _ => Membership::default(),
    }
}

/// The newest of the memberships in the log's entries, in its applied state and in `snapshot`. Empty if there is none.
fn newest_membership(
    store: &LogStore,
    snapshot: Option<&SnapshotMetaFile>,
) -> Result<Membership, MetadataError> {
    let known = [
        store.membership()?,
        Some(store.applied().membership),
        snapshot.map(|meta| meta.membership.clone()),
    ];
    let newest = known.into_iter().flatten().max_by_key(|it| *it.log_id());
    Ok(newest.unwrap_or_default().membership().clone())
}

/// Initialises the quorum log with `first` as entry 0 and a term that continues the epochs of the metadata log. The log
/// is admitted at once only for a rebuilt cluster or an evident sole voter.
///
/// Fails where existing metadata would split the cluster's history: a broker's copy as the only voter, or a
/// controller's metadata without a quorum log among several voters.
fn begin(
    store: &LogStore,
    replica: &MetadataReplica,
    settings: &QuorumSettings,
    first: &Membership,
) -> Result<(), ControllerError> {
    let (id, dir) = (raft_id(settings.node_id), replica.dir().display());
    if first.get_node(&id).is_none() && is_rebuilt(replica)? {
        return Err(ControllerError::Incompatible(format!(
            "{dir} was rebuilt: for this startup, controller.quorum.voters must list the voters of the new quorum"
        )));
    }
    let (is_rebuilt, image) = (adopt_rebuilt(replica, first)?, replica.image());
    let has_metadata = image.offset() >= 0;
    // In any other case the peers must be asked first: this may be a new controller, or a voter whose disk was
    // replaced.
    let is_admitted =
        is_rebuilt || (is_alone(first, id) && (has_nobody_to_ask(settings) || has_metadata));
    // Only a controller writes `quorum-state`. A broker that is given the controller role has metadata, but not that
    // file.
    let in_state = match store.last_log_id() {
        None => quorum_state::read_leader_epoch(replica.dir())?,
        Some(_) => None,
    };
    // Brokers count too, because a controller that is alone does not register.
    let brokers = image.brokers().keys().map(|broker| &broker.0);
    let mut nodes = image.controllers().keys().chain(brokers);
    // That this node has registered as a controller proves nothing: it may have given up that role since.
    let has_other_nodes = nodes.any(|node| *node != node_id(id));
    let was_broker = in_state.is_none() && has_other_nodes;
    if is_admitted && !is_rebuilt && was_broker {
        return Err(ControllerError::Incompatible(format!(
            "{dir} is a broker's copy of the metadata, and as the only voter this node would begin a second history \
             that diverges from the cluster's metadata: name the cluster's controllers in controller.quorum.voters. \
             If they are gone for good, {RECOVERY_HINT}"
        )));
    }
    // Each voter of Apache Kafka's dynamic quorum may name just one other as its bootstrap server.
    let has_peers = !is_rebuilt
        && foreign_bootstrap_server(settings).is_some()
        && image.controllers().keys().any(|node| *node != node_id(id));
    if (!is_admitted || has_peers) && has_metadata && in_state.is_some() {
        return Err(ControllerError::Incompatible(format!(
            "{dir} has metadata of Apache Kafka or of an early release, or its file {LOG_FILE} was lost. If the \
             cluster had several controllers, {RECOVERY_HINT}. If this node was the only one, start it once as the \
             only voter before others are added"
        )));
    }
    if is_admitted && !is_rebuilt {
        refuse_damaged_log(replica)?;
    }
    // Terms continue from the highest epoch of the metadata, so that epochs never go back.
    let in_log = replica.log().latest_epoch().unwrap_or(LeaderEpoch(0)).0;
    let epoch = in_log.max(in_state.unwrap_or(0)).max(image.epoch());
    replica.log().flush()?;
    let vote = vote_for_nobody(epoch.max(0).unsigned_abs().into());
    let first = Entry::new_membership(LogId::default(), first.clone());
    Ok(store.begin(first, vote, !is_admitted)?)
}

/// Fails if this node has no controller listener although it is not the only voter. Logs a voter list that differs from
/// the voters of `membership`.
fn check_settings(
    membership: &Membership,
    settings: &QuorumSettings,
) -> Result<(), ControllerError> {
    let voters = node_ids(membership.get_joint_config().iter().flatten());
    let listed = node_ids(&listed(settings));
    if settings.own.port == 0 && voters != [settings.node_id].into() {
        return Err(ControllerError::Incompatible(format!(
            "this node is not the only controller of its cluster (voters: {voters:?}): add a controller listener to \
             the listeners setting"
        )));
    }
    if listed.is_empty() || listed == voters {
        return Ok(());
    }
    if is_dynamic(membership) {
        tracing::warn!(
            ?voters,
            ?listed,
            "controller.quorum.voters no longer changes the voters, because add-controller or remove-controller has \
             been used on this cluster"
        )
    } else {
        tracing::info!(
            ?voters,
            ?listed,
            "the quorum's voters will change once all controllers listed in controller.quorum.voters run with this \
             same list"
        )
    }
    Ok(())
}
