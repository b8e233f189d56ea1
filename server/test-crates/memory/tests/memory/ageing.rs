//! Memory and the work of a start follow what is alive, and not what once happened.

use highwater_host::clock::now_ms;
use highwater_storage::record_batch::RecordBatchBuilder;

use super::changes::{ALLOW, acls, delete_all_acls, group_settings, quotas, share_offset, users};
use super::honest::{commit, join};
use super::*;

/// Expiry, compaction and snapshots, which take days by default, happen in each round. Records stay.
const SETTINGS: &[(&str, &str)] = &[
    ("metadata.log.max.record.bytes.between.snapshots", "16384"),
    ("share.coordinator.state.topic.prune.interval.ms", "200"),
    ("log.cleaner.delete.retention.ms", "0"),
    ("log.segment.delete.delay.ms", "0"),
    ("log.initial.task.delay.ms", "0"),
    ("log.retention.check.interval.ms", "500"),
    ("producer.id.expiration.ms", "1"),
    ("transactional.id.expiration.ms", "1"),
    (
        "transaction.remove.expired.transaction.cleanup.interval.ms",
        "200",
    ),
    ("transaction.partition.verification.enable", "false"),
];
/// What is kept for the latest events, such as the tail of the Raft log. It is less than 64 bytes for each deleted user.
const SLACK_BYTES: usize = 256 << 10;

/// A new producer writes to all partitions, and aborts.
fn abort(client: &mut Client, producer_id: i64) {
    use produce_request::{PartitionProduceData, TopicProduceData};
    use write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
    let mut batch = RecordBatchBuilder::new()
        .producer(producer_id, 0, 0)
        .transactional();
    batch.append(now_ms(), None, None);
    let data = PartitionProduceData::default().with_records(Some(batch.build().unwrap()));
    let topic = TopicProduceData::default()
        .with_name(text(TOPIC).into())
        .with_partition_data(
            (0..PARTITIONS)
                .map(|it| data.clone().with_index(it))
                .collect(),
        );
    let produce = ProduceRequest::default()
        .with_transactional_id(Some(text("app").into()))
        .with_acks(1);
    client.call(&produce.with_topic_data(vec![topic]), 9);
    let topic = WritableTxnMarkerTopic::default()
        .with_name(text(TOPIC).into())
        .with_partition_indexes((0..PARTITIONS).collect());
    let marker = WritableTxnMarker::default()
        .with_producer_id(producer_id.into())
        .with_topics(vec![topic]);
    client.call(
        &WriteTxnMarkersRequest::default().with_markers(vec![marker]),
        1,
    );
}

/// A `read_committed` consumer is told of the aborted batch at `offset` of each partition.
fn read_abort(node: &Metered, offset: i64) {
    use fetch_request::{FetchPartition, FetchTopic};
    let partition = FetchPartition::default()
        .with_fetch_offset(offset)
        .with_partition_max_bytes(100);
    let partitions = (0..PARTITIONS).map(|it| partition.clone().with_partition(it));
    let topic = FetchTopic::default()
        .with_topic(text(TOPIC).into())
        .with_partitions(partitions.collect());
    let request = FetchRequest::default()
        .with_isolation_level(1)
        .with_topics(vec![topic]);
    for partition in &node.connect().call(&request, 12).responses[0].partitions {
        let aborted = partition.aborted_transactions.iter().flatten();
        assert_eq!(Vec::from_iter(aborted.map(|it| it.first_offset)), [offset]);
    }
}

/// Things of every kind come and go, under names that no other round has.
fn live(node: &Metered, round: i64) {
    let client = &mut node.connect();
    let names = Vec::from_iter((0..500).map(|number| format!("{round}-{number}")));
    let names = Vec::from_iter(names.iter().map(String::as_str));
    let all_done = vec![0; names.len()];
    assert_eq!(users(client, &names, &[]), all_done);
    assert_eq!(users(client, &[], &names), all_done);
    assert_eq!(acls(client, &names, ALLOW), all_done);
    assert_eq!(delete_all_acls(client), names.len());
    for (rate, timeout) in [(Some(1e9), Some("50000")), (None, None)] {
        assert_eq!(quotas(client, names.iter().map(|it| (*it, rate))), all_done);
        assert_eq!(group_settings(client, &names, timeout), all_done);
    }
    for name in &names[..30] {
        assert_eq!(create_topic(client, name, 1).error_code, 0);
        let delete = DeleteTopicsRequest::default().with_topic_names(vec![text(name).into()]);
        assert_eq!(
            client
                .call(&delete.with_timeout_ms(PATIENCE_MS), 5)
                .responses[0]
                .error_code,
            0
        );
    }
    for (name, producer_id) in names[..100].iter().zip(100 * round..) {
        abort(client, producer_id);
        let init = InitProducerIdRequest::default()
            .with_transactional_id(Some(text(name).into()))
            .with_transaction_timeout_ms(60_000);
        until("a producer has its id", || {
            client.call(&init, 4).error_code == 0
        });

        let share_group = format!("share-{name}");
        assert_eq!(share_offset(client, &share_group), None);
        assert_eq!(commit(client, name, 1), 0);
        assert_eq!(join(client, name, name).error_code, 0);
        let leave = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(text(name).into())
            .with_member_id(text(name));
        assert_eq!(client.call(&leave.with_member_epoch(-1), 1).error_code, 0);
        let delete = DeleteGroupsRequest::default()
            .with_groups_names(vec![text(name).into(), text(&share_group).into()]);
        assert!(
            client
                .call(&delete, 2)
                .results
                .iter()
                .all(|it| it.error_code == 0)
        );
    }
    until("the transactional ids have expired", || {
        client
            .call(&ListTransactionsRequest::default(), 0)
            .transaction_states
            .is_empty()
    });
    let broker = Arc::clone(node.broker());
    // On a thread whose allocations count.
    let clean = std::thread::spawn(move || {
        let logs = broker.replicas.logs();
        for log in logs.logs() {
            until("the producers have expired", || log.producer_count() == 0);
            if log.config().cleanup_policy.compact {
                log.roll_now(now_ms()).unwrap();
                logs.compact_now(&log, now_ms()).unwrap();
            }
        }
        logs.delete_renamed(i64::MAX);
    });
    clean.join().unwrap();
}

