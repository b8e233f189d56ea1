//! Controllers are added, removed and replaced; records and committed offsets stay.

use compat_tests::cluster::{Cluster, ClusterOptions, Shape, for_stopped_highwater_cluster};
use compat_tests::java_tools::{self, ToolRun, rows};
use compat_tests::own_tools;
use compat_tests::process::eventually;

use crate::support::produce_all;

const VOTERS: &str = "controller.quorum.voters";
const CLUSTER_ID: &str = "5L6g3nShT-eMCtK--X86sw";
const DIRECTORY_IDS: [&str; 3] = [
    "b8tRS7h4TJ2Vt43Dp85v2A",
    "L3rJBUegQ1CFZJ0h9LqSTw",
    "UegA3Db5QLSqSZiQL3rJBQ",
];

type Tools = fn(&str, &[&str], &[u8]) -> anyhow::Result<ToolRun>;

fn options(shape: Shape) -> ClusterOptions {
    ClusterOptions::new()
        .shape(shape)
        .set("min.insync.replicas", 1)
        .set("offsets.topic.replication.factor", 1)
        .unset("controller.quorum.election.timeout.ms")
}

fn run(tools: Tools, tool: &str, line: &str) -> ToolRun {
    tools(tool, &Vec::from_iter(line.split(' ')), b"").unwrap()
}

/// Runs a tool against broker 1.
fn ask(cluster: &Cluster, tools: Tools, tool: &str, line: &str) -> ToolRun {
    let server = cluster.bootstrap_of(&[1]);
    run(tools, tool, &format!("--bootstrap-server {server} {line}"))
}

#[track_caller]
fn succeeded(run: ToolRun) -> String {
    assert_eq!(run.status, 0, "{}{}", run.out, run.err);
    run.out
}

#[track_caller]
fn assert_refused(run: &ToolRun, reason: &str) {
    let text = format!("{}{}", run.out, run.err);
    assert!(run.status != 0 && text.contains(reason), "{text}");
}

/// Two records on broker 1, of which a group has read one.
fn fill(cluster: &Cluster) {
    cluster.create_topic("kept", &[&[1]], &[]);
    for value in ["read", "unread"] {
        produce_all(&mut cluster.connect(1).unwrap(), "kept", value);
    }
    assert_eq!(read_next(cluster), "read\n");
}

fn read_next(cluster: &Cluster) -> String {
    let line = "--topic kept --group readers --from-beginning --max-messages 1";
    succeeded(ask(cluster, own_tools::run, "console-consumer", line))
}

fn assert_kept(cluster: &Cluster) {
    cluster.create_topic("after", &[&[1]], &[]);
    assert_eq!(read_next(cluster), "unread\n");
}

fn until_voters(cluster: &Cluster, ids: &[i32]) {
    eventually(
        Cluster::PATIENCE,
        &format!("the voters are {ids:?}"),
        || cluster.quorum(1).ok()?.voters.keys().eq(ids).then_some(()),
    );
}

fn voter(cluster: &Cluster, id: i32) -> String {
    format!("{id}@{}", cluster.controller_address(id).unwrap())
}

/// Starts a node with a list of voters, killing it first if it runs. If the list lacks it, it is only a broker.
fn restart(cluster: &mut Cluster, id: i32, voters: &[i32]) {
    if cluster.node(id).unwrap().is_running() {
        cluster.kill(id).unwrap();
    }
    let list = Vec::from_iter(voters.iter().map(|id| voter(cluster, *id)));
    let mut listeners = format!("PLAINTEXT://{}", cluster.address(id).unwrap());
    let mut roles = "broker,controller";
    if voters.contains(&id) {
        listeners = format!(
            "{listeners},CONTROLLER://{}",
            cluster.controller_address(id).unwrap()
        );
    } else if !voters.is_empty() {
        roles = "broker";
    }
    let names = if voters.is_empty() { "" } else { "CONTROLLER" };
    for (key, value) in [
        (VOTERS, &*list.join(",")),
        ("listeners", &listeners),
        ("process.roles", roles),
        ("controller.listener.names", names),
    ] {
        cluster.set_property(id, key, value).unwrap();
    }
    cluster.spawn(id).unwrap();
}

#[test]
fn by_the_list_one_node_becomes_three_and_one_again() {
    for_stopped_highwater_cluster(&options(Shape::Combined(3)), |cluster| {
        restart(cluster, 1, &[]);
        cluster.wait_until_ready(1, &[1]).unwrap();
        fill(cluster);
        for id in [2, 3, 1] {
            restart(cluster, id, &[1, 2, 3]);
        }
        until_voters(cluster, &[1, 2, 3]);
        cluster.wait_until_ready(2, &[1, 2, 3]).unwrap();
        cluster.wait_until_ready(3, &[1, 2, 3]).unwrap();
        cluster.kill(1).unwrap();
        cluster.create_topic("without-1", &[&[2, 3]], &[]);

        restart(cluster, 1, &[1]);
        until_voters(cluster, &[1]);
        for id in [2, 3] {
            cluster.kill(id).unwrap();
        }
        restart(cluster, 1, &[]);
        cluster.wait_until_ready(1, &[1]).unwrap();
        assert_kept(cluster);
    });
}

#[test]
fn by_the_list_a_broker_and_a_controller_swap_roles() {
    for_stopped_highwater_cluster(&options(Shape::Combined(2)), |cluster| {
        restart(cluster, 1, &[1]);
        restart(cluster, 2, &[1]);
        for id in [1, 2] {
            cluster.wait_until_ready(id, &[1, 2]).unwrap();
        }
        fill(cluster);
        for (first, last) in [(1, 2), (2, 1)] {
            restart(cluster, last, &[1, 2]);
            restart(cluster, first, &[1, 2]);
            until_voters(cluster, &[1, 2]);
            restart(cluster, last, &[last]);
            until_voters(cluster, &[last]);
            restart(cluster, first, &[last]);
            cluster.wait_until_ready(first, &[1, 2]).unwrap();
        }
        assert_kept(cluster);
    });
}

