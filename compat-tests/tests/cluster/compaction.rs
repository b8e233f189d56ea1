//! Replicas of a compacted partition agree, although each has compacted or copied its log at another time.

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::process::eventually;
use compat_tests::raw::{Batch, Connection, Record, TxnProducer, batch_ranges, code};
use kafka_protocol::records::RecordBatchDecoder;

use crate::support::{
    LONG, elect_preferred, epochs_of_batches, fetch, one, produce, produce_all, reassign,
    set_topic_config,
};

const TOPIC: &str = "compacted";

/// The value of the record at this very offset.
fn value_at(connection: &mut Connection, offset: i64) -> Option<String> {
    let records = fetch(connection, TOPIC, offset).records;
    let batches = RecordBatchDecoder::decode_all(&mut records.unwrap()).unwrap();
    let mut records = batches.iter().flat_map(|batch| &batch.records);
    let record = records.find(|record| record.offset == offset)?;
    Some(String::from_utf8(record.value.as_ref()?.to_vec()).unwrap())
}

#[test]
fn a_leader_that_copied_a_compacted_log_makes_a_deposed_leader_truncate() {
    let options = ClusterOptions::new()
        .with_controller_apart()
        .set("log.cleaner.backoff.ms", 100);
    // Apache Kafka keeps the record.
    for_highwater_cluster(&options, |cluster| {
        let settings = [
            ("cleanup.policy", "compact"),
            ("segment.ms", "100"),
            ("min.cleanable.dirty.ratio", "0"),
        ];
        cluster.create_topic(TOPIC, &[&[1, 2, 3]], &settings);
        let mut first = cluster.connect(1).unwrap();
        produce_all(&mut first, TOPIC, "committed");
        cluster.stop(3).unwrap();
        cluster.stop(2).unwrap();
        let own = Batch::of(vec![Record::new("other key", "never committed")]).encode();
        let reply = produce(&mut first, TOPIC, 1, LONG, own);
        assert_eq!((reply.error_code, reply.base_offset), (code::NONE, 1));
        cluster.kill(1).unwrap();

        cluster.start_again(2).unwrap();
        cluster.wait_for_partition(TOPIC, 0, "2 leads", |view| view.leader == 2);
        set_topic_config(cluster, TOPIC, "min.insync.replicas", "1");
        let mut second = cluster.connect(2).unwrap();
        let mut overwrite = || {
            eventually(Cluster::PATIENCE, "one replica is enough", || {
                let reply = produce(&mut second, TOPIC, -1, LONG, one("later"));
                (reply.error_code == code::NONE).then_some(reply.base_offset)
            })
        };
        assert_eq!(overwrite(), 1);
        let mut reader = cluster.connect(2).unwrap();
        let end = eventually(Cluster::PATIENCE, "offset 1 is compacted away", || {
            // A segment is rolled by the first record that comes after `segment.ms`.
            std::thread::sleep(std::time::Duration::from_millis(150));
            let end = overwrite() + 1;
            value_at(&mut reader, 1).is_none().then_some(end)
        });
        // Some clients stall at a batch without records.
        let left = fetch(&mut reader, TOPIC, 1).records;
        let left = RecordBatchDecoder::decode_all(&mut left.unwrap()).unwrap();
        assert!(left.iter().all(|batch| !batch.records.is_empty()));

        cluster.start_again(3).unwrap();
        cluster.wait_for_partition(TOPIC, 0, "3 is in sync", |view| view.isr.contains(&3));
        reassign(cluster, TOPIC, &[3, 2, 1]);
        assert_eq!(elect_preferred(cluster, TOPIC), code::NONE);
        cluster.wait_for_partition(TOPIC, 0, "3 leads", |view| view.leader == 3);
        cluster.start_again(1).unwrap();
        cluster.wait_for_partition(TOPIC, 0, "1 is in sync", |view| view.isr.contains(&1));
        epochs_of_batches(cluster, 1, TOPIC, end);
        assert_eq!(value_at(&mut cluster.connect(1).unwrap(), 1), None);
    });
}

