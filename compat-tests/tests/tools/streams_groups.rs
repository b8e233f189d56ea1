//! kafka-streams-groups.sh, and what the other tools say of a Streams group. The members are raw requests.

use std::net::TcpListener;

use compat_tests::broker::BrokerKind;
use compat_tests::cluster::{Cluster, ClusterOptions, Shape, for_each_cluster};
use compat_tests::own_tools;
use compat_tests::process::poll;
use compat_tests::raw::messages::streams::{
    DescriptionUpdateRequest, GlobalStore, Node, SubtopologyDescription, TopicInfo, Topology,
    TopologyDescription,
};
use compat_tests::raw::{Connection, StreamsMember, counting_topology};

use super::consumer_protocol::{PATIENCE, call, lines_of, words};
use super::dump_log::{copied, dump};
use super::frame::{WHO, both_plain, file_of, ours, path};
use super::groups::produce;

const TOOL: &str = "streams-groups";

/// Runs `test` on one node that has the topic `in`, with six records in two partitions, and coordinates all groups.
fn with_input(test: impl Fn(&mut Cluster, &mut Connection)) {
    let mut options = ClusterOptions::new().shape(Shape::Combined(1));
    for (key, value) in [
        ("default.replication.factor", "1"),
        ("min.insync.replicas", "1"),
        ("offsets.topic.replication.factor", "1"),
        ("offsets.topic.num.partitions", "1"),
        ("group.streams.initial.rebalance.delay.ms", "0"),
        ("group.streams.assignment.interval.ms", "0"),
        ("group.streams.num.standby.replicas", "1"),
        // No member sends heartbeats while the tools run.
        ("group.streams.session.timeout.ms", "600000"),
        ("group.streams.max.session.timeout.ms", "600000"),
    ] {
        options = options.set(key, value);
    }
    for_each_cluster(&options, |cluster| {
        if cluster.kind() == BrokerKind::ApacheKafka {
            let plugin = "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin";
            cluster.stop(1).unwrap();
            cluster
                .set_property(1, "group.streams.topology.description.plugin.class", plugin)
                .unwrap();
            cluster.start_again(1).unwrap();
        }
        cluster.create_topic("in", &[&[1], &[1]], &[]);
        produce(cluster, "in", &["a", "b", "c", "d", "e", "f"]);
        // A group of another type, which also brings the coordinator about.
        let args = "--reset-offsets --group plain --topic in --to-earliest --execute";
        ours(cluster, "consumer-groups", &words(args));
        let mut coordinator = cluster.connect(1).unwrap();
        test(cluster, &mut coordinator);
    });
}

/// A member that has its tasks, and has committed offset 1 of both partitions of `in`.
fn running(coordinator: &mut Connection, group: &str, topology: Topology) -> StreamsMember {
    let mut member = StreamsMember::new(group, "a", topology);
    member.join(coordinator).unwrap();
    for partition in [0, 1] {
        assert_eq!(member.commit(coordinator, "in", partition, 1).unwrap(), 0);
    }
    member
}

/// Leaves an application that has run and is stopped.
fn stopped(coordinator: &mut Connection, group: &str) {
    let mut member = running(coordinator, group, counting_topology(group, "in"));
    let repartition = format!("{group}-counts-repartition");
    assert_eq!(member.commit(coordinator, &repartition, 0, 0).unwrap(), 0);
    member.leave(coordinator).unwrap();
}

/// Waits until the topics are these, beside `in` and the broker's own.
#[track_caller]
fn assert_topics(cluster: &Cluster, expected: &str) {
    let listed = || {
        let all = ours(cluster, "topics", &["--list", "--exclude-internal"]);
        Vec::from_iter(all.lines().filter(|name| *name != "in")).join(" ")
    };
    poll(PATIENCE, || (listed() == expected).then_some(()));
    assert_eq!(listed(), expected);
}

/// The committed offsets of a group, as `topic,partition,offset`.
fn committed(cluster: &Cluster, group: &str) -> String {
    let args =
        format!("--reset-offsets --group {group} --all-topics --to-current --dry-run --export");
    words(&ours(cluster, "consumer-groups", &words(&args))).join(" ")
}

