//! Two directories of one partition, as when a disk comes back whose replica was created again on another disk
//! meanwhile.

use std::sync::Arc;

use super::LogManager;
use super::folders::rename_away;
use super::names::Removal;
use crate::errors::StorageError;
use crate::log::Log;

impl LogManager {
    /// Decides between two logs of a partition: the one in use, and `second`, which [`LogManager::load_logs`] has
    /// returned. With `second_counts`, `second` is used from now on. The other log is closed, and its directory renamed
    /// to `….<unique>-stray`.
    ///
    /// # Errors
    /// When the directory cannot be renamed. The log that counts is in use all the same.
    pub fn settle(&self, second: &Arc<Log>, second_counts: bool) -> Result<(), StorageError> {
        let _changing = self.changing.lock();
        let topic_partition = second.topic_partition();
        let aside = if second_counts {
            self.insert(second)
        } else {
            Some(Arc::clone(second))
        };
        let Some(aside) = aside else {
            return Ok(());
        };
        aside.abandon();
        let log_dir = &aside.location().log_dir;
        rename_away(log_dir, &aside.dir(), topic_partition, Removal::Stray, 0)?;
        log_dir.forget(std::slice::from_ref(topic_partition))
    }
}
