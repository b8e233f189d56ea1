use std::hint::black_box;
use std::sync::Arc;
use std::time::Instant;

use highwater_cluster::ClusterImage;
use highwater_cluster::acls::{Acl, CLUSTER_NAME, PatternType, Permission};
use highwater_config::AuthorizerConfig;
use highwater_network::{Listener, ListenerKind, Loopbacks, Proof, RequestContext, Session};
use kafka_protocol::ResponseError::*;
use kafka_protocol::messages::ApiKey;
use uuid::Uuid;

use super::table::TABLE;
use super::*;
use crate::metadata::MetadataPublisher;

const ORDERS: Resource<'static> = Resource::Topic("orders");

fn allow(user: &str, operation: Operation, resource_type: ResourceType, name: &str) -> Acl {
    Acl {
        resource_type,
        resource_name: name.into(),
        pattern_type: PatternType::Literal,
        principal: format!("User:{user}"),
        host: "*".into(),
        operation,
        permission: Permission::Allow,
    }
}

fn unloaded(config: AuthorizerConfig, acls: &[Acl]) -> Authorizer {
    let records = (1..)
        .zip(acls)
        .map(|(id, acl)| acl.to_record(Uuid::from_u128(id)).into());
    let (image, _) = ClusterImage::empty("c")
        .apply(&Vec::from_iter(records), 0, 1)
        .unwrap();
    let config = AuthorizerConfig {
        super_users: ["User:admin".into()].into(),
        ..config
    };
    Authorizer::new(
        Some(config),
        Arc::new(MetadataPublisher::new(Arc::new(image), Vec::new())),
        Loopbacks::Apart,
    )
}

fn loaded(config: AuthorizerConfig, acls: &[Acl]) -> Authorizer {
    let authorizer = unloaded(config, acls);
    authorizer.on_metadata_loaded();
    authorizer
}

fn open() -> AuthorizerConfig {
    AuthorizerConfig {
        allow_everyone_if_no_acl_found: true,
        ..AuthorizerConfig::default()
    }
}

/// A request on the listener CONTROLLER.
fn request(user: &str, api: ApiKey) -> RequestContext {
    let address = ([127, 0, 0, 1], 0).into();
    RequestContext {
        api_key: api as i16,
        api_version: 0,
        correlation_id: 0,
        client_id: None,
        listener: Arc::new(Listener {
            name: "CONTROLLER".to_owned(),
            kind: ListenerKind::Controller,
            local_address: address,
            advertised_host: "localhost".into(),
            advertised_port: 0,
        }),
        peer: address,
        connection_id: 0,
        metrics: Arc::default(),
        session: Arc::new(Session::new(format!("User:{user}"), Proof::Sasl)),
        allowance: None,
        not_controller: None,
    }
}

fn denials(authorizer: &Authorizer) -> Vec<(&'static str, u64)> {
    authorizer
        .denials()
        .unwrap()
        .filter(|(_, count)| *count > 0)
        .collect()
}

#[test]
fn the_table_has_kafkas_keys_in_order_and_no_right_that_hides_another() {
    assert!(TABLE.is_sorted_by(|a, b| a.key < b.key));
    for line in &TABLE[..TABLE.len() - 1] {
        assert_eq!(highwater_wire::Api::of(line.key).unwrap().name(), line.api);
        for right in line.rights {
            assert_eq!(line.right(right.purpose, right.resource_type), Some(right));
        }
    }
}

#[test]
fn until_the_acls_are_loaded_only_super_users_and_the_node_itself_are_served() {
    let all = allow("bob", Operation::All, ResourceType::Cluster, CLUSTER_NAME);
    let authorizer = unloaded(open(), &[all]);
    let (bob, admin) = (
        request("bob", ApiKey::Envelope),
        request("admin", ApiKey::Envelope),
    );
    assert_eq!(authorizer.admit(&bob), Err(NotController));
    assert_eq!(
        authorizer.check_any_topic(&request("bob", ApiKey::InitProducerId)),
        Err(NotController)
    );
    assert_eq!(authorizer.admit(&admin), Ok(()));
    authorizer.on_metadata_loaded();
    assert_eq!(authorizer.admit(&bob), Ok(()));

    let late = AuthorizerConfig {
        early_start_listeners: Some(["OTHER".into()].into()),
        ..AuthorizerConfig::default()
    };
    let authorizer = unloaded(late, &[]);
    assert_eq!(authorizer.admit(&admin), Err(NotController));
    let mut own = bob.clone();
    own.session = Arc::new(Session::new("User:bob", Proof::OwnNode));
    assert_eq!(authorizer.admit(&own), Ok(()));
    authorizer.on_metadata_loaded();
    assert_eq!(authorizer.admit(&admin), Ok(()));
    assert_eq!(authorizer.admit(&bob), Err(ClusterAuthorizationFailed));
}

