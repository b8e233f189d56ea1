//! `docs/rights.md`, made from the table.

use highwater_cluster::acls::Operation;

use crate::resource::type_name;
use crate::{Purpose, ResourceType, Right, TABLE};

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/rights.md");
const REWRITE: &str = "HIGHWATER_REWRITE_DOCS";

const HEAD: &str = "\
# The rights of each API

What a client needs when `authorizer.class.name` is set, as in Apache Kafka. An ACL that allows Read, Write, Delete or Alter also
allows Describe, and one that allows AlterConfigs also allows DescribeConfigs.

A denial is the error for the type of resource, such as TOPIC_AUTHORIZATION_FAILED, whether or not the resource exists. A request
for all topics, or by a regular expression, leaves out the topics that the client has no right on. The configurations of brokers,
loggers and client metrics belong to the cluster. QuorumMessage is what Highwater's controllers send each other.

This page is made from [the table that the broker checks by](../server/security/authorizer/src/table.rs):
`HIGHWATER_REWRITE_DOCS=1 cargo test -p highwater-authorizer`.

| API | operation | on | or on the cluster | for |
|---|---|---|---|---|
";

fn purpose(api: &str, right: &Right) -> String {
    match (right.purpose, right.resource_type) {
        (Purpose::FromVersion(first), _) => {
            return format!("version {first} and later, in place of the others");
        }
        (Purpose::Request, _) => "the request",
        (Purpose::OnController, _) => "the request on a controller's listener",
        (Purpose::Entry, ResourceType::User) => "an owner other than the client",
        (Purpose::Entry, ResourceType::Cluster) if right.operation == Operation::ClusterAction => {
            "the coordinator of a share partition"
        }
        (Purpose::Entry, _) => "each one that it is about",
        (Purpose::See, _) => "being told of it in the response",
        (Purpose::AutoCreate, _) => "creating a missing topic",
        (Purpose::AsReplica, _) if api == "Fetch" => "a fetch with a replica id, in place of Read",
        (Purpose::AsReplica, _) => {
            "log levels on a controller's listener, in place of AlterConfigs"
        }
        (Purpose::AnyTopic, _) => "a producer without a transactional id; any one topic will do",
    }
    .to_owned()
}

fn markdown() -> String {
    let mut text = HEAD.to_owned();
    for line in TABLE {
        if line.rights.is_empty() {
            text += &format!("| {} | none | | | |\n", line.api);
        }
        for right in line.rights {
            let instead = right
                .or_on_cluster
                .map(|operation| format!("{operation:?} "));
            text += &format!(
                "| {} | {:?} | {} | {}| {} |\n",
                line.api,
                right.operation,
                type_name(right.resource_type),
                instead.unwrap_or_default(),
                purpose(line.api, right)
            );
        }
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
