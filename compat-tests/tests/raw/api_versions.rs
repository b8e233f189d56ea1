//! What a node says that it serves, beside a stock Apache Kafka's answers in `golden/api-versions.txt`; and the last
//! versions of the requests that name a node.

use std::collections::{BTreeMap, BTreeSet};

use compat_tests::broker::BrokerKind;
use compat_tests::cluster::{Cluster, ClusterOptions, HandMadeBroker, Shape};
use compat_tests::each_broker::{selected_brokers, turn};
use compat_tests::golden::{Answers, Golden};
use compat_tests::process::eventually;
use compat_tests::raw::messages::latest::{ApiVersionsRequest, UnregisterControllerRequest};
use compat_tests::raw::{Connection, create_topic_request};
use kafka_protocol::messages::ApiKey;
use uuid::Uuid;

use crate::support::code;

const NODE: i32 = 1;

const OWN_QUORUM: &str =
    "Highwater's controllers elect their leader and tell their addresses by messages of their own";
const ONE_FORMAT: &str = "Highwater's metadata is at the level of 4.4 only";

/// Every difference: the section, the line's name, our value, Apache Kafka's, and why. `-` is a missing line.
#[rustfmt::skip]
const DIFFERENCES: &[(&str, &str, &str, &str, &str)] = &[
    ("broker", "supported metadata.version", "33-33", "7-33", ONE_FORMAT),
    ("controller", "supported metadata.version", "33-33", "7-33", ONE_FORMAT),
    ("controller", "52 Vote", "-", "0-2", OWN_QUORUM),
    ("controller", "53 BeginQuorumEpoch", "-", "0-1", OWN_QUORUM),
    ("controller", "54 EndQuorumEpoch", "-", "0-1", OWN_QUORUM),
    ("controller", "82 UpdateRaftVoter", "-", "0-0", OWN_QUORUM),
];

/// Lines of `name: value`.
fn lines(all: impl IntoIterator<Item = (String, String)>) -> String {
    String::from_iter(
        all.into_iter()
            .map(|(name, value)| format!("{name}: {value}\n")),
    )
}

/// APIs by key, and supported and finalized features by name.
fn served(connection: &mut Connection) -> String {
    let mut reply = eventually(Cluster::PATIENCE, "the features are known", || {
        let reply = ApiVersionsRequest::default().call(connection).unwrap();
        assert_eq!(reply.error_code, code::NONE);
        (reply.finalized_features_epoch >= 0).then_some(reply)
    });
    reply.api_keys.sort_by_key(|api| api.api_key);
    let apis = reply.api_keys.iter().map(|api| {
        let name = ApiKey::try_from(api.api_key).map(|key| format!(" {key:?}"));
        let name = format!("{}{}", api.api_key, name.unwrap_or_default());
        (name, format!("{}-{}", api.min_version, api.max_version))
    });
    let supported = reply.supported_features.iter().map(|feature| {
        let levels = format!("{}-{}", feature.min_version, feature.max_version);
        (format!("supported {}", feature.name), levels)
    });
    let finalized = reply.finalized_features.iter().map(|feature| {
        let levels = format!(
            "{}-{}",
            feature.min_version_level, feature.max_version_level
        );
        (format!("finalized {}", feature.name), levels)
    });
    lines(apis.chain(BTreeMap::from_iter(supported.chain(finalized))))
}

/// ApiVersions 5 with each pair of ids, all on one connection.
fn checks_of_identity(connection: &mut Connection, cluster_id: &str) -> String {
    let clusters = [
        ("no", None),
        ("this", Some(cluster_id)),
        ("another", Some("other")),
    ];
    let nodes = [("no", -1), ("this", NODE), ("another", NODE + 1)];
    let pairs = clusters
        .iter()
        .flat_map(|cluster| nodes.map(|node| (*cluster, node)));
    lines(pairs.map(|((cluster, cluster_id), (node, node_id))| {
        let request = ApiVersionsRequest {
            cluster_id: cluster_id.map(str::to_owned),
            node_id,
            ..ApiVersionsRequest::default()
        };
        let reply = request.call(connection).unwrap();
        let with = if reply.api_keys.is_empty() {
            "without"
        } else {
            "with"
        };
        (
            format!("{cluster} cluster, {node} node"),
            format!("error {}, {with} APIs", reply.error_code),
        )
    }))
}

