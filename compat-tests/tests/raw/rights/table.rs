//! Every API of `docs/rights.md`, asked with each subset of its rights, and with all rights but those.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use compat_tests::broker::{BrokerKind, BrokerOptions};
use compat_tests::golden::Answers;
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::{ApiKey, RequestKind, ShareFetchRequest};
use regex::Regex;

use super::acl::{self, TYPES, allow, deny};
use super::replies::{summary, verdict};
use super::requests::{self, Case, SECRET};
use super::secured::{Secured, log_in};
use super::{compare, latest, scenarios};
use crate::compare::subject_at;
use crate::requests::latest::Question;
use crate::support::connect;

/// An operation and a type of resource.
type Right = (&'static str, &'static str);

/// The rights of Kafka's APIs, by the page that the broker's table is printed to.
fn table() -> Vec<(&'static str, Vec<Right>)> {
    let right = Regex::new("([A-Z][A-Za-z]+) on ([A-Z][A-Za-z]+)").unwrap();
    let mut table = Vec::new();
    let rows = include_str!("../../../../docs/rights.md").lines();
    for row in rows.filter_map(|row| row.strip_prefix("| ")).skip(1) {
        let (api, needs) = row.split_once(" | ").expect(row);
        let mut rights = Vec::new();
        for found in right.captures_iter(needs) {
            let (_, [operation, resource_type]) = found.extract();
            if !rights.contains(&(operation, resource_type)) {
                rights.push((operation, resource_type));
            }
        }
        assert_eq!(rights.is_empty(), needs == "nothing |", "{row}");
        if !rights.is_empty() && api != "QuorumMessage" {
            table.push((api, rights));
        }
    }
    table
}

struct User {
    name: String,
    acls: Vec<AclCreation>,
}

/// First who has every right but these, then who has the subset that the bits of its place less one say.
fn users(rights: &[Right]) -> Vec<User> {
    let name = |prefix: &str, rights: &[Right]| {
        let rights = rights
            .iter()
            .map(|(operation, on)| format!("_{operation}{on}"));
        prefix.to_owned() + &String::from_iter(rights)
    };
    let but = name("but", rights);
    let everything = TYPES.iter().map(|on| allow(&but, "All", on, "*"));
    let denials = rights
        .iter()
        .map(|(operation, on)| deny(&but, operation, on, "*"));
    let acls = everything.chain(denials).collect();
    let subsets = (0..1 << rights.len()).map(|bits: usize| {
        let subset = rights
            .iter()
            .enumerate()
            .filter(|(place, _)| bits >> place & 1 == 1);
        let subset = Vec::from_iter(subset.map(|(_, right)| *right));
        let name = name("with", &subset);
        let acls = subset
            .iter()
            .map(|(operation, on)| allow(&name, operation, on, "*"))
            .collect();
        User { name, acls }
    });
    [User { name: but, acls }]
        .into_iter()
        .chain(subsets)
        .collect()
}

/// By question, what each of `users` is answered.
type Replies = BTreeMap<String, Vec<String>>;

/// Each user sends all requests in turn: some build on those before them.
fn ask(
    address: SocketAddr,
    key: ApiKey,
    cases: &[Case],
    users: &[User],
    reduce: fn(&str) -> String,
) -> Replies {
    let mut replies = Replies::new();
    for user in users.iter().filter(|_| !cases.is_empty()) {
        let mut connection = log_in(address, &user.name);
        for (version, name, request) in cases {
            let question = format!("{key:?} v{version}, {name}");
            if let RequestKind::ShareAcknowledge(closing) = request {
                // It needs a session, which ends with the connection that has opened it.
                let opening = ShareFetchRequest::default()
                    .with_group_id(closing.group_id.clone())
                    .with_member_id(closing.member_id.clone());
                connection.call(1, &opening).expect(&question);
            }
            connection
                .send_kind(key, *version, request)
                .expect(&question);
            let frame = connection.read_frame().expect(&question).expect(&question);
            let reply = format!("{:?}", frame.decode_kind(key, *version).expect(&question));
            replies.entry(question).or_default().push(reduce(&reply));
        }
    }
    replies
}

