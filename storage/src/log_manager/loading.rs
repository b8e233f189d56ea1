//! Finding all logs at start and opening them on a few threads.

use std::collections::hash_map::Entry;
use std::fs::DirEntry;
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::folders::{is_folder, is_present, is_same_dir};
use super::names::{DirName, parse_dir_name};
use super::{CLUSTER_METADATA_TOPIC, LogManager};
use crate::errors::StorageError;
use crate::log::Log;
use crate::log_config::LogConfig;
use crate::log_dir::LogDir;
use crate::types::TopicPartition;

impl LogManager {
    /// The configured number, or fewer if all directories together would have more threads than a pool may.
    pub(super) fn recovery_threads_per_dir(&self) -> usize {
        let most = highwater_host::system::Threads::allowed().most / self.dirs.len().max(1);
        let configured = self.settings.load().recovery_threads_per_dir;
        configured.min(most).max(1)
    }

    /// Opens every log in the directories, except the metadata log, on a few threads. A log that cannot be opened is
    /// reported and stays offline, and the others are not affected. If it lacked space, descriptors or memory,
    /// [`LogManager::get_or_create`] tries it again.
    ///
    /// If a partition has logs in several directories, one is used and the others are returned. The caller decides
    /// which counts, with [`LogManager::settle`].
    #[must_use = "another log may be the one that counts"]
    pub fn load_logs(
        &self,
        config_of: &(dyn Fn(&str) -> LogConfig + Sync),
        now_ms: i64,
    ) -> Vec<Arc<Log>> {
        let found: Vec<_> = self
            .data_dirs()
            .iter()
            .flat_map(|log_dir| {
                self.find_logs(log_dir)
                    .into_iter()
                    .map(move |log| (log_dir, log))
            })
            .collect();
        if let Err(error) = self.remove_clean_marks() {
            for (_, (topic_partition, _)) in &found {
                self.put_offline(topic_partition, error.clone());
            }
            return Vec::new();
        }
        let threads = self.recovery_threads_per_dir() * self.data_dirs().len();
        let threads = threads.min(found.len()).max(1);
        let next = AtomicUsize::new(0);
        let work = || {
            let mut opened = Vec::new();
            while let Some((log_dir, (topic_partition, dir))) =
                found.get(next.fetch_add(1, Ordering::Relaxed))
            {
                let config = config_of(&topic_partition.topic);
                let open = || self.open_log(log_dir, topic_partition, dir, config, now_ms);
                // Whatever is wrong with one log, the others come up.
                let result = std::panic::catch_unwind(AssertUnwindSafe(open))
                    .unwrap_or_else(|_| Err(StorageError::Panicked { dir: dir.clone() }));
                match result {
                    Ok(log) => opened.push((topic_partition.clone(), log)),
                    Err(error) => self.put_offline(topic_partition, error),
                }
            }
            opened
        };
        let opened: Vec<_> = if threads == 1 {
            work()
        } else {
            std::thread::scope(|scope| {
                let workers: Vec<_> = (0..threads)
                    .map(|_| scope.spawn(highwater_host::inherit(work)))
                    .collect();
                workers
                    .into_iter()
                    .flat_map(|worker| worker.join().unwrap_or_default())
                    .collect()
            })
        };
        let mut logs = self.logs.write();
        let mut second = Vec::new();
        for (topic_partition, log) in opened {
            match logs.entry(topic_partition) {
                Entry::Occupied(_) => second.push(log),
                Entry::Vacant(free) => {
                    free.insert(log);
                }
            }
        }
        drop(logs);
        let logs = self.logs();
        logs.iter().for_each(|log| self.in_use.register(log));
        let offline = self.offline.lock().clone();
        for log_dir in &self.dirs {
            (log_dir.journal).on_all_opened(|name| offline.contains_key(name));
        }
        self.lower_high_watermark_checkpoints(&logs);
        self.write_missing_recovery_points();
        self.write_missing_log_starts();
        self.look_for_lost_dirs();
        for log_dir in &self.dirs {
            log_dir.list_as_synced(|| self.logs_where(|log| log.lies_in(log_dir)));
        }
        second
    }

