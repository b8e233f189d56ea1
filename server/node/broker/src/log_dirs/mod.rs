//! Taking the data directories at start: locks them, gives empty ones an identity, and refuses those of others.
//!
//! There is no separate format step. A directory without anything in it becomes one of this node in this cluster;
//! `meta.properties` is what Apache Kafka's `kafka-storage format` writes.

mod apache_kafka;
mod invented_id;
mod lost_identity;
mod separate;

use std::io;
use std::path::{Path, PathBuf};

pub use apache_kafka::refuse_unsupported;
use highwater_controller::metadata::{Survey, metadata_topic_partition};
use highwater_storage::log_manager::{check_link, is_same_dir};
use highwater_storage::{
    LogManager, LogManagerSettings, MetaProperties, StorageError, TopicId, UnusableLogDir,
};
pub use invented_id::{keep_cluster_id, may_replace_cluster_id, open_for_node};
pub use lost_identity::{find_without_identity, restore_identity};
pub use separate::read_log_directory_ids;

const WRONG_ID_HINT: &str =
    "Correct the settings. Only if its meta.properties is damaged, correct the id there";

#[derive(Debug, thiserror::Error)]
pub enum LogDirError {
    /// Locking, reading or writing one failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// A directory cannot be made or listed, or what it holds cannot be opened as it is.
    #[error("cannot use the data directory {path}: {source}", path = path.display())]
    Unusable {
        path: PathBuf,
        /// What the operating system said, or what the operator has to do.
        source: io::Error,
    },
    /// A file is where it should be, or on the way there.
    #[error("cannot use the data directory {path}: {file} is a file, not a directory",
        path = path.display(), file = file.display())]
    File { path: PathBuf, file: PathBuf },
    /// Something else than a broker keeps its files there.
    #[error(
        "{path} holds files (such as {example}) but no meta.properties, so it is not a broker's data directory: use \
         an empty directory",
        path = path.display()
    )]
    NotADataDirectory {
        path: PathBuf,
        /// A file in it.
        example: String,
    },
    /// Another node of the cluster wrote it.
    #[error("{path} belongs to node {found}, but node.id is {expected}. {WRONG_ID_HINT}", path = path.display())]
    OtherNode {
        path: PathBuf,
        /// The id in `meta.properties`.
        found: i32,
        /// The configured id.
        expected: i32,
    },
    /// It is part of another cluster than the one asked for, or than the other directories.
    #[error("{path} belongs to cluster {found}, but {expected_by} is of cluster {expected}. {WRONG_ID_HINT}",
        path = path.display())]
    OtherCluster {
        path: PathBuf,
        /// The id in its `meta.properties`.
        found: String,
        /// The other id.
        expected: String,
        /// Who says so: another directory, or the cluster id asked for.
        expected_by: String,
    },
    /// Two directories have one id: one is a copy of the other.
    #[error("{first} and {second} have the same directory.id {id}: one is a copy of the other",
        first = first.display(), second = second.display())]
    SameDirectoryId {
        first: PathBuf,
        second: PathBuf,
        /// The id of both.
        id: TopicId,
    },
    /// No metadata was found, and a directory cannot be used: new metadata would be older than what may be there.
    #[error("{0}")]
    MayHoldMetadata(String),
    /// The metadata log is in another directory than `metadata.log.dir`.
    #[error("the metadata log is at {found}, but metadata.log.dir is {expected}: move it there, or change the setting",
        found = found.display(), expected = expected.display())]
    MisplacedMetadata {
        found: PathBuf,
        /// `metadata.log.dir`.
        expected: PathBuf,
    },
    /// There are records, but nothing that says which topics they are of.
    #[error(
        "{partition} holds records, but __cluster_metadata-0, the metadata log that defines the topics, is missing \
         or empty in metadata.log.dir and log.dirs: restore it, or set metadata.log.dir to the directory that \
         contains it; to start from scratch, use an empty directory",
        partition = partition.display()
    )]
    MetadataLost {
        /// The directory of one of the partitions.
        partition: PathBuf,
    },
    /// The cluster id asked for does not fit into a string of the protocol. Any other text is taken, as by Kafka.
    #[error("the cluster id has {} bytes: at most 32767 are expected", .0.len())]
    InvalidClusterId(String),
}