/// The keys of a broker's records and markers, and how many offsets `read_committed` cannot read.
fn keys_and_lag(cluster: &Cluster, broker: i32) -> (Vec<Vec<u8>>, i64) {
    let (mut connection, mut all, mut offset) = (cluster.connect(broker).unwrap(), Vec::new(), 0);
    loop {
        let fetched = fetch(&mut connection, TOPIC, offset);
        assert_eq!(fetched.error_code, code::NONE);
        let mut bytes = fetched.records.unwrap();
        let Some(&(_, last_offset)) = batch_ranges(&bytes).last() else {
            return (all, fetched.high_watermark - fetched.last_stable_offset);
        };
        offset = last_offset + 1;
        for batch in RecordBatchDecoder::decode_all(&mut bytes).unwrap() {
            all.extend(batch.records.into_iter().map(|it| it.key.unwrap().to_vec()));
        }
    }
}

#[test]
fn a_replica_that_has_missed_a_tombstone_and_a_marker_leads_without_their_records() {
    let options = ClusterOptions::new()
        .with_controller_apart()
        .set("transaction.state.log.num.partitions", 1)
        // Removals wait ten times as long for the stopped broker.
        .set("replica.lag.time.max.ms", 1500)
        .set("log.cleaner.backoff.ms", 100);
    // Apache Kafka brings the key back, and leaves the transaction open.
    for_highwater_cluster(&options, |cluster| {
        let settings = [
            ("cleanup.policy", "compact"),
            ("segment.ms", "1"),
            ("delete.retention.ms", "0"),
            ("min.cleanable.dirty.ratio", "0"),
        ];
        cluster.create_topic(TOPIC, &[&[1, 2, 3]], &settings);
        let now_ms = || std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
        let mut leader = cluster.connect(1).unwrap();
        let mut put = |record| {
            let batch = Batch::of(vec![record]).at(now_ms(), &[]).encode();
            assert_eq!(
                produce(&mut leader, TOPIC, -1, LONG, batch).error_code,
                code::NONE
            );
        };
        put(Record::new("deleted", "value"));
        let mut other = cluster.connect(1).unwrap();
        let mut coordinator = TxnProducer::coordinator(&mut other, "aborts");
        let producer = TxnProducer::start(&mut coordinator, "aborts");
        let written = other
            .call(12, &producer.produce(TOPIC, 0, 0, now_ms()))
            .unwrap();
        assert_eq!(
            written.responses[0].partition_responses[0].error_code,
            code::NONE
        );
        let own = cluster
            .partition(1, "__transaction_state", 0)
            .unwrap()
            .leader;
        let away = if own == 3 { 2 } else { 3 };

        cluster.stop(away).unwrap();
        assert_eq!(
            coordinator
                .call(5, &producer.end(false))
                .unwrap()
                .error_code,
            code::NONE
        );
        put(Record {
            value: None,
            ..Record::new("deleted", "")
        });
        let has_only_ticks = |cluster: &Cluster, broker| {
            let (keys, lag) = keys_and_lag(cluster, broker);
            lag == 0 && !keys.is_empty() && keys.iter().all(|key| key == b"tick")
        };
        eventually(
            Cluster::PATIENCE,
            "tombstone and marker are removed",
            || {
                put(Record::new("tick", "value"));
                has_only_ticks(cluster, 1).then_some(())
            },
        );
        cluster.stop(1).unwrap();
        cluster.start_again(1).unwrap();
        let lead = |cluster: &Cluster, replicas: [i32; 3]| {
            cluster.wait_for_partition(TOPIC, 0, "it is in sync", |view| {
                view.isr.contains(&replicas[0])
            });
            reassign(cluster, TOPIC, &replicas);
            elect_preferred(cluster, TOPIC);
            cluster.wait_for_partition(TOPIC, 0, "it leads", |view| view.leader == replicas[0]);
        };
        lead(cluster, [1, 2, 3]);

        cluster.start_again(away).unwrap();
        lead(cluster, [away, 1, 5 - away]);
        assert!(
            has_only_ticks(cluster, away),
            "{:?}",
            keys_and_lag(cluster, away)
        );
    });
}
