//! Log directories that get no new logs (KIP-1066).

use std::cmp::Reverse;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::LogManager;
use crate::log_dir::LogDir;

impl LogManager {
    /// Whether a log directory is cordoned, and so gets no new logs (KIP-1066). `dir` may be its configured or its
    /// absolute path.
    pub fn is_cordoned(&self, dir: &Path) -> bool {
        let cordoned = &self.settings.load().cordoned_log_dirs;
        cordoned.iter().any(|it| absolute(it) == absolute(dir))
    }

    /// The directories in which to try to create a log, in order: `preferred`, then round robin from number `turn`,
    /// with those that are short of space or hang last. Cordoned ones are left out, unless all are cordoned: the controller then assigned the
    /// replica before it knew.
    pub(super) fn dirs_for_new_log<'a>(
        &'a self,
        preferred: Option<&'a Arc<LogDir>>,
        turn: usize,
    ) -> Vec<&'a Arc<LogDir>> {
        let all = self.data_dirs();
        let mut dirs = Vec::from_iter(all.iter().filter(|dir| !self.is_cordoned(dir.path())));
        if dirs.is_empty() {
            dirs.extend(all);
        }
        let first = turn.checked_rem(dirs.len()).unwrap_or(0);
        dirs.rotate_left(first);
        dirs.sort_by_key(|dir| (dir.calls.hangs(), Reverse(dir.room())));
        let preferred = preferred.filter(|it| dirs.iter().any(|dir| Arc::ptr_eq(dir, it)));
        preferred.into_iter().chain(dirs).collect()
    }
}

/// `dir` as an absolute path, for comparing log directories; unchanged if that fails. Links are not resolved.
fn absolute(dir: &Path) -> PathBuf {
    std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned())
}