impl LogDirError {
    /// Whether it says that the disk does not do what it must, and not whose the directory is.
    fn is_of_the_disk(&self) -> bool {
        match self {
            Self::Unusable { .. } | Self::File { .. } => true,
            Self::Storage(error) => error.is_disk_failure(),
            _ => false,
        }
    }
}

/// The data directories, locked and with an identity.
#[derive(Debug)]
pub struct LogDirs {
    /// Opens, makes and deletes the logs in them; it holds the locks.
    pub manager: LogManager,
    pub cluster_id: String,
    /// `directory.id` of each, in the order of `log.dirs`.
    pub directory_ids: Vec<TopicId>,
    /// `directory.id` of `metadata.log.dir`, which may be one of them.
    pub metadata_directory_id: TopicId,
    /// Directories that were empty and have got their identity now.
    pub formatted: Vec<PathBuf>,
}

/// Takes the directories for node `node_id`. `cluster_id` is the one asked for, if any; else that of the directories
/// counts, and a random one if there is none. A disk that fails costs its directory only (KIP-112), unless it has
/// the metadata or is the last.
///
/// # Errors
/// When such a directory cannot be used, or one is in use or belongs to someone else.
pub fn open(
    mut settings: LogManagerSettings,
    node_id: i32,
    cluster_id: Option<&str>,
) -> Result<LogDirs, LogDirError> {
    let all = settings.all_dirs();
    refuse_unsupported(&all)?;
    let mut found: Vec<(PathBuf, Option<MetaProperties>)> = Vec::with_capacity(all.len());
    let mut unusable = Vec::new();
    for path in all.iter().cloned() {
        let is_node_known = found.iter().any(|(_, properties)| properties.is_some());
        let is_expected = |entry: &Path| {
            let is_moved_here = is_node_known && settings.is_metadata_dir(&path);
            all.iter().any(|other| other.starts_with(entry))
                || (*entry == metadata_folder(&path) && (is_moved_here || is_empty_dir(entry)))
        };
        match look_at(&path, &is_expected) {
            Ok(properties) => found.push((path, properties)),
            Err(error) if error.is_of_the_disk() && !settings.is_needed(&path, unusable.len()) => {
                let reason = error.to_string();
                unusable.push(UnusableLogDir { path, reason });
            }
            Err(error) => return Err(lost_identity::with_advice(error, &all, node_id)),
        }
    }
    settings
        .log_dirs
        .retain(|path| unusable.iter().all(|dir| dir.path != *path));
    refuse_misplaced_metadata(&settings)?;
    let manager = LogManager::open_usable(settings.clone())?.without(unusable);
    for UnusableLogDir { path, reason } in manager.unusable_dirs() {
        if !manager.has_metadata()? {
            return Err(LogDirError::MayHoldMetadata(reason.clone()));
        }
        tracing::error!(dir = %path.display(), error = %reason, "starting without one of the log directories; the \
             replicas in that directory are offline");
        found.retain(|(other, _)| other != path);
    }
    let cluster_id = agree(&found, node_id, cluster_id)?;
    let mut directory_ids = Vec::with_capacity(found.len());
    let mut metadata_directory_id = TopicId(uuid::Uuid::nil());
    let mut formatted = Vec::new();
    for (path, properties) in found {
        let properties = match properties {
            Some(properties) => bring_up_to_date(&path, properties)?,
            None => {
                let properties = MetaProperties {
                    cluster_id: cluster_id.clone(),
                    node_id,
                    directory_id: TopicId::random(),
                };
                sync_name(&path).map_err(|source| self::unusable(&path, source))?;
                properties.write(&path)?;
                formatted.push(path.clone());
                properties
            }
        };
        if settings.is_metadata_dir(&path) {
            metadata_directory_id = properties.directory_id;
        }
        if settings.log_dirs.contains(&path) {
            directory_ids.push(properties.directory_id)
        } else {
            separate::write_log_directory_ids(&path, &directory_ids)?
        }
    }
    Ok(LogDirs {
        manager,
        cluster_id,
        directory_ids,
        metadata_directory_id,
        formatted,
    })
}