#[test]
fn the_first_acl_on_a_resource_takes_it_from_everybody_else() {
    let bob = request("bob", ApiKey::Fetch);
    assert!(loaded(open(), &[]).is_unrestricted(&bob));
    let authorizer = loaded(
        open(),
        &[allow(
            "alice",
            Operation::Write,
            ResourceType::Topic,
            "orders",
        )],
    );
    assert_eq!(
        authorizer.check(&bob, ORDERS),
        Err(TopicAuthorizationFailed)
    );
    assert_eq!(authorizer.check(&bob, Resource::Topic("other")), Ok(()));
    assert!(!authorizer.is_unrestricted(&bob));
    assert!(authorizer.is_unrestricted(&request("admin", ApiKey::Fetch)));
}

#[test]
fn only_what_refuses_a_request_is_counted() {
    let create = allow("bob", Operation::Create, ResourceType::Topic, "orders");
    let authorizer = loaded(AuthorizerConfig::default(), &[create]);
    let bob = request("bob", ApiKey::CreateTopics);
    assert_eq!(authorizer.check(&bob, ORDERS), Ok(()));
    assert!(!authorizer.permits(&bob, Purpose::See, ORDERS));
    assert_eq!(authorizer.operations(&bob, ORDERS), 1 << 5);
    assert_eq!(authorizer.operations(&bob, Resource::Cluster), 0);
    assert_eq!(denials(&authorizer), []);
    for _ in 0..2 {
        assert!(authorizer.check(&bob, Resource::Topic("other")).is_err());
    }
    assert!(
        authorizer
            .check_any_topic(&request("bob", ApiKey::InitProducerId))
            .is_err()
    );
    assert_eq!(denials(&authorizer), [("Topic", 2), ("Cluster", 1)]);
}

#[test]
fn what_the_table_lacks_is_denied_to_everybody() {
    let authorizer = loaded(open(), &[]);
    assert!(authorizer.admit(&request("admin", ApiKey::Vote)).is_err());
    let heartbeat = request("admin", ApiKey::Heartbeat);
    assert!(authorizer.check(&heartbeat, ORDERS).is_err());
    assert!(!authorizer.allows(&heartbeat, Operation::Delete, ResourceType::Group, "g"));
    assert!(authorizer.allows(&heartbeat, Operation::Read, ResourceType::Group, "g"));
}

#[test]
fn without_an_authorizer_every_operation_is_reported() {
    let ctx = request("bob", ApiKey::Metadata);
    let all = [ORDERS, Resource::Group("g"), Resource::Cluster]
        .map(|each| Authorizer::default().operations(&ctx, each));
    assert_eq!(all, [3576, 3400, 8096]);
}

/// `cargo test --release -p highwater-controller -- --ignored --nocapture`
#[test]
#[ignore = "a measurement"]
fn time_of_a_decision_with_10_000_acls() {
    const ROUNDS: u32 = 200;
    let topic = |index: usize| format!("team-{}.orders.events-{index}", index % 100);
    let read = |user: usize, name: &str| {
        allow(
            &format!("app-{user}"),
            Operation::Read,
            ResourceType::Topic,
            name,
        )
    };
    // Four readers for each of 2,000 topics, ten for each of 100 prefixes, and 1,000 for all topics.
    let mut acls = Vec::from_iter((0..8000).map(|index| read(index / 2000, &topic(index % 2000))));
    acls.extend((0..1000).map(|index| Acl {
        pattern_type: PatternType::Prefixed,
        ..read(10 + index / 100, &format!("team-{}.", index % 100))
    }));
    acls.extend((0..1000).map(|index| read(100 + index, "*")));
    let authorizer = loaded(AuthorizerConfig::default(), &acls);
    let topics = Vec::from_iter((0..2000).map(topic));
    for (case, authorizer, user, expected) in [
        ("no authorizer", &Authorizer::default(), "app-0", true),
        ("super user", &authorizer, "admin", true),
        ("allowed by name", &authorizer, "app-0", true),
        ("allowed by prefix", &authorizer, "app-15", true),
        ("allowed by wildcard", &authorizer, "app-600", true),
        ("denied", &authorizer, "stranger", false),
    ] {
        let ctx = request(user, ApiKey::Fetch);
        let start = Instant::now();
        for name in (0..ROUNDS).flat_map(|_| &topics) {
            let checked = black_box(authorizer).check(&ctx, Resource::Topic(black_box(name)));
            assert_eq!(checked.is_ok(), expected);
        }
        eprintln!(
            "{case}: {:?} a decision",
            start.elapsed() / (ROUNDS * topics.len() as u32)
        );
    }
}