/// The broker's record of recent events has a bound of its own, which one round does not reach.
fn bytes_without_events(node: &Metered) -> usize {
    /// With the short names of this test.
    const EVENT_BYTES: usize = 600;
    let census = node.broker().network_metrics.census();
    let events = census.report(&Default::default()).events.len();
    node.meter.in_use() - events * EVENT_BYTES
}

#[derive(Debug)]
struct Start {
    allocator_calls: usize,
    peak_bytes: usize,
    kept_bytes: usize,
}

/// The cheapest of three starts, since waiting for one takes requests too.
fn restart(mut node: Metered) -> (Metered, Start) {
    let mut starts = Vec::new();
    for _ in 0..3 {
        node.node.stop();
        let calls = allocations::calls();
        node = Metered::start_in(node.dir, MEMORY, true, SETTINGS);
        read_abort(&node, 100);
        starts.push(Start {
            allocator_calls: allocations::calls() - calls,
            peak_bytes: node.meter.peak(),
            kept_bytes: node.meter.in_use(),
        });
    }
    (
        node,
        starts
            .into_iter()
            .min_by_key(|it| it.allocator_calls)
            .unwrap(),
    )
}

#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
#[expect(clippy::print_stdout, reason = "for --nocapture")]
fn ten_times_the_history_takes_the_same_memory_and_the_same_work_to_start() {
    let _turn = take_turn();
    let node = Metered::start_in(tempfile::tempdir().unwrap(), MEMORY, true, SETTINGS);
    live(&node, 0);
    read_abort(&node, 198);
    let young_bytes = bytes_without_events(&node);
    let (node, young) = restart(node);

    (1..10).for_each(|round| live(&node, round));
    println!("running: {young_bytes} and {}", bytes_without_events(&node));
    until(
        "the old broker takes no more memory than the young one",
        || {
            read_abort(&node, 1998);
            bytes_without_events(&node) < young_bytes + SLACK_BYTES
        },
    );
    let (_node, old) = restart(node);
    println!("{young:?} and {old:?}");
    assert!(old.allocator_calls < young.allocator_calls / 2 * 3);
    assert!(old.peak_bytes < young.peak_bytes / 2 * 3);
    assert!(old.kept_bytes < young.kept_bytes + SLACK_BYTES);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
fn the_replay_of_many_settings_of_one_resource_is_linear() {
    let _turn = take_turn();
    let work_after = |count: usize| {
        let node = Metered::within(16 * MEMORY);
        let names = Vec::from_iter((0..count).map(|number| number.to_string()));
        let names = Vec::from_iter(names.iter().map(String::as_str));
        let client = &mut node.connect();
        for (set, deleted) in [(&names[..], &[][..]), (&[], &names)] {
            assert_eq!(users(client, set, deleted), vec![0; names.len()]);
        }
        let calls = allocations::calls();
        let _node = node.restart();
        allocations::calls() - calls
    };
    let (few, many) = (work_after(1000), work_after(4000));
    assert!(many < 5 * few, "{few} and {many}");
}

#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
fn small_changes_do_not_pile_up_in_memory_until_a_snapshot_is_due_by_size() {
    let _turn = take_turn();
    let node = Metered::within(16 * MIB);
    let client = &mut node.connect();
    let before = node.meter.in_use();
    for rate in 1..10_000 {
        assert_eq!(quotas(client, [("a", Some(rate.into()))]), [0]);
    }
    let taken = node.meter.in_use().saturating_sub(before);
    assert!(taken < 2 * SLACK_BYTES, "{taken}");
}
