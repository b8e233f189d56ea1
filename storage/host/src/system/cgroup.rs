//! The memory limit of the process's control group, of version 1 or 2.

use std::path::Path;

use super::flavor::use_linux;

/// Version 1 shows "no limit" as a number near 2^63.
const UNLIMITED_BYTES: u64 = 1 << 60;

/// What the kernel does when a group reaches a limit.
#[derive(Debug, Clone, Copy)]
pub(super) enum Limit {
    /// It kills a process.
    Max,
    /// It throttles the group, which without swap stalls it. Only version 2 has this limit.
    High,
}

/// The lowest such limit of the process's group and of those above it.
pub(super) fn memory_limit(limit: Limit) -> Option<u64> {
    use_linux().then(|| limit_in(limit, |path| std::fs::read_to_string(path).ok()))?
}

/// The memory limit according to the files that `read` returns, which a test can replace.
fn limit_in(limit: Limit, read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let groups = read(Path::new("/proc/self/cgroup"))?;
    let mounts = read(Path::new("/proc/self/mountinfo"))?;
    let limit_of_mount = |mount: &str| {
        let (place, kind) = mount.split_once(" - ")?;
        // Each source is a file, and the text before the number on its line.
        let (controller, sources): (_, &[_]) =
            match (limit, &kind.split(' ').collect::<Vec<_>>()[..]) {
                (Limit::Max, ["cgroup2", ..]) => ("", &[("memory.max", "")]),
                (Limit::High, ["cgroup2", ..]) => ("", &[("memory.high", "")]),
                (Limit::Max, ["cgroup", _, options]) if lists(options, "memory") => (
                    "memory",
                    &[
                        ("memory.limit_in_bytes", ""),
                        // This includes the groups above the mount, which a container cannot see.
                        ("memory.stat", "hierarchical_memory_limit "),
                    ],
                ),
                _ => return None,
            };
        let group = groups.lines().find_map(|line| {
            let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
            lists(controllers, controller).then_some(Path::new(group))
        })?;
        let mut fields = place.split(' ').skip(3).map(Path::new);
        let (root, mount_point) = (fields.next()?, fields.next()?);
        // A container may have only its own group mounted, under another name than it has on the machine.
        let below = group.strip_prefix(root).unwrap_or(Path::new(""));
        let limit_of = |group: &Path| {
            let limits = sources.iter().filter_map(|(file, label)| {
                let text = read(&mount_point.join(group).join(file))?;
                text.lines()
                    .find_map(|line| line.strip_prefix(label)?.parse::<u64>().ok())
            });
            limits.min()
        };
        below.ancestors().filter_map(limit_of).min()
    };
    let limit = mounts.lines().filter_map(limit_of_mount).min();
    limit.filter(|bytes| *bytes < UNLIMITED_BYTES)
}

/// Whether the comma-separated `list` has `word`.
fn lists(list: &str, word: &str) -> bool {
    list.split(',').any(|listed| listed == word)
}

#[cfg(test)]
mod tests {
    use super::*;

    const V2: &str = "46 36 0:42 / /cg rw,relatime shared:9 - cgroup2 cgroup2 rw";

    fn limit(groups: &str, mounts: &str, files: &[(&str, &str)]) -> Option<u64> {
        limit_of(Limit::Max, groups, mounts, files)
    }

    fn limit_of(kind: Limit, groups: &str, mounts: &str, files: &[(&str, &str)]) -> Option<u64> {
        let own = [
            ("/proc/self/cgroup", groups),
            ("/proc/self/mountinfo", mounts),
        ];
        limit_in(kind, |path| {
            let mut all = own.iter().chain(files);
            let found = all.find(|(name, _)| Path::new(name) == path)?;
            Some(format!("{}\n", found.1))
        })
    }

    #[test]
    fn the_lowest_limit_above_the_group_counts() {
        let files = [
            ("/cg/pod/box/memory.max", "max"),
            ("/cg/pod/memory.max", "200"),
            ("/cg/other/memory.max", "100"),
            ("/cg/memory.max", "300"),
        ];
        assert_eq!(limit("0::/pod/box", V2, &files), Some(200));
        assert_eq!(limit("0::/", V2, &files), Some(300));
        assert_eq!(limit("0::/pod/box", V2, &files[..1]), None);
    }

    #[test]
    fn version_one_is_read_beside_version_two() {
        let groups = "5:cpu:/other\n4:memory:/docker/a\n0::/";
        let mounts = format!("{V2}\n40 36 0:36 /docker/a /mem rw - cgroup cgroup rw,memory");
        let with = |bytes| limit(groups, &mounts, &[("/mem/memory.limit_in_bytes", bytes)]);
        assert_eq!(with("134217728"), Some(128 << 20));
        assert_eq!(with("9223372036854771712"), None);
    }

    #[test]
    fn version_one_tells_the_limit_of_a_group_outside_the_container() {
        let mounts = "40 36 0:36 /ecs/task/box /mem rw - cgroup cgroup rw,memory";
        let files = [
            ("/mem/memory.limit_in_bytes", "9223372036854771712"),
            (
                "/mem/memory.stat",
                "rss 7\nhierarchical_memory_limit 200\nhierarchical_memsw_limit 400",
            ),
        ];
        assert_eq!(limit("4:memory:/ecs/task/box", mounts, &files), Some(200));
    }

    #[test]
    fn the_throttling_limit_is_read_apart() {
        let files = [
            ("/cg/slice/unit/memory.max", "300"),
            ("/cg/slice/unit/memory.high", "max"),
            ("/cg/slice/memory.high", "200"),
        ];
        let limits =
            [Limit::Max, Limit::High].map(|kind| limit_of(kind, "0::/slice/unit", V2, &files));
        assert_eq!(limits, [Some(300), Some(200)]);
    }
}