fn metadata_folder(dir: &Path) -> PathBuf {
    dir.join(metadata_topic_partition().to_string())
}

/// The folder of the metadata log in one of `dirs`, unless it is missing or empty.
fn find_metadata_folder(dirs: &[PathBuf]) -> Option<PathBuf> {
    let mut folders = dirs.iter().map(|dir| metadata_folder(dir));
    folders.find(|folder| folder.is_dir() && !is_empty_dir(folder))
}

/// Reads the metadata log in `folder` without changing it.
fn survey(folder: &Path) -> Result<Survey, LogDirError> {
    Survey::of(folder).map_err(|error| refused(folder, error.to_string()))
}

/// The error for a directory whose content cannot be opened as it is.
fn refused(dir: &Path, reason: String) -> LogDirError {
    LogDirError::Unusable {
        path: dir.to_owned(),
        source: io::Error::new(io::ErrorKind::InvalidData, reason),
    }
}

/// Rewrites a `meta.properties` of earlier Kafka as version 1 with a directory id, and gives one without
/// a checksum that. Returns what `dir` has then.
fn bring_up_to_date(dir: &Path, mut found: MetaProperties) -> Result<MetaProperties, StorageError> {
    if found.directory_id.is_zero() {
        found.directory_id = TopicId::random();
    } else if !MetaProperties::has_version_0(dir) {
        // A full disk must not keep the node from starting.
        if !MetaProperties::has_checksum(dir)
            && let Err(error) = found.write(dir)
        {
            tracing::warn!(%error, "cannot add a checksum to meta.properties");
        }
        return Ok(found);
    }
    found.write(dir)?;
    tracing::info!(dir = %dir.display(), directory_id = %found.directory_id, "updated meta.properties");
    Ok(found)
}

fn is_empty_dir(dir: &Path) -> bool {
    highwater_host::fs::read_dir(dir).is_ok_and(|mut entries| {
        entries.all(|entry| entry.is_ok_and(|entry| entry.file_name() == "lost+found"))
    })
}

fn refuse_misplaced_metadata(settings: &LogManagerSettings) -> Result<(), LogDirError> {
    let Some(expected) = settings.metadata_log_dir.clone() else {
        return Ok(());
    };
    let others = settings
        .log_dirs
        .iter()
        .filter(|dir| !is_same_dir(dir, &expected));
    match others
        .map(|dir| metadata_folder(dir))
        .find(|folder| folder.symlink_metadata().is_ok())
    {
        Some(found) => Err(LogDirError::MisplacedMetadata { found, expected }),
        None => Ok(()),
    }
}

/// Makes the directory if need be and reads whose it is; `None` when it has no identity yet.
fn look_at(
    dir: &Path,
    is_expected: &dyn Fn(&Path) -> bool,
) -> Result<Option<MetaProperties>, LogDirError> {
    metadata_folder(dir).ancestors().try_for_each(check_link)?;
    let is_missing = |above: &&Path| above.file_name().is_some() && !above.exists();
    let missing: Vec<_> = dir.ancestors().skip(1).take_while(is_missing).collect();
    highwater_host::fs::create_dir_all(dir)
        .and_then(|()| missing.into_iter().try_for_each(sync_name))
        .map_err(|source| unusable(dir, source))?;
    refuse_foreign_files(dir, is_expected)?;
    LogManager::check_usable(dir)?;
    Ok(MetaProperties::read(dir)?)
}

/// Forces the entry of a new directory in its parent to disk: a power cut would take all that is flushed below it.
fn sync_name(dir: &Path) -> io::Result<()> {
    use io::ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem};
    let parent = dir.parent().filter(|parent| !parent.as_os_str().is_empty());
    match highwater_host::fs::sync_dir(parent.unwrap_or(Path::new("."))) {
        // A mount point or another user's directory, which this node has not created.
        Err(error)
            if matches!(
                error.kind(),
                PermissionDenied | InvalidInput | ReadOnlyFilesystem
            ) =>
        {
            Ok(())
        }
        synced => synced,
    }
}

