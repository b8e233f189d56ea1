//! The topologies, tasks and members of Streams groups.

use highwater_wire::messages::streams_group_heartbeat_request::{
    CopartitionGroup, Endpoint, KeyValue, Subtopology, TaskIds, TaskOffset, TopicInfo, Topology,
};
use highwater_wire::messages::{
    StreamsGroupDescribeRequest, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};

use super::*;

const INVALID_REQUEST: i16 = 42;
const STREAMS_INVALID_TOPOLOGY: i16 = 130;
const INCORRECTLY_PARTITIONED_TOPICS: i8 = 2;

/// A broker whose coordinator can store the largest topology and the largest assignment.
fn roomy() -> Node {
    node_with(&[("message.max.bytes", &(8 * MIB).to_string())]).with_coordinators()
}

fn reading(id: &str, topic: &str) -> Subtopology {
    Subtopology {
        subtopology_id: text(id),
        source_topics: vec![text(topic)],
        ..Default::default()
    }
}

fn joining(group: &str, subtopologies: Vec<Subtopology>) -> StreamsGroupHeartbeatRequest {
    StreamsGroupHeartbeatRequest {
        group_id: text(group),
        member_id: text("m"),
        rebalance_timeout_ms: 600_000,
        topology: Some(Topology {
            epoch: 0,
            subtopologies,
        }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        process_id: Some(text("p")),
        ..Default::default()
    }
}

/// So many pairs, whose keys and values have so many bytes together.
fn pairs(count: usize, bytes: usize) -> Vec<KeyValue> {
    let pairs = (0..count).map(|index| KeyValue {
        key: text(&format!("{index:03}")),
        value: letters((bytes + index) / count - 3),
    });
    pairs.collect()
}

fn active_tasks(response: &StreamsGroupHeartbeatResponse) -> usize {
    let tasks = response.active_tasks.iter().flatten();
    tasks.map(|tasks| tasks.partitions.len()).sum()
}

fn all_tasks(parts: Vec<Subtopology>, partitions: i32) -> Vec<TaskIds> {
    Vec::from_iter(parts.into_iter().map(|part| TaskIds {
        subtopology_id: part.subtopology_id,
        partitions: (0..partitions).collect(),
    }))
}

/// Joins, and sends heartbeats until the member has tasks. Returns its next heartbeat and the number of its tasks.
fn run(
    client: &mut Client,
    mut request: StreamsGroupHeartbeatRequest,
) -> (StreamsGroupHeartbeatRequest, usize) {
    let mut tasks = 0;
    until("the member has tasks", || {
        let response = client.call(&request, 0);
        assert_eq!(response.error_code, 0, "{:?}", response.error_message);
        for status in response.status.iter().flatten() {
            assert!(!status.status_detail.contains("failed"), "{status:?}");
        }
        (request.member_epoch, request.topology) = (response.member_epoch, None);
        tasks = active_tasks(&response);
        tasks > 0
    });
    (request, tasks)
}

#[test]
fn a_new_group_is_not_refused_for_the_assignment_of_a_deleted_one() {
    let node = node_with(&[("group.streams.initial.rebalance.delay.ms", "1000")]);
    let node = node.with_coordinators();
    node.create_topic("t", 33, &[]);
    let mut client = node.connect();
    let too_many = (0..3000).map(|id| reading(&format!("{id:0255}"), "t"));
    let mut request = joining("g", too_many.collect());
    request.member_epoch = client.call(&request, 0).member_epoch;
    request.topology = None;
    // The timer has to make the assignment before a heartbeat does. Its turn comes before that of a later group.
    let later = joining("later", vec![reading("0", "t")]);
    assert_eq!(client.call(&later, 0).error_code, 0);
    let describe = StreamsGroupDescribeRequest {
        group_ids: vec![later.group_id],
        ..Default::default()
    };
    until(
        "the timer has assigned the tasks of the later group",
        || {
            let members = client.call(&describe, 0).groups.remove(0).members;
            !members[0].target_assignment.active_tasks.is_empty()
        },
    );
    assert_eq!(
        client.call(&request, 0).error_code,
        ResponseError::UnknownServerError.code()
    );
    request.member_epoch = -1;
    assert_eq!(client.call(&request, 0).error_code, 0);
    let delete = DeleteGroupsRequest::default().with_groups_names(vec![text("g").into()]);
    assert_eq!(client.call(&delete, 1).results[0].error_code, 0);

    let (_, tasks) = run(&mut client, joining("g", vec![reading("0", "t")]));
    assert_eq!(tasks, 33);
}

#[test]
fn a_topology_may_be_as_large_as_its_batch_and_an_id_may_have_255_bytes() {
    let with_id = |bytes| reading(&"0".repeat(bytes), "t");
    let with_settings = |bytes: usize| Subtopology {
        state_changelog_topics: vec![TopicInfo {
            name: text("c"),
            topic_configs: pairs(400, bytes),
            ..Default::default()
        }],
        copartition_groups: vec![CopartitionGroup {
            source_topics: vec![0; 200_000],
            ..Default::default()
        }],
        ..reading("0", "t")
    };
    let node = roomy();
    let mut client = node.connect();
    let mut error = |group, part| client.call(&joining(group, vec![part]), 0).error_code;
    assert_eq!(error("id", with_id(256)), STREAMS_INVALID_TOPOLOGY);
    assert_eq!(error("id", with_id(255)), 0);
    let too_large = ResponseError::UnknownServerError.code();
    assert_eq!(error("above", with_settings(8 * MIB)), too_large);
    assert_eq!(error("within", with_settings(7 * MIB)), 0);

    let owning = |bytes| StreamsGroupHeartbeatRequest {
        member_epoch: 1,
        topology: None,
        active_tasks: Some(all_tasks(vec![with_id(bytes)], 1)),
        ..joining("unknown", Vec::new())
    };
    let errors = [256, 255].map(|bytes| client.call(&owning(bytes), 0).error_code);
    assert_eq!(
        errors,
        [INVALID_REQUEST, ResponseError::GroupIdNotFound.code()]
    );
    let mut reporting = owning(1);
    reporting.task_offsets = Some(vec![TaskOffset {
        subtopology_id: letters(256),
        ..Default::default()
    }]);
    let refused = client.call(&reporting, 0);
    assert_eq!(refused.error_code, INVALID_REQUEST);
    let expected = "A task has a subtopology id of more than 255 bytes.";
    assert_eq!(refused.error_message.as_deref(), Some(expected));
}

#[test]
fn the_tasks_of_a_group_follow_the_memory_and_a_setting_raises_them() {
    let parts = |count| Vec::from_iter((0..count).map(|id: usize| reading(&id.to_string(), "t")));
    let start = |memory_bytes, settings: &[_]| {
        let node = node_within(memory_bytes, settings).with_coordinators();
        node.create_topic("t", 64, &[]);
        node
    };
    let node = start(64 * MIB, &[]);
    let mut client = node.connect();
    let response = client.call(&joining("above", parts(854)), 0);
    assert_eq!((response.error_code, active_tasks(&response)), (0, 0));
    let status = &response.status.unwrap()[0];
    assert_eq!(status.status_code, INCORRECTLY_PARTITIONED_TOPICS);
    let detail = &status.status_detail;
    assert!(detail.contains("54656 tasks") && detail.contains("queued.max.request.bytes"));
    let (mut heartbeat, tasks) = run(&mut client, joining(&"g".repeat(249), parts(853)));
    assert_eq!(tasks, 54_592);
    heartbeat.active_tasks = Some(all_tasks(parts(853), 64));
    assert_eq!(client.call(&heartbeat, 0).error_code, 0);

    for key in ["queued.max.request.bytes", "coordinator.state.max.bytes"] {
        let node = start(64 * MIB, &[(key, "134217728")]);
        assert_eq!(run(&mut node.connect(), joining("g", parts(854))).1, 54_656);
    }
}

#[test]
fn standbys_that_would_be_too_many_tasks_are_left_out() {
    let settings = [
        ("group.streams.num.standby.replicas", "1"),
        ("group.streams.initial.rebalance.delay.ms", "0"),
        ("group.streams.assignment.interval.ms", "0"),
    ];
    let node = node_within(64 * MIB, &settings).with_coordinators();
    node.create_topic("t", 64, &[]);
    node.create_topic("changelog", 64, &[]);
    let stateful = |id: usize| Subtopology {
        state_changelog_topics: vec![TopicInfo {
            name: text("changelog"),
            ..Default::default()
        }],
        ..reading(&id.to_string(), "t")
    };
    let mut client = node.connect();
    for (subtopologies, expected) in [(500, [16_000, 0]), (100, [3200, 3200])] {
        let group = subtopologies.to_string();
        let first = joining(&group, (0..subtopologies).map(stateful).collect());
        let second = StreamsGroupHeartbeatRequest {
            member_id: text("second"),
            process_id: Some(text("second")),
            ..first.clone()
        };
        for member in [first, second] {
            assert_eq!(client.call(&member, 0).error_code, 0);
        }
        let describe = StreamsGroupDescribeRequest {
            group_ids: vec![text(&group)],
            ..Default::default()
        };
        until("the second member has its target", || {
            let members = client.call(&describe, 0).groups.remove(0).members;
            let target = &members[1].target_assignment;
            let counts = [&target.active_tasks, &target.standby_tasks]
                .map(|tasks| tasks.iter().map(|it| it.partitions.len()).sum::<usize>());
            assert!(counts == expected || counts == [0, 0], "{counts:?}");
            counts == expected
        });
    }
}

#[test]
fn a_member_may_list_as_many_tasks_as_its_request_may_weigh() {
    let largest = (8 * MIB).to_string();
    let node = node_within(560 * MIB, &[("message.max.bytes", &largest)]).with_coordinators();
    node.create_topic("t", 100, &[]);
    let mut client = node.connect();
    let parts = Vec::from_iter((0..1200).map(|id| reading(&id.to_string(), "t")));
    let (mut heartbeat, tasks) = run(&mut client, joining("g", parts.clone()));
    assert_eq!(tasks, 120_000);
    let mut owned = all_tasks(parts, 100);
    heartbeat.active_tasks = Some(owned.clone());
    assert_eq!(client.call(&heartbeat, 0).error_code, 0);
    owned[0].partitions.extend(100..800_000);
    heartbeat.active_tasks = Some(owned);
    let refused = client.call(&heartbeat, 0);
    assert_eq!(refused.error_code, INVALID_REQUEST);
    let expected = "StreamsGroupHeartbeat would take more than 73400320 bytes of memory, and \
                    queued.max.request.bytes raises that limit";
    assert_eq!(refused.error_message.as_deref(), Some(expected));
}

#[test]
fn what_a_member_sends_may_reach_each_of_its_limits() {
    type Change = fn(&mut StreamsGroupHeartbeatRequest, usize);
    let changes: [(&str, usize, Change); 4] = [
        ("process", 1024, |it, bytes| {
            it.process_id = Some(letters(bytes))
        }),
        ("host", 1024, |it, bytes| {
            let host = letters(bytes);
            it.user_endpoint = Some(Endpoint { host, port: 1 });
        }),
        ("tags", 256, |it, count| {
            it.client_tags = Some(pairs(count, 4 * count))
        }),
        ("tag-bytes", 16 * KIB, |it, bytes| {
            it.client_tags = Some(pairs(256, bytes))
        }),
    ];
    let node = node_with(&[]).with_coordinators();
    let mut client = node.connect();
    for (group, limit, change) in changes {
        let errors = [limit + 1, limit].map(|amount| {
            let mut request = joining(group, vec![reading("0", "t")]);
            change(&mut request, amount);
            client.call(&request, 0).error_code
        });
        assert_eq!(errors, [INVALID_REQUEST, 0], "{group}");
    }
}

/// Each changelog takes 26 metadata records: the topic, its partition, its settings, and one more for
/// `min.insync.replicas`, which clears the eligible leader replicas.
#[test]
fn changelogs_that_need_more_metadata_records_than_one_request_may_write_are_all_created() {
    const CHANGELOGS: usize = 401;
    const SETTINGS: [(&str, &str); 23] = [
        ("cleanup.policy", "compact"),
        ("compression.gzip.level", "1"),
        ("compression.type", "producer"),
        ("compression.zstd.level", "1"),
        ("delete.retention.ms", "86400000"),
        ("file.delete.delay.ms", "60000"),
        ("flush.messages", "1000000"),
        ("flush.ms", "86400000"),
        ("index.interval.bytes", "4096"),
        ("max.compaction.lag.ms", "86400000"),
        ("max.message.bytes", "1000000"),
        ("message.timestamp.after.max.ms", "86400000"),
        ("message.timestamp.before.max.ms", "86400000"),
        ("message.timestamp.type", "CreateTime"),
        ("min.cleanable.dirty.ratio", "0.5"),
        ("min.compaction.lag.ms", "0"),
        ("min.insync.replicas", "1"),
        ("preallocate", "false"),
        ("retention.bytes", "-1"),
        ("retention.ms", "-1"),
        ("segment.bytes", "100000000"),
        ("segment.jitter.ms", "0"),
        ("segment.ms", "86400000"),
    ];
    let settings = SETTINGS.map(|(key, value)| KeyValue {
        key: text(key),
        value: text(value),
    });
    let changelogs = (0..CHANGELOGS).map(|index| TopicInfo {
        name: text(&format!("changelog-{index}")),
        topic_configs: settings.to_vec(),
        ..Default::default()
    });
    let part = Subtopology {
        state_changelog_topics: changelogs.collect(),
        ..reading("0", "t")
    };
    let node = node_with(&[]).with_coordinators();
    node.create_topic("t", 1, &[]);
    let mut client = node.connect();
    assert_eq!(run(&mut client, joining("g", vec![part])).1, 1);
    let topics = client
        .call(&MetadataRequest::default().with_topics(None), 12)
        .topics;
    let names = topics.iter().flat_map(|topic| &topic.name);
    assert_eq!(
        names.filter(|name| name.starts_with("changelog-")).count(),
        CHANGELOGS
    );
}
