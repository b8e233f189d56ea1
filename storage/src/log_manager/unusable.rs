//! Log directories that could not be used at the start. The logs in them must not be created again elsewhere.

use std::path::Path;

use super::folders::is_present;
use super::{LogManager, UnusableLogDir};
use crate::checkpoint::CleanShutdownMark;
use crate::errors::StorageError;
use crate::log_dir;
use crate::types::TopicPartition;

impl LogManager {
    /// Checks whether a log directory could be opened, without locking it.
    ///
    /// # Errors
    /// When it cannot be written to, or the mark of the last stop cannot be read.
    pub fn check_usable(log_dir: &Path) -> Result<(), StorageError> {
        log_dir::open_lock_file(log_dir)?;
        CleanShutdownMark::read(log_dir).map(drop)
    }

    /// Adds `unusable` to the directories that belong to the broker but could not be used.
    #[must_use]
    pub fn without(mut self, unusable: Vec<UnusableLogDir>) -> Self {
        self.unusable.extend(unusable);
        self
    }

    /// Log directories that the broker was started without.
    pub fn unusable_dirs(&self) -> &[UnusableLogDir] {
        &self.unusable
    }

    /// Whether a log of the partition is in one of the directories, open or not. One that was deleted or set aside does
    /// not count, even if its directory could not be renamed.
    pub fn lies_here(&self, topic_partition: &TopicPartition) -> bool {
        if self.is_removal_pending(topic_partition) {
            return false;
        }
        let name = topic_partition.to_string();
        self.find(topic_partition).is_some()
            || (self.dirs_for(topic_partition).iter())
                .map(|log_dir| log_dir.path().join(&name))
                .any(|dir| is_present(&dir) && self.check_own_dir(topic_partition, &dir).is_ok())
    }

    /// Why a log of the partition must not be made: it may lie in a directory that cannot be used. `None` when it is in
    /// one of the others, or all can be used.
    pub fn may_be_unusable(&self, topic_partition: &TopicPartition) -> Option<StorageError> {
        let unusable = self.unusable.first()?;
        (!self.lies_here(topic_partition)).then(|| StorageError::Offline {
            topic_partition: topic_partition.clone(),
            reason: format!(
                "{} could not be used at startup: {}",
                unusable.path.display(),
                unusable.reason
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log_config::LogConfig;
    use crate::log_manager::LogManagerSettings;

    #[test]
    fn what_is_nowhere_may_lie_where_nothing_can_be_read() {
        let dir = tempfile::tempdir().expect("a directory");
        let settings = || LogManagerSettings {
            log_dirs: vec![dir.path().to_owned()],
            ..LogManagerSettings::default()
        };
        let here = TopicPartition::new("here", 0);
        let elsewhere = TopicPartition::new("elsewhere", 0);
        let logs = LogManager::open(settings()).expect("opened");
        logs.get_or_create(&here, None, LogConfig::default(), 0)
            .expect("made");
        assert!(logs.may_be_unusable(&elsewhere).is_none());
        drop(logs);
        let unusable = UnusableLogDir {
            path: "/gone".into(),
            reason: "input/output error".to_owned(),
        };
        let logs = LogManager::open(settings()).expect("opened");
        let logs = logs.without(vec![unusable.clone()]);
        assert_eq!(logs.unusable_dirs(), [unusable]);
        // On the disk, and not open yet.
        assert!(logs.may_be_unusable(&here).is_none());
        let error = logs.may_be_unusable(&elsewhere).expect("it may be there");
        assert_eq!(
            error.to_string(),
            "the log of elsewhere-0 is offline: /gone could not be used at startup: input/output error"
        );
    }
}
