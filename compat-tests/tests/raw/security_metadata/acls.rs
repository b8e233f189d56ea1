//! CreateAcls, DescribeAcls and DeleteAcls with an authorizer.

use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};

use super::{Script, sort};
use crate::support::s;

const ANY: i8 = 1;
const TOPIC: i8 = 2;
const GROUP: i8 = 3;
const CLUSTER: i8 = 4;
const MATCH: i8 = 2;
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;
const ALL: i8 = 2;
const READ: i8 = 3;
const DENY: i8 = 2;
const ALLOW: i8 = 3;
const UNDEFINED: i8 = 99;

/// Somebody may read the topic.
pub(super) fn acl(name: &str) -> AclCreation {
    AclCreation::default()
        .with_resource_type(TOPIC)
        .with_resource_name(s(name))
        .with_resource_pattern_type(LITERAL)
        .with_principal(s("User:somebody"))
        .with_host(s("*"))
        .with_operation(READ)
        .with_permission_type(ALLOW)
}

pub(super) fn filter(name: Option<&str>, pattern_type: i8) -> DescribeAclsRequest {
    DescribeAclsRequest::default()
        .with_resource_type_filter(ANY)
        .with_resource_name_filter(name.map(s))
        .with_pattern_type_filter(pattern_type)
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY)
}

fn create(script: &mut Script, question: &str, version: i16, acls: Vec<AclCreation>) {
    let reply = script
        .admin
        .call(version, &CreateAclsRequest::default().with_creations(acls));
    script.note(&format!("create ACLs: {question}"), &reply.unwrap());
    script.settle();
}

fn describe(script: &mut Script, question: &str, version: i16, filter: &DescribeAclsRequest) {
    let mut reply = script.admin.call(version, filter).unwrap();
    reply
        .resources
        .iter_mut()
        .for_each(|resource| sort(&mut resource.acls));
    sort(&mut reply.resources);
    script.note(&format!("describe ACLs: {question}"), &reply);
}

fn delete(script: &mut Script, question: &str, version: i16, filters: &[DescribeAclsRequest]) {
    let filters = filters.iter().cloned().map(|filter| {
        DeleteAclsFilter::default()
            .with_resource_type_filter(filter.resource_type_filter)
            .with_resource_name_filter(filter.resource_name_filter)
            .with_pattern_type_filter(filter.pattern_type_filter)
            .with_principal_filter(filter.principal_filter)
            .with_host_filter(filter.host_filter)
            .with_operation(filter.operation)
            .with_permission_type(filter.permission_type)
    });
    let request = DeleteAclsRequest::default().with_filters(filters.collect());
    let mut reply = script.admin.call(version, &request).unwrap();
    reply
        .filter_results
        .iter_mut()
        .for_each(|result| sort(&mut result.matching_acls));
    script.note(&format!("delete ACLs: {question}"), &reply);
    script.settle();
}

pub(super) fn run(script: &mut Script) {
    let valid = vec![
        acl("orders"),
        acl("orders"),
        acl("orders").with_resource_pattern_type(PREFIXED),
        acl("ord")
            .with_resource_pattern_type(PREFIXED)
            .with_operation(ALL),
        acl("orders-eu").with_permission_type(DENY),
        acl("*").with_principal(s("User:*")),
        acl("*").with_resource_pattern_type(PREFIXED),
        acl("orders")
            .with_resource_type(GROUP)
            .with_host(s("10.0.0.0/8")),
        acl("kafka-cluster")
            .with_resource_type(CLUSTER)
            .with_host(s("2001:db8::/32")),
    ];
    create(script, "valid", 1, valid);
    create(
        script,
        "one exists",
        2,
        vec![acl("orders"), acl("other").with_host(s("a-name"))],
    );
    create(script, "none", 3, Vec::new());
    let invalid = vec![
        acl(""),
        acl("cluster").with_resource_type(CLUSTER),
        acl("t").with_resource_type(UNDEFINED),
        acl("t").with_resource_pattern_type(UNDEFINED),
        acl("t").with_operation(UNDEFINED),
        acl("t").with_permission_type(UNDEFINED),
        acl("t").with_principal(s("somebody")),
        acl("valid among them"),
    ];
    create(script, "invalid", 3, invalid);
    let hosts =
        "10.0.0.0/33 10.0.0.0/ 300.0.0.0/8 10.0.0/8 10.0.0.0/-1 ::1/129 ::1/x ::ffff:10.0.0.0/104 "
            .split(' ');
    create(
        script,
        "invalid hosts",
        3,
        hosts.map(|host| acl("t").with_host(s(host))).collect(),
    );

    let all = || filter(None, ANY);
    for version in 1..=3 {
        describe(
            script,
            &format!("any pattern, v{version}"),
            version,
            &filter(Some("orders"), ANY),
        );
    }
    for (question, filter) in [
        ("all", all()),
        (
            "literal",
            filter(Some("orders"), LITERAL).with_resource_type_filter(TOPIC),
        ),
        (
            "prefixed",
            filter(Some("orders"), PREFIXED).with_resource_type_filter(TOPIC),
        ),
        ("all prefixed", filter(None, PREFIXED)),
        (
            "match",
            filter(Some("orders-eu"), MATCH).with_resource_type_filter(TOPIC),
        ),
        ("match a star", filter(Some("*"), MATCH)),
        ("principal", all().with_principal_filter(Some(s("User:*")))),
        ("host", all().with_host_filter(Some(s("10.0.0.0/8")))),
        (
            "a host in the subnet",
            all().with_host_filter(Some(s("10.0.0.1"))),
        ),
        ("operation all", all().with_operation(ALL)),
        ("deny", all().with_permission_type(DENY)),
        ("an undefined operation", all().with_operation(UNDEFINED)),
    ] {
        describe(script, question, 3, &filter);
    }

    delete(script, "nothing", 1, &[filter(Some("nothing"), LITERAL)]);
    let overlapping = [
        filter(Some("orders"), MATCH),
        filter(Some("orders"), PREFIXED),
    ];
    delete(script, "overlapping", 2, &overlapping);
    describe(script, "the rest", 3, &all());
    delete(
        script,
        "undefined codes, and all",
        3,
        &[
            filter(None, UNDEFINED),
            all().with_operation(UNDEFINED),
            all(),
        ],
    );
    describe(script, "none are left", 3, &all());
}
