//! Verifications and markers between a transaction's coordinator and leaders on other brokers.

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::process::eventually;
use compat_tests::raw::{
    Connection, TxnProducer, code, fetch_partition, fetch_request, topic_name,
};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_producers_request::TopicRequest;
use kafka_protocol::messages::{DescribeProducersRequest, FetchRequest, ProduceRequest};

use crate::support::{elect_preferred, reassign};

const ID: &str = "markers";

#[test]
fn markers_reach_new_and_returning_leaders_and_pass_over_deleted_topics() {
    let options = ClusterOptions::new()
        .with_controller_apart()
        .set("transaction.state.log.num.partitions", 1);
    for_highwater_cluster(&options, |cluster| {
        let mut coordinator = TxnProducer::coordinator(&mut cluster.connect(1).unwrap(), ID);
        let producer = TxnProducer::start(&mut coordinator, ID);
        let own = cluster
            .partition(1, "__transaction_state", 0)
            .unwrap()
            .leader;
        let (leaving, staying) = (own % 3 + 1, (own + 1) % 3 + 1);
        cluster.create_topic("elected", &[&[leaving, staying, own]], &[]);
        for topic in ["offline", "deleted", "recreated"] {
            cluster.create_topic(topic, &[&[leaving]], &[]);
        }
        let mut leader = cluster.connect(leaving).unwrap();
        for topic in ["elected", "offline", "deleted", "recreated"] {
            write_three_at_once(&mut leader, &producer, topic, 0);
        }
        assert_eq!(open_since(cluster, staying, "elected"), 0, "on a follower");

        cluster.stop(leaving).unwrap();
        cluster.wait_for_partition("elected", 0, "an election", |view| view.leader == staying);
        cluster.delete_topic("recreated").unwrap();
        cluster.create_topic("recreated", &[&[staying]], &[]);
        let mut reader = cluster.connect(staying).unwrap();
        reader.send(12, &read_committed("elected", 0)).unwrap();
        assert_eq!(stable_offset(&mut reader), 0);

        // Only the marker can end this wait, and the partitions without a leader do not hold it up.
        reader
            .send(12, &read_committed("elected", i32::MAX))
            .unwrap();
        let ended = coordinator.call(5, &producer.end(true)).unwrap();
        assert_eq!(ended.error_code, code::NONE);
        assert!(stable_offset(&mut reader) > 3);
        cluster.delete_topic("deleted").unwrap();
        let mut state = || {
            let described = coordinator.call(0, &producer.describe()).unwrap();
            described.transaction_states[0]
                .transaction_state
                .to_string()
        };
        assert_eq!(state(), "PrepareCommit");

        cluster.start_again(leaving).unwrap();
        eventually(Cluster::PATIENCE, "the last marker", || {
            (state() == "CompleteCommit").then_some(())
        });
        assert_eq!(open_since(cluster, leaving, "offline"), -1);
        assert_eq!(open_since(cluster, staying, "recreated"), -1);
    });
}

#[test]
fn a_transaction_of_version_1_waits_for_a_marker_on_its_way_to_a_former_leader() {
    let options = ClusterOptions::new()
        .with_controller_apart()
        .with_network()
        .set("replica.socket.timeout.ms", 600_000)
        .set("transaction.state.log.num.partitions", 1)
        .set("transaction.state.log.replication.factor", 1)
        .set("transaction.state.log.min.isr", 1);
    for_highwater_cluster(&options, |cluster| {
        let (producer, mut coordinator, own) = start_producer(cluster);
        let (former, next) = (own % 3 + 1, (own + 1) % 3 + 1);
        cluster.create_topic("t", &[&[former, next]], &[]);
        let mut connection = cluster.connect(own).unwrap();
        let mut state = || {
            let described = connection.call(0, &producer.describe()).unwrap();
            described.transaction_states[0]
                .transaction_state
                .to_string()
        };
        let mut commit = || {
            let add = producer.add_partitions(3, "t", &[0]);
            coordinator.call(3, &add).unwrap();
            let ended = coordinator.call(4, &producer.end(true)).unwrap();
            assert_eq!(ended.error_code, code::NONE);
        };
        // The first marker makes the connection on which the second is held.
        commit();
        eventually(Cluster::PATIENCE, "the first marker", || {
            (state() == "CompleteCommit").then_some(())
        });
        cluster.network().unwrap().cut_one_way(own, former);
        commit();

        for replicas in [[next, former], [former, next]] {
            reassign(cluster, "t", &replicas);
            eventually(Cluster::PATIENCE, "the marker at the leader", || {
                elect_preferred(cluster, "t");
                let mut reader = cluster.connect(replicas[0]).unwrap();
                reader.send(12, &read_committed("t", 0)).unwrap();
                let has_marker = stable_offset(&mut reader) >= 2;
                let leader = cluster.partition(own, "t", 0).unwrap().leader;
                (has_marker && leader == replicas[0]).then_some(())
            });
        }
        assert_eq!(state(), "PrepareCommit");
        cluster.network().unwrap().heal();
        eventually(Cluster::PATIENCE, "the late marker", || {
            (state() == "CompleteCommit").then_some(())
        });
    });
}

