//! DescribeAcls, CreateAcls and DeleteAcls, answered as by an Apache Kafka without an authorizer. Tools such as
//! MirrorMaker take SECURITY_DISABLED for "nothing to do", and a missing API for a failure.

use highwater_network::RequestContext;
use highwater_wire::{CloseReason, Reply};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_acls_response::AclCreationResult;
use kafka_protocol::messages::delete_acls_response::DeleteAclsFilterResult;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;

use super::table::{ApiEntry, api_table};
use crate::node::ClusterPart;

// Nothing is forwarded: this broker enforces no ACL, whatever its controller would store.
pub(super) const APIS: &[ApiEntry] = api_table! {
    on Both {
        sync DescribeAcls(DescribeAclsRequest) => describe, refused_by describe_refused;
        sync CreateAcls(CreateAclsRequest) => create, refused_by create_refused;
        sync DeleteAcls(DeleteAclsRequest) => delete, refused_by delete_refused;
    }
};

const NO_AUTHORIZER: &str = "No Authorizer is configured.";

/// As a resource type, pattern type, operation or permission, it makes a request malformed.
const UNKNOWN: i8 = 0;

fn security_disabled(ctx: &RequestContext) -> i16 {
    ctx.count_error(ResponseError::SecurityDisabled);
    ResponseError::SecurityDisabled.code()
}

fn describe(_: &ClusterPart, ctx: &RequestContext, filter: DescribeAclsRequest) -> Reply {
    let codes = [
        filter.resource_type_filter,
        filter.pattern_type_filter,
        filter.operation,
        filter.permission_type,
    ];
    if codes.contains(&UNKNOWN) {
        return Reply::Close(CloseReason::MalformedRequest);
    }
    let text = StrBytes::from_static_str("No Authorizer is configured on the broker");
    let response = DescribeAclsResponse::default()
        .with_error_code(security_disabled(ctx))
        .with_error_message(Some(text));
    ctx.encode(&response).into()
}

fn create(_: &ClusterPart, ctx: &RequestContext, request: CreateAclsRequest) -> Reply {
    let mut response = CreateAclsResponse::default();
    for acl in &request.creations {
        let codes = [
            acl.resource_type,
            acl.resource_pattern_type,
            acl.operation,
            acl.permission_type,
        ];
        if codes.contains(&UNKNOWN) {
            return Reply::Close(CloseReason::MalformedRequest);
        }
        let result = AclCreationResult::default()
            .with_error_code(security_disabled(ctx))
            .with_error_message(Some(StrBytes::from_static_str(NO_AUTHORIZER)));
        response.results.push(result);
    }
    ctx.encode(&response).into()
}

fn delete(_: &ClusterPart, ctx: &RequestContext, request: DeleteAclsRequest) -> Reply {
    let mut response = DeleteAclsResponse::default();
    for filter in &request.filters {
        let codes = [
            filter.resource_type_filter,
            filter.pattern_type_filter,
            filter.operation,
            filter.permission_type,
        ];
        if codes.contains(&UNKNOWN) {
            return Reply::Close(CloseReason::MalformedRequest);
        }
        let result = DeleteAclsFilterResult::default()
            .with_error_code(security_disabled(ctx))
            .with_error_message(Some(StrBytes::from_static_str(NO_AUTHORIZER)));
        response.filter_results.push(result);
    }
    ctx.encode(&response).into()
}

fn describe_refused(_: &DescribeAclsRequest, error: ResponseError, _: i16) -> DescribeAclsResponse {
    DescribeAclsResponse::default().with_error_code(error.code())
}

fn create_refused(request: &CreateAclsRequest, error: ResponseError, _: i16) -> CreateAclsResponse {
    let result = AclCreationResult::default().with_error_code(error.code());
    CreateAclsResponse::default().with_results(vec![result; request.creations.len()])
}

fn delete_refused(request: &DeleteAclsRequest, error: ResponseError, _: i16) -> DeleteAclsResponse {
    let result = DeleteAclsFilterResult::default().with_error_code(error.code());
    DeleteAclsResponse::default().with_filter_results(vec![result; request.filters.len()])
}
