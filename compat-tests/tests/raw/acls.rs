//! ACL requests to a broker without an authorizer.

use compat_tests::each_broker::for_each_broker;
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::{
    ApiKey, CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest, RequestKind,
};

use crate::support::{connect, s};

pub(crate) const READ: i8 = 3;
const UNKNOWN: i8 = 0;
const TOPIC: i8 = 2;
const ALLOW: i8 = 3;

/// A request about an operation on topics, with two entries where it has a list.
pub(crate) fn request(key: ApiKey, operation: i8) -> RequestKind {
    match key {
        ApiKey::CreateAcls => {
            let acl = AclCreation::default()
                .with_resource_type(TOPIC)
                .with_resource_name(s("orders"))
                .with_principal(s("User:a"))
                .with_host(s("*"))
                .with_operation(operation)
                .with_permission_type(ALLOW);
            RequestKind::CreateAcls(CreateAclsRequest::default().with_creations(vec![acl; 2]))
        }
        ApiKey::DeleteAcls => {
            let filter = DeleteAclsFilter::default()
                .with_resource_type_filter(TOPIC)
                .with_operation(operation)
                .with_permission_type(ALLOW);
            RequestKind::DeleteAcls(DeleteAclsRequest::default().with_filters(vec![filter; 2]))
        }
        _ => RequestKind::DescribeAcls(
            DescribeAclsRequest::default()
                .with_resource_type_filter(TOPIC)
                .with_operation(operation)
                .with_permission_type(ALLOW),
        ),
    }
}

#[test]
fn security_is_disabled_and_an_unknown_operation_is_malformed() {
    for_each_broker(|broker| {
        for (key, ending, entries) in [
            (ApiKey::DescribeAcls, " on the broker", 1),
            (ApiKey::CreateAcls, ".", 2),
            (ApiKey::DeleteAcls, ".", 2),
        ] {
            let mut connection = connect(broker);
            let expected = format!(
                "error_code: 54, error_message: Some(\"No Authorizer is configured{ending}\")"
            );
            for version in 1..=3 {
                connection
                    .send_kind(key, version, &request(key, READ))
                    .unwrap();
                let frame = connection.read_frame().unwrap().unwrap();
                let reply = format!("{:?}", frame.decode_kind(key, version).unwrap());
                assert_eq!(reply.matches(&expected).count(), entries, "{reply}");
            }
            connection
                .send_kind(key, 3, &request(key, UNKNOWN))
                .unwrap();
            assert!(connection.read_frame().unwrap().is_none(), "{key:?}");
        }
    });
}