/// As [`ask`], for what kafka-protocol lacks.
fn ask_latest(
    address: SocketAddr,
    questions: &[Question],
    users: &[User],
    reduce: fn(&str) -> String,
) -> Replies {
    let mut replies = Replies::new();
    for user in users.iter().filter(|_| !questions.is_empty()) {
        let mut connection = log_in(address, &user.name);
        for question in questions {
            let reply = reduce(&question.ask(&mut connection));
            replies.entry(question.title()).or_default().push(reply);
        }
    }
    replies
}

/// Each different reply once, after those who got it.
fn grouped(users: &[User], replies: &[String]) -> String {
    let lines = BTreeSet::from_iter(replies).into_iter().map(|reply| {
        let got = users.iter().zip(replies).filter(|(_, each)| *each == reply);
        format!(
            "{}: {reply}",
            Vec::from_iter(got.map(|(user, _)| &*user.name)).join(" ")
        )
    });
    Vec::from_iter(lines).join("\n")
}

fn assert_each_right_matters(api: &str, rights: &[Right], replies: &Replies) {
    for (place, right) in rights.iter().enumerate() {
        let matters = replies.values().any(|replies| {
            let of_subsets = &replies[1..];
            (0..of_subsets.len()).any(|bits| of_subsets[bits] != of_subsets[bits | 1 << place])
        });
        assert!(
            matters,
            "no request shows that {api} needs {right:?}: {replies:#?}"
        );
    }
}

fn answers(kind: BrokerKind) -> Answers {
    let table = table();
    let everybody = Vec::from_iter(table.iter().flat_map(|(_, rights)| users(rights)));
    let names = everybody
        .iter()
        .map(|user| &*user.name)
        .chain([scenarios::USER]);
    let options = BrokerOptions::new()
        // Retention would delete the records, which have a fixed time.
        .set("log.initial.task.delay.ms", 3_600_000)
        .set("group.share.session.timeout.ms", 600_000)
        .set("group.share.max.session.timeout.ms", 600_000)
        .set("group.streams.session.timeout.ms", 600_000)
        .set("group.streams.max.session.timeout.ms", 600_000)
        .set("group.streams.initial.rebalance.delay.ms", 0)
        .set("delegation.token.secret.key", "a secret");
    let node = Secured::start(kind, &Vec::from_iter(BTreeSet::from_iter(names)), options);
    let on = subject_at(&node.broker, "rights", 1_700_000_000_000);
    let secret_id = requests::prepare(&node.broker, &on);
    let secrets = ["Topic", "Group", "TransactionalId"].map(|on| deny("*", "All", on, SECRET));
    let acls = everybody
        .iter()
        .flat_map(|user| user.acls.clone())
        .chain(secrets);
    let mut admin = connect(&node.broker);
    latest::prepare(&mut admin, &on);
    acl::set(&mut admin, acls.collect());

    let mut answers = Answers::new();
    for (api, rights) in &table {
        let users = users(rights);
        let (mut replies, mut of_controller) = (Replies::new(), Replies::new());
        if let Some(key) = ApiKey::iter().find(|key| format!("{key:?}") == *api) {
            let compared = requests::compared(key, &on, secret_id);
            replies = ask(node.users, key, &compared, &users, summary);
            replies.extend(ask(
                node.users,
                key,
                &requests::judged(key),
                &users,
                verdict,
            ));
            let cases = requests::to_controller(key, &on);
            of_controller = ask(node.operators, key, &cases, &users, verdict);
        }
        let (compared, cases) = (latest::compared(api, &on), latest::to_controller(api, &on));
        replies.extend(ask_latest(node.users, &compared, &users, summary));
        of_controller.extend(ask_latest(node.operators, &cases, &users, verdict));
        replies.extend(
            of_controller
                .into_iter()
                .map(|(question, each)| (question + ", to the controller", each)),
        );
        if kind == BrokerKind::Highwater {
            assert_each_right_matters(api, rights, &replies);
        }
        acl::catch_up(&mut admin, &format!("after{api}"));
        answers.extend(
            replies
                .into_iter()
                .map(|(question, each)| (question, grouped(&users, &each))),
        );
    }
    answers.extend(scenarios::answers(&node, &on, secret_id));
    answers
}

#[test]
fn every_api_needs_the_rights_that_apache_kafka_asks_for() {
    compare("rights", answers);
}
