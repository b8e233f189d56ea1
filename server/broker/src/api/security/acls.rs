//! DescribeAcls, CreateAcls and DeleteAcls (KIP-140). A node without an authorizer answers SECURITY_DISABLED and forwards
//! nothing, whatever its controller would store: tools such as MirrorMaker take that for "nothing to do".

use std::collections::BTreeMap;

use highwater_host::random;
use highwater_network::RequestContext;
use highwater_replication::cluster::acls::{
    Acl, AclFilter, Operation, PatternType, Permission, ResourceType, create_acls, delete_acls,
};
use highwater_wire::{CloseReason, Reply};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::create_acls_response::AclCreationResult;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::delete_acls_response::{
    DeleteAclsFilterResult, DeleteAclsMatchingAcl,
};
use kafka_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use kafka_protocol::messages::*;

use super::text;
use crate::api::forwarding::Forwarded;
use crate::api::metadata_change::{Refusal, entry_results, submit};
use crate::node::ClusterPart;

/// As a resource type, pattern type, operation or permission, it makes a request malformed.
const UNKNOWN: i8 = 0;

/// The filter of a DescribeAcls request, or one of DeleteAcls: they have the same fields.
macro_rules! filter {
    ($wire:expr) => {
        AclFilter {
            resource_type: ResourceType::from_code($wire.resource_type_filter),
            resource_name: $wire.resource_name_filter.as_deref().map(str::to_owned),
            pattern_type: PatternType::from_code($wire.pattern_type_filter),
            principal: $wire.principal_filter.as_deref().map(str::to_owned),
            host: $wire.host_filter.as_deref().map(str::to_owned),
            operation: Operation::from_code($wire.operation),
            permission: Permission::from_code($wire.permission_type),
        }
    };
}

fn is_malformed(filter: &AclFilter) -> bool {
    let codes = [
        filter.resource_type.code(),
        filter.pattern_type.code(),
        filter.operation.code(),
        filter.permission.code(),
    ];
    codes.contains(&UNKNOWN)
}

/// What each of `entries` changes is answered with on a node without an authorizer.
fn disabled<T>(ctx: &RequestContext, entries: usize) -> impl Iterator<Item = Result<T, Refusal>> {
    (0..entries).map(|_| {
        ctx.count_error(ResponseError::SecurityDisabled);
        Err((
            ResponseError::SecurityDisabled,
            Some(text("No Authorizer is configured.")),
        ))
    })
}

/// Handles a DescribeAcls request.
pub(super) fn describe(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: DescribeAclsRequest,
) -> Reply {
    let filter = filter!(request);
    if is_malformed(&filter) {
        return Reply::Close(CloseReason::MalformedRequest);
    }
    if !part.authorizer.is_enabled() {
        ctx.count_error(ResponseError::SecurityDisabled);
        let response = DescribeAclsResponse::default()
            .with_error_code(ResponseError::SecurityDisabled.code())
            .with_error_message(Some(text("No Authorizer is configured on the broker")));
        return ctx.encode(&response).into();
    }
    let image = part.controller.image();
    let mut by_pattern: BTreeMap<_, Vec<AclDescription>> = BTreeMap::new();
    for (_, acl) in image.acls().select(&filter) {
        let description = AclDescription::default()
            .with_principal(text(&acl.principal))
            .with_host(text(&acl.host))
            .with_operation(acl.operation.code())
            .with_permission_type(acl.permission.code());
        let pattern = (acl.resource_type, &acl.resource_name, acl.pattern_type);
        by_pattern.entry(pattern).or_default().push(description);
    }
    let resources = by_pattern
        .into_iter()
        .map(|((resource_type, name, pattern_type), acls)| {
            DescribeAclsResource::default()
                .with_resource_type(resource_type.code())
                .with_resource_name(text(name))
                .with_pattern_type(pattern_type.code())
                .with_acls(acls)
        });
    ctx.encode(&DescribeAclsResponse::default().with_resources(resources.collect()))
        .into()
}

pub(super) fn describe_refused(
    _: &DescribeAclsRequest,
    error: ResponseError,
    _version: i16,
) -> DescribeAclsResponse {
    DescribeAclsResponse::default()
        .with_error_code(error.code())
        .with_error_message(None)
}

