//! DescribeAcls, CreateAcls and DeleteAcls for one pattern at a time.

use std::collections::BTreeSet;

use highwater_cluster::acls::{Operation, PatternType, Permission, ResourceType};
use highwater_cluster_client::admin::{Cluster, KafkaError};
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};

use super::plan::{Bindings, Entry, Pattern};

/// The ACLs that `filter` selects, or all ACLs if there is no filter.
pub(super) async fn describe(
    cluster: &Cluster,
    filter: Option<&Pattern>,
) -> Result<Bindings, KafkaError> {
    let resource_type = filter.map_or(ResourceType::Any, |filter| filter.resource_type);
    let pattern_type = filter.map_or(PatternType::Any, |filter| filter.pattern_type);
    let request = DescribeAclsRequest::default()
        .with_resource_type_filter(resource_type.code())
        .with_resource_name_filter(filter.map(|filter| filter.name.clone().into()))
        .with_pattern_type_filter(pattern_type.code())
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(Operation::Any.code())
        .with_permission_type(Permission::Any.code());
    let response = cluster.call_controller("describeAcls", &request).await?;
    KafkaError::check(response.error_code, response.error_message.as_deref())?;
    let resources = response.resources.iter().map(|resource| {
        let pattern = Pattern {
            resource_type: ResourceType::from_code(resource.resource_type),
            name: resource.resource_name.to_string(),
            pattern_type: PatternType::from_code(resource.pattern_type),
        };
        let entries = resource.acls.iter().map(|acl| Entry {
            principal: acl.principal.to_string(),
            host: acl.host.to_string(),
            operation: Operation::from_code(acl.operation),
            permission: Permission::from_code(acl.permission_type),
        });
        (pattern, entries.collect())
    });
    Ok(resources.collect())
}

pub(super) async fn create(
    cluster: &Cluster,
    pattern: &Pattern,
    entries: &BTreeSet<Entry>,
) -> Result<(), KafkaError> {
    let creations = entries.iter().map(|entry| {
        AclCreation::default()
            .with_resource_type(pattern.resource_type.code())
            .with_resource_name(pattern.name.clone().into())
            .with_resource_pattern_type(pattern.pattern_type.code())
            .with_principal(entry.principal.clone().into())
            .with_host(entry.host.clone().into())
            .with_operation(entry.operation.code())
            .with_permission_type(entry.permission.code())
    });
    let request = CreateAclsRequest::default().with_creations(creations.collect());
    let response = cluster.call_controller("createAcls", &request).await?;
    let mut results = response.results.iter();
    results.try_for_each(|result| {
        KafkaError::check(result.error_code, result.error_message.as_deref())
    })
}

/// Deletes `entries` from the patterns that `filter` selects. If `entries` is empty, deletes all ACLs of those
/// patterns.
pub(super) async fn delete(
    cluster: &Cluster,
    filter: &Pattern,
    entries: &BTreeSet<Entry>,
) -> Result<(), KafkaError> {
    let selecting = |entry: Option<&Entry>| {
        DeleteAclsFilter::default()
            .with_resource_type_filter(filter.resource_type.code())
            .with_resource_name_filter(Some(filter.name.clone().into()))
            .with_pattern_type_filter(filter.pattern_type.code())
            .with_principal_filter(entry.map(|entry| entry.principal.clone().into()))
            .with_host_filter(entry.map(|entry| entry.host.clone().into()))
            .with_operation(entry.map_or(Operation::Any, |entry| entry.operation).code())
            .with_permission_type(
                entry
                    .map_or(Permission::Any, |entry| entry.permission)
                    .code(),
            )
    };
    let filters = if entries.is_empty() {
        vec![selecting(None)]
    } else {
        entries.iter().map(Some).map(selecting).collect()
    };
    let request = DeleteAclsRequest::default().with_filters(filters);
    let response = cluster.call_controller("deleteAcls", &request).await?;
    for result in &response.filter_results {
        KafkaError::check(result.error_code, result.error_message.as_deref())?;
        for acl in &result.matching_acls {
            KafkaError::check(acl.error_code, acl.error_message.as_deref())?;
        }
    }
    Ok(())
}