/// The cluster that a data directory belongs to; `None` when it is not there or has no identity yet.
///
/// # Errors
/// When it has one that cannot be read.
pub fn read_cluster_id(dir: &Path) -> Result<Option<String>, LogDirError> {
    let properties = MetaProperties::read(dir)?;
    Ok(properties.map(|properties| properties.cluster_id))
}

#[must_use]
pub fn new_cluster_id() -> String {
    TopicId::random().to_string()
}

fn unusable(path: &Path, source: io::Error) -> LogDirError {
    let path = path.to_owned();
    match path.ancestors().find(|ancestor| ancestor.is_file()) {
        Some(file) => LogDirError::File {
            file: file.to_owned(),
            path,
        },
        None => LogDirError::Unusable { path, source },
    }
}

/// What an interrupted format leaves.
const HALF_WRITTEN: &str = "meta.properties.tmp";

/// A directory without `meta.properties` must be empty, but for what a file system, a lock or an interrupted format puts
/// there, and what `is_expected`.
fn refuse_foreign_files(
    dir: &Path,
    is_expected: &dyn Fn(&Path) -> bool,
) -> Result<(), LogDirError> {
    let mut example = None;
    for entry in highwater_host::fs::read_dir(dir).map_err(|source| unusable(dir, source))? {
        let name = entry.map_err(|source| unusable(dir, source))?.file_name();
        let name = name.to_string_lossy();
        if name == "meta.properties" {
            return Ok(());
        }
        if !name.starts_with('.')
            && name != "lost+found"
            && name != HALF_WRITTEN
            && !is_expected(&dir.join(&*name))
        {
            example = Some(name.into_owned());
        }
    }
    match example {
        Some(example) => Err(LogDirError::NotADataDirectory {
            path: dir.to_owned(),
            example,
        }),
        None => Ok(()),
    }
}

impl LogDirs {
    /// Refuses records whose topics nobody knows. For a node that is the whole quorum: with empty metadata it would own
    /// no topic and set every log aside. Others get the metadata from the controllers.
    ///
    /// # Errors
    /// [`LogDirError::MetadataLost`], or when a directory cannot be listed.
    pub fn refuse_lost_metadata(&self) -> Result<(), LogDirError> {
        if self.manager.has_metadata()? {
            return Ok(());
        }
        match self.manager.find_records()? {
            Some(partition) => Err(LogDirError::MetadataLost { partition }),
            None => Ok(()),
        }
    }
}

/// The cluster id of all directories, or the error that keeps them from being this node's.
fn agree(
    found: &[(PathBuf, Option<MetaProperties>)],
    node_id: i32,
    asked_for: Option<&str>,
) -> Result<String, LogDirError> {
    if let Some(id) = asked_for
        && i16::try_from(id.len()).is_err()
    {
        return Err(LogDirError::InvalidClusterId(id.to_owned()));
    }
    let mut cluster = asked_for.map(|id| (id.to_owned(), "the cluster id asked for".to_owned()));
    for (index, (path, properties)) in found.iter().enumerate() {
        let Some(properties) = properties else {
            continue;
        };
        if properties.node_id != node_id {
            return Err(LogDirError::OtherNode {
                path: path.clone(),
                found: properties.node_id,
                expected: node_id,
            });
        }
        match &cluster {
            Some((id, by)) if *id != properties.cluster_id => {
                return Err(LogDirError::OtherCluster {
                    path: path.clone(),
                    found: properties.cluster_id.clone(),
                    expected: id.clone(),
                    expected_by: by.clone(),
                });
            }
            Some(_) => {}
            None => cluster = Some((properties.cluster_id.clone(), path.display().to_string())),
        }
        let same_id = |(_, other): &&(PathBuf, Option<MetaProperties>)| {
            other
                .as_ref()
                .is_some_and(|other| other.directory_id == properties.directory_id)
        };
        if !properties.directory_id.is_zero()
            && let Some((first, _)) = found[..index].iter().find(same_id)
        {
            return Err(LogDirError::SameDirectoryId {
                first: first.clone(),
                second: path.clone(),
                id: properties.directory_id,
            });
        }
    }
    Ok(cluster.map_or_else(new_cluster_id, |(id, _)| id))
}

#[cfg(test)]
mod tests;
