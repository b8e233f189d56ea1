//! Whether the logs still hold what they held at the last clean shutdown.

use super::{LogDir, LogManager};
use crate::log::check_complete;
use crate::types::TopicPartition;

impl LogManager {
    /// Compares the logs that are not open yet with the recovery points of the last clean shutdown. If one lacks
    /// records, [`LogManager::log_dirs`] reports its directory as unclean from then on. Call it before the broker
    /// registers. It reads only the ends of segments, changes no file and needs no metadata.
    pub fn verify_clean_shutdown(&self) {
        let threads = self.settings.recovery_threads_per_dir.max(1);
        std::thread::scope(|scope| {
            for log_dir in self
                .dirs
                .iter()
                .filter(|dir| dir.valid_clean_mark().is_some())
            {
                let mut flushed = Vec::from_iter(log_dir.recovery_points.all());
                flushed.retain(|(partition, offset)| *offset > 0 && self.find(partition).is_none());
                for part in flushed.chunks(flushed.len().div_ceil(threads).max(1)) {
                    let part = part.to_vec();
                    scope.spawn(move || verify(log_dir, &part));
                }
            }
        });
    }
}

fn verify(log_dir: &LogDir, recovery_points: &[(TopicPartition, i64)]) {
    for (topic_partition, recovery_point) in recovery_points {
        if let Err(error) = check_complete(log_dir, topic_partition, *recovery_point) {
            tracing::warn!(%topic_partition, recovery_point, %error, "a log has changed since the clean shutdown");
            log_dir.note_lost_records(topic_partition);
        }
    }
}
