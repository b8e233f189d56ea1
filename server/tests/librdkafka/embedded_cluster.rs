//! `EmbeddedCluster`: the effect of each method on librdkafka.

use std::net::TcpStream;
use std::time::Duration;

use compat_tests::raw::Connection;
use highwater::EmbeddedCluster;
use highwater::test_cluster::{
    BrokerState, CallError, Coordinated, FaultKind, PartitionInfo, Peer, Requests, When,
};
use kafka_protocol::messages::{DescribeClusterRequest, InitProducerIdRequest};

use super::*;

fn cluster(topics: &str) -> EmbeddedCluster {
    // The first use compiles the client, which takes longer than the cluster waits for its requests.
    CLIENT.command().unwrap();
    EmbeddedCluster::start_with(3, &[("create.topics", topics)]).unwrap()
}

fn first_of(cluster: &EmbeddedCluster, topic: &str) -> PartitionInfo {
    let mut partitions = cluster.state().unwrap().partitions.into_iter();
    partitions.find(|it| it.topic == topic).unwrap()
}

/// Writes one record, and returns its offset.
fn write(cluster: &EmbeddedCluster, topic: &str) -> i64 {
    produce_at(
        CLIENT,
        &cluster.bootstrap_servers(),
        Batch::new(topic, 0, 1),
    )
    .0
}

fn files(cluster: &EmbeddedCluster, path: &str) -> usize {
    let entries = std::fs::read_dir(cluster.data_dir().join(path)).unwrap();
    entries
        .filter(|it| it.as_ref().unwrap().path().extension() == Some("log".as_ref()))
        .count()
}

#[test]
fn records_survive_each_way_in_which_their_leader_goes() {
    let cluster = cluster("t");
    assert_eq!(write(&cluster, "t"), 0);
    for (offset, is_orderly) in [(1, false), (2, true), (3, false)] {
        let leader = first_of(&cluster, "t").leader.unwrap();
        if is_orderly {
            cluster.stop_broker(leader).unwrap()
        } else {
            cluster.kill_broker(leader).unwrap()
        }
        let marker = format!("broker-{leader}/.kafka_cleanshutdown");
        assert_eq!(cluster.data_dir().join(marker).exists(), is_orderly);
        let broker = cluster.state().unwrap().brokers.remove(leader as usize - 1);
        assert_eq!(broker.state, BrokerState::Stopped);
        assert!(TcpStream::connect(&broker.address).is_err());
        assert!(!first_of(&cluster, "t").isr.contains(&leader));
        cluster.start_broker(leader).unwrap();
        assert_eq!(first_of(&cluster, "t").isr.len(), 3);
        assert_eq!(write(&cluster, "t"), offset);
    }
    (1..=3).for_each(|id| cluster.kill_broker(id).unwrap());
    (1..=3).for_each(|id| cluster.start_broker(id).unwrap());
    assert_eq!(write(&cluster, "t"), 4);
}

#[test]
fn a_silent_leader_is_replaced_and_comes_back() {
    let cluster = cluster("t");
    for (offset, is_paused) in [(0, true), (1, false)] {
        let leader = first_of(&cluster, "t").leader.unwrap();
        if is_paused {
            cluster.pause_broker(leader).unwrap()
        } else {
            cluster.cut_link(leader, Peer::Controller).unwrap()
        }
        eventually(LIMIT, "another leader", || {
            first_of(&cluster, "t").leader.filter(|id| *id != leader)
        });
        if is_paused {
            cluster.resume_broker(leader).unwrap()
        } else {
            cluster.heal_links().unwrap()
        }
        assert_eq!(first_of(&cluster, "t").isr.len(), 3);
        cluster
            .delay_link(leader, Peer::Brokers, Duration::from_millis(5))
            .unwrap();
        assert_eq!(write(&cluster, "t"), offset);
    }
}

