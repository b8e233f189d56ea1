//! What takes more than one request, or ACLs on single resources.

use std::fmt::Debug;
use std::time::Duration;

use bytes::BytesMut;
use compat_tests::golden::Answers;
use compat_tests::process::eventually;
use compat_tests::raw::{Connection, TxnProducer, produce_request, replaced};
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::*;
use uuid::Uuid;

use super::acl::{self, allow, deny};
use super::replies::summary;
use super::requests::{SECRET, commit};
use super::secured::{Secured, log_in};
use crate::requests::Subject;
use crate::support::{
    FETCH, PRODUCE, batch, code, connect, create_topic, fetch_partition, fetch_request, group_id,
    list_offsets, s, topic_name,
};

pub(super) const USER: &str = "alice";
const LIMIT: Duration = Duration::from_secs(60);

struct Stage<'a> {
    node: &'a Secured,
    on: &'a Subject,
    admin: Connection,
    /// Open from before the first ACL on.
    user: Connection,
    answers: Answers,
}

pub(super) fn answers(node: &Secured, on: &Subject, secret_id: Uuid) -> Answers {
    let mut stage = Stage {
        node,
        on,
        admin: connect(&node.broker),
        user: log_in(node.users, USER),
        answers: Answers::new(),
    };
    stage.a_session_is_judged_at_every_fetch();
    stage.a_produce_without_acks_is_refused_by_closing();
    stage.a_topic_is_created_on_demand_only_with_the_right();
    stage.a_deletion_tells_only_who_may_describe(secret_id);
    stage.a_regular_expression_matches_only_what_may_be_described();
    stage.a_transaction_is_described_without_secret_topics();
    stage.offsets_by_topic_id_need_the_right_to_the_topic(secret_id);
    stage.answers
}

