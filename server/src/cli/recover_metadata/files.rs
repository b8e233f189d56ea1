//! Reading and replacing the metadata in a data directory.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context as _;
use highwater_controller::metadata::{
    MetadataReplica, metadata_log_config, metadata_topic_id, metadata_topic_partition, snapshot,
};
use highwater_controller::{is_rebuilt, mark_rebuilt, replay_quorum_log};
use highwater_host::clock::now_ms;
use highwater_host::fs::{create_dir, sync_all, sync_dir};
use highwater_storage::log_manager::check_link;
use highwater_storage::{Log, LogManager, LogManagerSettings, MetaProperties, StorageError};

use super::plan::Metadata;

/// Settings for one data directory.
pub(super) fn settings(dir: &Path) -> LogManagerSettings {
    LogManagerSettings {
        log_dirs: vec![dir.to_owned()],
        ..LogManagerSettings::default()
    }
}

fn metadata_dir(dir: &Path) -> PathBuf {
    dir.join(metadata_topic_partition().to_string())
}

fn open_log(logs: &LogManager) -> Result<Arc<Log>, StorageError> {
    logs.get_or_create(
        &metadata_topic_partition(),
        Some(metadata_topic_id()),
        metadata_log_config(),
        now_ms(),
    )
}

/// The metadata in `dir`; `None` when it has none. Works on a temporary copy, since opening a log repairs it.
pub(super) fn read(dir: &Path, cluster_id: &str) -> anyhow::Result<Option<Metadata>> {
    check_link(&metadata_dir(dir))?;
    let entries = match fs::read_dir(metadata_dir(dir)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        entries => entries?,
    };
    let scratch = tempfile::tempdir().context("cannot create a temporary directory (TMPDIR)")?;
    let copy = metadata_dir(scratch.path());
    fs::DirBuilder::new().mode(0o700).create(&copy)?;
    for entry in entries {
        let entry = entry?;
        let path = entry.path();
        if path.is_file() {
            // Without its permissions: a backup may be read-only.
            File::open(&path)
                .and_then(|mut file| {
                    io::copy(&mut file, &mut File::create(copy.join(entry.file_name()))?)
                })
                .map_err(|error| StorageError::io("copy", &path, error))?;
        }
    }
    let logs = LogManager::open(settings(scratch.path()))?;
    let mut replica = MetadataReplica::open(open_log(&logs)?, cluster_id)?;
    replay_quorum_log(&mut replica)?;
    if replica.image().offset() < 0 {
        return Ok(None);
    }
    Ok(Some(Metadata {
        image: replica.image().as_ref().clone(),
        history: Arc::unwrap_or_clone(replica.metadata_log().history()),
        timestamp_ms: replica.timestamp_ms(),
        is_rebuilt: is_rebuilt(&replica)?,
    }))
}

/// Moves the metadata of `dir`, if any, into a new subdirectory that can serve as `--from`, and returns that.
pub(super) fn back_up(dir: &Path) -> anyhow::Result<Option<PathBuf>> {
    let link_target = metadata_dir(dir).read_link().ok();
    if link_target.is_none() && !metadata_dir(dir).try_exists()? {
        return Ok(None);
    }
    let mut names = (1..u32::MAX).map(|number| dir.join(format!("metadata-backup.{number}")));
    let backup = names
        .find(|path| !path.exists())
        .context("too many metadata-backup directories")?;
    create_dir(&backup)?;
    if let Some(properties) = MetaProperties::read(dir)? {
        properties.write(&backup)?;
    }
    sync_dir(dir)?;
    match link_target {
        // The link goes one level down.
        Some(target) if target.is_relative() => {
            std::os::unix::fs::symlink(Path::new("..").join(target), metadata_dir(&backup))?;
            sync_dir(&backup)?;
            fs::remove_file(metadata_dir(dir))?;
        }
        _ => fs::rename(metadata_dir(dir), metadata_dir(&backup))?,
    }
    sync_dir(&backup)?;
    Ok(Some(backup))
}

/// Writes `metadata` into the data directory of `logs`, which has none.
pub(super) fn write(logs: &LogManager, metadata: &Metadata) -> anyhow::Result<()> {
    // Creating the log also drops the old one's checkpoints.
    let log = open_log(logs)?;
    let time = metadata.timestamp_ms;
    let id = snapshot::write(&log.dir(), &metadata.image, &metadata.history, time, time)?;
    mark_rebuilt(&log.dir(), &id)?;
    sync_dir(log.log_dir())?;
    // The partitions are as their broker left them.
    Ok(logs.leave_unchanged()?)
}

/// Forces a data directory to disk, with its files and those of its partitions. A backup that was just unpacked is in the
/// page cache only, and a node takes what lies below its recovery points for synced.
pub(super) fn sync_restored(dir: &Path) -> Result<(), StorageError> {
    sync_tree(dir, 2)
}

/// Syncs `path`, and what lies up to `levels` below it. Follows symbolic links.
fn sync_tree(path: &Path, levels: u32) -> Result<(), StorageError> {
    let failed = |error| StorageError::io("flush", path, error);
    if !path.is_dir() && !path.is_file() {
        return Ok(());
    }
    let file = match File::open(path) {
        // Such as `lost+found`, which the node cannot use either.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => return Ok(()),
        file => file.map_err(failed)?,
    };
    if levels > 0 && path.is_dir() {
        for entry in fs::read_dir(path).map_err(failed)? {
            sync_tree(&entry.map_err(failed)?.path(), levels - 1)?;
        }
    }
    sync_all(&file).map_err(failed)
}

#[cfg(test)]
mod tests {
    use highwater_host::testing::Syncs;

    use super::*;

    #[test]
    fn restored_files_are_synced_also_behind_a_link() {
        let root = tempfile::tempdir().expect("a directory");
        let [data, elsewhere] = ["data", "elsewhere"].map(|name| root.path().join(name));
        fs::create_dir_all(data.join("t-0")).expect("created");
        fs::create_dir(&elsewhere).expect("created");
        std::os::unix::fs::symlink(&elsewhere, data.join("t-1")).expect("linked");
        std::os::unix::fs::symlink("nowhere", data.join("t-2")).expect("linked");
        let files = ["meta.properties", "t-0/0.log", "t-1/0.log"];
        for file in files {
            fs::write(data.join(file), "restored").expect("written");
        }
        let syncs = Syncs::during(|| sync_restored(&data).expect("synced"));
        for name in files.into_iter().chain(["", "t-0", "t-1"]) {
            assert!(syncs.contains(&data.join(name)), "{name}");
        }
    }
}
