//! Groups of the consumer protocol (KIP-848) whose coordinator is killed, paused or cut off from the other nodes.

use std::net::SocketAddr;
use std::time::Duration;

use compat_tests::clients::Client;
use compat_tests::cluster::{Cluster, ClusterOptions, for_each_cluster};
use compat_tests::groups::Protocol::{Consumer, Eager};
use compat_tests::groups::coordinator::{self, Asker, COMMIT_VERSION, HEARTBEAT_VERSION};
use compat_tests::groups::{Group, Load, Program};
use compat_tests::process::eventually;
use compat_tests::raw::{Connection, code};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, OffsetCommitRequest, OffsetFetchRequest,
};

use crate::support::{NEVER_SENT_AWAY, elect_preferred, sizes_on_disk};

const OFFSETS: &str = "__consumer_offsets";
const TOPIC: &str = "consumed";
const GROUP: &str = "consumers";
const BROKERS: [i32; 3] = [1, 2, 3];
/// The longest that a deposed coordinator stays away. Members may cling to it meanwhile, so this is well below their
/// session of 45 s, and none is excused.
const AWAY: Duration = Duration::from_secs(8);

#[derive(Debug, Clone, Copy)]
enum Fault {
    Kill,
    Pause,
    /// Clients still reach it.
    CutOff,
}

fn options() -> ClusterOptions {
    ClusterOptions::new()
        .with_controller_apart()
        .with_network()
        .set("offsets.topic.num.partitions", 1)
}

/// Waits until all replicas of the offsets are in sync, and gives their leader.
fn coordinator_in_sync(cluster: &Cluster) -> i32 {
    let view = cluster.wait_for_partition(OFFSETS, 0, "a full ISR", |view| view.isr == BROKERS);
    view.leader
}

fn cut_off(cluster: &Cluster, id: i32) {
    let mut others = cluster.shape().nodes();
    others.retain(|other| *other != id);
    cluster.network().unwrap().partition(&[id], &others);
}

/// Waits until the other brokers name another coordinator, and gives its address.
fn successor_of(cluster: &Cluster, old: i32) -> SocketAddr {
    let others = Vec::from_iter(BROKERS.into_iter().filter(|id| *id != old));
    let view = cluster.wait_for_partition_via(&others, OFFSETS, 0, "a new coordinator", |view| {
        others.contains(&view.leader)
    });
    cluster.address(view.leader).unwrap()
}

/// A topic under load, and its group with a process of each client.
fn under_load(cluster: &Cluster) -> (Load, Group, [Program; 3]) {
    let in_turn: [&[i32]; 3] = [&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]];
    cluster.create_topic(TOPIC, &in_turn.repeat(3), &[]);
    let brokers = BROKERS.map(|id| cluster.address(id).unwrap());
    let settings = format!("topic={TOPIC} request-timeout-ms=4000");
    let mut group = Group::new(&brokers, GROUP, &settings);
    group.expect_partitions(TOPIC, 9);
    let clients = [Client::Java, Client::ConfluentKafka, Client::FranzGo];
    let programs = clients.map(|client| group.start(client));
    (Load::start(&brokers, TOPIC, 9), group, programs)
}

/// Strikes the coordinator, has `change` done at once, and waits until the group has got over both.
fn strike(cluster: &mut Cluster, group: &mut Group, fault: Fault, change: impl FnOnce(&mut Group)) {
    let old = coordinator_in_sync(cluster);
    group.note(&format!("{fault:?} of {old}"));
    match fault {
        Fault::Kill => cluster.kill(old).unwrap(),
        Fault::Pause => cluster.pause(old).unwrap(),
        Fault::CutOff => cut_off(cluster, old),
    }
    change(group);
    group.ask_via(successor_of(cluster, old));
    // A new coordinator of Apache Kafka answers tools before its high watermark has caught up.
    if cluster.is_highwater() {
        group.check_commits(Asker::Tool);
    }
    group.check_commits(Asker::Consumer);
    match fault {
        Fault::Kill => {
            group.settle_and_work();
            cluster.start_again(old).unwrap();
        }
        Fault::Pause | Fault::CutOff => {
            let outcome = group.commits_within(AWAY);
            group.note(&format!("{old} comes back; meanwhile: {outcome:?}"));
            match fault {
                Fault::Pause => cluster.resume(old).unwrap(),
                _ => cluster.network().unwrap().heal(),
            }
        }
    }
    group.settle_and_work();
    group.check_commits(Asker::Consumer);
}