#[test]
fn leaders_move_and_held_followers_stay_out() {
    // The leader would otherwise give up on the held follower by itself.
    let settings = [
        ("create.topics", "t:1:3,lone:1:1"),
        ("replica.lag.time.max.ms", "3600000"),
    ];
    let cluster = EmbeddedCluster::start_with(3, &settings).unwrap();
    for (offset, to) in [(0, 1), (1, 2), (2, 3)] {
        assert_eq!(cluster.move_leader("lone", 0, Some(to)), Ok(to));
        assert_eq!(first_of(&cluster, "lone").replicas, [to]);
        assert_eq!(write(&cluster, "lone"), offset);
    }
    cluster.move_leader("t", 0, Some(1)).unwrap();
    cluster.hold_follower("t", 0, 3).unwrap();
    assert_eq!(write(&cluster, "t"), 0);
    assert!(matches!(
        cluster.move_leader("t", 0, Some(3)),
        Err(CallError::Conflict(_))
    ));
    assert_eq!(cluster.move_leader("t", 0, None), Ok(2));
    cluster.kill_broker(3).unwrap();
    cluster.start_broker(3).unwrap();
    assert_eq!(write(&cluster, "t"), 1);
    let held = first_of(&cluster, "t");
    assert_eq!((held.isr.len(), held.held), (2, vec![3]));
    cluster.release_follower("t", 0, 3).unwrap();
    assert_eq!(first_of(&cluster, "t").isr.len(), 3);
}

#[test]
fn held_followers_lack_the_next_record_and_a_kill_waits_for_their_unclean_election() {
    let cluster = cluster("t:1:3:unclean.leader.election.enable=true");
    cluster.move_leader("t", 0, Some(1)).unwrap();
    assert_eq!(write(&cluster, "t"), 0);
    for follower in [2, 3] {
        cluster.hold_follower("t", 0, follower).unwrap();
    }
    assert_eq!(write(&cluster, "t"), 1);
    cluster.kill_broker(1).unwrap();
    assert!(matches!(first_of(&cluster, "t").leader, Some(2 | 3)));
    assert_eq!(write(&cluster, "t"), 1);
}

#[test]
fn a_kill_does_not_wait_for_an_election_among_failed_logs() {
    let cluster = cluster("t:1:3:unclean.leader.election.enable=true");
    cluster.move_leader("t", 0, Some(1)).unwrap();
    for follower in [2, 3] {
        cluster.hold_follower("t", 0, follower).unwrap();
        std::fs::remove_dir_all(cluster.data_dir().join(format!("broker-{follower}/t-0"))).unwrap();
    }
    test_kit::wait::until("the followers' logs have failed", || {
        let replicas = cluster.replicas(Some("t")).unwrap().remove(0).replicas;
        let failed = replicas
            .iter()
            .filter(|replica| replica.state.contains("its log has failed"));
        failed.count() == 2
    });
    cluster.kill_broker(1).unwrap();
    assert_eq!(first_of(&cluster, "t").leader, None);
}

#[test]
fn a_start_does_not_wait_for_an_observer_to_join_the_isr() {
    let cluster = cluster("t:1:3:highwater.observer.replicas=3");
    cluster.kill_broker(3).unwrap();
    cluster.start_broker(3).unwrap();
    assert_eq!(first_of(&cluster, "t").isr.len(), 2);
}

#[test]
fn requests_meet_their_faults_in_order_and_are_logged() {
    let cluster = cluster("t");
    let produce = || Requests::of("Produce").topic("t").partition(0);
    cluster
        .fail_requests(
            produce().client_id("nobody"),
            "INVALID_RECORD",
            When::Before,
        )
        .unwrap();
    cluster
        .fail_requests(produce().count(2), "NOT_ENOUGH_REPLICAS", When::Before)
        .unwrap();
    cluster
        .disconnect_requests(produce(), When::Before)
        .unwrap();
    cluster
        .delay_requests(produce(), Duration::from_millis(5), When::After)
        .unwrap();
    assert_eq!(write(&cluster, "t"), 0);
    let produces = cluster
        .requests()
        .into_iter()
        .filter(|it| it.api == "Produce");
    let refused = (
        Some(FaultKind::Fail),
        Some("NOT_ENOUGH_REPLICAS".to_owned()),
    );
    assert_eq!(
        Vec::from_iter(produces.map(|it| (it.fault, it.error))),
        [
            refused.clone(),
            refused,
            (Some(FaultKind::Disconnect), None),
            (Some(FaultKind::Delay), None)
        ]
    );
    assert_eq!(cluster.state().unwrap().request_faults.len(), 1);
    cluster.clear_request_faults();
    cluster.clear_requests();
    assert_eq!(
        (cluster.state().unwrap().request_faults, cluster.requests()),
        (vec![], vec![])
    );
    let error = cluster
        .fail_requests(Requests::of("JoinGroup").topic("t"), "1", When::Before)
        .unwrap_err();
    assert_eq!(
        error.to_string(),
        "topic: JoinGroup requests name no topics"
    );
}

