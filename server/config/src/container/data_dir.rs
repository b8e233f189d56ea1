//! Which volume holds the data when `log.dirs` is not set.

use std::path::Path;

/// The volume of the image. It is always mounted, if only as an anonymous one.
pub(super) const OURS: &str = "/var/lib/highwater";

/// The data directories of other images, each with the highest directory at which people mount it.
const OTHERS: [(&str, &str); 4] = [
    ("/var/lib/kafka/data", "/var/lib/kafka"),
    ("/bitnami/kafka/data", "/bitnami"),
    ("/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"),
    ("/tmp/kafka-logs", "/tmp/kafka-logs"),
];

/// The data directory of this container.
pub(super) fn find() -> &'static str {
    // Every container runtime provides this file; elsewhere there are no volumes.
    let mounts = highwater_host::fs::read("/proc/self/mounts").unwrap_or_default();
    // A directory that may not be read may hold data: opening it gives the error.
    let has_data = |dir: &str| {
        let has = |name| Path::new(dir).join(name).try_exists().unwrap_or(true);
        has("meta.properties") || has("__cluster_metadata-0")
    };
    choose(&String::from_utf8_lossy(&mounts), has_data)
}

/// The volume that has data already, else one that is mounted for another image, else ours.
fn choose(mounts: &str, has_data: impl Fn(&str) -> bool) -> &'static str {
    let is_mounted = |(dir, highest): &(&str, &str)| {
        let mut points = mounts.lines().filter_map(|line| line.split(' ').nth(1));
        points
            .any(|point| Path::new(dir).starts_with(point) && Path::new(point).starts_with(highest))
    };
    let mut mounted = OTHERS.into_iter().filter(is_mounted).map(|(dir, _)| dir);
    let in_use = [OURS]
        .into_iter()
        .chain(mounted.clone())
        .find(|dir| has_data(dir));
    in_use.or_else(|| mounted.next()).unwrap_or(OURS)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(points: &[&str], with_data: &[&str]) -> &'static str {
        let points = ["/", OURS].iter().chain(points);
        let lines: Vec<_> = points
            .map(|point| format!("/dev/sda {point} ext4 rw 0 0"))
            .collect();
        choose(&lines.join("\n"), |dir| with_data.contains(&dir))
    }

    #[test]
    fn a_volume_at_or_above_another_images_directory_is_used() {
        for (point, expected) in [
            ("/var/lib/kafka/data", "/var/lib/kafka/data"),
            ("/var/lib/kafka", "/var/lib/kafka/data"),
            ("/bitnami", "/bitnami/kafka/data"),
            ("/bitnami/kafka", "/bitnami/kafka/data"),
            ("/tmp/kafka-logs", "/tmp/kafka-logs"),
            ("/tmp", OURS),
            ("/bitnami/kafka/config", OURS),
            ("/var/lib/kafka/log", OURS),
        ] {
            assert_eq!(chosen(&[point], &[]), expected, "{point}");
        }
    }

    #[test]
    fn a_new_volume_does_not_hide_the_data() {
        let points = ["/var/lib/kafka", "/tmp/kafka-logs"];
        assert_eq!(chosen(&points, &["/tmp/kafka-logs"]), "/tmp/kafka-logs");
        assert_eq!(chosen(&points, &["/tmp/kafka-logs", OURS]), OURS);
    }
}
