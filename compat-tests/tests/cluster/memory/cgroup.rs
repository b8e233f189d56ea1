//! A control group with a limit on memory, as a container has.

use std::fs;
use std::path::{Path, PathBuf};

/// Removed on drop, once its processes have ended.
pub(super) struct Cgroup {
    path: PathBuf,
}

impl Cgroup {
    /// `None` if this user may not make one. In version 1 it lies within the group of the tests, so that its limit
    /// adds to theirs; version 2 allows no processes in a group whose children have limits.
    pub(super) fn new(name: &str, bytes: usize) -> Option<Self> {
        let own = fs::read_to_string("/proc/self/cgroup").ok()?;
        let first_version = own.lines().find_map(|line| line.split_once(":memory:/"));
        let (parent, limit) = match first_version {
            Some((_, own)) => (
                Path::new("/sys/fs/cgroup/memory").join(own),
                "memory.limit_in_bytes",
            ),
            None => (PathBuf::from("/sys/fs/cgroup"), "memory.max"),
        };
        let path = parent.join(format!("highwater-{name}-{}", std::process::id()));
        fs::create_dir(&path).ok()?;
        let cgroup = Cgroup { path };
        fs::write(cgroup.path.join(limit), bytes.to_string()).ok()?;
        Some(cgroup)
    }

    /// The command by which a shell moves itself into the group.
    pub(super) fn entering(&self) -> String {
        format!("echo $$ >'{}/cgroup.procs'", self.path.display())
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir(&self.path) {
            compat_tests::report_skipped(&format!("removing {}: {error}", self.path.display()));
        }
    }
}
