//! DescribeAcls, CreateAcls and DeleteAcls (KIP-140). A node without an authorizer answers SECURITY_DISABLED and forwards
//! nothing, whatever its controller would store: tools such as MirrorMaker take that for "nothing to do".

use std::collections::BTreeMap;

use highwater_host::random;
use highwater_network::{Draft, RequestContext};
use highwater_replication::cluster::acls::{
    Acl, AclFilter, Operation, PatternType, Permission, ResourceType, create_acls, delete_acls,
    host_warnings,
};
use highwater_wire::{CloseReason, Reply};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::create_acls_response::AclCreationResult;
use kafka_protocol::messages::delete_acls_response::{
    DeleteAclsFilterResult, DeleteAclsMatchingAcl,
};
use kafka_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;

use crate::api::coordinator_answer::text;
use crate::api::metadata_change::submit;
use crate::api::refusal::{Refusable, Refusal, outcome, reply};
use crate::node::ClusterPart;

/// As a resource type, pattern type, operation or permission, it makes a request malformed.
const UNKNOWN: i8 = 0;
const NO_AUTHORIZER: &str = "No Authorizer is configured.";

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

/// Closes the connection for a malformed request, and refuses any other with `text` on a node without an authorizer.
fn answer_here<R: Refusable>(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &R,
    is_malformed: bool,
    text: &str,
) -> Option<Reply> {
    if is_malformed {
        return Some(Reply::Close(CloseReason::MalformedRequest));
    }
    let disabled = || Err(Refusal::new(ResponseError::SecurityDisabled, text));
    (!part.authorizer.is_enabled()).then(|| reply(ctx, request, disabled()))
}

pub(super) fn describe(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &DescribeAclsRequest,
) -> Result<DescribeAclsResponse, Refusal> {
    let filter = filter!(request);
    let image = part.controller.image();
    let mut by_pattern: BTreeMap<_, Vec<AclDescription>> = BTreeMap::new();
    let draft = Draft::whole(ctx);
    for (_, acl) in image.acls().select(&filter) {
        draft.add(acl.principal.len() + acl.host.len() + acl.resource_name.len())?;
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
    Ok(DescribeAclsResponse::default().with_resources(resources.collect()))
}

impl Refusable for DescribeAclsRequest {
    fn refused(&self, refusal: &Refusal, _version: i16) -> DescribeAclsResponse {
        DescribeAclsResponse::default()
            .with_error_code(refusal.code())
            .with_error_message(refusal.message.clone())
    }

    fn answer_here(&self, part: &ClusterPart, ctx: &RequestContext) -> Option<Reply> {
        let text = "No Authorizer is configured on the broker";
        answer_here(part, ctx, self, is_malformed(&filter!(self)), text)
    }
}

pub(super) async fn create(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &CreateAclsRequest,
) -> Result<CreateAclsResponse, Refusal> {
    let wanted: Vec<Acl> = request.creations.iter().map(acl).collect();
    let submitted = submit(part, ctx, move |image| {
        create_acls(image.acls(), &wanted, random::uuid)
    });
    let results = submitted.await?;
    let created = request
        .creations
        .iter()
        .zip(&results)
        .filter(|(_, result)| result.is_ok());
    for warning in host_warnings(created.map(|(acl, _)| acl.host.as_str())) {
        tracing::warn!("{warning}");
    }
    let results = results.into_iter().map(|result| match result {
        Ok(()) => AclCreationResult::default(),
        Err(error) => not_created(outcome(ctx, Some(error))),
    });
    Ok(CreateAclsResponse::default().with_results(results.collect()))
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

fn not_created((code, message): (i16, Option<StrBytes>)) -> AclCreationResult {
    AclCreationResult::default()
        .with_error_code(code)
        .with_error_message(message)
}

impl Refusable for CreateAclsRequest {
    fn refused(&self, refusal: &Refusal, _version: i16) -> CreateAclsResponse {
        CreateAclsResponse::default()
            .with_results(vec![not_created(refusal.fields()); self.entries()])
    }

    fn entries(&self) -> usize {
        self.creations.len()
    }

    fn answer_here(&self, part: &ClusterPart, ctx: &RequestContext) -> Option<Reply> {
        let is_malformed = self.creations.iter().any(|acl| {
            let (resource, pattern) = (acl.resource_type, acl.resource_pattern_type);
            [resource, pattern, acl.operation, acl.permission_type].contains(&UNKNOWN)
        });
        answer_here(part, ctx, self, is_malformed, NO_AUTHORIZER)
    }
}

pub(super) async fn delete(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &DeleteAclsRequest,
) -> Result<DeleteAclsResponse, Refusal> {
    let filters = Vec::from_iter(request.filters.iter().map(|wire| filter!(wire)));
    let submitted = submit(part, ctx, move |image| delete_acls(image.acls(), &filters));
    let results = submitted.await?.into_iter().map(|result| match result {
        Ok(acls) => deleted((0, None)).with_matching_acls(acls.into_iter().map(matching).collect()),
        Err(error) => deleted(outcome(ctx, Some(error))),
    });
    Ok(DeleteAclsResponse::default().with_filter_results(results.collect()))
}

fn matching(acl: Acl) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl::default()
        .with_error_message(None)
        .with_resource_type(acl.resource_type.code())
        .with_resource_name(acl.resource_name.into())
        .with_pattern_type(acl.pattern_type.code())
        .with_principal(acl.principal.into())
        .with_host(acl.host.into())
        .with_operation(acl.operation.code())
        .with_permission_type(acl.permission.code())
}

fn deleted((code, message): (i16, Option<StrBytes>)) -> DeleteAclsFilterResult {
    DeleteAclsFilterResult::default()
        .with_error_code(code)
        .with_error_message(message)
}

impl Refusable for DeleteAclsRequest {
    fn refused(&self, refusal: &Refusal, _version: i16) -> DeleteAclsResponse {
        DeleteAclsResponse::default()
            .with_filter_results(vec![deleted(refusal.fields()); self.entries()])
    }

    fn entries(&self) -> usize {
        self.filters.len()
    }

    fn answer_here(&self, part: &ClusterPart, ctx: &RequestContext) -> Option<Reply> {
        let is_malformed = self.filters.iter().any(|wire| is_malformed(&filter!(wire)));
        answer_here(part, ctx, self, is_malformed, NO_AUTHORIZER)
    }
}
