//! CreateAcls and DeleteAcls as records.

use std::collections::BTreeSet;

use uuid::Uuid;

use super::acl::{Acl, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType};
use super::filter::AclFilter;
use super::{Acls, hosts};
use crate::error::{ClusterError, EntryResult, MAX_RECORDS_PER_USER_OP, check_record_count};
use crate::records::{MetadataRecord, RemoveAccessControlEntryRecord};

/// The records that create `wanted`, and a result for each. One that exists is a success without a record.
///
/// # Errors
/// When more are new than one request may create.
pub fn create_acls(
    acls: &Acls,
    wanted: &[Acl],
    mut new_id: impl FnMut() -> Uuid,
) -> Result<(Vec<MetadataRecord>, Vec<EntryResult>), ClusterError> {
    let (mut records, mut results) = (Vec::new(), Vec::new());
    let mut created = BTreeSet::new();
    for acl in wanted {
        let checked = check(acl);
        if checked.is_ok() && !acls.contains(acl) && created.insert(acl) {
            records.push(acl.to_record(new_id()).into());
            check_record_count(records.len())?;
        }
        results.push(checked.map_err(ClusterError::InvalidRequest));
    }
    Ok((records, results))
}

/// Refuses an ACL that cannot be created, with Kafka's message.
fn check(acl: &Acl) -> Result<(), String> {
    let Acl {
        principal, host, ..
    } = acl;
    if acl.resource_type == ResourceType::Cluster && acl.resource_name != CLUSTER_NAME {
        Err(format!(
            "The only valid name for the CLUSTER resource is {CLUSTER_NAME}"
        ))
    } else if acl.resource_name.is_empty() {
        Err("Invalid empty resource name".to_owned())
    } else if matches!(
        acl.resource_type,
        ResourceType::Unknown(_) | ResourceType::Any
    ) {
        Err(format!("Invalid resourceType {}", acl.resource_type))
    } else if !matches!(
        acl.pattern_type,
        PatternType::Literal | PatternType::Prefixed
    ) {
        Err(format!("Invalid patternType {}", acl.pattern_type))
    } else if matches!(acl.operation, Operation::Unknown(_) | Operation::Any) {
        Err(format!("Invalid operation {}", acl.operation))
    } else if !matches!(acl.permission, Permission::Allow | Permission::Deny) {
        Err(format!("Invalid permissionType {}", acl.permission))
    } else if !principal.contains(':') {
        Err(format!(
            "Could not parse principal from `{principal}` (no colon is present separating the principal type from \
             the principal name)"
        ))
    } else if host.is_empty() {
        Err("Host pattern cannot be null or empty".to_owned())
    } else if host.contains('/') {
        let subnet = hosts::subnet(host).map(drop);
        subnet.map_err(|reason| format!("Invalid CIDR notation '{host}': {reason}"))
    } else {
        Ok(())
    }
}

/// The ACLs that one filter of a DeleteAcls request has deleted.
pub type Deleted = Result<Vec<Acl>, ClusterError>;

/// The records that delete what `filters` select, and for each filter what that is.
///
/// # Errors
/// When they select more than one request may delete. Then nothing is deleted.
pub fn delete_acls(
    acls: &Acls,
    filters: &[AclFilter],
) -> Result<(Vec<MetadataRecord>, Vec<Deleted>), ClusterError> {
    // Filters that select the same ACLs over and over multiply the response, not the records.
    const MAX_LISTED: usize = 10 * MAX_RECORDS_PER_USER_OP;
    let invalid = |text: &str| ClusterError::InvalidRequest(text.to_owned());
    let (mut ids, mut results, mut listed) = (BTreeSet::new(), Vec::new(), 0);
    for filter in filters {
        if filter.resource_type.is_unknown() || filter.pattern_type.is_unknown() {
            results.push(Err(invalid("Unknown patternFilter.")));
            continue;
        }
        if filter.operation.is_unknown() || filter.permission.is_unknown() {
            results.push(Err(invalid("Unknown entryFilter.")));
            continue;
        }
        let mut deleted = Vec::new();
        for (id, acl) in acls.select(filter) {
            ids.insert(id);
            listed += 1;
            if ids.len() > MAX_RECORDS_PER_USER_OP || listed > MAX_LISTED {
                return Err(invalid(&format!(
                    "Cannot remove more than {MAX_RECORDS_PER_USER_OP} acls in a single delete operation."
                )));
            }
            deleted.push(acl.clone());
        }
        results.push(Ok(deleted));
    }
    let records = ids
        .into_iter()
        .map(|id| RemoveAccessControlEntryRecord { id }.into());
    Ok((records.collect(), results))
}
