//! Of the APIs and versions that kafka-protocol lacks, the requests that only matter to an authorizer.

use compat_tests::raw::messages::latest::DeleteGroupsRequest;
use compat_tests::raw::messages::streams::{DescribeRequest, TopicInfo};
use compat_tests::raw::{Connection, StreamsMember};

use super::requests::SECRET;
use crate::requests::Subject;
use crate::requests::latest::{
    self, DESCRIBE, HEARTBEAT, Question, UNREGISTER_CONTROLLER, reading,
};
use crate::support::code;

/// Streams groups with one member.
const STREAMING: &str = "streaming";
const STREAMING_A_SECRET: &str = "streaming-a-secret";

pub(super) fn prepare(admin: &mut Connection, on: &Subject) {
    for (group, topic) in [(STREAMING, &*on.topic), (STREAMING_A_SECRET, SECRET)] {
        let mut member = StreamsMember::new(group, "member", reading(&[topic]));
        assert_eq!(member.heartbeat(admin).unwrap().error_code, code::NONE);
    }
}

/// Those of one API, for a broker's listener.
pub(super) fn compared(api: &str, on: &Subject) -> Vec<Question> {
    let mut uncreatable = reading(&[&on.topic]);
    // It is missing for every user, also after one who may create it.
    uncreatable.subtopologies[0].state_changelog_topics = vec![TopicInfo {
        name: "changelog".to_owned(),
        replication_factor: 9,
        ..TopicInfo::default()
    }];
    let mut writing_a_secret = reading(&[&on.topic]);
    writing_a_secret.subtopologies[0].state_changelog_topics = vec![TopicInfo {
        name: SECRET.to_owned(),
        ..TopicInfo::default()
    }];
    let joins = [
        ("a secret group", SECRET, reading(&[&on.topic])),
        ("a secret source", "new", reading(&[&on.topic, SECRET])),
        ("a secret changelog", "new", writing_a_secret),
        ("a missing internal topic", "restoring", uncreatable),
    ];
    let mut all = latest::questions(on);
    // Highwater finds the mistake before it asks for the rights on topics; Apache Kafka asks first.
    all.retain(|question| question.name != "empty group id");
    all.extend(joins.map(|(name, group, topology)| {
        let join = StreamsMember::new(group, "member", topology).request();
        Question::new(HEARTBEAT, 1, name, &join)
    }));
    let describe = DescribeRequest {
        group_ids: [STREAMING, STREAMING_A_SECRET, SECRET]
            .map(str::to_owned)
            .into(),
        include_authorized_operations: true,
        ..DescribeRequest::default()
    };
    all.push(Question::new(DESCRIBE, 1, "with secrets", &describe));
    let groups_names = ["absent", SECRET].map(str::to_owned).into();
    let delete = DeleteGroupsRequest { groups_names };
    all.push(Question::new("DeleteGroups", 3, "with a secret", &delete));
    all.retain(|question| question.api == api);
    all
}

/// Those of one API, for a controller's listener.
pub(super) fn to_controller(api: &str, on: &Subject) -> Vec<Question> {
    let is_served = ["AddRaftVoter", UNREGISTER_CONTROLLER].contains(&api);
    let mut all = compared(api, on);
    all.truncate(is_served.into());
    all
}
