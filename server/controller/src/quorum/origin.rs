//! Opens the quorum's log, or begins it with the voters that the settings suggest.
//!
//! That first entry is each node's own guess. It counts in the first election of a new cluster; a node that joins
//! another one has a new id, which is not in it.

use std::path::Path;

use highwater_config::settings::QuorumSettings;
use highwater_metadata::{MetadataError, MetadataReplica, RECOVERY_HINT};
use highwater_storage::LeaderEpoch;
use openraft::entry::RaftEntry;

use super::log_file::LOG_FILE;
use super::log_store::LogStore;
use super::member::{Details, Ids, Membership, is_alone, is_dynamic, restore};
use super::place::Place;
use super::rebuild::{adopt_rebuilt, is_rebuilt};
use super::roster::listed;
use super::seat::has_only_begun;
use super::snapshot_meta::SnapshotMetaFile;
use super::types::{Entry, LogId, node_id, node_ids, raft_id, vote_for_nobody};
use crate::error::ControllerError;
use crate::initial_controllers::InitialControllers;
use crate::quorum_state;

/// Makes `store`, which was opened with lazy durability, ready for the consensus. Returns its newest membership, and its
/// id in the consensus unless the log is new or a copy. Blocks on the disk.
pub(super) fn prepare(
    store: &LogStore,
    replica: &MetadataReplica,
    settings: &QuorumSettings,
    place: &mut Place,
) -> Result<(Membership, Option<u64>), ControllerError> {
    let initial = InitialControllers::read(data_dir(replica.dir()))?;
    let is_new = store.last_log_id().is_none();
    if is_new
        && initial.is_none()
        && let Some((host, port)) = foreign_bootstrap_server(settings)
    {
        tracing::warn!(
            "this node is a cluster of its own. To join one at {host}:{port}, format empty directories with \
             --no-initial-controllers"
        );
    }
    let first = first_membership(settings, initial, replica.was_lost());
    // Until it has voted or received anything, a node may be given other settings.
    let is_unused = has_only_begun(store.last_log_id())
        && store
            .vote()
            .is_none_or(|vote| vote.leader_id.voted_for.is_none())
        && store.seat().is_none_or(|seat| seat == Default::default())
        && replica.image().offset() < 0;
    if is_new || (is_unused && newest_membership(store, None)? != first) {
        begin(store, replica, settings, &first)?;
    }
    let snapshot = SnapshotMetaFile::read(replica.dir())?;
    let mut membership = newest_membership(store, snapshot.as_ref())?;
    let stored_seat = || store.seat().map(|seat| seat.id(settings.node_id));
    let last = store.last_log_id();
    let in_snapshot = snapshot.as_ref().and_then(|meta| meta.last_log_id);
    let mut is_copy = place.is_copy(last.max(in_snapshot).map_or(0, |last| last.index))?;
    // With a listener, a copy of the only voter may be called by a leader that it knows nothing of.
    if is_copy && settings.own.port == 0 && membership.voter_ids().eq(stored_seat()) {
        place.adopt()?;
        is_copy = false;
    }
    let seat = || stored_seat().filter(|_| !is_copy);
    let is_alone = seat().is_some_and(|id| runs_alone(&membership, id, settings, store));
    if !is_alone {
        store.sync_always()?;
    }
    store.recover(in_snapshot, Entry::new_membership(LogId::default(), first))?;
    // The consensus would count such entries as this node's, in elections too.
    assert!(
        is_alone || store.purged() <= in_snapshot.max(store.applied().last_applied),
        "entries of the quorum's log were purged that no snapshot has"
    );
    if store.last_log_id() != last {
        membership = newest_membership(store, snapshot.as_ref())?;
    }
    check_settings(&membership, settings)?;
    Ok((membership, seat()))
}

/// Whether the settings name no other controller.
pub(super) fn has_nobody_to_ask(settings: &QuorumSettings) -> bool {
    settings.own.port == 0
        || (settings.is_quorum_of_one() && foreign_bootstrap_server(settings).is_none())
}

