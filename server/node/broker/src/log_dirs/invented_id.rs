//! The cluster id of an empty node that names other controllers, and was given none.
//!
//! A random id is right only for the first controller of a new cluster, whose id the operator then gives to the others.
//! So only a voter that finds no other one running invents an id. Until a node has been part of a cluster, a start
//! with another id replaces the one that it has stored: the others may only have been down, or it was a container's default.

use std::path::PathBuf;

use futures_util::future::join_all;
use highwater_config::BrokerConfig;
use highwater_controller::is_listening;
use highwater_controller::metadata::Survey;
use highwater_host::fs;
use highwater_storage::log_manager::is_in_use;
use highwater_storage::{LogManagerSettings, MetaProperties};

use super::{
    LogDirError, LogDirs, find_metadata_folder, lost_identity::holds_data, open, refused, survey,
    unusable,
};

/// An empty file in the metadata directory of a node that has yet to join the cluster of its id. Earlier releases ignore it.
const MARKER: &str = ".invented-cluster-id";
const ADVICE: &str = "Start it with --cluster-id or CLUSTER_ID, set to the cluster.id in another node's meta.properties. For \
    a new cluster, give all nodes the same id from `highwater storage random-uuid`";

/// As [`open`], for the node of `config`.
///
/// # Errors
/// Also when the directories are empty, no id is given, and a random one cannot be right.
pub async fn open_for_node(
    config: &BrokerConfig,
    cluster_id: Option<&str>,
) -> Result<LogDirs, LogDirError> {
    let settings = config.log_manager();
    let marker = marker(&settings);
    let is_empty =
        |dir: &PathBuf| matches!(MetaProperties::read(dir), Ok(None)) && !holds_data(dir);
    let is_new = settings.all_dirs().iter().all(is_empty);
    let invents = is_new && cluster_id.is_none();
    let has_others = !config.quorum.is_quorum_of_one();
    if invents
        && has_others
        && let Some(obstacle) = obstacle_to_founding(config).await
    {
        let reason = format!(
            "it is empty, and this node cannot choose the cluster's id, because {obstacle}. {ADVICE}"
        );
        return Err(refused(marker.parent().unwrap_or(&marker), reason));
    }
    if let Some(id) = cluster_id.filter(|_| marker.exists()) {
        replace_unused_id(&settings, id)?;
    }
    let dirs = open(settings, config.node_id, cluster_id)?;
    // Only a ping shows whether a single bootstrap server is this node.
    if is_new && (has_others || !config.quorum.bootstrap_servers.is_empty()) {
        fs::write(&marker, "").map_err(|source| unusable(&marker, source))?;
    }
    if invents && has_others {
        tracing::warn!(
            cluster_id = dirs.cluster_id,
            "no other controller runs, so this node has chosen a cluster id. If the cluster is new, start the other \
             nodes with this id as CLUSTER_ID; otherwise start this node again with theirs"
        );
    }
    Ok(dirs)
}

/// Whether another id would replace the stored one.
pub fn may_replace_cluster_id(config: &BrokerConfig) -> bool {
    marker(&config.log_manager()).exists()
}

/// Makes the stored id final, now that the node is part of a cluster.
///
/// # Errors
/// When the disk fails.
pub fn keep_cluster_id(config: &BrokerConfig) -> Result<(), LogDirError> {
    let marker = marker(&config.log_manager());
    if marker.exists() {
        fs::remove_file(&marker).map_err(|source| unusable(&marker, source))?;
    }
    Ok(())
}

fn marker(settings: &LogManagerSettings) -> PathBuf {
    let mut dirs = settings.all_dirs().into_iter();
    let dir = dirs.find(|dir| settings.is_metadata_dir(dir));
    dir.unwrap_or_default().join(MARKER)
}

/// Why this node is not the first of a new cluster, if it is not.
async fn obstacle_to_founding(config: &BrokerConfig) -> Option<String> {
    let voters = &config.quorum.voters;
    let (own, others): (Vec<_>, Vec<_>) =
        voters.iter().partition(|voter| voter.id == config.node_id);
    if own.is_empty() {
        return Some("it joins controllers that have one".to_owned());
    }
    let probes = others.into_iter().map(async |voter| {
        (is_listening(&voter.host, voter.port).await)
            .then(|| format!("the controller {voter} already runs"))
    });
    join_all(probes).await.into_iter().flatten().next()
}

/// Gives the directories `cluster_id`, unless they have any metadata or are in use.
fn replace_unused_id(settings: &LogManagerSettings, cluster_id: &str) -> Result<(), LogDirError> {
    let dirs = settings.all_dirs();
    let metadata = find_metadata_folder(&dirs).map(|folder| survey(&folder));
    if metadata.transpose()?.unwrap_or_default() != Survey::default() {
        return Ok(());
    }
    for dir in dirs {
        let Some(mut properties) = MetaProperties::read(&dir)? else {
            continue;
        };
        if properties.cluster_id != cluster_id && !is_in_use(&dir)? {
            tracing::info!(dir = %dir.display(), cluster_id, "replacing the cluster id with which this node has never joined");
            properties.cluster_id = cluster_id.to_owned();
            properties.write(&dir)?;
        }
    }
    Ok(())
}
