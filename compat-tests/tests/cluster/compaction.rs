//! Replicas of a compacted partition agree, although each has compacted or copied its log at another time.

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::process::eventually;
use compat_tests::raw::{Batch, Connection, Record, code};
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