/// Whether `id` is the only controller that its log and its settings know of, and has all of the log.
pub(super) fn runs_alone(
    membership: &Membership,
    id: u64,
    settings: &QuorumSettings,
    store: &LogStore,
) -> bool {
    is_alone(membership, id)
        && settings.voters.len() <= 1
        && store.last_log_id() >= store.seat().and_then(|seat| seat.floor)
}

/// Notes that the cluster exists and has other voters: should this node lose its metadata, it joins them again.
pub(super) fn mark_joined(metadata_dir: &Path) -> Result<(), MetadataError> {
    let dir = data_dir(metadata_dir);
    match InitialControllers::read(dir)? {
        Some(InitialControllers::None) => Ok(()),
        _ => InitialControllers::None.write(dir),
    }
}

fn data_dir(metadata_dir: &Path) -> &Path {
    metadata_dir.parent().unwrap_or(metadata_dir)
}

/// Without voters for a node that joins a cluster.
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

/// The only bootstrap server, unless it is plainly this node.
fn foreign_bootstrap_server(settings: &QuorumSettings) -> Option<&(String, u16)> {
    let own = &settings.own;
    let ([], [server]) = (&settings.voters[..], &settings.bootstrap_servers[..]) else {
        return None;
    };
    let is_own = [0, server.1].contains(&own.port)
        && ["localhost", "127.0.0.1", &own.host].contains(&server.0.as_str());
    (!is_own).then_some(server)
}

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

fn begin(
    store: &LogStore,
    replica: &MetadataReplica,
    settings: &QuorumSettings,
    first: &Membership,
) -> Result<(), ControllerError> {
    let (id, dir) = (raft_id(settings.node_id), replica.dir().display());
    if first.get_node(&id).is_none() && is_rebuilt(replica)? {
        return Err(ControllerError::Incompatible(format!(
            "{dir} was rebuilt: for this start, controller.quorum.voters has to name the voters of the new quorum"
        )));
    }
    let (is_rebuilt, image) = (adopt_rebuilt(replica, first)?, replica.image());
    let has_metadata = image.offset() >= 0;
    // Others may know better: this may be a new controller, or a voter whose disk was replaced.
    let is_seated =
        is_rebuilt || (is_alone(first, id) && (has_nobody_to_ask(settings) || has_metadata));
    // A broker that is given the controller role has metadata too, but no such file.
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
    if is_seated && !is_rebuilt && was_broker {
        return Err(ControllerError::Incompatible(format!(
            "{dir} is a broker's copy of the metadata, and as the only voter this node would begin a second history: \
             name the cluster's controllers in controller.quorum.voters. If they are gone for good, {RECOVERY_HINT}"
        )));
    }
    if !is_seated && has_metadata && in_state.is_some() {
        return Err(ControllerError::Incompatible(format!(
            "{dir} has metadata of Apache Kafka or of an early release: start this node once as the only voter \
             before others are added. If the file {LOG_FILE} was lost, {RECOVERY_HINT}"
        )));
    }
    // The epochs go on from those of the metadata.
    let in_log = replica.log().latest_epoch().unwrap_or(LeaderEpoch(0)).0;
    let epoch = in_log.max(in_state.unwrap_or(0)).max(image.epoch());
    replica.log().flush()?;
    let vote = vote_for_nobody(epoch.max(0).unsigned_abs().into());
    let first = Entry::new_membership(LogId::default(), first.clone());
    Ok(store.begin(first, vote, !is_seated)?)
}

fn check_settings(
    membership: &Membership,
    settings: &QuorumSettings,
) -> Result<(), ControllerError> {
    let voters = node_ids(membership.get_joint_config().iter().flatten());
    let listed = node_ids(&listed(settings));
    if settings.own.port == 0 && voters != [settings.node_id].into() {
        return Err(ControllerError::Incompatible(format!(
            "this node is not the only controller of its cluster (voters: {voters:?}): listeners needs a controller listener"
        )));
    }
    if listed.is_empty() || listed == voters {
        return Ok(());
    }
    if is_dynamic(membership) {
        tracing::warn!(
            ?voters,
            ?listed,
            "controller.quorum.voters does not change the voters since add-controller or remove-controller was used"
        )
    } else {
        tracing::info!(
            ?voters,
            ?listed,
            "the voters change once all listed controllers run with this controller.quorum.voters"
        )
    }
    Ok(())
}
