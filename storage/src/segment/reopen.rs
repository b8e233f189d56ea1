//! A segment whose files are in another directory now.

use std::path::Path;
use std::sync::Arc;

use super::Segment;
use crate::log_config::LogConfig;

impl Segment {
    /// The same segment with its files in `dir`. Opens none of them.
    pub(crate) fn reopen_in(&self, dir: &Arc<Path>, config: &LogConfig) -> Self {
        let new = Self::new(dir, self.base_offset, "", self.size(), config);
        new.set_max_timestamp(*self.max_timestamp.lock());
        new
    }

    /// Reads and checks the sparse indexes now rather than at their first use.
    pub(crate) fn load_indexes(&self) {
        let load = || {
            self.offset_index
                .lookup(i64::MAX)
                .and(self.time_index.last())
        };
        if let Err(error) = self.look_briefly(load) {
            self.note_damage(&error.to_string());
        }
    }
}
