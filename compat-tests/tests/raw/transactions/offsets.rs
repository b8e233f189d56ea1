//! Offsets in a transaction: when they are seen, and which members are fenced (KIP-447).

use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::{JoinGroupRequest, OffsetFetchRequest};
use uuid::Uuid;

use super::session::{PROTOCOLS, Protocol, Session, TOPIC, error_name};
use crate::support::{code, group_id, s, topic_name};

pub(super) fn ask(session: &mut Session) {
    for protocol in PROTOCOLS {
        visibility(session, protocol);
    }
    for version in 3..=6 {
        members(session, version);
    }
}

/// Without and with RequireStable.
fn fetched(session: &mut Session, group: &str) -> String {
    let topic = OffsetFetchRequestTopic::default()
        .with_name(topic_name(TOPIC))
        .with_partition_indexes(vec![0]);
    let request = OffsetFetchRequest::default()
        .with_group_id(group_id(group))
        .with_topics(Some(vec![topic]));
    let answers = [false, true].map(|stable| {
        let reply = session.call(7, &request.clone().with_require_stable(stable));
        let found = &reply.topics[0].partitions[0];
        format!(
            "{} {}",
            error_name(found.error_code),
            found.committed_offset
        )
    });
    answers.join(", stable ")
}

fn visibility(session: &mut Session, protocol: Protocol) {
    session.question = format!("OffsetFetch, protocol {}", protocol.number);
    let mut producer = session.producer();
    let group = &producer.id.to_string();
    for (offset, end, is_commit) in [(5, "committed", true), (9, "aborted", false)] {
        if protocol.number == 1 {
            assert_eq!(
                session.call(4, &producer.add_offsets(group)).error_code,
                code::NONE
            );
        }
        let request = producer.commit_offset(group, TOPIC, 0, offset);
        session.note(&format!("offset {offset}"), |session| {
            session.commit_offset(protocol.end, &request)
        });
        session.note("pending", |session| fetched(session, group));
        session.finish(protocol, &mut producer, is_commit);
        session.note(end, |session| fetched(session, group));
        session.note("late", |session| {
            session.commit_offset(protocol.end, &request)
        });
    }
}

fn members(session: &mut Session, version: i16) {
    session.question = format!("TxnOffsetCommit v{version} of a member");
    let producer = session.producer();
    let group = producer.id.as_str();
    let join = JoinGroupRequest::default()
        .with_group_id(group_id(group))
        .with_group_instance_id(Some(s("instance")))
        .with_session_timeout_ms(300_000)
        .with_rebalance_timeout_ms(300_000)
        .with_protocol_type(s("test"))
        .with_protocols(vec![
            JoinGroupRequestProtocol::default().with_name(s("test")),
        ]);
    let joined = session.call(5, &join);
    assert_eq!((joined.error_code, joined.generation_id), (code::NONE, 1));
    assert_eq!(
        session.call(4, &producer.add_offsets(group)).error_code,
        code::NONE
    );
    let member = joined.member_id.as_str();
    for (case, group, generation, member, instance) in [
        ("right", group, 1, member, Some("instance")),
        ("no instance", group, 1, member, None),
        ("nothing given", group, -1, "", None),
        ("generation alone", group, 1, "", None),
        ("member alone", group, -1, member, None),
        ("older generation", group, 0, member, None),
        ("newer generation", group, 2, member, None),
        ("unknown member", group, 1, "other", None),
        ("unknown instance", group, 1, member, Some("other")),
        ("fenced instance", group, 1, "other", Some("instance")),
        ("unknown group", "unknown", 1, member, None),
        ("empty group id", "", -1, "", None),
    ] {
        let request = producer
            .commit_offset(group, TOPIC, 0, 1)
            .with_generation_id_or_member_epoch(generation)
            .with_member_id(s(member))
            .with_group_instance_id(instance.map(s));
        session.note(case, |session| session.commit_offset(version, &request));
    }
    if version >= 6 {
        let commit = |partition| producer.commit_offset(group, TOPIC, partition, 1);
        session.note("unknown partition", |session| {
            session.commit_offset(version, &commit(99))
        });
        let known = std::mem::replace(&mut session.topic_id, Uuid::new_v4());
        session.note("unknown topic id", |session| {
            session.commit_offset(version, &commit(0))
        });
        session.topic_id = known;
    }
}
