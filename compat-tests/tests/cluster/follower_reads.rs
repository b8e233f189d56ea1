//! The consumers of a follower do not wait for records that are already committed. Broker 1 leads.

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::process::eventually;
use compat_tests::raw::{code, fetch_partition, fetch_request, s};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::{BrokerId, FetchRequest};

use crate::support::{LONG, among_many, one, produce, produce_all, set_topic_config};

const TOPIC: &str = "nearby";
const SELECTOR: &str = "replica.selector.class";
/// Longer than any test.
const NEVER_MS: u32 = 3_600_000;

fn with_racks() -> ClusterOptions {
    let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
    let options = ClusterOptions::new()
        .with_controller_apart()
        .set(SELECTOR, selector);
    (1..=3).fold(options, |options, id| {
        options.set_on(id, "broker.rack", format!("r{id}"))
    })
}

/// A follower's fetch never times out.
fn with_endless_fetches() -> ClusterOptions {
    with_racks()
        .set("replica.fetch.wait.max.ms", NEVER_MS)
        .set("replica.lag.time.max.ms", 2 * NEVER_MS)
        .set("replica.socket.timeout.ms", 2 * NEVER_MS)
}

fn from_offset(offset: i64) -> FetchRequest {
    fetch_request(TOPIC, vec![fetch_partition(0, offset)])
}

fn ask(cluster: &Cluster, broker: i32, request: &FetchRequest) -> PartitionData {
    let mut reply = cluster.connect(broker).unwrap().call(11, request).unwrap();
    reply.responses.remove(0).partitions.remove(0)
}

#[track_caller]
fn wait_until_served(cluster: &Cluster, broker: i32, offset: i64) {
    eventually(Cluster::PATIENCE, "the follower serves the record", || {
        let records = ask(cluster, broker, &from_offset(offset)).records;
        records.filter(|records| !records.is_empty())
    });
}

#[test]
fn a_consumer_of_many_partitions_is_sent_to_its_rack_although_it_is_at_the_end() {
    for_highwater_cluster(&with_racks(), |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 2]], &[]);
        produce_all(&mut cluster.connect(1).unwrap(), TOPIC, "read");
        let request = among_many(TOPIC, 1).with_rack_id(s("r2"));
        eventually(Cluster::PATIENCE, "the leader names the follower", || {
            (ask(cluster, 1, &request).preferred_read_replica.0 == 2).then_some(())
        });
    });
}

#[test]
fn a_follower_outside_the_isr_sends_its_consumers_to_the_leader_unless_it_is_an_observer() {
    let options = with_racks()
        .with_network()
        .set("replica.lag.time.max.ms", 2000);
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 2]], &[("min.insync.replicas", "1")]);
        let mut leader = cluster.connect(1).unwrap();
        produce_all(&mut leader, TOPIC, "early");
        wait_until_served(cluster, 2, 0);
        cluster.network().unwrap().cut(1, 2);
        let reply = produce(&mut leader, TOPIC, 1, LONG, one("late"));
        assert_eq!(reply.error_code, code::NONE);
        cluster.wait_for_leader_and_isr(TOPIC, 0, 1, &[1]);

        let answer = |request| {
            let data = ask(cluster, 2, &request);
            (data.error_code, data.preferred_read_replica.0)
        };
        let in_rack = |offset| from_offset(offset).with_rack_id(s("r2"));
        let (stays, goes) = ((code::NONE, -1), (code::NONE, 1));
        assert_eq!(answer(in_rack(0)), stays);
        assert_eq!(answer(in_rack(1)), goes);
        assert_eq!(answer(in_rack(2)), goes, "the offset is not out of range");
        assert_eq!(answer(from_offset(1)), (code::NOT_LEADER_OR_FOLLOWER, -1));
        assert_eq!(answer(from_offset(1).with_replica_id(BrokerId(-2))), stays);

        set_topic_config(cluster, TOPIC, "highwater.observer.replicas", "2");
        eventually(Cluster::PATIENCE, "an observer keeps its consumers", || {
            (answer(in_rack(1)) == stays).then_some(())
        });
    });
}

#[test]
fn a_follower_that_is_cut_off_sends_away_a_consumer_whose_fetch_session_is_idle() {
    let options = with_racks().with_network();
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 2]], &[("min.insync.replicas", "1")]);
        produce_all(&mut cluster.connect(1).unwrap(), TOPIC, "early");
        wait_until_served(cluster, 2, 0);
        let mut follower = cluster.connect(2).unwrap();
        let mut request = from_offset(1).with_rack_id(s("r2")).with_session_epoch(0);
        request.session_id = follower.call(11, &request).unwrap().session_id;
        request.topics.clear();
        let mut next_change = || {
            request.session_epoch += 1;
            let mut reply = follower.call(11, &request).unwrap();
            assert_eq!(reply.error_code, code::NONE);
            reply.responses.pop()?.partitions.pop()
        };
        for _ in 0..3 {
            assert_eq!(next_change(), None);
        }

        cluster
            .network()
            .unwrap()
            .partition(&[2], &[1, cluster.shape().controllers()[0]]);
        let data = eventually(Cluster::PATIENCE, "the consumer is sent away", next_change);
        assert_eq!(
            (data.error_code, data.preferred_read_replica.0),
            (code::NONE, 1)
        );
        let data = ask(cluster, 2, &from_offset(0).with_rack_id(s("r2")));
        assert_eq!(
            data.preferred_read_replica.0, 1,
            "the record may be deleted by now"
        );
        assert_eq!(
            ask(cluster, 2, &from_offset(0)).error_code,
            code::NOT_LEADER_OR_FOLLOWER
        );
    });
}

#[test]
fn a_new_high_watermark_ends_the_wait_of_every_follower() {
    for sessions in [1000, 0] {
        let options =
            with_endless_fetches().set("max.incremental.fetch.session.cache.slots", sessions);
        for_highwater_cluster(&options, |cluster| {
            cluster.create_topic(TOPIC, &[&[1, 2, 3]], &[]);
            for _ in 0..3 {
                let offset = produce_all(&mut cluster.connect(1).unwrap(), TOPIC, "paid");
                wait_until_served(cluster, 2, offset);
                wait_until_served(cluster, 3, offset);
            }
        });
    }
}

#[test]
fn without_a_replica_selector_a_high_watermark_gets_no_response_of_its_own() {
    for_highwater_cluster(&with_endless_fetches().unset(SELECTOR), |cluster| {
        cluster.create_topic(TOPIC, &[&[1, 2]], &[]);
        produce_all(&mut cluster.connect(1).unwrap(), TOPIC, "paid");
        let data = ask(cluster, 2, &from_offset(0).with_max_wait_ms(300));
        assert_eq!((data.error_code, data.high_watermark), (code::NONE, 0));
    });
}
