//! The markers of transactions.

use super::*;

#[test]
fn a_transaction_with_more_markers_than_may_be_on_their_way_completes() {
    // There is room for 170 markers.
    let node = node_with(&[("coordinator.state.max.bytes", "1048576")]).with_coordinators();
    node.create_topic("t", 300, &[]);
    let (mut client, id) = (node.connect(), TransactionalId(text("g")));
    let init = InitProducerIdRequest::default()
        .with_transactional_id(Some(id.clone()))
        .with_transaction_timeout_ms(600_000);
    let mut producer = InitProducerIdResponse::default();
    until("the producer has an id", || {
        producer = client.call(&init, 2);
        producer.error_code == 0
    });
    let topic = add_partitions_to_txn_request::AddPartitionsToTxnTopic::default()
        .with_name(text("t").into())
        .with_partitions((0..300).collect());
    let add = AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(id.clone())
        .with_v3_and_below_producer_id(producer.producer_id)
        .with_v3_and_below_producer_epoch(producer.producer_epoch)
        .with_v3_and_below_topics(vec![topic]);
    let added = client.call(&add, 3).results_by_topic_v3_and_below;
    assert_eq!(added[0].results_by_partition[0].partition_error_code, 0);
    let end = EndTxnRequest::default()
        .with_transactional_id(id.clone())
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(producer.producer_epoch)
        .with_committed(true);
    assert_eq!(client.call(&end, 3).error_code, 0);

    let describe = DescribeTransactionsRequest::default().with_transactional_ids(vec![id]);
    until("the commit is complete", || {
        let described = client.call(&describe, 0).transaction_states.remove(0);
        described.transaction_state.as_str() == "CompleteCommit"
    });
    let fetched = client.call(&fetch("t", 0..300, 0), 12).responses.remove(0);
    let ends = fetched.partitions.iter().map(|it| it.high_watermark);
    assert_eq!(Vec::from_iter(ends), [1; 300]);
}
