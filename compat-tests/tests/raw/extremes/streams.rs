//! The [life](super::lives) of a Streams group.

use compat_tests::raw::StreamsMember;
use compat_tests::raw::messages::streams::{
    CopartitionGroup, DescribeRequest, Endpoint, HeartbeatRequest, HeartbeatResponse, TopicInfo,
};

use super::client::Client;
use super::lives::{TOPIC, commit, committed};
use crate::requests::latest::reading;
use crate::support::s;

/// A task changes hands and gets a standby, and a static member goes away for a while.
pub(super) fn streams_group(client: &mut Client, group: &str) -> Option<i64> {
    let mut topology = reading(&[TOPIC]);
    let subtopology = &mut topology.subtopologies[0];
    // One that exists, so that no life waits for a topic.
    subtopology.state_changelog_topics = vec![TopicInfo {
        name: TOPIC.to_owned(),
        ..TopicInfo::default()
    }];
    subtopology.copartition_groups = vec![CopartitionGroup {
        source_topics: vec![0],
        ..CopartitionGroup::default()
    }];
    let [mut a, mut b] = ["a", "b"].map(|id| StreamsMember::new(group, id, topology.clone()));
    b.instance = Some("static".to_owned());
    b.endpoint = Some(Endpoint::default());
    let odd = |client: &mut Client, member: &mut StreamsMember| {
        let reply = client.call(0, 1, &member.request());
        take(member, reply);
    };
    let plain = |client: &mut Client, member: &mut StreamsMember| {
        let reply = client.plain_call(1, 1, &member.request());
        take(member, reply);
    };
    odd(client, &mut a);
    plain(client, &mut b);
    plain(client, &mut a);
    odd(client, &mut a);
    plain(client, &mut b);
    commit(client, 9, group, &s("a"), a.epoch);
    let leaving = |member: &StreamsMember, member_epoch| HeartbeatRequest {
        member_epoch,
        ..member.request()
    };
    client.plain_call(1, 1, &leaving(&b, -2));
    let describe = DescribeRequest {
        group_ids: vec![group.to_owned()],
        ..DescribeRequest::default()
    };
    client.plain_call(0, 1, &describe);
    client.plain_call(0, 1, &leaving(&a, -1));
    committed(client, group)
}

fn take(member: &mut StreamsMember, reply: HeartbeatResponse) {
    member.epoch = reply.member_epoch;
    if let (Some(active), Some(standby)) = (reply.active_tasks, reply.standby_tasks) {
        (member.tasks.active_tasks, member.tasks.standby_tasks) = (active, standby);
    }
}
