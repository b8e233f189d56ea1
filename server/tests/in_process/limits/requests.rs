//! What one request may carry, and what its response lists.

use super::*;

#[test]
fn a_fetch_may_weigh_an_eighth_of_the_memory() {
    let node = node_within(64 * MIB, &[]);
    let mut client = node.connect();
    let response = client.call(&fetch("t", 0..16_000, 0), 12);
    assert_eq!(response.responses[0].partitions.len(), 16_000);
    let response = client.call(&fetch("t", 0..16_384, 0), 12);
    assert_eq!(response.error_code, ResponseError::InvalidRequest.code());
    assert!(client.is_closed());
    let mut counts = node.broker().network_metrics.refused_for_memory();
    assert!(counts.any(|count| count == ("request_too_heavy", 1)));
}

#[test]
fn a_request_may_have_a_million_elements_and_strings_of_32_767_bytes() {
    // The setting lets so many elements pass by their weight.
    let node = node_with(&[("queued.max.request.bytes", &(1024 * MIB).to_string())]);
    let forgetting = |name_bytes, elements: usize| {
        let topic = fetch_request::ForgottenTopic::default()
            .with_topic(letters(name_bytes).into())
            .with_partitions(vec![0; elements - 1]);
        FetchRequest::default().with_forgotten_topics_data(vec![topic])
    };
    for (served, refused) in [
        (forgetting(1, 1_000_000), forgetting(1, 1_000_001)),
        (forgetting(32_767, 1), forgetting(32_768, 1)),
    ] {
        let mut client = node.connect();
        assert_eq!(client.call(&served, 12).error_code, 0);
        client.send(&refused, 12);
        assert!(client.is_closed());
    }
    assert_eq!(node.refused(CloseReason::MalformedRequest), 2);
}

#[test]
fn a_response_lists_1000_invalid_records_of_a_batch_and_5000_in_all() {
    let node = node_with(&[]);
    node.create_topic("t", 6, &[("cleanup.policy", "compact")]);
    let listed = |partitions, records| {
        let mut without_keys = RecordBatchBuilder::new();
        for _ in 0..records {
            without_keys.append(1, None, None);
        }
        let request = produce("t", 0..partitions, &without_keys.build().unwrap());
        let response = node.connect().call(&request, 9);
        let answers = response.responses[0].partition_responses.iter();
        Vec::from_iter(answers.map(|answer| {
            assert_eq!(answer.error_code, ResponseError::InvalidRecord.code());
            answer.record_errors.len()
        }))
    };
    assert_eq!(listed(5, 1000), [1000; 5]);
    assert_eq!(listed(6, 1001), [1000, 1000, 1000, 1000, 1000, 0]);
}

#[test]
fn partitions_beyond_the_size_of_a_page_come_with_the_next() {
    use describe_topic_partitions_request::{Cursor, TopicRequest};

    let node = node_with(&[("max.request.partition.size.limit", "3")]);
    node.create_topic("three", 3, &[]);
    node.create_topic("four", 4, &[]);
    let page = |name: &str, from| {
        let name = TopicName(text(name));
        let cursor = Cursor::default().with_topic_name(name.clone());
        let request = DescribeTopicPartitionsRequest::default()
            .with_topics(vec![TopicRequest::default().with_name(name)])
            .with_response_partition_limit(i32::MAX)
            .with_cursor(Some(cursor.with_partition_index(from)));
        let response = node.connect().call(&request, 0);
        let partitions = response.topics[0].partitions.iter();
        (
            Vec::from_iter(partitions.map(|partition| partition.partition_index)),
            response.next_cursor.map(|cursor| cursor.partition_index),
        )
    };
    assert_eq!(page("three", 0), (vec![0, 1, 2], None));
    assert_eq!(page("four", 0), (vec![0, 1, 2], Some(3)));
    assert_eq!(page("four", 3), (vec![3], None));
}