#[test]
fn a_marker_is_confirmed_only_when_it_is_committed() {
    let options = ClusterOptions::new().with_controller_apart();
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("t", &[&[1, 2]], &[("min.insync.replicas", "1")]);
        let mut coordinator = TxnProducer::coordinator(&mut cluster.connect(1).unwrap(), ID);
        let producer = TxnProducer::start(&mut coordinator, ID);
        let mut leader = cluster.connect(1).unwrap();
        // The high watermark stands still until this follower has left the ISR.
        cluster.kill(2).unwrap();
        let written = leader.call(1, &producer.abort_marker("t", 0, 0)).unwrap();
        let error_code = written.markers[0].topics[0].partitions[0].error_code;
        leader.send(12, &read_committed("t", 0)).unwrap();
        assert_eq!((error_code, stable_offset(&mut leader)), (code::NONE, 1));
    });
}

#[test]
fn a_marker_that_was_given_up_does_not_end_the_next_transaction() {
    for_highwater_cluster(&ClusterOptions::new(), |cluster| {
        cluster.create_topic("t", &[&[1]], &[]);
        let mut coordinator = TxnProducer::coordinator(&mut cluster.connect(1).unwrap(), ID);
        let producer = TxnProducer::start(&mut coordinator, ID);
        let mut leader = cluster.connect(1).unwrap();
        let mut send = |round: u64, leader_epoch: i32| {
            let stamp = [
                &[7; 16][..],
                &round.to_be_bytes(),
                &leader_epoch.to_be_bytes(),
            ]
            .concat();
            let mut request = producer.abort_marker("t", 0, 0);
            let tags = &mut request.markers[0].topics[0].unknown_tagged_fields;
            tags.insert(0x4857, stamp.into());
            leader.call(1, &request).unwrap().markers[0].topics[0].partitions[0].error_code
        };
        assert_eq!(send(1, 0), code::NONE);
        write_three_at_once(&mut cluster.connect(1).unwrap(), &producer, "t", 1);
        assert_eq!([send(0, 0), send(1, -1)], [code::NOT_LEADER_OR_FOLLOWER; 2]);
        assert_eq!(open_since(cluster, 1, "t"), 1);
    });
}

