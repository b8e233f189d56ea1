//! Refuses the directories of Apache Kafka that cannot be opened, before any file in them is changed.
//!
//! `meta.properties` alone does not tell a ZooKeeper broker: a broker keeps version 0 of that file after its migration
//! to KRaft. Its metadata log does, since a ZooKeeper broker has none, or one in which the migration is not finalized.

use std::path::{Path, PathBuf};

use highwater_controller::metadata::Survey;
use highwater_controller::supported_features;
use highwater_replication::cluster::image::METADATA_VERSION_FEATURE;
use highwater_storage::MetaProperties;
use highwater_storage::log_manager::QUORUM_LOG;

use super::{LogDirError, find_metadata_folder, refused, survey};

/// Fails for the directories of a ZooKeeper broker, of a node whose cluster is in the middle of the migration to KRaft,
/// and of a later release of Apache Kafka than the metadata records are known for.
///
/// # Errors
/// One that names which of these `dirs`, all directories of one node, are, and the way to Highwater.
pub fn refuse_unsupported(dirs: &[PathBuf]) -> Result<(), LogDirError> {
    let version_0 = dirs.iter().find(|dir| MetaProperties::has_version_0(dir));
    let folder = find_metadata_folder(dirs);
    // Every node of Apache Kafka writes the first file. Here only controllers do, and they have the second too.
    let is_kafkas =
        |folder: &&Path| folder.join("quorum-state").exists() && !folder.join(QUORUM_LOG).exists();
    let kafkas = folder.as_deref().filter(is_kafkas).and_then(Path::parent);
    let Some(dir) = version_0.map(AsRef::as_ref).or(kafkas) else {
        return Ok(());
    };
    let metadata = folder.as_deref().map(survey).transpose()?;
    match why_refused(version_0.is_some(), &metadata.unwrap_or_default()) {
        Some(reason) => Err(refused(dir, reason)),
        None => Ok(()),
    }
}

/// Why a node with this `metadata` cannot be started, and what the operator can do. `has_version_0` says whether it has
/// a `meta.properties` that a ZooKeeper broker wrote.
fn why_refused(has_version_0: bool, metadata: &Survey) -> Option<String> {
    const COPY: &str = "or copy its topics and offsets to a new cluster with MirrorMaker 2";
    if metadata.is_migrating {
        return Some(format!(
            "its cluster is in the middle of the migration from ZooKeeper to KRaft. Nothing was changed. Finalize the \
             migration with Apache Kafka while this node runs, {COPY}"
        ));
    }
    let level = metadata.metadata_version;
    if has_version_0 && level == 0 {
        return Some(format!(
            "it belongs to a ZooKeeper broker, whose topics, settings and ACLs are in ZooKeeper. Nothing was changed. \
             Migrate the cluster to KRaft with Apache Kafka 3.9, {COPY}. If that migration is finalized and this broker has \
             only lost its copy of the metadata, write `version=1` in its meta.properties and rename `broker.id` there \
             to `node.id`"
        ));
    }
    let mut supported = supported_features().into_iter();
    let known = supported.find(|range| range.name == METADATA_VERSION_FEATURE)?;
    (level > known.max_supported_version).then(|| {
        format!(
            "it was written by a newer Apache Kafka, with metadata.version {level}, and this release supports levels \
             up to {}. Nothing was changed. Use a later release of Highwater, {COPY}",
            known.max_supported_version
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_finalized_kraft_metadata_of_a_known_version_is_accepted() {
        for (has_version_0, metadata_version, is_migrating, refusal) in [
            (false, 0, false, None),
            (false, 7, false, None),
            (false, 33, false, None),
            (true, 21, false, None),
            (true, 0, false, Some("a ZooKeeper broker")),
            (true, 21, true, Some("migration from ZooKeeper")),
            (false, 21, true, Some("migration from ZooKeeper")),
            (false, 34, false, Some("metadata.version 34")),
        ] {
            let metadata = Survey {
                metadata_version,
                is_migrating,
                ..Survey::default()
            };
            match (why_refused(has_version_0, &metadata), refusal) {
                (Some(reason), Some(words)) => assert!(reason.contains(words), "{reason}"),
                (reason, words) => assert_eq!(reason.as_deref(), words, "{metadata:?}"),
            }
        }
    }
}
