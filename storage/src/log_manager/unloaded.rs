//! What a broker can do after it has locked its log directories and before it loads their logs, while it waits for
//! current metadata.

use std::collections::HashSet;
use std::ffi::OsStr;

use super::{CLUSTER_METADATA_TOPIC, LogManager};
use crate::errors::StorageError;
use crate::log::check_complete;
use crate::log_dir::LogDir;
use crate::types::TopicPartition;

impl LogManager {
    /// Compares the logs that are not open yet with the recovery points of the last clean shutdown. If one lacks
    /// records, [`LogManager::log_dirs`] reports its directory as unclean from then on. Call it before the broker
    /// registers. It reads only the ends of segments, changes no file and needs no metadata.
    pub fn verify_clean_shutdown(&self) {
        let threads = self.recovery_threads_per_dir();
        std::thread::scope(|scope| {
            for log_dir in self
                .dirs
                .iter()
                .filter(|dir| dir.valid_clean_mark().is_some())
            {
                let mut flushed = Vec::from_iter(log_dir.recovery_points.all());
                flushed.retain(|(partition, offset)| *offset > 0 && self.find(partition).is_none());
                let futures = self.futures_in(log_dir);
                flushed.retain(|(partition, _)| !futures.contains(partition));
                for part in flushed.chunks(flushed.len().div_ceil(threads).max(1)) {
                    let part = part.to_vec();
                    scope.spawn(highwater_host::inherit(move || verify(log_dir, &part)));
                }
            }
        });
    }

    /// Partitions that the checkpoints name and that are in no log directory: their logs were removed from outside.
    pub fn missing_logs(&self) -> Vec<TopicPartition> {
        // One listing answers for nearly all. What it lacks, or fails to list, is looked up by name.
        let listings = self
            .dirs
            .iter()
            .flat_map(|dir| highwater_host::fs::read_dir(dir.path()));
        let listed: HashSet<_> = listings
            .flatten()
            .flatten()
            .map(|entry| entry.file_name())
            .collect();
        let dirs = self.dirs.iter();
        let unlisted = dirs.flat_map(|log_dir| {
            let named = log_dir.recovery_points.all().into_keys();
            named.filter(|named| {
                !listed.contains(OsStr::new(&named.to_string())) && self.is_gone(log_dir, named)
            })
        });
        unlisted
            .filter(|named| &*named.topic != CLUSTER_METADATA_TOPIC && !self.lies_here(named))
            .collect()
    }

    /// In place of [`LogManager::close`] when [`LogManager::load_logs`] was not called: closes the metadata log, and
    /// leaves checkpoints and clean-shutdown marks as they were found, since they describe logs that nobody has read.
    ///
    /// # Errors
    /// When the log cannot be closed or a mark cannot be written; the next start recovers the logs.
    pub fn close_unloaded(&self) -> Result<(), StorageError> {
        self.logs().iter().try_for_each(|log| log.close())?;
        self.leave_unchanged()
    }
}

/// Checks each log against its recovery point from the clean shutdown. If one has changed, that shutdown counts as
/// unclean for `log_dir`.
fn verify(log_dir: &LogDir, recovery_points: &[(TopicPartition, i64)]) {
    for (topic_partition, recovery_point) in recovery_points {
        if let Err(error) = check_complete(log_dir, topic_partition, *recovery_point) {
            tracing::warn!(%topic_partition, recovery_point, %error, "a log has changed since the clean shutdown");
            log_dir.note_lost_records(topic_partition);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log_config::LogConfig;
    use crate::log_manager::LogManagerSettings;

    #[test]
    fn a_run_that_loads_nothing_leaves_what_the_run_before_it_noted() {
        for is_clean in [false, true] {
            let dir = tempfile::tempdir().expect("a directory");
            let open = |topics: &[&str]| {
                let settings = LogManagerSettings {
                    log_dirs: vec![dir.path().to_owned()],
                    ..LogManagerSettings::default()
                };
                let logs = LogManager::open(settings).expect("opened");
                for topic in topics {
                    let partition = TopicPartition::new(*topic, 0);
                    logs.get_or_create(&partition, None, LogConfig::default(), 0)
                        .expect("created");
                }
                logs
            };
            let first = open(&[CLUSTER_METADATA_TOPIC, "kept", "removed"]);
            first.write_checkpoints().expect("written");
            if is_clean {
                first.close(7).expect("closed");
            }
            drop(first);
            std::fs::remove_dir_all(dir.path().join("removed-0")).expect("removed");
            open(&[CLUSTER_METADATA_TOPIC])
                .close_unloaded()
                .expect("closed");
            let third = open(&[]);
            assert_eq!(third.log_dirs()[0].was_clean, is_clean);
            assert_eq!(third.missing_logs(), [TopicPartition::new("removed", 0)]);
        }
    }

    #[test]
    fn an_earlier_deletion_does_not_hide_that_a_log_is_missing() {
        let dir = tempfile::tempdir().expect("a directory");
        let checkpoint = dir.path().join("recovery-point-offset-checkpoint");
        std::fs::write(checkpoint, "0\n2\na.b 0 5\na.b 1 5\n").expect("written");
        std::fs::create_dir(dir.path().join(format!("a.b-0.{:032}-delete", 7))).expect("created");
        let settings = LogManagerSettings {
            log_dirs: vec![dir.path().to_owned()],
            ..LogManagerSettings::default()
        };
        let logs = LogManager::open(settings).expect("opened");
        assert_eq!(
            logs.missing_logs(),
            [0, 1].map(|index| TopicPartition::new("a.b", index))
        );
    }
}
