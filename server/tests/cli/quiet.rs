//! A normal start and stop logs no warning and no line for each partition.

use test_kit::wait::until;

use super::nodes::Nodes;

#[test]
fn one_node_starts_and_restarts_quietly() {
    let mut nodes = Nodes::new(1, 1, "");
    nodes.start(&[0]);
    nodes.fill();
    nodes.stop_quietly(&[0]);
    nodes.start(&[0]);
    nodes.consume();
    nodes.running[&0].until_logged("leads=35 follows=0");
    nodes.stop_quietly(&[0]);
}

#[test]
fn three_nodes_start_roll_and_stop_quietly() {
    let all = [0, 1, 2];
    let mut nodes = Nodes::new(3, 3, "");
    nodes.start(&all);
    nodes.fill();
    for id in all {
        nodes.stop_quietly(&[id]);
        nodes.start(&[id]);
        nodes.until_in_sync();
    }
    nodes.stop_quietly(&all);
    // The last to stop may have found no quorum to leave, and may come back later than the others.
    nodes.excused = Some("fenced a broker that is silent");
    nodes.start(&all);
    nodes.until_in_sync();
    for id in all {
        nodes.stop_quietly(&[id]);
    }
}

#[test]
fn partitions_that_stay_without_a_leader_share_one_warning() {
    let mut nodes = Nodes::new(2, 1, "broker.heartbeat.interval.ms=200");
    nodes.start(&[0, 1]);
    nodes.tool("topics --create --topic t --replica-assignment 1,0,1");
    nodes.running[&1].signal("TERM");
    until("one warning names both partitions", || {
        nodes.running[&0].log().lines().any(|line| {
            line.contains(" WARN ") && line.ends_with("partitions=2 examples=\"t-0,t-2\"")
        })
    });
}