#[test]
fn a_held_request_is_dropped_and_its_retry_released() {
    let cluster = cluster("t");
    let hold = || cluster.hold_requests(Requests::of("Produce"), When::Before);
    hold().unwrap();
    std::thread::scope(|scope| {
        let written = scope.spawn(|| write(&cluster, "t"));
        cluster.wait_for_held_requests(1).unwrap();
        hold().unwrap();
        assert_eq!(cluster.drop_requests(), Ok(1));
        cluster.wait_for_request_faults().unwrap();
        assert_eq!(cluster.release_requests(None), Ok(1));
        assert_eq!(written.join().unwrap(), 0);
    });
    let produces = cluster
        .requests()
        .into_iter()
        .filter(|it| it.api == "Produce");
    assert_eq!(
        Vec::from_iter(produces.map(|it| (it.is_answered, it.partitions[0].offset))),
        [(false, None), (true, Some(0))]
    );
}

#[test]
fn a_group_is_rebalanced_and_its_member_evicted() {
    let cluster = cluster("t");
    let mut program = Program::of(CLIENT, &cluster.bootstrap_servers());
    let producer = program.producer("payments");
    program.commit(&producer, &["t"], "paid");
    let member = program.member("t", "g", COMMITTED);
    program.reads(&member, &["paid"]);
    let group = cluster.wait_for_stable_group("g", Some(1)).unwrap();
    assert_eq!(group.members[0].partitions[0].topic, "t");

    // The member no longer polls, so the rebalance cannot end.
    cluster.rebalance_group("g").unwrap();
    assert!(!cluster.groups().unwrap()[0].is_stable);
    let member_id = &group.members[0].member_id;
    cluster.evict_member("g", member_id).unwrap();
    assert!(matches!(
        cluster.evict_member("g", member_id),
        Err(CallError::Conflict(_))
    ));
}

#[test]
fn a_transaction_expires_at_its_new_coordinator() {
    let cluster = cluster("t");
    let mut program = Program::of(CLIENT, &cluster.bootstrap_servers());
    let producer = program.producer("payments");
    program.write(&producer, &["t"], "expired");
    let id = Coordinated::TransactionalId("payments");
    let before = cluster.find_coordinator(id).unwrap();
    assert_ne!(cluster.move_coordinator(id, None).unwrap(), before);
    cluster.expire_transaction("payments").unwrap();
    program.fenced(&["commit", &producer]);
    let producer = program.producer("payments");
    program.commit(&producer, &["t"], "committed");
    let reader = program.reader("t", COMMITTED);
    assert_eq!(program.step(&["poll", &reader]), "committed");
    assert!(matches!(
        cluster.expire_sessions("none"),
        Err(CallError::Invalid { .. })
    ));
}

#[tokio::test]
async fn upkeep_and_a_reset_work_inside_a_runtime_and_no_folder_is_left() {
    let cluster = cluster("t");
    cluster
        .create_topic("brief", None, None, &[("retention.bytes", "0")])
        .unwrap();
    assert_eq!((write(&cluster, "t"), write(&cluster, "brief")), (0, 0));
    cluster.roll("t", None).unwrap();
    cluster.apply_retention("brief", Some(0)).unwrap();
    for id in 1..=3 {
        assert_eq!(files(&cluster, &format!("broker-{id}/t-0")), 2);
        let first = format!("broker-{id}/brief-0/00000000000000000000.log");
        assert!(!cluster.data_dir().join(first).exists());
    }
    assert!(matches!(
        cluster.compact("t", None),
        Err(CallError::Invalid { .. })
    ));
    let before = cluster.bootstrap_servers();
    cluster.pause_broker(2).unwrap();
    cluster.reset().unwrap();
    assert_eq!(
        (cluster.bootstrap_servers(), write(&cluster, "t")),
        (before, 0)
    );
    assert!(cluster.roll("brief", None).is_err());
    let folder = cluster.data_dir().to_owned();
    drop(cluster);
    assert!(!folder.exists());
}

