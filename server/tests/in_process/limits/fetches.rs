//! Fetch sessions, fetches that wait, and the size of their responses.

use super::*;

#[test]
fn a_fetch_has_a_session_within_their_budget_and_is_served_without_one_above_it() {
    let node = node_with(&[("fetch.sessions.max.bytes", &(10 * 512).to_string())]);
    node.create_topic("t", 11, &[]);
    let batch = zeros(Compression::None, 1);
    assert_eq!(node.append("t", &batch), 0);
    let mut client = node.connect();
    let mut open = |partitions| {
        let response = client.call(&fetch("t", 0..partitions, 0).with_session_epoch(0), 12);
        assert_eq!(fetched(&response).len(), batch.len());
        response.session_id
    };
    assert_eq!(open(11), 0);
    let session_id = open(10);
    assert_ne!(session_id, 0);
    assert_eq!(open(1), 0);

    let mut go_on = |epoch, partitions| {
        let request = fetch("t", partitions, 0).with_session_id(session_id);
        client
            .call(&request.with_session_epoch(epoch), 12)
            .error_code
    };
    assert_eq!(go_on(1, 9..10), 0);
    assert_eq!(
        go_on(2, 10..11),
        ResponseError::FetchSessionIdNotFound.code()
    );
    let reopened = client.call(&fetch("t", 0..10, 0).with_session_epoch(0), 12);
    assert_ne!(reopened.session_id, 0, "the closed session has left room");
}

/// A fetch of so many partitions keeps more than the 8 KiB that count against no budget.
const MANY: i32 = 128;

fn endless_fetch(partitions: i32) -> FetchRequest {
    fetch("t", 0..partitions, 0)
        .with_min_bytes(1)
        .with_max_wait_ms(i32::MAX)
}

/// The consumers get a record that is produced only after the broker has looked at what they hold.
fn assert_they_wait(node: &Node, consumers: &mut [Client]) {
    let partition = node.broker().replicas.partition("t", 0).unwrap();
    until("all fetches wait", || {
        partition.high_watermark_watch().waiting() >= consumers.len()
    });
    // Connections look once a second, so their timers expire before the broker ends this fetch.
    let pause = endless_fetch(1).with_max_wait_ms(1500);
    assert_eq!(fetched(&node.connect().call(&pause, 12)).len(), 0);
    let batch = zeros(Compression::None, 1);
    assert_eq!(node.append("t", &batch), 0);
    for consumer in consumers {
        let response = consumer.receive::<FetchRequest>(12);
        assert_eq!(fetched(&response).len(), batch.len());
    }
}

#[test]
fn above_the_budget_a_waiting_fetch_is_answered_early_and_a_small_one_waits() {
    let node = node_with(&[("queued.max.waiting.bytes", "8192")]);
    node.create_topic("t", MANY, &[]);
    let (mut small, mut large) = (node.connect(), node.connect());
    small.send(&endless_fetch(1), 12);
    for _ in 0..3 {
        let response = large.call(&endless_fetch(MANY), 12);
        assert_eq!(response.responses[0].partitions.len(), MANY as usize);
        assert_eq!(fetched(&response).len(), 0);
    }
    assert_they_wait(&node, &mut [small]);
}

/// The budget has 256 bytes for each partition of each fetch.
#[test]
fn within_the_budget_fetches_wait_for_their_records() {
    let budget = 20 * MANY * 256;
    let node = node_with(&[("queued.max.waiting.bytes", &budget.to_string())]);
    node.create_topic("t", MANY, &[]);
    let mut consumers = [(); 20].map(|()| node.connect());
    for consumer in &mut consumers {
        consumer.send(&endless_fetch(MANY), 12);
    }
    assert_they_wait(&node, &mut consumers);
}

#[test]
fn a_response_has_up_to_fetch_max_bytes_and_the_rest_comes_with_the_next() {
    let batch = zeros(Compression::None, KIB);
    let node = node_with(&[("fetch.max.bytes", &(2 * batch.len()).to_string())]);
    node.create_topic("t", 1, &[]);
    let larger = zeros(Compression::None, 10 * KIB);
    for batch in [&batch, &batch, &batch, &batch, &larger] {
        assert_eq!(node.append("t", batch), 0);
    }
    let mut client = node.connect();
    let sizes = [0, 2, 4].map(|offset| fetched(&client.call(&fetch("t", 0..1, offset), 12)).len());
    assert_eq!(sizes, [2 * batch.len(), 2 * batch.len(), larger.len()]);
}
