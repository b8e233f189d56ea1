//! Which ACLs a request to describe or delete means.

use super::acl::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};

/// Selects ACLs by what they say. `None` and `Any` select all; everything else must be equal, so that neither
/// [`Operation::All`] nor a wildcard selects more than itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AclFilter {
    pub resource_type: ResourceType,
    /// The name or prefix; with [`PatternType::Match`] the name of a resource.
    pub resource_name: Option<String>,
    /// How the name is compared.
    pub pattern_type: PatternType,
    pub principal: Option<String>,
    pub host: Option<String>,
    pub operation: Operation,
    pub permission: Permission,
}

impl AclFilter {
    /// Selects every ACL.
    pub const ANY: Self = Self {
        resource_type: ResourceType::Any,
        resource_name: None,
        pattern_type: PatternType::Any,
        principal: None,
        host: None,
        operation: Operation::Any,
        permission: Permission::Any,
    };

    pub fn matches(&self, acl: &Acl) -> bool {
        let is = |wanted: &Option<String>, text: &str| {
            wanted.as_ref().is_none_or(|wanted| wanted == text)
        };
        let has_pattern = match (self.pattern_type, &self.resource_name, acl.pattern_type) {
            (PatternType::Match, Some(name), PatternType::Prefixed) => {
                name.starts_with(&acl.resource_name)
            }
            (PatternType::Match, name, _) => {
                is(name, &acl.resource_name) || acl.resource_name == WILDCARD
            }
            (wanted, name, has) => {
                [PatternType::Any, has].contains(&wanted) && is(name, &acl.resource_name)
            }
        };
        has_pattern
            && [ResourceType::Any, acl.resource_type].contains(&self.resource_type)
            && [Operation::Any, acl.operation].contains(&self.operation)
            && [Permission::Any, acl.permission].contains(&self.permission)
            && is(&self.principal, &acl.principal)
            && is(&self.host, &acl.host)
    }
}