#[test]
fn members_join_while_the_coordinator_fails() {
    for_each_cluster(&options(), |cluster| {
        let (load, mut group, programs) = under_load(cluster);
        for (number, program) in programs.into_iter().enumerate() {
            group.join(program, &format!("early-{number}"), Consumer);
        }
        group.settle_and_work();
        for (fault, program) in [Fault::Kill, Fault::Pause, Fault::CutOff]
            .into_iter()
            .zip(programs)
        {
            strike(cluster, &mut group, fault, |group| {
                group.join(program, &format!("at-{fault:?}"), Consumer);
            });
        }
        group.read_all(&load.stop());
    });
}

#[test]
fn protocol_changes_and_changes_back_while_the_coordinator_fails() {
    for_each_cluster(&options(), |cluster| {
        let (load, mut group, programs) = under_load(cluster);
        let [java, librdkafka, franz_go] = programs;
        for (number, program) in programs.into_iter().enumerate() {
            group.join(program, &format!("old-{number}"), Eager);
        }
        group.settle_and_work();

        // The first new member converts the group.
        strike(cluster, &mut group, Fault::CutOff, |group| {
            group.join(java, "new-0", Consumer);
        });
        group.leave("old-0");
        group.leave("old-1");
        strike(cluster, &mut group, Fault::Pause, |group| {
            group.join(librdkafka, "new-1", Consumer);
        });
        group.join(franz_go, "new-2", Consumer);
        group.leave("old-2");
        group.settle_and_work();

        for (number, program) in programs.into_iter().enumerate() {
            group.join(program, &format!("back-{number}"), Eager);
            group.settle_and_work();
            // The last one to leave converts it back, and the rebalance that follows is struck.
            group.leave(&format!("new-{number}"));
        }
        strike(cluster, &mut group, Fault::Kill, |_| {});
        group.read_all(&load.stop());
    });
}