#[test]
fn wrong_options_are_refused_alike() {
    // It never answers.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let refused = |args: &str| {
        let args = format!(
            "--bootstrap-server {} {args}",
            listener.local_addr().unwrap()
        );
        both_plain(TOOL, &words(&args), b"")
    };
    for args in [
        "--group g",
        "--list --describe --all-groups",
        "--list --members",
        "--list --topology",
        "--list --verbose",
        "--delete --group g --state",
        "--list --describe --all-groups --offsets",
        "--list --group g",
        "--list --input-topic t",
        "--list --execute",
        "--describe",
        "--describe --group g --all-groups",
        "--describe --group g --topology --state",
        "--describe --group g --state stable",
        "--describe --group g --input-topic t",
        "--delete",
        "--delete --group g --all-input-topics",
        "--delete --group g --delete-internal-topic t",
        "--delete-offsets --group g",
        "--delete-offsets --all-groups --all-input-topics",
        "--delete-offsets --group g --group h --input-topic t",
        "--delete-offsets --group g --input-topic t --delete-all-internal-topics",
        "--reset-offsets --group g",
        "--reset-offsets --dry-run --execute",
        "--reset-offsets --dry-run",
        "--reset-offsets --dry-run --group g --shift-by 1 --to-offset 1",
        "--reset-offsets --dry-run --group g --delete-all-internal-topics",
        "--reset-offsets --dry-run --group g --delete-internal-topic t",
    ] {
        refused(args).refused();
    }
    both_plain(TOOL, &["--list"], b"").refused();
    refused("--list --state dying").refused_with("Invalid state list");
}

fn processors() -> TopologyDescription {
    let node = |node_type, name: &str, uses: &str, successors: &str| {
        let names = |text| Vec::from_iter(words(text).into_iter().map(str::to_owned));
        Node {
            name: name.to_owned(),
            node_type,
            source_topics: names(uses),
            sink_topic: names(uses).pop(),
            stores: names(uses),
            successors: names(successors),
        }
    };
    TopologyDescription {
        subtopologies: vec![SubtopologyDescription {
            subtopology_id: "0".to_owned(),
            nodes: vec![
                node(1, "source", "in also", "sink count"),
                node(2, "count", "counts", "sink anywhere"),
                node(3, "sink", "out", ""),
                node(3, "anywhere", "", ""),
            ],
        }],
        global_stores: vec![GlobalStore {
            source: node(1, "rates", "rates", "keep"),
            processor: node(2, "keep", "", ""),
        }],
    }
}

