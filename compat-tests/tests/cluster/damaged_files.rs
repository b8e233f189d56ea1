//! A bit flips in each kind of file that a node has.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::process::eventually;

use crate::damage::{fill, prices, run};
use crate::support::elect_preferred;

const DAMAGED: i32 = 3;
const TOPIC: &str = "prices";
/// With one of these damaged, a node may refuse to start.
const IDENTITY: [&str; 3] = ["meta.properties", "quorum-log", "quorum-snapshot"];

/// The last file of each kind in the log directory, the metadata and the topic, by the words of its path that are no
/// numbers. Files that have nothing but zeros, or that were set aside, are left out.
fn files(data: &Path) -> BTreeMap<String, PathBuf> {
    let mut files = BTreeMap::new();
    for folder in ["", "__cluster_metadata-0", "prices-0"] {
        let entries = fs::read_dir(data.join(folder)).unwrap();
        let mut paths = Vec::from_iter(entries.map(|it| it.unwrap().path()));
        paths.sort();
        for path in paths {
            let name = path.strip_prefix(data).unwrap().to_str().unwrap();
            let mut words = Vec::from_iter(name.split(['/', '-', '.']));
            words.retain(|word| !word.bytes().all(|it| it.is_ascii_hexdigit()));
            let is_aside = matches!(words[..], [.., "damaged" | "truncated" | "deleted"]);
            if path.is_file() && !is_aside && fs::read(&path).unwrap().iter().any(|it| *it != 0) {
                files.insert(words.join(" "), path);
            }
        }
    }
    files
}

/// Starts the node with a flipped bit in `path`. If it refuses to, it gets the sound file back.
fn start_with_damage(cluster: &mut Cluster, path: &Path, random: &mut fastrand::Rng) {
    let sound = fs::read(path).unwrap();
    let last = sound.iter().rposition(|byte| *byte != 0).unwrap();
    let (mut damaged, at, bit) = (sound.clone(), random.usize(..=last), random.u8(..8));
    damaged[at] ^= 1 << bit;
    fs::write(path, damaged).unwrap();
    eprintln!("bit {bit} of byte {at} of {}", path.display());

    let logged = cluster.node(DAMAGED).unwrap().log().len();
    let name = path.file_name().unwrap().to_str().unwrap();
    let started = cluster.start_again(DAMAGED);
    // It would do harm only in an election. A bit of the checksum itself may change nothing.
    let is_harmful = name == "quorum-snapshot" && at < sound.trim_ascii_end().len();
    assert!(started.is_err() || !is_harmful, "{name} is believed");
    if let Err(error) = started {
        let log = cluster.node(DAMAGED).unwrap().log();
        assert!(
            IDENTITY.contains(&name) && log[logged..].contains(name),
            "{error:#}"
        );
        fs::write(path, sound).unwrap();
        cluster.start_again(DAMAGED).unwrap();
    }
}

/// Has the node lead, and serve the records and the metadata.
fn assert_whole(cluster: &Cluster) {
    eventually(Cluster::PATIENCE, "the damaged node leads", || {
        elect_preferred(cluster, TOPIC);
        let view = cluster.partition(DAMAGED, TOPIC, 0).ok()?;
        (view.leader == DAMAGED && view.isr.len() == 3).then_some(())
    });
    let (status, text) = run(cluster, "consume", &[TOPIC, "-e"]);
    assert!(
        status == 0 && text.starts_with(&prices().join("\n")),
        "{text}"
    );
    let (status, text) = run(cluster, "replicas", &[TOPIC, "--verify"]);
    assert_eq!(status, 0, "{text}");
}

#[test]
fn a_node_becomes_whole_or_names_the_file_with_its_identity() {
    let seed = std::env::var("HIGHWATER_DAMAGE_SEED").map_or(1, |it| it.parse().unwrap());
    let options = ClusterOptions::new()
        .set("metadata.log.max.record.bytes.between.snapshots", 1000)
        .set("log.index.interval.bytes", 1);
    for_highwater_cluster(&options, |cluster| {
        fill(cluster, TOPIC, &[DAMAGED, 1, 2]);
        let (mut random, mut done) = (fastrand::Rng::with_seed(seed), Vec::new());
        // Only a killed node has a journal, and only a stopped one the mark of that.
        for is_killed in [true, false] {
            loop {
                if is_killed {
                    cluster.kill(DAMAGED).unwrap();
                } else {
                    cluster.stop(DAMAGED).unwrap();
                }
                let mut files = files(cluster.data(DAMAGED).unwrap());
                files.retain(|kind, _| !done.contains(kind));
                let journal = files.remove_entry("journal");
                let Some((kind, path)) = journal.or_else(|| files.pop_first()) else {
                    cluster.start_again(DAMAGED).unwrap();
                    break;
                };
                start_with_damage(cluster, &path, &mut random);
                assert_whole(cluster);
                done.push(kind);
            }
        }
        for kind in [
            "journal",
            "quorum snapshot",
            "metadata checkpoint",
            "prices index",
        ] {
            assert!(done.iter().any(|it| it.ends_with(kind)), "{kind}: {done:?}");
        }
    });
}