/// The requests wait at the deposed coordinator until it has truncated their records, and its high watermark has passed
/// the offsets that they had.
#[test]
fn what_is_truncated_after_a_change_of_coordinator_was_not_acknowledged() {
    let options = options()
        .set("offsets.commit.timeout.ms", 120_000)
        .set("group.consumer.assignment.interval.ms", 0)
        .set("group.consumer.max.session.timeout.ms", 600_000)
        .set("group.consumer.session.timeout.ms", 600_000);
    for_each_cluster(&options, |cluster| {
        cluster.create_topic(TOPIC, &[&BROKERS, &BROKERS], &[]);
        let mut connection = loaded_coordinator(cluster.address(1).unwrap()).named(NEVER_SENT_AWAY);
        let old = coordinator_in_sync(cluster);
        let join = |member| coordinator::join(GROUP, member, TOPIC);
        let joined = connection.call(HEARTBEAT_VERSION, &join("kept")).unwrap();
        assert_eq!(joined.error_code, code::NONE, "{joined:?}");
        let heartbeat = coordinator::heartbeat(GROUP, "kept", joined.member_epoch);
        let commit =
            |partition, offset| coordinator::commit(&heartbeat, TOPIC, &[partition], offset);
        let committed = |connection: &mut Connection| {
            coordinator::committed(connection, GROUP, Asker::Tool).unwrap()[&(TOPIC.to_owned(), 0)]
        };
        connection.send(COMMIT_VERSION, &commit(0, 5)).unwrap();
        assert_eq!(answer_to_commit(&mut connection), code::NONE);

        cut_off(cluster, old);
        let appended = |send: &dyn Fn(&mut Connection) -> anyhow::Result<i32>| {
            let before = sizes_on_disk(cluster, old, OFFSETS);
            let mut connection = cluster.connect(old).unwrap().named(NEVER_SENT_AWAY);
            send(&mut connection).unwrap();
            eventually(Cluster::PATIENCE, "the append", || {
                (sizes_on_disk(cluster, old, OFFSETS) > before).then_some(())
            });
            connection
        };
        let mut committing = appended(&|to| to.send(COMMIT_VERSION, &commit(0, 9)));
        let mut joining = appended(&|to| to.send(HEARTBEAT_VERSION, &join("truncated")));
        // It would be told to give up a partition to a member that will never have been there.
        let mut revoking = appended(&|to| to.send(HEARTBEAT_VERSION, &heartbeat));
        assert_eq!(committed(&mut connection), 5, "before the change");

        let mut successor = loaded_coordinator(successor_of(cluster, old));
        for offset in 0..30 {
            successor.send(COMMIT_VERSION, &commit(1, offset)).unwrap();
            assert_eq!(answer_to_commit(&mut successor), code::NONE);
        }
        cluster.network().unwrap().heal();
        coordinator_in_sync(cluster);
        let [joined_late, revoked] = [&mut joining, &mut revoking].map(|connection| {
            let answer = connection.receive::<ConsumerGroupHeartbeatRequest>(HEARTBEAT_VERSION);
            answer.unwrap().error_code
        });
        let refusals = [
            ResponseError::NotCoordinator.code(),
            ResponseError::CoordinatorNotAvailable.code(),
        ];
        for answer in [answer_to_commit(&mut committing), joined_late, revoked] {
            assert!(refusals.contains(&answer), "answered with {answer}");
        }

        // Nothing of it is left, not even in the memory of the old coordinator when it leads again.
        let check = |connection: &mut Connection| {
            assert_eq!(committed(connection), 5);
            let described = coordinator::describe(connection, GROUP).unwrap();
            let members = described.members.iter();
            let members = members.map(|member| (member.member_id.as_str(), member.member_epoch));
            assert_eq!(Vec::from_iter(members), [("kept", joined.member_epoch)]);
        };
        check(&mut successor);
        assert_eq!(elect_preferred(cluster, OFFSETS), code::NONE);
        cluster.wait_for_leader_and_isr(OFFSETS, 0, old, &BROKERS);
        check(&mut loaded_coordinator(cluster.address(old).unwrap()));
    });
}

#[test]
fn an_offset_fetch_sees_the_commit_that_was_sent_just_before_it() {
    for_each_cluster(&options(), |cluster| {
        cluster.create_topic(TOPIC, &[&BROKERS], &[]);
        let mut connection = loaded_coordinator(cluster.address(1).unwrap());
        let no_member = coordinator::heartbeat(GROUP, "", -1);
        let fetch = OffsetFetchRequest::default()
            .with_group_id(no_member.group_id.clone())
            .with_topics(None);
        eventually(Cluster::PATIENCE, "the coordinator knows the topic", || {
            let commit = coordinator::commit(&no_member, TOPIC, &[0], 0);
            connection.send(COMMIT_VERSION, &commit).unwrap();
            (answer_to_commit(&mut connection) == code::NONE).then_some(())
        });
        for offset in 1..50 {
            let commit = coordinator::commit(&no_member, TOPIC, &[0], offset);
            connection.send(COMMIT_VERSION, &commit).unwrap();
            connection.send(7, &fetch).unwrap();
            assert_eq!(answer_to_commit(&mut connection), code::NONE);
            let fetched = connection.receive::<OffsetFetchRequest>(7).unwrap();
            assert_eq!(fetched.topics[0].partitions[0].committed_offset, offset);
        }
    });
}

fn loaded_coordinator(via: SocketAddr) -> Connection {
    eventually(Cluster::PATIENCE, "a coordinator that has loaded", || {
        let mut connection = coordinator::connect(via, GROUP).ok()?;
        coordinator::committed(&mut connection, GROUP, Asker::Tool).ok()?;
        Some(connection)
    })
}

fn answer_to_commit(connection: &mut Connection) -> i16 {
    let answer = connection.receive::<OffsetCommitRequest>(COMMIT_VERSION);
    answer.unwrap().topics[0].partitions[0].error_code
}
