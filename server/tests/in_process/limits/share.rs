//! Share sessions, share partitions, and the copies in dead letters.

use highwater_storage::record_batch::{Batches, DecompressLimits, decode_records};
use highwater_wire::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic,
};
use highwater_wire::messages::{ShareFetchRequest, ShareFetchResponse};

use super::*;

const SHARE_SESSION_LIMIT_REACHED: i16 = 133;

/// Makes the topic `t` and the group `g`, which reads it from its beginning. Returns the topic's id.
fn subscribe(node: &Node, partitions: i32, settings: &[(&str, &str)]) -> Uuid {
    const GROUP: i8 = 32;

    let topic_id = node.create_topic("t", partitions, &[]);
    let from_beginning = [("share.auto.offset.reset", "earliest")];
    node.configure(GROUP, "g", &[&from_beginning, settings].concat());
    let mut client = node.connect();
    let mut heartbeat = ShareGroupHeartbeatRequest::default()
        .with_group_id(text("g").into())
        .with_member_id(text("m"))
        .with_subscribed_topic_names(Some(vec![text("t").into()]));
    until("all partitions are assigned", || {
        let response = client.call(&heartbeat, 1);
        assert_eq!(response.error_code, 0);
        heartbeat.member_epoch = response.member_epoch;
        let assigned = response
            .assignment
            .iter()
            .flat_map(|it| &it.topic_partitions);
        assigned.flat_map(|topic| &topic.partitions).count() == partitions as usize
    });
    topic_id
}

/// A fetch that opens a session and does not wait.
fn opening(member: &str, topic_id: Uuid, partitions: i32) -> ShareFetchRequest {
    let partitions = (0..partitions).map(|partition_index| FetchPartition {
        partition_index,
        ..Default::default()
    });
    ShareFetchRequest {
        group_id: Some(text("g")),
        member_id: Some(text(member)),
        max_records: 500,
        batch_size: 500,
        topics: vec![FetchTopic {
            topic_id,
            partitions: partitions.collect(),
        }],
        ..Default::default()
    }
}

/// Repeats `request` in its session until so many records are acquired, and returns their offsets.
fn acquire(client: &mut Client, request: &mut ShareFetchRequest, count: usize) -> Vec<i64> {
    let mut offsets = Vec::new();
    until("the records are acquired", || {
        let response = client.call(request, 1);
        assert_eq!(response.error_code, 0);
        request.share_session_epoch += 1;
        let partitions = response.responses.iter().flat_map(|it| &it.partitions);
        let acquired = partitions.flat_map(|it| &it.acquired_records);
        offsets.extend(acquired.flat_map(|it| it.first_offset..=it.last_offset));
        offsets.len() >= count
    });
    offsets
}

fn assert_names_the_budget(response: &ShareFetchResponse) {
    assert_eq!(response.error_code, SHARE_SESSION_LIMIT_REACHED);
    let message = response.error_message.as_deref().unwrap();
    assert!(
        message.contains("share.sessions.max.bytes=1048576"),
        "{message}"
    );
}

/// A session takes 2 KiB and 48 bytes for each partition. One may have 32 KiB here, and all together 512 KiB.
#[test]
fn share_sessions_may_fill_their_budget_and_a_small_one_is_served_beyond_it() {
    let node = node_with(&[("share.sessions.max.bytes", "1048576")]).with_coordinators();
    let topic_id = subscribe(&node, 1, &[]);
    let (mut client, unknown) = (node.connect(), Uuid::from_u128(7));
    assert_names_the_budget(&client.call(&opening("large", unknown, 640), 1));
    for member in 0..16 {
        let response = client.call(&opening(&member.to_string(), unknown, 639), 1);
        assert_eq!(response.error_code, 0, "{member}");
    }
    assert_names_the_budget(&client.call(&opening("late", unknown, 50), 1));

    assert_eq!(node.append("t", &zeros(Compression::None, 1)), 0);
    assert_eq!(
        acquire(&mut client, &mut opening("m", topic_id, 40), 1),
        [0]
    );
}

/// The session takes 3 KiB and each share partition 2 KiB, so the fifteenth uses up the budget.
#[test]
fn share_partitions_beyond_the_budget_are_refused_and_the_others_deliver() {
    let node = node_with(&[("share.sessions.max.bytes", "32768")]).with_coordinators();
    let topic_id = subscribe(&node, 20, &[]);
    let (mut client, mut request) = (node.connect(), opening("m", topic_id, 20));
    let response = client.call(&request, 1);
    let partitions = response.responses[0].partitions.iter();
    let refused = Vec::from_iter(partitions.filter(|it| it.error_code != 0));
    assert_eq!(refused.len(), 5);
    for partition in refused {
        assert_eq!(
            partition.error_code,
            ResponseError::UnknownServerError.code()
        );
        let message = partition.error_message.as_deref().unwrap();
        assert!(
            message.contains("share.sessions.max.bytes=32768"),
            "{message}"
        );
    }
    client.call(&produce("t", 0..20, &zeros(Compression::None, 1)), 9);
    request.share_session_epoch = 1;
    assert_eq!(acquire(&mut client, &mut request, 15), [0; 15]);
}

