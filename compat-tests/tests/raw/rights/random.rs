//! Seeded sets of ACLs, and the operations that they leave to two users.

use compat_tests::broker::{BrokerKind, BrokerOptions};
use compat_tests::golden::Answers;
use compat_tests::raw::Connection;
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{DescribeGroupsRequest, InitProducerIdRequest, MetadataRequest};

use super::acl::{self, OPERATIONS, PREFIXED, allow, deny};
use super::compare;
use super::secured::{Secured, log_in};
use crate::support::{connect, group_id, new_producer, s, topic_name, wait_for_coordinator};

const SEEDS: u64 = 40;
const USERS: [&str; 2] = ["alice", "bob"];
/// Of ACLs and of the resources that are asked about.
const NAMES: [&str; 6] = ["a", "ab", "abc", "b", "A", "*"];
const HOSTS: [&str; 8] = [
    "*",
    "*",
    "*",
    "*",
    "127.0.0.1",
    "127.0.0.0/8",
    "10.0.0.0/8",
    "localhost",
];

/// SplitMix64.
struct Random(u64);

impl Random {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        choices[((mixed ^ mixed >> 31) % choices.len() as u64) as usize]
    }

    fn acl(&mut self) -> AclCreation {
        let makers = [allow, allow, deny];
        let make = self.pick(&makers);
        let resource_type = self.pick(&["Topic", "Topic", "Topic", "Group", "Cluster"]);
        let any = self.pick(&OPERATIONS[..11]);
        let operation = self.pick(&[any, any, "All", "Write"]);
        let user = self.pick(&[USERS[0], USERS[1], "*"]);
        let acl =
            make(user, operation, resource_type, self.pick(&NAMES)).with_host(s(self.pick(&HOSTS)));
        if self.pick(&[true, false]) {
            acl.with_resource_pattern_type(PREFIXED)
        } else {
            acl
        }
    }
}

/// For each resource its error or the bits of its operations, and the error of InitProducerId.
fn operations(user: &mut Connection) -> String {
    let either = |error: i16, bits: i32| {
        if bits < 0 {
            format!("error {error}")
        } else {
            format!("{bits:#x}")
        }
    };
    let topics =
        NAMES.map(|name| MetadataRequestTopic::default().with_name(Some(topic_name(name))));
    let request = MetadataRequest::default()
        .with_topics(Some(topics.into()))
        .with_allow_auto_topic_creation(false)
        .with_include_topic_authorized_operations(true)
        .with_include_cluster_authorized_operations(true);
    let mut metadata = user.call(10, &request).unwrap();
    metadata.topics.sort_by(|a, b| a.name.cmp(&b.name));
    let topics = metadata
        .topics
        .iter()
        .map(|topic| either(topic.error_code, topic.topic_authorized_operations));
    let request = DescribeGroupsRequest::default()
        .with_groups(NAMES.map(group_id).into())
        .with_include_authorized_operations(true);
    let mut groups = user.call(5, &request).unwrap().groups;
    groups.sort_by(|a, b| a.group_id.cmp(&b.group_id));
    let groups = groups
        .iter()
        .map(|group| either(group.error_code, group.authorized_operations));
    let request = InitProducerIdRequest::default().with_transactional_id(None);
    format!(
        "topics {}; groups {}; cluster {:#x}; producer id {}",
        Vec::from_iter(topics).join(", "),
        Vec::from_iter(groups).join(", "),
        metadata.cluster_authorized_operations,
        user.call(4, &request).unwrap().error_code,
    )
}

fn answers(kind: BrokerKind) -> Answers {
    let mut answers = Answers::new();
    for is_open in [false, true] {
        let options = BrokerOptions::new().set("allow.everyone.if.no.acl.found", is_open);
        let node = Secured::start(kind, &USERS, options);
        let mut admin = connect(&node.broker);
        for group in NAMES {
            wait_for_coordinator(&node.broker, group);
        }
        new_producer(&mut admin);
        let mut users = USERS.map(|user| log_in(node.users, user));
        for seed in 0..SEEDS {
            let mut random = Random(seed << 1 | u64::from(is_open));
            acl::set(&mut admin, (0..=seed).map(|_| random.acl()).collect());
            let question = format!("allow.everyone.if.no.acl.found={is_open}, seed {seed:02}");
            answers.insert(question, users.each_mut().map(operations).join("\n"));
        }
    }
    answers
}

#[test]
fn acls_are_matched_as_by_apache_kafka() {
    compare("rights-random", answers);
}
