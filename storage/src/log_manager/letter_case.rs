//! File systems that ignore case, as that of macOS does: the topics `orders` and `Orders` would share their directories.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use super::LogManager;
use crate::errors::StorageError;
use crate::types::TopicPartition;

impl LogManager {
    /// Refuses `dir`, which was found under the name of `wanted`, if it is the directory of another partition.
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
        let owner = alike.iter().find(|other| {
            id(&dir.with_file_name(other.to_string())).is_some_and(|found| Some(found) == id(dir))
        });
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