#[test]
fn a_producer_that_outlives_a_reset_shares_its_id_with_no_new_one() {
    let cluster = EmbeddedCluster::start(1).unwrap();
    let server = cluster.bootstrap_servers().parse().unwrap();
    let next_id = || {
        let request = InitProducerIdRequest::default().with_transactional_id(None);
        Connection::open(server)
            .unwrap()
            .call(4, &request)
            .unwrap()
            .producer_id
    };
    let first = next_id();
    cluster.reset().unwrap();
    let second = next_id();
    cluster.reset().unwrap();
    cluster.reset().unwrap();
    assert!(first < second && second < next_id());
}

#[test]
fn the_brokers_get_the_racks_in_turn() {
    let options = highwater::test_cluster::ClusterOptions::default().racks(&["a", "b"]);
    let cluster = EmbeddedCluster::start_with_options(3, &[], options).unwrap();
    let server = cluster.state().unwrap().brokers[0].address.parse().unwrap();
    let mut connection = Connection::open(server).unwrap();
    let mut brokers = connection
        .call(0, &DescribeClusterRequest::default())
        .unwrap()
        .brokers;
    brokers.sort_by_key(|broker| broker.broker_id);
    let racks = Vec::from_iter(brokers.iter().map(|broker| broker.rack.as_deref()));
    assert_eq!(racks, [Some("a"), Some("b"), Some("a")]);
}

#[test]
fn a_reset_is_whole_whatever_is_called_beside_it() {
    let cluster = cluster("t");
    std::thread::scope(|scope| {
        let resets = scope.spawn(|| (0..3).try_for_each(|_| cluster.reset()));
        while !resets.is_finished() {
            for outcome in [cluster.kill_broker(2), cluster.start_broker(2)] {
                assert!(
                    matches!(outcome, Ok(()) | Err(CallError::Conflict(_))),
                    "{outcome:?}"
                );
            }
        }
        resets.join().unwrap().unwrap();
    });
    assert_eq!(write(&cluster, "t"), 0);
    assert_eq!(first_of(&cluster, "t").replicas.len(), 3);
}

#[test]
fn no_call_waits_for_what_another_fault_prevents() {
    let cluster = cluster("t:1:2");
    let replicas = first_of(&cluster, "t").replicas;
    let (leader, follower) = (replicas[0], replicas[1]);
    cluster.kill_broker(follower).unwrap();
    assert!(matches!(
        cluster.move_leader("t", 0, None),
        Err(CallError::Conflict(_))
    ));
    cluster.start_broker(follower).unwrap();
    cluster
        .delay_link(
            6 - leader - follower,
            Peer::Controller,
            Duration::from_secs(600),
        )
        .unwrap();
    cluster.create_topic("u", None, Some(1), &[]).unwrap();
    cluster.cut_link(leader, Peer::Controller).unwrap();
    cluster.kill_broker(leader).unwrap();
    cluster.heal_links().unwrap();
    assert_eq!(first_of(&cluster, "t").leader, Some(follower));
}

#[test]
fn a_delayed_request_goes_on_when_its_fault_is_cleared() {
    let cluster = cluster("t");
    let hour = Duration::from_secs(3600);
    cluster
        .delay_requests(Requests::of("Produce"), hour, When::Before)
        .unwrap();
    std::thread::scope(|scope| {
        let written = scope.spawn(|| write(&cluster, "t"));
        cluster.wait_for_request_faults().unwrap();
        cluster.clear_request_faults();
        assert_eq!(written.join().unwrap(), 0);
    });
    let produces = cluster
        .requests()
        .into_iter()
        .filter(|it| it.api == "Produce");
    assert_eq!(produces.count(), 1);
}

#[test]
#[should_panic(expected = r#"no request met disconnect_requests(Produce, topic="ordres"); if"#)]
fn a_strict_cluster_fails_the_test_whose_fault_met_no_request() {
    assert!(EmbeddedCluster::start_strict(1, &[("num.partition", "2")]).is_err());
    let cluster = EmbeddedCluster::start_strict(1, &[("create.topics", "orders")]).unwrap();
    let produce = || Requests::of("Produce");
    assert!(
        cluster
            .fail_requests(produce(), "-185", When::Before)
            .is_err()
    );
    for requests in [
        produce().topic("ordres"),
        produce().topic("other").optional(),
        produce(),
    ] {
        cluster.disconnect_requests(requests, When::Before).unwrap();
    }
    assert_eq!(write(&cluster, "orders"), 0);
}
