//! File systems that ignore case, as that of macOS does: the topics `orders` and `Orders` would share their directories.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use highwater_host::fs;

use super::LogManager;
use crate::errors::StorageError;
use crate::types::TopicPartition;

impl LogManager {
    /// Fails if `dir`, which was found under the name of `wanted`, is the directory of another partition. That happens
    /// on a file system that ignores case, with topics such as `orders` and `Orders`.
    pub(super) fn check_own_dir(
        &self,
        wanted: &TopicPartition,
        dir: &Path,
    ) -> Result<(), StorageError> {
        let is_alike = |other: &&TopicPartition| {
            other.partition == wanted.partition
                && other.topic != wanted.topic
                && other.topic.eq_ignore_ascii_case(&wanted.topic)
        };
        let mut alike: Vec<_> = self.logs.read().keys().filter(is_alike).cloned().collect();
        alike.extend(self.offline.lock().keys().filter(is_alike).cloned());
        let id = |dir: &Path| dir.metadata().ok().map(|found| (found.dev(), found.ino()));
        let is_same = |other: &&TopicPartition| {
            id(&dir.with_file_name(other.to_string())).is_some_and(|found| Some(found) == id(dir))
        };
        let owner = match alike.iter().find(is_same) {
            // Some mounts make up an inode number for each spelling.
            None if !alike.is_empty() && !is_listed(dir)? => alike.first(),
            owner => owner,
        };
        owner.map_or(Ok(()), |owner| {
            Err(StorageError::Offline {
                topic_partition: wanted.clone(),
                reason: format!(
                    "the file system ignores case, so {} is the directory of {owner}. Delete this topic and use another name",
                    dir.display()
                ),
            })
        })
    }
}

/// Whether the listing of its parent has `dir` in exactly this spelling.
fn is_listed(dir: &Path) -> Result<bool, StorageError> {
    let parent = dir.parent().unwrap_or(dir);
    let unreadable = |error| StorageError::io("list", parent, error);
    for entry in fs::read_dir(parent).map_err(unreadable)? {
        if Some(&*entry.map_err(unreadable)?.file_name()) == dir.file_name() {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LogConfig, LogManagerSettings};

    #[test]
    fn the_directory_of_a_topic_with_other_capitals_is_left_alone() {
        let dir = tempfile::tempdir().expect("a directory");
        let settings = LogManagerSettings {
            log_dirs: vec![dir.path().to_owned()],
            ..LogManagerSettings::default()
        };
        let logs = LogManager::open(settings).expect("opened");
        let create = |topic| {
            logs.get_or_create(
                &TopicPartition::new(topic, 0),
                None,
                LogConfig::default(),
                0,
            )
        };
        create("orders").expect("created");
        let alias = dir.path().join("Orders-0");
        // What a mount finds under a name that it does not list belongs to another, whatever its inode number.
        let unlisted = logs.check_own_dir(&TopicPartition::new("Orders", 0), &alias);
        assert!(unlisted.is_err_and(|error| error.to_string().contains("directory of orders-0")));
        if !alias.exists() {
            create("ORDERS").expect("this file system tells them apart");
            std::os::unix::fs::symlink("orders-0", &alias).expect("linked");
        }
        let error = create("Orders").expect_err("taken").to_string();
        assert!(error.contains("is the directory of orders-0"), "{error}");
        let second = TopicPartition::new("Orders", 0);
        assert!(!logs.lies_here(&second));
        logs.delete(&second, 0).expect_err("it has no log");
        logs.set_aside(&second, 0).expect_err("it has no log");
        assert!(alias.is_dir());
    }
}