/// Formats and starts a node that has only bootstrap servers. Returns its properties file.
fn format_and_start(cluster: &mut Cluster, id: i32, servers: &str, how: &str) -> String {
    const SERVERS: &str = "controller.quorum.bootstrap.servers";
    cluster.set_property(id, VOTERS, "").unwrap();
    cluster.set_property(id, SERVERS, servers).unwrap();
    let node = cluster.node(id).unwrap();
    let keys = [
        "node.id",
        "process.roles",
        "listeners",
        "controller.listener.names",
        "log.dirs",
        SERVERS,
    ];
    let lines = keys.map(|key| format!("{key}={}\n", node.property(key).unwrap()));
    let file = cluster.data(id).unwrap().with_extension("properties");
    std::fs::write(&file, lines.concat()).unwrap();
    let file = file.display().to_string();
    succeeded(run(
        own_tools::run,
        "storage",
        &format!("format -t {CLUSTER_ID} -c {file} {how}"),
    ));
    cluster.spawn(id).unwrap();
    file
}

fn removal(cluster: &Cluster, id: i32) -> String {
    let table = succeeded(ask(
        cluster,
        own_tools::run,
        "metadata-quorum",
        "describe --replication",
    ));
    let row = rows(&table)
        .into_iter()
        .find(|row| row[0] == id.to_string());
    format!(
        "remove-controller --controller-id {id} --controller-directory-id={}",
        row.unwrap()[1]
    )
}

const SEPARATE: Shape = Shape::Separate {
    controllers: 3,
    brokers: 1,
};

/// The broker is only ever configured with the first controller, which is gone in the end.
fn replace_a_standalone_controller(tools: Tools) {
    for_stopped_highwater_cluster(&options(SEPARATE), |cluster| {
        let quorum = |cluster: &Cluster, line: &str| ask(cluster, tools, "metadata-quorum", line);
        let first = cluster.controller_address(3001).unwrap().to_string();
        let all = cluster.bootstrap_controllers();
        format_and_start(cluster, 3001, &all, "--standalone");
        format_and_start(cluster, 1, &first, "--no-initial-controllers");
        cluster.wait_until_ready(1, &[1]).unwrap();
        fill(cluster);
        for id in [3002, 3003] {
            let file = format_and_start(cluster, id, &first, "--no-initial-controllers");
            eventually(Cluster::PATIENCE, "it is an observer that has all", || {
                let now = cluster.quorum(1).ok()?;
                (*now.observers.get(&id)? >= now.high_watermark).then_some(())
            });
            let add = format!("--command-config {file} add-controller");
            assert!(succeeded(quorum(cluster, &add)).starts_with("Added controller"));
            assert_refused(&quorum(cluster, &add), "DuplicateVoterException");
        }
        until_voters(cluster, &[3001, 3002, 3003]);
        let wrong = format!("remove-controller -i 3001 -d {}", DIRECTORY_IDS[0]);
        assert_refused(&quorum(cluster, &wrong), "VoterNotFoundException");
        succeeded(quorum(cluster, &removal(cluster, 3001)));
        for id in [3001, 3002, 3003] {
            cluster.kill(id).unwrap();
        }
        for id in [3002, 3003] {
            cluster.spawn(id).unwrap();
        }
        until_voters(cluster, &[3002, 3003]);

        let leader = cluster.quorum(1).unwrap().leader;
        let line = format!("--bootstrap-controller {all} {}", removal(cluster, leader));
        succeeded(run(tools, "metadata-quorum", &line));
        cluster.kill(leader).unwrap();
        assert_kept(cluster);
    });
}

#[test]
fn kafkas_tool_replaces_a_standalone_controller() {
    replace_a_standalone_controller(java_tools::run);
}

#[test]
fn our_tool_replaces_a_standalone_controller() {
    replace_a_standalone_controller(own_tools::run);
}

#[test]
fn the_disk_of_an_initial_controller_is_replaced() {
    for_stopped_highwater_cluster(&options(SEPARATE), |cluster| {
        let all = cluster.bootstrap_controllers();
        let initial = (3001..).zip(DIRECTORY_IDS);
        let initial =
            Vec::from_iter(initial.map(|(id, dir)| format!("{}:{dir}", voter(cluster, id))));
        let how = format!("--initial-controllers {}", initial.join(","));
        for id in [3001, 3002, 3003] {
            format_and_start(cluster, id, &all, &how);
        }
        cluster.start_again(1).unwrap();
        fill(cluster);
        let remove = removal(cluster, 3003);
        assert!(remove.ends_with(DIRECTORY_IDS[2]), "{remove}");
        cluster.kill(3003).unwrap();
        cluster.wipe(3003).unwrap();
        // An initial controller that starts after the other two have elected a leader has logged this already.
        let admissions = |cluster: &Cluster| {
            let log = cluster.node(3003).unwrap().log();
            log.matches("in as an observer").count()
        };
        let before = admissions(cluster);
        let file = format_and_start(cluster, 3003, &all, "--no-initial-controllers");
        eventually(Cluster::PATIENCE, "it observes", || {
            (admissions(cluster) > before).then_some(())
        });
        for line in [remove, format!("--command-config {file} add-controller")] {
            succeeded(ask(cluster, own_tools::run, "metadata-quorum", &line));
        }
        assert!(!removal(cluster, 3003).ends_with(DIRECTORY_IDS[2]));
        cluster.kill(3001).unwrap();
        assert_kept(cluster);
    });
}