fn unregistrations(connection: &mut Connection) -> String {
    let controllers = [("unknown", 99), ("negative", -1), ("active", NODE)];
    lines(controllers.map(|(name, controller_id)| {
        let reply = connection.call(0, &UnregisterControllerRequest { controller_id });
        (
            name.to_owned(),
            format!("error {}", reply.unwrap().error_code),
        )
    }))
}

/// A second broker tells by BrokerHeartbeat 2 which of its directories are cordoned. It has one, so after each heartbeat
/// a topic with two replicas shows what the controller knows.
fn cordons(cluster: &Cluster) -> String {
    let mut second = HandMadeBroker::new(cluster, NODE + 1).unwrap();
    assert_eq!(second.register().unwrap(), code::NONE);
    let mut controller = Connection::open(cluster.controller_address(NODE).unwrap()).unwrap();
    let steps = [
        ("1 none", Some(vec![])),
        ("2 its own", Some(vec![second.directory])),
        ("3 not told", None),
        ("4 none again", Some(vec![])),
    ];
    lines(steps.map(|(name, directories): (_, Option<Vec<Uuid>>)| {
        let heartbeat = second.heartbeat().with_cordoned_log_dirs(directories);
        let reply = controller.call(2, &heartbeat).unwrap();
        let create = create_topic_request("twice", 1, 2).with_validate_only(true);
        let created = controller.call(7, &create).unwrap().topics[0].error_code;
        let (error, is_fenced) = (reply.error_code, reply.is_fenced);
        let answer = format!("error {error}, fenced {is_fenced}, creation {created}");
        (name.to_owned(), answer)
    }))
}

fn answers(kind: BrokerKind) -> Answers {
    let _turn = turn(kind);
    let options = ClusterOptions::new()
        .shape(Shape::Combined(1))
        .set("broker.session.timeout.ms", 600_000);
    let cluster = Cluster::start(kind, &options).unwrap_or_else(|error| panic!("{error:#}"));
    let cluster_id = cluster.metadata(NODE, &[]).unwrap().cluster_id.unwrap();
    let mut answers = Answers::new();
    for (listener, address) in [
        ("broker", cluster.address(NODE)),
        ("controller", cluster.controller_address(NODE)),
    ] {
        let connection = &mut Connection::open(address.unwrap()).unwrap();
        answers.extend([
            (listener.to_owned(), served(connection)),
            (
                format!("{listener}, ApiVersions 5"),
                checks_of_identity(connection, &cluster_id),
            ),
            (
                format!("{listener}, UnregisterController"),
                unregistrations(connection),
            ),
        ]);
    }
    answers.insert(
        "controller, BrokerHeartbeat 2".to_owned(),
        cordons(&cluster),
    );
    answers
}

fn values(answers: &Answers) -> BTreeMap<(&str, &str), &str> {
    let all = answers.iter().flat_map(|(section, lines)| {
        let pairs = lines.lines().filter_map(|line| line.split_once(": "));
        pairs.map(move |(name, value)| ((section.as_str(), name), value))
    });
    all.collect()
}

#[test]
fn a_node_serves_what_apache_kafka_serves_but_for_the_listed_differences() {
    let theirs = Golden::new("api-versions").answers(|| answers(BrokerKind::ApacheKafka));
    let theirs = theirs.unwrap_or_else(|error| panic!("{error:#}"));
    if !selected_brokers().contains(&BrokerKind::Highwater) {
        return;
    }
    let ours = answers(BrokerKind::Highwater);
    let (ours, theirs) = (values(&ours), values(&theirs));
    let found = ours.keys().chain(theirs.keys()).map(|at| {
        let [ours, theirs] = [&ours, &theirs].map(|values| *values.get(at).unwrap_or(&"-"));
        (at.0, at.1, ours, theirs)
    });
    let found = BTreeSet::from_iter(found.filter(|(.., ours, theirs)| ours != theirs));
    let listed = DIFFERENCES.iter().map(|row| (row.0, row.1, row.2, row.3));
    let listed = BTreeSet::from_iter(listed);
    assert!(
        found == listed,
        "not listed: {:?}\nlisted, and no longer so: {:?}",
        &found - &listed,
        &listed - &found
    );
}
