//! Releases 0.1.25 to 0.1.32 noted that every internal topic of a single node was to grow to three replicas.

use highwater_broker::log_dirs::read_cluster_id;

use super::{start, tool, unpack};
use crate::child::Running;
use crate::layout::Layout;
use crate::process::{self, highwater, until_printed};

/// Starts the stored node with `settings` and lets two brokers join it. Requires that the topics get `factor` replicas.
fn assert_factor(settings: &[&str], factor: usize) {
    let dir = unpack("one-1870bdd.tar.gz");
    let (log_dir, layout) = (dir.path().join("one"), Layout::new(&[1, 2, 3], &[1]));
    let place = layout.properties(1);
    let first = start(
        &log_dir,
        &Vec::from_iter(place.lines().chain(settings.iter().copied())),
    );
    let id = read_cluster_id(&log_dir).unwrap().unwrap();
    let _others = Running::start_all([2, 3].map(|node| {
        let mut command = highwater(&["start", &format!("--cluster-id={id}")]);
        let place = format!("{}\nlog.dirs={node}", layout.properties(node));
        command.args(place.lines().flat_map(|line| ["--override", line]));
        command.current_dir(&dir);
        command
    }));
    let broker = layout.broker(1);
    for topic in ["__share_group_state", "__transaction_state"] {
        let describe = format!("topics --describe --topic {topic}");
        let expected = format!("ReplicationFactor: {factor}");
        if factor < 3 {
            first.until_logged(&format!("--topic {topic} --replication-factor 3 --execute"));
            assert!(tool(broker, &describe).contains(&expected));
        } else {
            until_printed(
                || process::tool(&broker.to_string(), &describe),
                &[&expected],
            );
        }
    }
}

#[test]
fn without_a_default_factor_the_topics_stay_as_they_are() {
    assert_factor(&[], 1);
}

#[test]
fn the_topics_grow_to_the_default_factor() {
    assert_factor(&["default.replication.factor=3"], 3);
}

#[test]
fn the_settings_of_an_enlarged_local_cluster_end_the_growth() {
    let settings = [
        "default.replication.factor=3",
        "share.coordinator.state.topic.replication.factor=3",
        "transaction.state.log.replication.factor=3",
    ];
    assert_factor(&settings, 1);
}
