//! A data directory whose `meta.properties` is gone or damaged.
//!
//! No other file names the cluster, so a start does not guess: it says how to keep the data, and `storage format` writes
//! the file again. The directory gets a new id, which its broker reports to the controller as after a move.

use std::path::{Path, PathBuf};

use highwater_host::fs;
use highwater_storage::log_manager::is_in_use;
use highwater_storage::{LogManagerSettings, MetaProperties, StorageError, TopicId};

use super::apache_kafka::refuse_unsupported;
use super::{LogDirError, agree, find_metadata_folder, metadata_folder, refused, survey};

/// The directories of a node that hold data and have no `meta.properties`. Changes no file.
///
/// # Errors
/// When they are directories of Apache Kafka that cannot be opened.
pub fn find_without_identity(settings: &LogManagerSettings) -> Result<Vec<PathBuf>, LogDirError> {
    let mut dirs = settings.all_dirs();
    refuse_unsupported(&dirs)?;
    dirs.retain(|dir| matches!(MetaProperties::read(dir), Ok(None)) && holds_data(dir));
    Ok(dirs)
}

/// Writes `meta.properties` into the directories `lost`, which [`find_without_identity`] has returned.
///
/// # Errors
/// When one is in use, or the node's other directories or its metadata contradict the ids. Nothing is written then.
pub fn restore_identity(
    settings: &LogManagerSettings,
    lost: &[PathBuf],
    node_id: i32,
    cluster_id: &str,
) -> Result<(), LogDirError> {
    let (dirs, Some(first)) = (settings.all_dirs(), lost.first()) else {
        return Ok(());
    };
    let Some(folder) = find_metadata_folder(&dirs) else {
        return Err(refused(first, without_metadata(&dirs, node_id)));
    };
    // Under another id the broker would own no partition, and set every log aside.
    let brokers = survey(&folder)?.brokers;
    let is_broker = lost.iter().any(|dir| holds_partitions(dir));
    if is_broker && !brokers.is_empty() && !brokers.contains(&node_id) {
        let reason = format!(
            "it holds partitions, and node.id {node_id} is not among the brokers of its metadata, {brokers:?}: set \
             node.id to the id that this node had before"
        );
        return Err(refused(first, reason));
    }
    let read = |dir: &PathBuf| (dir.clone(), MetaProperties::read(dir).ok().flatten());
    let found = Vec::from_iter(dirs.iter().map(read));
    let cluster_id = agree(&found, node_id, Some(cluster_id))?;
    for path in lost.iter().cloned() {
        if is_in_use(&path)? {
            return Err(StorageError::DirectoryInUse { path }.into());
        }
    }
    for dir in lost {
        let properties = MetaProperties {
            cluster_id: cluster_id.clone(),
            node_id,
            directory_id: TopicId::random(),
        };
        properties.write(dir)?;
    }
    Ok(())
}

/// If `error` is about a missing or damaged `meta.properties` of a directory with data, an error that says how to keep
/// the data; otherwise `error`. `dirs` are all directories of the node.
pub(super) fn with_advice(error: LogDirError, dirs: &[PathBuf], node_id: i32) -> LogDirError {
    match &error {
        LogDirError::NotADataDirectory { path, .. } if holds_data(path) => {
            if find_metadata_folder(dirs).is_none() {
                return refused(path, without_metadata(dirs, node_id));
            }
            let steps = how_to_write(dirs, node_id);
            let reason = format!("it holds data but no meta.properties. To keep the data, {steps}");
            refused(path, reason)
        }
        LogDirError::Storage(StorageError::Corrupt { path, reason })
            if path.ends_with("meta.properties") =>
        {
            let steps = how_to_write(dirs, node_id);
            let reason = format!(
                "its meta.properties is corrupt ({reason}). To keep the data, remove that file and {steps}"
            );
            refused(path.parent().unwrap_or(path), reason)
        }
        _ => error,
    }
}

/// The two ways to a new `meta.properties`. A node that is configured by flags or variables needs the second.
fn how_to_write(dirs: &[PathBuf], node_id: i32) -> String {
    let (id, note) = cluster_id_to_use(dirs);
    format!(
        "run `highwater storage format --ignore-formatted --cluster-id {id} --config FILE` with the node's properties \
         file, or {}{note}",
        by_hand(&id, node_id)
    )
}

/// The refusal of partitions of which nothing tells whose they are. `storage format` cannot check them.
fn without_metadata(dirs: &[PathBuf], node_id: i32) -> String {
    let (id, note) = cluster_id_to_use(dirs);
    format!(
        "it holds data but no meta.properties, and the node has no metadata log. A ZooKeeper broker must be migrated \
         to KRaft with Apache Kafka 3.9 first. To keep the data of a broker whose controllers have the metadata, {}{note}",
        by_hand(&id, node_id)
    )
}

fn by_hand(cluster_id: &str, node_id: i32) -> String {
    format!(
        "create meta.properties with the three lines `version=1`, `cluster.id={cluster_id}` and `node.id={node_id}`"
    )
}

/// The cluster id in one of `dirs`, or else a placeholder and the sentence that explains it.
fn cluster_id_to_use(dirs: &[PathBuf]) -> (String, &'static str) {
    const NOTE: &str = ". ID is the cluster.id in the meta.properties of the other nodes; a single-node cluster can \
         use any id";
    match dirs.iter().find_map(|dir| MetaProperties::read(dir).ok()?) {
        Some(properties) => (properties.cluster_id, ""),
        None => ("ID".to_owned(), NOTE),
    }
}

/// Whether a node has kept its files in `dir`.
pub(super) fn holds_data(dir: &Path) -> bool {
    dir.join("recovery-point-offset-checkpoint").exists()
        || find_metadata_folder(&[dir.to_owned()]).is_some()
        || holds_partitions(dir)
}

/// Whether `dir` has the folder of a topic's partition.
fn holds_partitions(dir: &Path) -> bool {
    let mut entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries.any(|entry| {
        let folder = entry.path();
        let has = |name| folder.join(name).exists();
        folder != metadata_folder(dir)
            && (has("partition.metadata") || has("leader-epoch-checkpoint"))
    })
}
