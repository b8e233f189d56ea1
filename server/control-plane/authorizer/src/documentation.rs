//! `docs/rights.md`, made from the table.

use highwater_cluster::acls::Operation;

use crate::resource::type_name;
use crate::{Purpose, ResourceType, Right, TABLE};

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/rights.md");
const REWRITE: &str = "HIGHWATER_REWRITE_DOCS";

const HEAD: &str = "\
# The rights of each API

What a client needs when `authorizer.class.name` is set, as in Apache Kafka. A right is needed on each resource that the request names.
Allowing Read, Write, Delete or Alter also allows Describe, and AlterConfigs also allows DescribeConfigs.

A denial is the error for the type of resource, such as TOPIC_AUTHORIZATION_FAILED, whether or not the resource exists. A request
for all topics, or by a regular expression, leaves out the topics that the client has no right on. The configurations of brokers,
loggers and client metrics belong to the cluster. QuorumMessage is what Highwater's controllers send each other.

<!-- Generated from server/control-plane/authorizer/src/table.rs: HIGHWATER_REWRITE_DOCS=1 cargo test -p highwater-authorizer -->

| API | needs |
|---|---|
";

/// When a right is needed, unless that is always.
fn condition(api: &str, right: &Right) -> Option<String> {
    let text = match (right.purpose, right.resource_type) {
        (Purpose::FromVersion(first), _) => {
            return Some(format!("from version {first}, in place of the others"));
        }
        (Purpose::OnController, _) => "at a controller's listener",
        (Purpose::Entry, ResourceType::User) => "for an owner other than the client",
        (Purpose::Entry, ResourceType::Cluster) if right.operation == Operation::ClusterAction => {
            "for the coordinator of a share partition"
        }
        (Purpose::Request | Purpose::Entry, _) => return None,
        (Purpose::See, _) => "to see it in the response",
        (Purpose::AutoCreate, _) => "to create a missing topic",
        (Purpose::AsReplica, _) if api == "Fetch" => "with a replica id, in place of Read",
        (Purpose::AsReplica, _) => {
            "for log levels at a controller's listener, in place of AlterConfigs"
        }
        (Purpose::AnyTopic, _) => "without a transactional id; any one topic will do",
    };
    Some(text.to_owned())
}

/// `compat-tests/tests/raw/rights/table.rs` reads each `Operation on Type` back from the page.
fn describe(api: &str, right: &Right) -> String {
    let resource_type = type_name(right.resource_type);
    let mut text = format!("{:?} on {resource_type}", right.operation);
    if let Some(operation) = right.or_on_cluster {
        text += &format!(" or {operation:?} on Cluster");
    }
    if let Some(condition) = condition(api, right) {
        text += &format!(" ({condition})");
    }
    text
}

fn markdown() -> String {
    let mut text = HEAD.to_owned();
    for line in TABLE {
        let rights = Vec::from_iter(line.rights.iter().map(|right| describe(line.api, right)));
        let needs = if rights.is_empty() {
            "nothing".to_owned()
        } else {
            rights.join(", ")
        };
        text += &format!("| {} | {needs} |\n", line.api);
    }
    text
}

#[test]
fn the_page_shows_the_table() {
    if std::env::var_os(REWRITE).is_some() {
        std::fs::write(PATH, markdown()).unwrap();
    }
    let page = std::fs::read_to_string(PATH).unwrap();
    assert!(
        page == markdown(),
        "docs/rights.md is outdated: run this test with {REWRITE}=1"
    );
}
