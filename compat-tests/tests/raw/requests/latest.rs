//! The requests of [`crate::requests`] for the APIs and versions that kafka-protocol lacks.

use anyhow::Result;
use compat_tests::raw::messages::latest::{
    AddRaftVoterRequest, ApiVersionsRequest, DeleteGroupsRequest, DescribeLogDirsRequest,
    UnregisterControllerRequest,
};
use compat_tests::raw::messages::streams::{
    DescribeRequest, DescriptionUpdateRequest, HeartbeatRequest, Subtopology, TopicPartitions,
    Topology,
};
use compat_tests::raw::{Connection, Frame, StreamsMember};
use kafka_protocol::messages::{self, ApiKey, RequestKind};
use kafka_protocol::protocol::Request;
use uuid::Uuid;

use super::{Subject, UNKNOWN, partitions};

pub(crate) const HEARTBEAT: &str = "StreamsGroupHeartbeat";
pub(crate) const DESCRIBE: &str = "StreamsGroupDescribe";
pub(crate) const UNREGISTER_CONTROLLER: &str = "UnregisterController";

/// An encoded request, and how to read its answer.
pub(crate) struct Question {
    pub(crate) api: &'static str,
    pub(crate) key: i16,
    pub(crate) version: i16,
    pub(crate) name: &'static str,
    pub(crate) body: Vec<u8>,
    read: fn(&Frame, i16) -> Result<String>,
}

impl Question {
    /// A version after the last of `R` is laid out as that one.
    pub(crate) fn new<R: Request<Response: std::fmt::Debug>>(
        api: &'static str,
        version: i16,
        name: &'static str,
        request: &R,
    ) -> Self {
        let mut body = Vec::new();
        let encoded = request.encode(&mut body, version.min(R::VERSIONS.max));
        encoded.expect("it encodes");
        Self {
            api,
            key: R::KEY,
            version,
            name,
            body,
            read: |frame, version| {
                let reply = frame.decode::<R>(version.min(R::VERSIONS.max))?;
                Ok(format!("{reply:?}"))
            },
        }
    }

    pub(crate) fn title(&self) -> String {
        format!("{} v{}, {}", self.api, self.version, self.name)
    }

    /// The answer as `Debug` shows it.
    pub(crate) fn ask(&self, connection: &mut Connection) -> String {
        let what = self.title();
        let id = connection.send_body(self.key, self.version, &self.body);
        let frame = connection.read_frame().expect(&what).expect(&what);
        assert_eq!(frame.correlation_id(), id.expect(&what), "{what}");
        (self.read)(&frame, self.version).expect(&what)
    }
}

/// A topology with one subtopology, which reads these topics.
pub(crate) fn reading(topics: &[&str]) -> Topology {
    let subtopology = Subtopology {
        subtopology_id: "0".to_owned(),
        source_topics: topics.iter().map(|&topic| topic.to_owned()).collect(),
        ..Subtopology::default()
    };
    Topology {
        epoch: 0,
        subtopologies: vec![subtopology],
    }
}

/// In the order in which they are to be sent.
pub(crate) fn questions(on: &Subject) -> Vec<Question> {
    let mut all = vec![api_versions()];
    for (name, request) in partitions::list_offsets(11, on) {
        if let RequestKind::ListOffsets(request) = request {
            all.push(Question::new("ListOffsets", 11, name, &request));
        }
    }
    for (name, topic) in [("one partition", &*on.topic), ("unknown topic", UNKNOWN)] {
        let topics = Some(vec![TopicPartitions {
            topic: topic.to_owned(),
            partitions: vec![0],
        }]);
        let request = DescribeLogDirsRequest { topics };
        all.push(Question::new("DescribeLogDirs", 5, name, &request));
    }
    for (name, cluster_id) in [("another cluster", Some("other")), ("no listener", None)] {
        let request = AddRaftVoterRequest {
            cluster_id: cluster_id.map(str::to_owned),
            voter_id: 99,
            voter_directory_id: Uuid::from_u128(1000),
            ack_when_committed: false,
            ..AddRaftVoterRequest::default()
        };
        all.push(Question::new("AddRaftVoter", 1, name, &request));
    }
    let request = UnregisterControllerRequest { controller_id: 99 };
    all.push(Question::new(
        UNREGISTER_CONTROLLER,
        0,
        "unknown controller",
        &request,
    ));
    let group = |version| format!("{}-streams-v{version}", on.group);
    for version in [0, 1] {
        all.extend(streams(version, &group(version), on));
    }
    let description = DescriptionUpdateRequest {
        group_id: group(1),
        member_id: "member".to_owned(),
        ..DescriptionUpdateRequest::default()
    };
    let api = "StreamsGroupTopologyDescriptionUpdate";
    all.push(Question::new(api, 0, "without a plugin", &description));
    for (name, group) in [
        ("unknown", "no-such-group".to_owned()),
        ("empty id", String::new()),
        ("with a member", group(1)),
    ] {
        let groups_names = vec![group];
        let request = DeleteGroupsRequest { groups_names };
        all.push(Question::new("DeleteGroups", 3, name, &request));
    }
    all
}

fn api_versions() -> Question {
    Question {
        api: "ApiVersions",
        key: ApiKey::ApiVersions as i16,
        version: 5,
        name: "plain",
        body: ApiVersionsRequest::default().body(),
        read: |frame, _| {
            Ok(format!(
                "{:?}",
                frame.decode::<messages::ApiVersionsRequest>(4)?
            ))
        },
    }
}

/// None depends on what a broker does after its answer to another; [`crate::streams_groups`] has those.
fn streams(version: i16, group: &str, on: &Subject) -> Vec<Question> {
    let mut member = StreamsMember::new(group, "member", reading(&[&on.topic]));
    let join = member.request();
    member.epoch = 2;
    let next = member.request();
    let changed = |request: &HeartbeatRequest, change: &dyn Fn(&mut HeartbeatRequest)| {
        let mut request = request.clone();
        change(&mut request);
        request
    };
    let heartbeats = [
        ("first of its group", join.clone()),
        (
            "epoch above",
            changed(&next, &|next| next.member_epoch = 77),
        ),
        (
            "unknown member",
            changed(&next, &|next| next.member_id = "nobody".to_owned()),
        ),
        (
            "unknown group",
            changed(&next, &|next| next.group_id = "no-such-group".to_owned()),
        ),
        (
            "empty group id",
            changed(&join, &|join| join.group_id.clear()),
        ),
    ];
    let heartbeats =
        heartbeats.map(|(name, request)| Question::new(HEARTBEAT, version, name, &request));
    let groups = [
        ("with a member", group),
        ("a classic group", &on.group),
        ("unknown group", "no-such-group"),
    ];
    let descriptions = groups.map(|(name, group)| {
        let request = DescribeRequest {
            group_ids: vec![group.to_owned()],
            include_authorized_operations: true,
            include_topology_description: true,
        };
        Question::new(DESCRIBE, version, name, &request)
    });
    heartbeats.into_iter().chain(descriptions).collect()
}