/// Handles a CreateAcls request.
pub(super) async fn create(
    part: &ClusterPart,
    ctx: RequestContext,
    request: CreateAclsRequest,
) -> Reply {
    if let Some(reply) = request.answer_here(part, &ctx) {
        return reply;
    }
    let wanted: Vec<Acl> = request.creations.iter().map(acl).collect();
    let submitted = submit(&part.controller, move |image| {
        create_acls(image.acls(), &wanted, random::uuid)
    });
    let results = entry_results(&ctx, submitted.await, request.creations.len());
    ctx.encode(&created(results)).into()
}

fn acl(creation: &AclCreation) -> Acl {
    Acl {
        resource_type: ResourceType::from_code(creation.resource_type),
        resource_name: creation.resource_name.to_string(),
        pattern_type: PatternType::from_code(creation.resource_pattern_type),
        principal: creation.principal.to_string(),
        host: creation.host.to_string(),
        operation: Operation::from_code(creation.operation),
        permission: Permission::from_code(creation.permission_type),
    }
}

fn created(results: impl IntoIterator<Item = Result<(), Refusal>>) -> CreateAclsResponse {
    let results = results.into_iter().map(|result| match result {
        Ok(()) => AclCreationResult::default(),
        Err((error, message)) => AclCreationResult::default()
            .with_error_code(error.code())
            .with_error_message(message),
    });
    CreateAclsResponse::default().with_results(results.collect())
}

impl Forwarded for CreateAclsRequest {
    const AWAITS_REPLAY: bool = true;

    fn refused(&self, error: ResponseError, _version: i16) -> CreateAclsResponse {
        created(self.creations.iter().map(|_| Err((error, None))))
    }

    fn answer_here(&self, part: &ClusterPart, ctx: &RequestContext) -> Option<Reply> {
        let codes = |acl: &AclCreation| {
            [
                acl.resource_type,
                acl.resource_pattern_type,
                acl.operation,
                acl.permission_type,
            ]
        };
        if self
            .creations
            .iter()
            .flat_map(codes)
            .any(|code| code == UNKNOWN)
        {
            return Some(Reply::Close(CloseReason::MalformedRequest));
        }
        let refuse = || {
            ctx.encode(&created(disabled(ctx, self.creations.len())))
                .into()
        };
        (!part.authorizer.is_enabled()).then(refuse)
    }
}

/// Handles a DeleteAcls request.
pub(super) async fn delete(
    part: &ClusterPart,
    ctx: RequestContext,
    request: DeleteAclsRequest,
) -> Reply {
    if let Some(reply) = request.answer_here(part, &ctx) {
        return reply;
    }
    let filters: Vec<AclFilter> = request.filters.iter().map(delete_filter).collect();
    let submitted = submit(&part.controller, move |image| {
        delete_acls(image.acls(), &filters)
    });
    let results = entry_results(&ctx, submitted.await, request.filters.len());
    ctx.encode(&deleted(results)).into()
}

fn delete_filter(wire: &DeleteAclsFilter) -> AclFilter {
    filter!(wire)
}

fn deleted(results: impl IntoIterator<Item = Result<Vec<Acl>, Refusal>>) -> DeleteAclsResponse {
    let matching = |acl: Acl| {
        DeleteAclsMatchingAcl::default()
            .with_error_message(None)
            .with_resource_type(acl.resource_type.code())
            .with_resource_name(acl.resource_name.into())
            .with_pattern_type(acl.pattern_type.code())
            .with_principal(acl.principal.into())
            .with_host(acl.host.into())
            .with_operation(acl.operation.code())
            .with_permission_type(acl.permission.code())
    };
    let results = results.into_iter().map(|result| match result {
        Ok(acls) => DeleteAclsFilterResult::default()
            .with_error_message(None)
            .with_matching_acls(acls.into_iter().map(matching).collect()),
        Err((error, message)) => DeleteAclsFilterResult::default()
            .with_error_code(error.code())
            .with_error_message(message),
    });
    DeleteAclsResponse::default().with_filter_results(results.collect())
}

impl Forwarded for DeleteAclsRequest {
    const AWAITS_REPLAY: bool = true;

    fn refused(&self, error: ResponseError, _version: i16) -> DeleteAclsResponse {
        deleted(self.filters.iter().map(|_| Err((error, None))))
    }

    fn answer_here(&self, part: &ClusterPart, ctx: &RequestContext) -> Option<Reply> {
        if self
            .filters
            .iter()
            .any(|wire| is_malformed(&delete_filter(wire)))
        {
            return Some(Reply::Close(CloseReason::MalformedRequest));
        }
        let refuse = || {
            ctx.encode(&deleted(disabled(ctx, self.filters.len())))
                .into()
        };
        (!part.authorizer.is_enabled()).then(refuse)
    }
}