impl Stage<'_> {
    fn set_acls<const N: usize>(&mut self, acls: [AclCreation; N]) {
        acl::set(&mut self.admin, acls.into());
    }

    fn note(&mut self, question: &str, reply: &dyn Debug) {
        self.answers.insert(
            format!("scenario: {question}"),
            summary(&format!("{reply:?}")),
        );
    }

    fn a_session_is_judged_at_every_fetch(&mut self) {
        let topic = &self.on.topic;
        let read = allow(USER, "Read", "Topic", "*");
        self.set_acls([read.clone()]);
        let end = list_offsets(&mut self.admin, topic, 0, -1).offset;
        let mut request = fetch_request(topic, vec![fetch_partition(0, end)]).with_session_epoch(0);
        request.session_id = self.user.call(FETCH, &request).unwrap().session_id;
        assert_ne!(request.session_id, 0);
        request.topics.clear();
        let mut next = |stage: &mut Self, question| {
            request.session_epoch += 1;
            let reply = stage.user.call(FETCH, &request).unwrap();
            stage.note(question, &reply);
        };
        next(self, "a session");
        self.set_acls([read.clone(), deny(USER, "Read", "Topic", topic)]);
        next(self, "a session after a denial");
        self.set_acls([read]);
        next(self, "a session after the end of a denial");
    }

    fn a_produce_without_acks_is_refused_by_closing(&mut self) {
        self.set_acls([allow(USER, "Read", "Topic", "*")]);
        let mut user = log_in(self.node.users, USER);
        let before = list_offsets(&mut self.admin, SECRET, 0, -1).offset;
        let request = produce_request(SECRET, vec![(0, batch(1).encode())]).with_acks(0);
        user.send(PRODUCE, &request).unwrap();
        assert_eq!(user.read_frame().unwrap(), None);
        assert_eq!(list_offsets(&mut self.admin, SECRET, 0, -1).offset, before);
    }

    fn a_topic_is_created_on_demand_only_with_the_right(&mut self) {
        let names = ["hidden", "described", "wanted"];
        self.set_acls([
            allow(USER, "Create", "Topic", "hidden"),
            allow(USER, "Describe", "Topic", "described"),
            allow(USER, "All", "Topic", "wanted"),
        ]);
        let topics =
            names.map(|name| MetadataRequestTopic::default().with_name(Some(topic_name(name))));
        let request = MetadataRequest::default().with_topics(Some(topics.into()));
        let reply = eventually(LIMIT, "the topic is created", || {
            let reply = self.user.call(12, &request).unwrap();
            reply
                .topics
                .iter()
                .any(|topic| topic.error_code == code::NONE)
                .then_some(reply)
        });
        self.note("creation on demand", &reply);
        let reply = self
            .admin
            .call(12, &request.with_allow_auto_topic_creation(false))
            .unwrap();
        assert_eq!(
            reply
                .topics
                .iter()
                .filter(|topic| topic.error_code == code::NONE)
                .count(),
            1
        );
    }

    fn a_deletion_tells_only_who_may_describe(&mut self, secret_id: Uuid) {
        let ids = ["unseen-1", "unseen-2"].map(|name| create_topic(&self.node.broker, name, 1));
        let unseen = |acl: AclCreation| acl.with_resource_pattern_type(acl::PREFIXED);
        self.set_acls([
            allow(USER, "Describe", "Topic", &self.on.topic),
            unseen(allow(USER, "Delete", "Topic", "unseen-")),
            unseen(deny(USER, "Describe", "Topic", "unseen-")),
        ]);
        let state = DeleteTopicState::default;
        let by_name = [&*self.on.topic, SECRET, "absent", "unseen-1"]
            .map(|name| state().with_name(Some(topic_name(name))));
        let by_id = [self.on.topic_id, secret_id, ids[1]]
            .map(|id| state().with_name(None).with_topic_id(id));
        for (question, topics) in [
            ("deletion by name", by_name.to_vec()),
            ("deletion by id", by_id.to_vec()),
        ] {
            let request = DeleteTopicsRequest::default()
                .with_topics(topics)
                .with_timeout_ms(30_000);
            let reply = self.user.call(6, &request).unwrap();
            self.note(question, &reply);
        }
    }

    fn a_regular_expression_matches_only_what_may_be_described(&mut self) {
        let (topic, group) = (&self.on.topic, allow(USER, "Read", "Group", "*"));
        self.set_acls([group.clone(), allow(USER, "Describe", "Topic", topic)]);
        let mut request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group_id("by-regex"))
            .with_member_id(s("member"))
            .with_rebalance_timeout_ms(300_000)
            .with_subscribed_topic_regex(Some(s(".*")))
            .with_topic_partitions(Some(Vec::new()));
        let assigned = eventually(LIMIT, "the expression is resolved", || {
            let reply = self.user.call(1, &request).unwrap();
            assert_eq!(reply.error_code, code::NONE, "{reply:?}");
            request.member_epoch = reply.member_epoch;
            Some(reply.assignment?.topic_partitions).filter(|topics| !topics.is_empty())
        });
        assert_eq!(
            Vec::from_iter(assigned.iter().map(|each| each.topic_id)),
            [self.on.topic_id]
        );
        self.set_acls([group]);
        let request =
            ConsumerGroupDescribeRequest::default().with_group_ids(vec![group_id("by-regex")]);
        let reply = self.user.call(1, &request).unwrap();
        self.note("a group with a secret topic", &reply);
    }

    fn a_transaction_is_described_without_secret_topics(&mut self) {
        let producer = TxnProducer::start(&mut self.admin, "open");
        for topic in [&self.on.topic, SECRET] {
            let reply = self
                .admin
                .call(3, &producer.add_partitions(3, topic, &[0]))
                .unwrap();
            let added = &reply.results_by_topic_v3_and_below[0].results_by_partition[0];
            assert_eq!(added.partition_error_code, code::NONE);
        }
        self.set_acls([
            allow(USER, "Describe", "TransactionalId", "open"),
            allow(USER, "Read", "Topic", &self.on.topic),
        ]);
        let reply = self.user.call(0, &producer.describe()).unwrap();
        self.note("a transaction with a secret topic", &reply);
    }

    fn offsets_by_topic_id_need_the_right_to_the_topic(&mut self, secret_id: Uuid) {
        let (on, group) = (self.on, &*self.on.group);
        let names = ["first", "second", "third"];
        let ids = [on.topic_id, Uuid::from_u128(7), secret_id];
        let twins = names.iter().zip(ids).map(|(name, id)| {
            let compact = [&[name.len() as u8 + 1], name.as_bytes()].concat();
            (compact, id.into_bytes())
        });
        let twins = Vec::from_iter(twins);
        // Each of these versions is the one before it, with ids in place of names.
        let ask = |user: &mut Connection, key: ApiKey, version: i16, request: &RequestKind| {
            let mut body = BytesMut::new();
            request.encode(&mut body, version - 1).unwrap();
            let body =
                (twins.iter()).fold(body.to_vec(), |body, (name, id)| replaced(&body, name, id));
            user.send_body(key as i16, version, &body).unwrap();
            let mut frame = user.read_frame().unwrap().expect("an answer");
            for (name, id) in &twins {
                frame.0 = replaced(&frame.0, id, name).into();
            }
            frame.decode_kind(key, version - 1).unwrap()
        };
        let asked = names.map(|name| {
            offset_fetch_request::OffsetFetchRequestTopics::default()
                .with_name(topic_name(name))
                .with_partition_indexes(vec![0])
        });
        let fetch = |topics| {
            let group = offset_fetch_request::OffsetFetchRequestGroup::default()
                .with_group_id(group_id(group))
                .with_topics(topics);
            OffsetFetchRequest::default()
                .with_groups(vec![group])
                .into()
        };
        let producer = TxnProducer::start(&mut self.admin, "by-id");
        let mut in_transaction = producer.commit_offset(group, names[1], 0, 1);
        let secret = producer.commit_offset(group, names[2], 0, 1).topics;
        in_transaction.topics.extend(secret);
        let requests: [(&str, _, _, RequestKind); 4] = [
            (
                "a commit",
                ApiKey::OffsetCommit,
                10,
                commit(group, &names).into(),
            ),
            (
                "some offsets",
                ApiKey::OffsetFetch,
                10,
                fetch(Some(asked.into())),
            ),
            ("all offsets", ApiKey::OffsetFetch, 10, fetch(None)),
            (
                "a commit in a transaction",
                ApiKey::TxnOffsetCommit,
                6,
                in_transaction.into(),
            ),
        ];
        for (with, allowed_group) in [("with", group), ("without", "another")] {
            self.set_acls([
                allow(USER, "Read", "Topic", &on.topic),
                allow(USER, "Write", "TransactionalId", "*"),
                allow(USER, "Read", "Group", allowed_group),
            ]);
            for (what, key, version, request) in &requests {
                let reply = ask(&mut self.user, *key, *version, request);
                self.note(&format!("{what} by topic id, {with} the group"), &reply);
            }
        }
    }
}
