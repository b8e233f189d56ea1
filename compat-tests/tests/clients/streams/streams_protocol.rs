//! Kafka Streams with `group.protocol=streams` (KIP-1071). Sessions, heartbeats and delays are the broker's defaults.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use compat_tests::broker::BrokerOptions;
use compat_tests::clients::Client;
use compat_tests::cluster::{Cluster, ClusterOptions, for_each_cluster};
use compat_tests::each_broker::for_each_broker_with;
use compat_tests::own_tools;
use compat_tests::process::{eventually, poll};
use compat_tests::raw::messages::streams::{DescribedGroup, DescribedMember};
use compat_tests::raw::{Connection, StreamsMember, code, create_topic_request};

use super::application::{Application, Counts, until_counted_by};
use super::{
    APPLICATION, EXACTLY_ONCE, NO_CACHE, OUTPUT, TOPIC, ends_with_exact_output, find_coordinator,
    produce_events, until_committed,
};
use crate::support::{Batch, LIMIT, create_topic, produce_at};

const STREAMS_PROTOCOL: &str = "group.protocol=streams";
/// Of an instance.
const THREADS: usize = 2;
/// The exit code of an instance whose application was shut down.
const SHUT_DOWN: i32 = 3;

#[track_caller]
fn until_described(
    bootstrap: &str,
    what: &str,
    holds: impl Fn(&DescribedGroup) -> bool,
) -> DescribedGroup {
    let describe = || StreamsMember::describe(&mut find_coordinator(bootstrap)?, APPLICATION).ok();
    let described = poll(LIMIT, || describe().filter(&holds));
    described.unwrap_or_else(|| panic!("not {what}: {:?}", describe()))
}

/// Waits until the group is stable with so many instances and standby tasks.
#[track_caller]
fn until_stable(bootstrap: &str, instances: usize, standbys: usize) -> DescribedGroup {
    let standbys_of = |member: &DescribedMember| -> usize {
        let tasks = member.assignment.standby_tasks.iter();
        tasks.map(|tasks| tasks.partitions.len()).sum()
    };
    let what = format!("stable with {instances} instances and {standbys} standbys");
    until_described(bootstrap, &what, |group| {
        group.group_state == "Stable"
            && group.members.len() == instances * THREADS
            && group.members.iter().map(standbys_of).sum::<usize>() == standbys
    })
}

/// Writes one event for each key, again and again, for as long as `run` runs. `events` counts the rounds.
fn under_load<T>(bootstrap: &str, events: &AtomicI64, run: impl FnOnce() -> T) -> T {
    std::thread::scope(|scope| {
        let (_goes_on, ended) = channel::<()>();
        scope.spawn(move || {
            let pause = Duration::from_millis(300);
            while ended.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
                let partition = (events.load(Ordering::SeqCst) % 3) as i32;
                let batch = Batch::new(TOPIC, 0, 10);
                produce_at(Client::FranzGo, bootstrap, Batch { partition, ..batch });
                events.fetch_add(1, Ordering::SeqCst);
            }
        });
        run()
    })
}

fn coordinating_broker(cluster: &Cluster) -> i32 {
    let find = || find_coordinator(&cluster.bootstrap());
    let address = eventually(LIMIT, "a coordinator", find)
        .stream()
        .peer_addr()
        .unwrap();
    let is_it = |id: &i32| cluster.address(*id).unwrap() == address;
    (1..=3).find(is_it).expect("a broker")
}

/// Each key is active in one of the two instances and standby in the other. Both say so, and both have its count.
#[track_caller]
fn until_both_know_every_key(instances: [&Application; 2], ports: [i32; 2], events: i64) {
    let are_right = |[one, other]: &[Vec<_>; 2]| {
        let is_right = |(active, standbys, count): &(i32, Vec<i32>, Option<i64>)| {
            let owners = [&[*active], &standbys[..]].concat();
            (owners == ports || owners == [ports[1], ports[0]]) && *count == Some(events)
        };
        one == other && one.len() == 10 && one.iter().all(is_right)
    };
    let look = || instances.map(Application::look);
    let seen = poll(LIMIT, || Some(look()).filter(are_right));
    assert!(seen.is_some(), "after {events} events: {:?}", look());
}

#[test]
fn counts_with_standbys_stay_exact_while_instances_come_crash_and_go_and_the_coordinator_is_killed()
{
    let options = ClusterOptions::new()
        .with_controller_apart()
        .set("group.streams.num.standby.replicas", 1);
    for_each_cluster(&options, |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]], &[]);
        cluster.create_topic(OUTPUT, &[&[1, 2, 3]], &[]);
        let bootstrap = &cluster.bootstrap();
        let states = tempfile::tempdir().unwrap();
        // The endpoint is only a name: nothing listens there, and nothing connects.
        let start = |port: i32| {
            let endpoint = format!("application.server=127.0.0.1:{port}");
            let settings = [STREAMS_PROTOCOL, EXACTLY_ONCE, NO_CACHE, &endpoint];
            Application::start(bootstrap, &states.path().join(port.to_string()), &settings)
        };
        let events = AtomicI64::new(0);
        let goes_on = |instances: &[&Application], standbys| {
            until_stable(bootstrap, instances.len(), standbys);
            let so_far = events.load(Ordering::SeqCst);
            until_counted_by(instances, "going on", |_, count| count > so_far);
        };

        let (first, third) = under_load(bootstrap, &events, || {
            let (first, second) = (start(1), start(2));
            goes_on(&[&first, &second], 3);
            let third = start(3);
            goes_on(&[&first, &second, &third], 3);
            let coordinator = coordinating_broker(cluster);
            cluster.kill(coordinator).unwrap();
            goes_on(&[&first, &second, &third], 3);
            drop(second);
            cluster.start_again(coordinator).unwrap();
            goes_on(&[&first, &third], 3);
            (first, third)
        });
        until_both_know_every_key([&first, &third], [1, 3], events.load(Ordering::SeqCst));
        under_load(bootstrap, &events, || {
            goes_on(&[&first, &third], 3);
            first.end();
            goes_on(&[&third], 0);
        });
        ends_with_exact_output(third, bootstrap, events.into_inner());
    });
}