#[test]
fn a_new_leader_goes_on_with_an_open_transaction_and_aborts_one_whose_outcome_is_lost() {
    let options = ClusterOptions::new()
        .with_controller_apart()
        .set("transaction.state.log.num.partitions", 1);
    for_highwater_cluster(&options, |cluster| {
        let (producer, mut coordinator, own) = start_producer(cluster);
        let other = own % 3 + 1;
        let topics = ["ongoing", "lost", "unwritten"];
        for topic in topics {
            cluster.create_topic(topic, &[&[other]], &[("min.insync.replicas", "1")]);
        }
        let mut connection = cluster.connect(own).unwrap();
        let mut add = |producer: &TxnProducer, topic| {
            let request = producer.add_partitions(3, topic, &[0]);
            let added = connection.call(3, &request).unwrap();
            let result = &added.results_by_topic_v3_and_below[0].results_by_partition[0];
            assert_eq!(result.partition_error_code, code::NONE);
        };
        let mut end = |producer: &TxnProducer, is_commit| {
            let ended = coordinator.call(4, &producer.end(is_commit)).unwrap();
            assert_eq!(ended.error_code, code::NONE);
            eventually(Cluster::PATIENCE, "the markers", || {
                let described = coordinator.call(0, &producer.describe()).unwrap();
                let state = &described.transaction_states[0].transaction_state;
                state.starts_with("Complete").then_some(())
            });
        };
        let write = |cluster: &Cluster, topic, sequence| {
            let now_ms = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
            let request = producer.produce(topic, 0, sequence, now_ms);
            eventually(Cluster::PATIENCE, "an answer of the leader", || {
                let response = cluster.connect(other).unwrap().call(11, &request).unwrap();
                let code = response.responses[0].partition_responses[0].error_code;
                let error = ResponseError::try_from_code(code);
                (!error.is_some_and(|it| it.is_retriable())).then_some(error)
            })
        };
        // The coordinator remembers only the second of these aborts.
        for sequence in 0..2 {
            for topic in ["lost", "unwritten"] {
                add(&producer, topic);
                assert_eq!(write(cluster, topic, sequence), None);
            }
            end(&producer, false);
        }
        add(&producer, "ongoing");
        assert_eq!(write(cluster, "ongoing", 0), None);

        cluster.stop(other).unwrap();
        for topic in ["lost", "unwritten"] {
            cluster.lose_tail(other, topic, 0, 1).unwrap();
        }
        cluster.start_again(other).unwrap();
        assert_eq!(write(cluster, "ongoing", 1), None);
        add(&producer, "lost");
        let refused = Some(ResponseError::TransactionAbortable);
        assert_eq!(write(cluster, "lost", 1), refused);
        end(&producer, false);

        // The commit of a later epoch does not reach back either.
        let restart = || TxnProducer::start(&mut cluster.connect(own).unwrap(), ID);
        let (_, later) = (restart(), restart());
        add(&later, "unwritten");
        end(&later, true);
        for topic in ["lost", "unwritten"] {
            let mut reader = cluster.connect(other).unwrap();
            let response = reader.call(12, &read_committed(topic, 0)).unwrap();
            let data = &response.responses[0].partitions[0];
            let aborted = data.aborted_transactions.iter().flatten();
            let aborted = Vec::from_iter(aborted.map(|txn| txn.first_offset));
            assert_eq!((data.last_stable_offset, aborted), (2, vec![0]), "{topic}");
            let log = cluster.node(other).unwrap().log();
            let mut warnings = log
                .lines()
                .filter(|line| line.contains("does not know its outcome"));
            assert!(
                warnings.any(|line| line.contains(&format!("{topic}-0"))),
                "{log}"
            );
        }
    });
}

/// Starts a producer where `__transaction_state` has one partition. Also returns its coordinator's connection and id.
fn start_producer(cluster: &Cluster) -> (TxnProducer, Connection, i32) {
    let mut coordinator = TxnProducer::coordinator(&mut cluster.connect(1).unwrap(), ID);
    let producer = TxnProducer::start(&mut coordinator, ID);
    let partition = cluster.partition(1, "__transaction_state", 0).unwrap();
    (producer, coordinator, partition.leader)
}

/// The first request waits for the coordinator; the others must not overtake it.
fn write_three_at_once(
    leader: &mut Connection,
    producer: &TxnProducer,
    topic: &str,
    first_offset: i64,
) {
    let now_ms = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
    for sequence in 0..3 {
        leader
            .send(12, &producer.produce(topic, 0, sequence, now_ms))
            .unwrap();
    }
    for offset in first_offset..first_offset + 3 {
        let response = leader.receive::<ProduceRequest>(12).unwrap();
        let entry = &response.responses[0].partition_responses[0];
        assert_eq!((entry.error_code, entry.base_offset), (code::NONE, offset));
    }
}

fn read_committed(topic: &str, max_wait_ms: i32) -> FetchRequest {
    fetch_request(topic, vec![fetch_partition(0, 0)])
        .with_isolation_level(1)
        .with_max_wait_ms(max_wait_ms)
}

fn stable_offset(reader: &mut Connection) -> i64 {
    let response = reader.receive::<FetchRequest>(12).unwrap();
    response.responses[0].partitions[0].last_stable_offset
}

/// The first offset of the only producer's open transaction, or -1.
fn open_since(cluster: &Cluster, broker: i32, topic: &str) -> i64 {
    let topic = TopicRequest::default()
        .with_name(topic_name(topic))
        .with_partition_indexes(vec![0]);
    let request = DescribeProducersRequest::default().with_topics(vec![topic]);
    let response = cluster.connect(broker).unwrap().call(0, &request).unwrap();
    response.topics[0].partitions[0].active_producers[0].current_txn_start_offset
}
