//! Which volume holds the data when `log.dirs` is not set, which directories are linked into a volume, and which
//! volumes stay unused.

use std::path::{Path, PathBuf};

/// The volume of the image. It is always mounted, if only as an anonymous one.
pub(super) const OURS: &str = "/var/lib/highwater";

/// The data directories of other images, each with the highest directory at which people mount it.
const OTHERS: [(&str, &str); 4] = [
    ("/var/lib/kafka/data", "/var/lib/kafka"),
    ("/bitnami/kafka/data", "/bitnami"),
    ("/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"),
    ("/tmp/kafka-logs", "/tmp/kafka-logs"),
];

/// Redpanda's, whose files have another format.
const REDPANDA: (&str, &str) = ("/var/lib/redpanda/data", "/var/lib/redpanda");
/// Those that are never chosen: Redpanda's, and Debezium's and Wurstmeister's, which name a subdirectory after the node.
const NEVER_CHOSEN: [(&str, &str); 2] = [REDPANDA, DEBEZIUM];
const DEBEZIUM: (&str, &str) = ("/kafka/data", "/kafka");

fn mounts() -> String {
    // Every container runtime provides this file; elsewhere there are no volumes.
    let mounts = highwater_host::fs::read("/proc/self/mounts").unwrap_or_default();
    String::from_utf8_lossy(&mounts).into_owned()
}

fn mount_points(mounts: &str) -> impl Iterator<Item = &str> {
    mounts.lines().filter_map(|line| line.split(' ').nth(1))
}

/// Where the volume is mounted that holds another image's data directory.
fn mount_point<'a>(mounts: &'a str, (dir, highest): (&str, &str)) -> Option<&'a str> {
    mount_points(mounts)
        .filter(|point| Path::new(dir).starts_with(point) && Path::new(point).starts_with(highest))
        .max_by_key(|point| point.len())
}

/// A data directory that would go with the container, and its place in a volume that would stay unused.
#[derive(Debug, PartialEq, Eq)]
pub struct VolumeLink {
    /// As the settings name it, but absolute.
    pub dir: PathBuf,
    /// The other image's data directory.
    pub volume: PathBuf,
    /// That directory itself for a node with only one, or else a directory in it.
    pub target: PathBuf,
}

/// The links that keep the node's `dirs`, which are real paths, for the next container. The same settings and mounts
/// give the same links.
pub fn volume_links(dirs: &[PathBuf]) -> Vec<VolumeLink> {
    links(&mounts(), dirs, has_data)
}

fn links(mounts: &str, dirs: &[PathBuf], has_data: impl Fn(&str) -> bool) -> Vec<VolumeLink> {
    let is_unused = |place: &(&str, &str)| {
        mount_point(mounts, *place)
            .is_some_and(|point| !dirs.iter().any(|dir| dir.starts_with(point)))
    };
    let unused = OTHERS.into_iter().chain([DEBEZIUM]).filter(is_unused);
    let Some((volume, _)) = unused.min_by_key(|(dir, _)| !has_data(dir)) else {
        return Vec::new();
    };
    let is_on_a_mount =
        |dir: &Path| mount_points(mounts).any(|point| point != "/" && dir.starts_with(point));
    let link = |dir: &PathBuf| VolumeLink {
        dir: dir.clone(),
        volume: volume.into(),
        target: match dirs {
            [_] => volume.into(),
            _ => Path::new(volume).join(
                dir.to_string_lossy()
                    .trim_start_matches('/')
                    .replace('/', "_"),
            ),
        },
    };
    dirs.iter()
        .filter(|dir| !is_on_a_mount(dir))
        .map(link)
        .collect()
}

/// A warning for each volume that is mounted for another image's data, but holds none of the node's `dirs`.
pub fn unused_volume_warnings(dirs: &[PathBuf]) -> Vec<String> {
    unused_volumes(&mounts(), dirs)
}

fn unused_volumes(mounts: &str, dirs: &[PathBuf]) -> Vec<String> {
    let used = Vec::from_iter(dirs.iter().map(|dir| dir.to_string_lossy())).join(", ");
    let warning = |place| {
        let point = mount_point(mounts, place)?;
        let advice = if place == REDPANDA {
            "Redpanda's files cannot be read, so mount a new volume there"
        } else {
            "Mount a volume there, or set KAFKA_LOG_DIRS"
        };
        let is_used = dirs.iter().any(|dir| dir.starts_with(point));
        (!is_used).then(|| format!("the volume at {point} is not used for data: this node stores its data in {used}. {advice}"))
    };
    OTHERS
        .into_iter()
        .chain(NEVER_CHOSEN)
        .filter_map(warning)
        .collect()
}

/// The data directory of this container.
pub(super) fn find() -> &'static str {
    choose(&mounts(), has_data)
}

/// A directory that may not be read may hold data: opening it gives the error.
fn has_data(dir: &str) -> bool {
    let has = |name| Path::new(dir).join(name).try_exists().unwrap_or(true);
    has("meta.properties") || has("__cluster_metadata-0")
}

/// The volume that has data already, else one that is mounted for another image, else ours.
fn choose(mounts: &str, has_data: impl Fn(&str) -> bool) -> &'static str {
    let is_mounted = |place: &(&str, &str)| mount_point(mounts, *place).is_some();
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
    fn a_directory_on_no_mount_is_linked_into_an_unused_volume() {
        let targets = |point: &str, dirs: &[&str]| {
            let mounts = ["/", OURS, point].map(|point| format!("/dev/sda {point} ext4 rw 0 0"));
            let dirs = Vec::from_iter(dirs.iter().map(PathBuf::from));
            let links = links(&mounts.join("\n"), &dirs, |_| false);
            Vec::from_iter(links.iter().map(|link| link.target.display().to_string()))
        };
        assert_eq!(
            targets("/var/lib/kafka", &["/tmp/logs"]),
            ["/var/lib/kafka/data"]
        );
        assert_eq!(
            targets("/kafka", &["/a/x", "/b/x"]),
            ["/kafka/data/a_x", "/kafka/data/b_x"]
        );
        for (point, dir) in [
            ("/var/lib/kafka", "/var/lib/kafka/logs"),
            ("/var/lib/kafka", "/var/lib/highwater/data"),
            ("/var/lib/redpanda", "/tmp/logs"),
            ("/proc", "/tmp/logs"),
        ] {
            assert_eq!(targets(point, &[dir]), [""; 0], "{point} {dir}");
        }
    }

    #[test]
    fn a_new_volume_does_not_hide_the_data() {
        let points = ["/var/lib/kafka", "/tmp/kafka-logs"];
        assert_eq!(chosen(&points, &["/tmp/kafka-logs"]), "/tmp/kafka-logs");
        assert_eq!(chosen(&points, &["/tmp/kafka-logs", OURS]), OURS);
    }
}