    /// Opens a log again that the start could not open for lack of space, descriptors or memory. Fails if the partition
    /// stays offline, and does nothing if it was not.
    pub(super) fn load_again_if_offline(
        &self,
        topic_partition: &TopicPartition,
        config: &LogConfig,
        now_ms: i64,
    ) -> Result<(), StorageError> {
        let Some(error) = self.offline.lock().get(topic_partition).cloned() else {
            return Ok(());
        };
        let offline = |reason| StorageError::Offline {
            topic_partition: topic_partition.clone(),
            reason,
        };
        let name = topic_partition.to_string();
        let dirs = self.data_dirs().iter();
        let dirs = Vec::from_iter(dirs.filter(|dir| is_present(&dir.path().join(&name))));
        // With two directories the log stays offline: only a start decides which one counts. The same goes for records
        // without a topic id, below.
        let ([log_dir], true) = (&dirs[..], error.is_shortage()) else {
            return Err(offline(error.to_string()));
        };
        let open = || {
            self.remove_clean_marks()?;
            let dir = log_dir.path().join(&name);
            let log = self.open_log(log_dir, topic_partition, &dir, config.clone(), now_ms)?;
            if log.topic_id().is_none() && log.log_end_offset() > 0 {
                return Err(offline("the log has records but no topic id".to_owned()));
            }
            Ok(log)
        };
        let log = open().inspect_err(|error| {
            (self.offline.lock()).insert(topic_partition.clone(), error.clone());
        })?;
        self.insert(&log);
        self.offline.lock().remove(topic_partition);
        self.lower_high_watermark_checkpoints(&[log]);
        Ok(())
    }

    /// The partitions' directories in `log_dir`, without the metadata log's. Queues `-delete` directories for removal.
    /// If `log_dir` cannot be listed, its recovery points name the logs, so that none is replaced by an empty one.
    fn find_logs(&self, log_dir: &Arc<LogDir>) -> Vec<(TopicPartition, PathBuf)> {
        let path = log_dir.path();
        let listed = highwater_host::fs::read_dir(path).and_then(|entries| {
            let entries = entries.map(|entry| entry.and_then(|it| Ok((is_folder(&it)?, it))));
            entries.collect::<Result<Vec<_>, _>>()
        });
        let entries = match listed {
            Ok(entries) => entries,
            Err(error) => {
                tracing::error!(log_dir = %path.display(), %error, "cannot list the log directory");
                let named = log_dir.recovery_points.all().into_keys();
                return named
                    .filter(|named| &*named.topic != CLUSTER_METADATA_TOPIC)
                    .map(|named| (named.clone(), path.join(named.to_string())))
                    .collect();
            }
        };
        let mut found = Vec::new();
        for (is_folder, entry) in entries {
            if !is_folder || self.leads_to_other_log_dir(&entry) {
                continue;
            }
            let name = entry.file_name();
            match name.to_str().map(parse_dir_name) {
                Some(DirName::Partition(topic_partition)) => {
                    if &*topic_partition.topic != CLUSTER_METADATA_TOPIC {
                        found.push((topic_partition, entry.path()));
                    }
                }
                Some(DirName::Deleted) => log_dir.unlink_later(vec![entry.path()], 0),
                Some(DirName::Future(_) | DirName::Moved(_) | DirName::Expected) => {}
                Some(DirName::Stray) => {
                    tracing::warn!(
                        dir = %entry.path().display(),
                        "found a stray directory; restore it, or delete it if its records are not needed"
                    );
                }
                Some(DirName::Other) | None => {
                    tracing::warn!(
                        dir = %entry.path().display(),
                        "ignoring an entry of the log directory that is not a partition directory"
                    );
                }
            }
        }
        found
    }

    /// Whether `entry` is no partition of its own: it contains another log directory of this node, or is a link to the
    /// directory of the same name in one.
    fn leads_to_other_log_dir(&self, entry: &DirEntry) -> bool {
        let (path, is_link) = (
            entry.path(),
            entry.file_type().is_ok_and(|kind| kind.is_symlink()),
        );
        let has_target = |log_dir: &Arc<LogDir>| {
            let namesake = log_dir.path().join(entry.file_name());
            !namesake.is_symlink() && is_same_dir(&namesake, &path)
        };
        self.dirs
            .iter()
            .any(|log_dir| log_dir.path().starts_with(&path))
            || (is_link && self.data_dirs().iter().any(has_target))
    }

    /// Reports that a log could not be opened, and keeps `error` as the reason why its partition is offline.
    fn put_offline(&self, topic_partition: &TopicPartition, error: StorageError) {
        tracing::error!(%topic_partition, %error, "cannot open the log, the partition is offline");
        self.offline.lock().insert(topic_partition.clone(), error);
    }
}