/// Each run reads only its own events: one that lost the offsets would count the earlier ones again.
#[test]
fn offsets_last_from_the_classic_protocol_over_a_restart_of_static_members_and_back() {
    for_each_broker_with(&BrokerOptions::new(), |broker| {
        create_topic(broker, TOPIC, 3, &[]);
        create_topic(broker, OUTPUT, 1, &[]);
        let (bootstrap, state) = (&broker.bootstrap(), tempfile::tempdir().unwrap());
        let count_to = |total: i64, settings: &[&str]| {
            produce_events(bootstrap, 0);
            let application = Application::start(bootstrap, state.path(), settings);
            application.until_counted("counting", |_, count| count >= total);
            application
        };
        let totals = |counts: Counts| Vec::from_iter(counts.into_values());
        let static_member = [STREAMS_PROTOCOL, "group.instance.id=static"];

        assert_eq!(totals(count_to(30, &[]).end()), [30; 10]);

        let application = count_to(60, &static_member);
        let before = until_stable(bootstrap, 1, 0);
        application.tell("stay");
        let (status, counts) = application.until_ended();
        assert_eq!((status.code(), totals(counts)), (Some(0), vec![60; 10]));
        until_described(bootstrap, "away for a while", |group| {
            Vec::from_iter(group.members.iter().map(|member| member.member_epoch)) == [-2; THREADS]
        });
        let application = count_to(90, &static_member);
        let after = until_stable(bootstrap, 1, 0);
        assert_eq!(after.group_epoch, before.group_epoch, "it was rebalanced");
        assert_eq!(totals(application.end()), [90; 10]);

        until_described(bootstrap, "empty", |group| group.group_state == "Empty");
        assert_eq!(totals(count_to(120, &[]).end()), [120; 10]);
        until_described(bootstrap, "a classic group", |group| {
            group.error_code == code::GROUP_ID_NOT_FOUND
        });
    });
}

/// The steps of "Changing an application" in `docs/groups.md`.
#[test]
fn a_changed_application_is_refused_until_its_offsets_are_carried_over_to_a_new_group() {
    for_each_broker_with(&BrokerOptions::new(), |broker| {
        create_topic(broker, TOPIC, 3, &[]);
        create_topic(broker, OUTPUT, 1, &[]);
        let (bootstrap, state) = (&broker.bootstrap(), tempfile::tempdir().unwrap());
        let count_to = |total: i64, settings: &[&str]| {
            produce_events(bootstrap, 0);
            let application = Application::start(bootstrap, state.path(), settings);
            application.until_counted("counting", |_, count| count >= total);
            until_committed(bootstrap);
            assert_eq!(Vec::from_iter(application.end().into_values()), [total; 10]);
        };
        let tool = |name: &str, line: &str| {
            let line = format!("--bootstrap-server {bootstrap} --group {APPLICATION} {line}");
            let run = own_tools::run(name, &Vec::from_iter(line.split(' ')), b"").unwrap();
            assert_eq!(run.status, 0, "{run:?}");
            run.out
        };
        count_to(30, &[STREAMS_PROTOCOL]);

        // The settings of internal topics are part of a topology.
        let changed = [STREAMS_PROTOCOL, "replication.factor=1"];
        let (status, counts) = Application::start(bootstrap, state.path(), &changed).until_ended();
        assert_eq!((status.code(), counts.len()), (Some(1), 0));

        until_described(bootstrap, "empty", |group| group.group_state == "Empty");
        let offsets = tempfile::NamedTempFile::new().unwrap();
        let export = "--reset-offsets --all-topics --to-current --dry-run --export";
        std::fs::write(&offsets, tool("consumer-groups", export)).unwrap();
        tool("streams-groups", "--delete");
        let file = offsets.path().display();
        let import = format!("--reset-offsets --from-file {file} --execute");
        tool("consumer-groups", &import);
        count_to(60, &changed);
    });
}

#[test]
fn an_application_waits_for_a_late_source_topic_and_one_instance_shuts_it_down() {
    for_each_broker_with(&BrokerOptions::new(), |broker| {
        create_topic(broker, OUTPUT, 1, &[]);
        let (bootstrap, states) = (&broker.bootstrap(), tempfile::tempdir().unwrap());
        let start =
            |name| Application::start(bootstrap, &states.path().join(name), &[STREAMS_PROTOCOL]);
        let first = start("first");
        until_described(bootstrap, "waiting", |group| {
            group.group_state == "NotReady"
        });
        // A thread gives up after two heartbeat intervals: 10 s, or 1 s if it were told the short one of a rebalance.
        std::thread::sleep(Duration::from_secs(3));
        let mut connection = Connection::open(broker.address()).unwrap();
        let created = connection.call(7, &create_topic_request(TOPIC, 3, 1));
        assert_eq!(created.unwrap().topics[0].error_code, code::NONE);
        produce_events(bootstrap, 0);
        first.until_counted("30 each", |_, count| count >= 30);

        let second = start("second");
        until_stable(bootstrap, 2, 0);
        second.tell("shut-down");
        under_load(bootstrap, &AtomicI64::new(0), || {
            for instance in [first, second] {
                assert_eq!(instance.until_ended().0.code(), Some(SHUT_DOWN));
            }
        });
    });
}