#[test]
fn groups_are_shown_alike_by_all_tools() {
    with_input(|cluster, coordinator| {
        let groups = |args: &str| call(cluster, TOOL, args);
        assert_eq!(groups("--list").same(), "");
        let mut a = running(coordinator, "app", counting_topology("app", "in"));
        let mut b = StreamsMember::new("app", "a-member-with-a-long-id", a.topology.clone());
        b.endpoint = Some(Default::default());
        StreamsMember::settle(coordinator, &mut [&mut a, &mut b]).unwrap();
        stopped(coordinator, "stopped-application");
        let mut early = StreamsMember::new("early", "e", counting_topology("early", "none"));
        assert_eq!(early.heartbeat(coordinator).unwrap().error_code, 0);

        assert_eq!(groups("--list").same().lines().count(), 3);
        groups("--list --state").same();
        let listed = groups("--list --state notready,STABLE").same_after(lines_of(""));
        // Apache Kafka's broker finds that state only as `not_ready`, which its tool does not send.
        let expected = if cluster.is_highwater() {
            "GROUP STATE\napp Stable\nearly NotReady"
        } else {
            "GROUP STATE\napp Stable"
        };
        assert_eq!(listed, expected);
        let lags = groups("--describe --group app").same_lines();
        assert_eq!(lags.len(), 5, "{lags:?}");
        groups("--describe --all-groups --offsets --verbose").same_lines();
        let members = groups("--describe --all-groups --members").same();
        assert!(members.contains("]; STANDBY: 1:["), "{members}");
        for form in ["--members --verbose", "--state", "--state --verbose"] {
            groups(&format!("--describe --all-groups {form}")).same();
        }
        for other in ["none", "plain"] {
            let said = groups(&format!("--describe --group {other}")).failed();
            assert!(said.contains("GroupIdNotFoundException"), "{said}");
        }
        let said = groups("--describe --group app --group early --topology").failed();
        assert_eq!(said.matches("No topology description is stored").count(), 2);
        // Only Apache Kafka stores one.
        if !cluster.is_highwater() {
            let update = DescriptionUpdateRequest {
                group_id: a.group.clone(),
                member_id: a.id.clone(),
                topology_epoch: 0,
                topology_description: processors(),
            };
            assert_eq!(coordinator.call(0, &update).unwrap().error_code, 0);
            let printed = groups("--describe --group app --topology").same();
            assert!(printed.contains("<-- count, source\n"), "{printed}");
        }

        let listed = call(cluster, "groups", "--list --streams").same_after(lines_of("app"));
        assert_eq!(listed, "app Streams streams");
        for filter in [
            "",
            "--consumer",
            "--protocol streams",
            "--group-type streams",
        ] {
            call(cluster, "groups", &format!("--list {filter}")).same();
        }
        let consumers = |args: &str| call(cluster, "consumer-groups", args);
        assert_eq!(consumers("--list").same(), "plain\n");
        consumers("--list --type streams").refused_with("Invalid types list");
        for args in [
            "--describe --group app",
            "--describe --group stopped-application --state",
            "--reset-offsets --group stopped-application --all-topics --to-latest --dry-run",
        ] {
            consumers(args).same_lines();
        }
        for args in [
            "--delete --group app",
            "--reset-offsets --group plain --topic none:0 --to-latest --dry-run",
            "--delete-offsets --group app --topic in",
        ] {
            consumers(args).only_ours_fails().same_lines();
        }
        call(cluster, "share-groups", "--describe --group app").same();

        groups("--delete --group app --group none")
            .only_ours_fails()
            .same();
        ours(
            cluster,
            TOOL,
            &words("--delete --group stopped-application"),
        );
        let log = copied(cluster, 1, "__consumer_offsets-0");
        let dumped = dump(log.path(), ".log", &["--offsets-decoder"]);
        for record in [17, 19, 20, 21, 22, 23] {
            let of_type = dumped
                .lines()
                .filter(|it| it.contains(&format!("{{\"type\":\"{record}\"")));
            let (deleted, written): (Vec<_>, Vec<_>) =
                of_type.partition(|it| it.ends_with("<DELETE>"));
            assert!(
                !deleted.is_empty() && !written.is_empty(),
                "{record}: {dumped}"
            );
        }
        // The formatter of offsets passes over those records.
        let args = format!(
            "--topic __consumer_offsets --partition 0 --offset earliest --max-messages {} \
             --formatter org.apache.kafka.tools.consumer.OffsetsMessageFormatter",
            dumped.matches("{\"type\":").count()
        );
        let offsets = call(cluster, "console-consumer", &args).same();
        assert!(
            offsets.contains(r#"{"group":"app","topic":"in""#),
            "{offsets}"
        );
    });
}

#[test]
fn offsets_and_groups_are_changed_alike() {
    with_input(|cluster, coordinator| {
        let groups = |args: &str| call(cluster, TOOL, args);
        groups("--delete --all-groups").same();
        groups("--reset-offsets --all-groups --all-input-topics --to-latest --dry-run").same();
        cluster.create_topic("other", &[&[1]], &[]);
        for who in WHO {
            stopped(coordinator, who);
            stopped(coordinator, &format!("{who}2"));
        }
        let mut busy = running(coordinator, "busy", counting_topology("busy", "in"));
        let reset = |args: &str| groups(&format!("--reset-offsets --group @ {args}"));
        let plan = file_of("in,0,2\nin,1,99\n");
        for args in [
            "--all-input-topics --to-latest --dry-run",
            "--all-input-topics --to-earliest --dry-run --export",
            "--all-input-topics --by-duration PT1H --dry-run",
            "--all-input-topics --to-datetime 2999-01-01T00:00:00.000 --dry-run",
            "--input-topic in --input-topic @-counts-repartition:0 --to-current --dry-run",
            "--input-topic in:1 --to-offset 2 --dry-run",
            &format!("--from-file {} --dry-run", path(&plan)),
        ] {
            reset(args).same_lines();
        }
        for args in [
            "--input-topic other --to-latest --execute",
            "--group busy --all-input-topics --to-latest --dry-run --export",
        ] {
            reset(args).only_ours_fails().same_lines();
        }
        for args in [
            "--group @ --input-topic in:7 --to-latest",
            "--group @ --input-topic none --to-latest",
            "--group @ --input-topic none:0 --to-latest",
            "--group none --all-input-topics --to-latest",
            "--group plain --input-topic in --shift-by 1",
        ] {
            groups(&format!("--reset-offsets --dry-run {args}")).failed();
        }
        reset("--to-latest --dry-run").refused();
        reset("--input-topic in:x --to-latest --dry-run").refused();
        reset("--all-input-topics --dry-run")
            .refused_with("requires one of the following scenarios");
        groups("--reset-offsets --all-groups --all-input-topics --to-latest --dry-run")
            .only_ours_fails()
            .same_lines();
        groups("--reset-offsets --group plain --input-topic in --to-latest --dry-run").same_lines();
        let said = groups("--reset-offsets --group busy --all-input-topics --to-latest --execute")
            .only_ours_fails()
            .same();
        assert!(said.contains("the current state is Stable"), "{said}");
        assert_eq!(
            committed(cluster, "viaours"),
            "in,0,1 in,1,1 viaours-counts-repartition,0,0"
        );

        let one =
            "--input-topic in:0 --shift-by -1 --execute --delete-internal-topic @-counts-changelog";
        reset(one).same();
        assert_eq!(
            committed(cluster, "viaours"),
            "in,0,0 in,1,1 viaours-counts-repartition,0,0"
        );
        assert!(
            reset(one)
                .only_ours_fails()
                .same()
                .contains("the topics do not exist")
        );
        let all = "--all-input-topics --to-earliest --execute --delete-all-internal-topics";
        groups(&format!("--reset-offsets --group @2 {all}")).same_lines();
        let left = "busy-counts-changelog busy-counts-repartition other";
        assert_topics(
            cluster,
            &format!("{left} viajava-counts-repartition viaours-counts-repartition"),
        );

        let delete_offsets = |args: &str| groups(&format!("--delete-offsets {args}"));
        assert!(
            delete_offsets("--group busy --all-input-topics")
                .only_ours_fails()
                .same()
                .contains("actively subscribed")
        );
        delete_offsets("--group none --input-topic in").same();
        delete_offsets("--group none --all-input-topics").failed();
        delete_offsets("--group @ --input-topic in:1 --input-topic none")
            .only_ours_fails()
            .same();
        assert_eq!(
            committed(cluster, "viaours"),
            "in,0,0 viaours-counts-repartition,0,0"
        );
        delete_offsets("--group @ --all-input-topics").same();
        assert_eq!(
            committed(cluster, "viaours"),
            "viaours-counts-repartition,0,0"
        );

        let said =
            groups("--delete --group @ --group busy --group plain --delete-all-internal-topics")
                .only_ours_fails()
                .same();
        assert!(
            said.contains("Failed to delete internal topic: @-counts-changelog"),
            "{said}"
        );
        assert_topics(cluster, left);
        assert!(
            groups("--delete --group @2")
                .same()
                .contains("('@2') was successful")
        );
        busy.leave(coordinator).unwrap();
        for who in WHO {
            stopped(coordinator, who);
        }
        let said = groups("--delete --group @ --delete-all-internal-topics").same();
        assert!(
            said.ends_with("topics of the streams groups ('@') was successful.\n"),
            "{said}"
        );
        assert_topics(cluster, left);
        ours(cluster, TOOL, &words("--delete --all-groups"));
        assert_topics(cluster, left);
        assert_eq!(
            lines_of("")(&ours(cluster, "groups", &["--list"])),
            "GROUP TYPE PROTOCOL\nplain Classic"
        );
    });
}

/// Apache Kafka's tool deletes whatever `--delete-internal-topic` names, also after a reset that it has refused.
#[test]
fn no_topic_is_deleted_that_is_not_of_an_application_that_was_reset() {
    with_input(|cluster, coordinator| {
        // The application `shop` reads a table whose changelog is that input, and calls a foreign topic a changelog.
        let foreign = "foreign-changelog shop-eu-counts-changelog shop-eu-counts-repartition shop-table-changelog";
        let mut topology = counting_topology("shop", "in");
        let reading = &mut topology.subtopologies[0];
        reading
            .source_topics
            .push("shop-table-changelog".to_owned());
        for name in ["foreign-changelog", "shop-table-changelog"] {
            cluster.create_topic(name, &[&[1], &[1]], &[]);
            reading.state_changelog_topics.push(TopicInfo {
                name: name.to_owned(),
                ..TopicInfo::default()
            });
        }
        running(coordinator, "shop", topology)
            .leave(coordinator)
            .unwrap();
        running(coordinator, "shop-eu", counting_topology("shop-eu", "in"));
        let all = foreign.replacen(' ', " shop-counts-changelog shop-counts-repartition ", 1);
        assert_topics(cluster, &all);

        let reset = |args: &str| {
            let args = format!(
                "--bootstrap-server {} --reset-offsets --execute {args}",
                cluster.bootstrap()
            );
            own_tools::run(TOOL, &words(&args), b"").unwrap()
        };
        let rewind = "--all-input-topics --to-earliest";
        for topic in [words(foreign), vec!["in", "none"]].concat() {
            let own = "--delete-internal-topic shop-counts-changelog";
            let run = reset(&format!(
                "--group shop {rewind} {own} --delete-internal-topic {topic}"
            ));
            assert_eq!(run.status, 1, "{run:?}");
            assert!(
                run.err
                    .contains(&format!("'{topic}' is not an internal topic")),
                "{run:?}"
            );
        }
        let plan = file_of("another,in,0,0\n");
        for (args, refusal) in [
            (
                "--input-topic foreign-changelog --to-earliest",
                "not part of the group",
            ),
            (&format!("--from-file {}", path(&plan)), "No reset plan"),
        ] {
            let run = reset(&format!("--group shop {args} --delete-all-internal-topics"));
            assert!(run.out.contains(refusal), "{run:?}");
        }
        assert_eq!(committed(cluster, "shop"), "in,0,1 in,1,1");
        let run = reset(&format!(
            "--all-groups {rewind} --delete-internal-topic shop-eu-counts-changelog"
        ));
        assert!(
            run.out.contains("if the group 'shop-eu' is inactive"),
            "{run:?}"
        );
        assert_eq!(committed(cluster, "shop"), "in,0,0 in,1,0");
        assert_topics(cluster, &all);

        let args = format!(
            "--bootstrap-server {} --delete --all-groups --delete-all-internal-topics",
            cluster.bootstrap()
        );
        let run = own_tools::run(TOOL, &words(&args), b"").unwrap();
        assert!(
            run.status == 1
                && run
                    .out
                    .contains("'foreign-changelog' is not inferred as internal"),
            "{run:?}"
        );
        assert_topics(cluster, foreign);
    });
}

#[test]
fn the_short_commands_show_reset_and_delete_a_stopped_application() {
    with_input(|cluster, coordinator| {
        running(coordinator, "busy", counting_topology("busy", "in"));
        stopped(coordinator, "app");
        let bootstrap = cluster.bootstrap();
        let groups = |line: &str, status| {
            let line = format!("{line} -b {bootstrap}");
            let run = own_tools::run("groups", &words(&line), b"").unwrap();
            assert_eq!(run.status, status, "{line}: {run:#?}");
            run
        };
        let lag = || -> i64 {
            let rows = lines_of("app ")(&groups("describe app", 0).out);
            rows.lines()
                .map(|row| words(row)[3].parse::<i64>().unwrap())
                .sum()
        };
        for line in ["reset busy --to-earliest", "delete busy"] {
            assert!(groups(line, 1).err.contains("it has members"));
        }
        assert_eq!(lag(), 4);
        cluster.stop(1).unwrap();
        cluster.start_again(1).unwrap();
        assert_eq!(lag(), 4);
        assert!(
            !groups("reset app --to-earliest", 0)
                .out
                .contains("repartition")
        );
        assert_eq!(lag(), 6);
        assert!(groups("delete app", 0).err.contains("topics of app remain"));
    });
}
