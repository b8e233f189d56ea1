//! ACLs, SCRAM users and quotas, as Kafka's requests describe them: without keys or salts.

use highwater_cluster::acls::{Operation, PatternType, Permission, ResourceType};
use highwater_controller::authorizer::Resource;
use kafka_protocol::messages::{
    ApiKey, DescribeAclsRequest, DescribeClientQuotasRequest, DescribeUserScramCredentialsRequest,
};
use serde_json::{Value, json};

use crate::caller::Caller;
use crate::calls::Named;
use crate::failure::{Result, check};
use crate::list_filter::containing;
use crate::metadata::paged;

/// The page of the rows that contain the text that is asked for. A row is a list of cells.
fn table(mut rows: Vec<Vec<String>>, asked: &Named) -> Value {
    let is_wanted = containing(&asked.name);
    rows.retain(|row| row.iter().any(|cell| is_wanted(cell)));
    rows.sort();
    paged(rows, asked.skip, Value::from)
}

/// Principal, permission, operation, type of resource, name, pattern and host of each ACL.
pub(crate) async fn acls(caller: &Caller<'_>, asked: Named) -> Result {
    if !caller.console.node.authorizer.is_enabled() {
        let mut page = table(Vec::new(), &asked);
        page["problems"] = json!(["There is no authorizer, so every client may do everything."]);
        return Ok(page);
    }
    caller.permit(ApiKey::DescribeAcls, Resource::Cluster)?;
    let request = DescribeAclsRequest::default()
        .with_resource_type_filter(ResourceType::Any.code())
        .with_resource_name_filter(None)
        .with_pattern_type_filter(PatternType::Any.code())
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(Operation::Any.code())
        .with_permission_type(Permission::Any.code());
    let response = caller.call(caller.own_broker(), request).await?;
    check(response.error_code, response.error_message.as_ref())?;
    let rows = response.resources.iter().flat_map(|resource| {
        resource.acls.iter().map(|acl| {
            let cells = [
                &acl.principal,
                Permission::from_code(acl.permission_type).name(),
                Operation::from_code(acl.operation).name(),
                ResourceType::from_code(resource.resource_type).name(),
                &resource.resource_name,
                PatternType::from_code(resource.pattern_type).name(),
                &acl.host,
            ];
            cells.map(str::to_owned).into()
        })
    });
    Ok(table(rows.collect(), &asked))
}

/// User, mechanism and iterations of each SCRAM credential.
pub(crate) async fn users(caller: &Caller<'_>, asked: Named) -> Result {
    caller.permit(ApiKey::DescribeUserScramCredentials, Resource::Cluster)?;
    let request = DescribeUserScramCredentialsRequest::default().with_users(None);
    let response = caller.call(caller.own_broker(), request).await?;
    check(response.error_code, response.error_message.as_ref())?;
    let rows = response.results.iter().flat_map(|result| {
        result.credential_infos.iter().map(|credential| {
            let mechanism = match credential.mechanism {
                1 => "SCRAM-SHA-256",
                2 => "SCRAM-SHA-512",
                _ => "unknown",
            };
            vec![
                result.user.to_string(),
                mechanism.to_owned(),
                credential.iterations.to_string(),
            ]
        })
    });
    Ok(table(rows.collect(), &asked))
}

/// Entity, key and value of each quota.
pub(crate) async fn quotas(caller: &Caller<'_>, asked: Named) -> Result {
    caller.permit(ApiKey::DescribeClientQuotas, Resource::Cluster)?;
    let response = caller
        .call(caller.own_broker(), DescribeClientQuotasRequest::default())
        .await?;
    check(response.error_code, response.error_message.as_ref())?;
    let rows = response.entries.iter().flatten().flat_map(|entry| {
        let parts = entry.entity.iter().map(|part| match &part.entity_name {
            Some(name) => format!("{} '{name}'", part.entity_type),
            None => format!("the default {}", part.entity_type),
        });
        let entity = Vec::from_iter(parts).join(", ");
        entry.values.iter().map(move |quota| {
            vec![
                entity.clone(),
                quota.key.to_string(),
                quota.value.to_string(),
            ]
        })
    });
    Ok(table(rows.collect(), &asked))
}
