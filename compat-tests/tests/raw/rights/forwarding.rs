//! A request that a broker of Highwater forwards is judged as its client's.

use std::time::Duration;

use compat_tests::broker::{BrokerKind, BrokerOptions};
use compat_tests::each_broker::selected_brokers;
use compat_tests::process::eventually;
use compat_tests::raw::create_topic_request;
use kafka_protocol::messages::incremental_alter_configs_request::AlterConfigsResource;
use kafka_protocol::messages::{DescribeQuorumRequest, IncrementalAlterConfigsRequest};

use super::acl::{self, allow};
use super::secured::{Secured, log_in};
use crate::support::{connect, s};

#[test]
fn the_controller_judges_the_client_and_logs_its_denial_once() {
    if !selected_brokers().contains(&BrokerKind::Highwater) {
        return;
    }
    let users = ["alice", "bob"];
    let controller = Secured::start(BrokerKind::Highwater, &users, BrokerOptions::new());
    let (_broker, address) = controller.add_broker(&users, BrokerOptions::new());
    let acls = vec![allow("alice", "All", "Topic", "orders").with_host(s("127.0.0.1"))];
    acl::set(&mut connect(&controller.broker), acls);
    let create = create_topic_request("orders", 1, 1);
    let resource = AlterConfigsResource::default()
        .with_resource_type(2)
        .with_resource_name(s("orders"));
    let alter = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    for (user, expected) in [
        ("bob", [29, 29, 31]),
        ("bob", [29, 29, 31]),
        ("alice", [0, 0, 31]),
    ] {
        let mut connection = log_in(address, user);
        let errors = [
            connection.call(7, &create).unwrap().topics[0].error_code,
            connection.call(1, &alter).unwrap().responses[0].error_code,
            connection
                .call(2, &DescribeQuorumRequest::default())
                .unwrap()
                .error_code,
        ];
        assert_eq!(errors, expected, "{user}");
    }
    let log = eventually(Duration::from_secs(60), "the last denial is logged", || {
        Some(controller.broker.log())
            .filter(|log| log.contains("User:alice is Denied operation = DESCRIBE"))
    });
    let line = "kafka.authorizer.logger: Principal = User:bob is Denied operation = CREATE from host = 127.0.0.1 on resource = \
                Topic:LITERAL:orders for request = CreateTopics with resourceRefCount = 1 based on rule DefaultDeny";
    assert_eq!(log.matches(line).count(), 1, "{log}");
}