/// A fetch of 40 partitions is large enough to count as waiting.
#[test]
fn a_fetch_waits_if_none_of_its_share_partitions_fits_the_budget() {
    let node = node_with(&[("share.sessions.max.bytes", "1024")]).with_coordinators();
    let topic_id = subscribe(&node, 40, &[]);
    let (mut client, mut request) = (node.connect(), opening("m", topic_id, 40));
    request.max_wait_ms = 1;
    let response = client.call(&request, 1);
    let errors = response.responses[0]
        .partitions
        .iter()
        .map(|it| it.error_code);
    assert_eq!(
        Vec::from_iter(errors),
        [ResponseError::UnknownServerError.code(); 40]
    );

    let is_waiting = || {
        let mut budgets = node.broker().network_metrics.memory_usage();
        budgets.any(|it| it.budget == "queued.max.waiting.bytes" && it.used > 0)
    };
    until("nothing waits", || !is_waiting());
    (request.share_session_epoch, request.max_wait_ms) = (1, i32::MAX);
    client.send(&request, 1);
    until("the fetch waits", is_waiting);
    drop(client);
    until("the fetch ends with its connection", || !is_waiting());
}

#[test]
fn a_broker_has_up_to_max_share_sessions() {
    let node = node_with(&[
        ("group.share.max.share.sessions", "2"),
        ("group.share.max.size", "2"),
    ]);
    let mut client = node.connect();
    let errors = ["a", "b", "c", "b"].map(|member| {
        client
            .call(&opening(member, Uuid::from_u128(7), 1), 1)
            .error_code
    });
    assert_eq!(errors, [0, 0, SHARE_SESSION_LIMIT_REACHED, 0]);
}

#[test]
fn a_dead_letter_has_a_copy_of_its_record_only_if_that_fits_its_topic() {
    const REJECT: i8 = 3;
    const FITTING: usize = 63 * KIB;

    let node = node_with(&[]).with_coordinators();
    let of_topic = [
        ("errors.deadletterqueue.group.enable", "true"),
        ("max.message.bytes", "65536"),
    ];
    node.create_topic("dlq.t", 1, &of_topic);
    let of_group = [
        ("errors.deadletterqueue.topic.name", "dlq.t"),
        ("errors.deadletterqueue.copy.record.enable", "true"),
    ];
    let topic_id = subscribe(&node, 1, &of_group);
    for bytes in [10, 32 * MIB, FITTING] {
        assert_eq!(node.append("t", &zeros(Compression::Zstd, bytes)), 0);
    }
    let (mut client, mut request) = (node.connect(), opening("m", topic_id, 1));
    assert_eq!(acquire(&mut client, &mut request, 3), [0, 1, 2]);
    request.topics[0].partitions[0].acknowledgement_batches = vec![AcknowledgementBatch {
        first_offset: 0,
        last_offset: 2,
        acknowledge_types: vec![REJECT],
    }];
    let response = client.call(&request, 1);
    assert_eq!(
        response.responses[0].partitions[0].acknowledge_error_code,
        0
    );

    let mut letters = Vec::new();
    until("three dead letters are written", || {
        let request = fetch("dlq.t", 0..1, letters.len() as i64);
        let batches = Bytes::from(fetched(&client.call(&request, 12)));
        for batch in Batches::new(&batches) {
            let batch = batches.slice_ref(batch.unwrap().1);
            let records = decode_records(&batch, DecompressLimits::default()).unwrap();
            letters.extend(records.map(Result::unwrap));
        }
        letters.len() >= 3
    });
    let letters = Vec::from_iter(letters.iter().map(|letter| {
        let mut headers = letter.headers.iter();
        let offset = headers.find(|it| it.key == "__dlq.errors.offset").unwrap();
        (
            str::from_utf8(offset.value.as_ref().unwrap()).unwrap(),
            letter.key.as_deref(),
            letter.value.as_ref().map(Bytes::len),
        )
    }));
    let key = Some(&b"key"[..]);
    assert_eq!(
        letters,
        [
            ("0", key, Some(10)),
            ("1", None, None),
            ("2", key, Some(FITTING))
        ]
    );
}

#[test]
fn partitions_take_turns_whatever_lies_between_the_fetches_that_acquire() {
    let node = node_with(&[]).with_coordinators();
    let topic_id = subscribe(&node, 2, &[]);
    let (mut client, mut request) = (node.connect(), opening("m", topic_id, 2));
    let batch = zeros(Compression::None, 1);
    for _ in 0..20 {
        client.call(&produce("t", 0..2, &batch), 9);
    }
    let mut fetch = |max_records| {
        request.max_records = max_records;
        let response = client.call(&request, 1);
        request.share_session_epoch += 1;
        let mut partitions = response.responses.iter().flat_map(|it| &it.partitions);
        let served = partitions.find(|it| !it.acquired_records.is_empty());
        served.map(|it| it.partition_index)
    };
    // Both share partitions have to load first.
    for index in [0, 1] {
        until("the partition delivers", || fetch(1) == Some(index));
    }
    let served = [(); 4].map(|()| [fetch(0), fetch(1)]);
    assert_eq!(served, [0, 1, 0, 1].map(|index| [None, Some(index)]));
}
