//! ACLs by the names that the documentation has for their parts.

use std::time::Duration;

use compat_tests::process::eventually;
use compat_tests::raw::Connection;
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};

use crate::support::{code, s};

/// In the order of their codes, which begin at 2.
pub(super) const OPERATIONS: [&str; 13] = [
    "All",
    "Read",
    "Write",
    "Create",
    "Delete",
    "Alter",
    "Describe",
    "ClusterAction",
    "DescribeConfigs",
    "AlterConfigs",
    "IdempotentWrite",
    "CreateTokens",
    "DescribeTokens",
];
/// Likewise.
pub(super) const TYPES: [&str; 6] = [
    "Topic",
    "Group",
    "Cluster",
    "TransactionalId",
    "DelegationToken",
    "User",
];
pub(super) const PREFIXED: i8 = 4;
const ANY: i8 = 1;
const DENY: i8 = 2;
const ALLOW: i8 = 3;

fn code_of(name: &str, names: &[&str]) -> i8 {
    names.iter().position(|each| *each == name).expect(name) as i8 + 2
}

/// On the cluster, whatever `name` is, if that is the type.
pub(super) fn allow(user: &str, operation: &str, resource_type: &str, name: &str) -> AclCreation {
    AclCreation::default()
        .with_resource_type(code_of(resource_type, &TYPES))
        .with_resource_name(s(if resource_type == "Cluster" {
            "kafka-cluster"
        } else {
            name
        }))
        .with_principal(s(&format!("User:{user}")))
        .with_host(s("*"))
        .with_operation(code_of(operation, &OPERATIONS))
        .with_permission_type(ALLOW)
}

pub(super) fn deny(user: &str, operation: &str, resource_type: &str, name: &str) -> AclCreation {
    allow(user, operation, resource_type, name).with_permission_type(DENY)
}

/// The filter for every ACL.
pub(super) fn describe_all() -> DescribeAclsRequest {
    DescribeAclsRequest::default()
        .with_resource_type_filter(ANY)
        .with_resource_name_filter(None)
        .with_pattern_type_filter(ANY)
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY)
}

/// Makes these the only ACLs, and waits until they act on the node that `admin` is connected to.
pub(super) fn set(admin: &mut Connection, acls: Vec<AclCreation>) {
    let all = DeleteAclsFilter::default()
        .with_resource_type_filter(ANY)
        .with_resource_name_filter(None)
        .with_pattern_type_filter(ANY)
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY);
    let reply = admin
        .call(3, &DeleteAclsRequest::default().with_filters(vec![all]))
        .unwrap();
    assert_eq!(reply.filter_results[0].error_code, code::NONE, "{reply:?}");
    wait_for(admin, &describe_all(), 0);
    let mut distinct = Vec::new();
    for acl in acls {
        if !distinct.contains(&acl) {
            distinct.push(acl);
        }
    }
    let count = distinct.len();
    let reply = admin
        .call(3, &CreateAclsRequest::default().with_creations(distinct))
        .unwrap();
    assert!(
        reply
            .results
            .iter()
            .all(|result| result.error_code == code::NONE),
        "{reply:?}"
    );
    wait_for(admin, &describe_all(), count);
}

/// Waits until the broker has all metadata that are committed by now. `marker` must be a new user.
pub(super) fn catch_up(admin: &mut Connection, marker: &str) {
    let acl = allow(marker, "Read", "Topic", marker);
    let filter = describe_all().with_principal_filter(Some(acl.principal.clone()));
    admin
        .call(3, &CreateAclsRequest::default().with_creations(vec![acl]))
        .unwrap();
    wait_for(admin, &filter, 1);
}

fn wait_for(admin: &mut Connection, filter: &DescribeAclsRequest, count: usize) {
    eventually(Duration::from_secs(60), "the ACLs have arrived", || {
        let resources = admin.call(3, filter).unwrap().resources;
        (resources
            .iter()
            .map(|resource| resource.acls.len())
            .sum::<usize>()
            == count)
            .then_some(())
    });
}
