//! `docs/rights.md`, made from the table.

use highwater_cluster::acls::Operation;

use crate::authorizer::resource::type_name;
use crate::authorizer::table::TABLE;
use crate::authorizer::{Purpose, ResourceType, Right};

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/rights.md");
const REWRITE: &str = "HIGHWATER_REWRITE_DOCS";

const HEAD: &str = "\
# ACL permissions for each API

With an authorizer, a client needs the same ACLs as in Apache Kafka. This command grants those of a producer and a consumer:

```sh
highwater acls --bootstrap-server 127.0.0.1:9092 --command-config highwater-data/client.properties --add --allow-principal User:alice --producer --consumer --topic orders --group billing
```

```text
Adding ACLs for resource `ResourcePattern(resourceType=TOPIC, name=orders, patternType=LITERAL)`:
    (principal=User:alice, host=*, operation=READ, permissionType=ALLOW)
    (principal=User:alice, host=*, operation=WRITE, permissionType=ALLOW)
    (principal=User:alice, host=*, operation=CREATE, permissionType=ALLOW)
    (principal=User:alice, host=*, operation=DESCRIBE, permissionType=ALLOW)
Adding ACLs for resource `ResourcePattern(resourceType=GROUP, name=billing, patternType=LITERAL)`:
    (principal=User:alice, host=*, operation=READ, permissionType=ALLOW)
```

The client needs the permission on every resource that its request names.
An ACL that allows Read, Write, Delete or Alter also allows Describe, and one that allows AlterConfigs also allows DescribeConfigs.

A denied request gets the authorization error for the resource type, such as TOPIC_AUTHORIZATION_FAILED, whether or not the resource
exists. If a request asks for all topics, or selects topics by a regular expression, the response omits the topics for which the client
has no permission. The configurations of brokers, loggers and client metrics are covered by ACLs on the Cluster resource.
QuorumMessage is the internal API that Highwater's controllers use among themselves.

<!-- Generated from server/controller/src/authorizer/table.rs: HIGHWATER_REWRITE_DOCS=1 cargo test -p highwater-controller -->

| API | required permissions |
|---|---|
";

/// When a right is needed, unless that is always.
fn condition(api: &str, right: &Right) -> Option<String> {
    let text = match (right.purpose, right.resource_type) {
        (Purpose::FromVersion(first), _) => {
            return Some(format!(
                "from version {first}, instead of the other permissions"
            ));
        }
        (Purpose::OnController, _) => "on a controller listener",
        (Purpose::Entry, ResourceType::User) => "for a token owner other than the client",
        (Purpose::Entry, ResourceType::Cluster) if right.operation == Operation::ClusterAction => {
            "for the coordinator of a share partition"
        }
        (Purpose::Request | Purpose::Entry, _) => return None,
        (Purpose::See, _) => "for the response to include it",
        (Purpose::AutoCreate, _) => "to create a missing topic",
        (Purpose::AsReplica, _) if api == "Fetch" => {
            "for a fetch with a replica id, instead of Read"
        }
        (Purpose::AsReplica, _) => {
            "for log levels on a controller listener, instead of AlterConfigs"
        }
        (Purpose::AnyTopic, _) => {
            "without a transactional id; permission for any one topic is enough"
        }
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
