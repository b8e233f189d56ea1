//! The resources and entries that the options stand for, and how they are printed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use anyhow::{Result, bail, ensure};
use highwater_cluster::acls::Operation::{self, *};
use highwater_cluster::acls::{CLUSTER_NAME, PatternType, Permission, ResourceType, WILDCARD};
use highwater_tool_basics::error::warn;
use highwater_tool_basics::printable::cell;

use super::arguments::AclsArguments;
use crate::principal::{split_principal, trim};

/// The resources that an ACL is on, or a filter for such patterns.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pattern {
    pub(super) resource_type: ResourceType,
    pub(super) name: String,
    pub(super) pattern_type: PatternType,
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, name, pattern_type) = (self.resource_type, cell(&self.name), self.pattern_type);
        write!(
            f,
            "ResourcePattern(resourceType={kind}, name={name}, patternType={pattern_type})"
        )
    }
}

/// An ACL without its resource pattern.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry {
    pub(super) principal: String,
    pub(super) host: String,
    pub(super) operation: Operation,
    pub(super) permission: Permission,
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (principal, host) = (cell(&self.principal), cell(&self.host));
        let (operation, permission) = (self.operation, self.permission);
        write!(
            f,
            "(principal={principal}, host={host}, operation={operation}, permissionType={permission})"
        )
    }
}

/// ACLs by pattern.
pub(super) type Bindings = BTreeMap<Pattern, BTreeSet<Entry>>;

fn cluster() -> Pattern {
    Pattern {
        resource_type: ResourceType::Cluster,
        name: CLUSTER_NAME.to_owned(),
        pattern_type: PatternType::Literal,
    }
}

/// The patterns that the options name.
pub(super) fn patterns(arguments: &AclsArguments) -> BTreeSet<Pattern> {
    let pattern_type = arguments.resource_pattern_type;
    let mut patterns = BTreeSet::new();
    for (resource_type, names) in [
        (ResourceType::Topic, &arguments.topic),
        (ResourceType::Group, &arguments.group),
        (ResourceType::TransactionalId, &arguments.transactional_id),
        (ResourceType::DelegationToken, &arguments.delegation_token),
        (ResourceType::User, &arguments.user_principal),
    ] {
        patterns.extend(names.iter().map(|name| Pattern {
            resource_type,
            name: match resource_type {
                ResourceType::TransactionalId => name.clone(),
                _ => trim(name).to_owned(),
            },
            pattern_type,
        }));
    }
    match (arguments.cluster, pattern_type) {
        (true, PatternType::Literal) => patterns.extend([cluster()]),
        (true, _) => warn("--cluster has no effect unless --resource-pattern-type is literal"),
        (false, _) => {}
    }
    patterns
}

/// The principals of an option, each once.
pub(super) fn principals(texts: &[String]) -> Result<BTreeSet<&str>> {
    texts
        .iter()
        .map(|text| split_principal(text).map(|_| trim(text)))
        .collect()
}

/// The ACLs to add or remove. Without a principal, the patterns have no entries.
pub(super) fn bindings(arguments: &AclsArguments) -> Result<Bindings> {
    let mut patterns = patterns(arguments);
    ensure!(
        !patterns.is_empty(),
        "You must provide at least one resource: --topic <topic> or --cluster or --group <group> or \
             --delegation-token <Delegation Token ID>"
    );
    patterns.extend(arguments.idempotent.then(cluster));
    let mut bindings = Bindings::new();
    for pattern in patterns {
        let operations = operations(arguments, pattern.resource_type);
        if operations.is_empty() {
            warn(&format!(
                "--producer and --consumer grant no permission on {pattern}"
            ));
            continue;
        }
        let entries = entries(arguments, &operations)?;
        check_operations(pattern.resource_type, &entries)?;
        bindings.insert(pattern, entries);
    }
    Ok(bindings)
}

fn operations(arguments: &AclsArguments, resource_type: ResourceType) -> Vec<Operation> {
    let (producer, consumer) = (arguments.producer, arguments.consumer);
    let (idempotent, names) = (arguments.idempotent, &arguments.operation);
    match (producer || consumer, names.is_empty()) {
        (false, true) => return vec![All],
        (false, false) => return names.iter().map(|name| operation(name)).collect(),
        (true, _) => {}
    }
    let roles: [(bool, ResourceType, &[Operation]); 5] = [
        (producer, ResourceType::Topic, &[Write, Describe, Create]),
        (producer, ResourceType::TransactionalId, &[Write, Describe]),
        (idempotent, ResourceType::Cluster, &[IdempotentWrite]),
        (consumer, ResourceType::Topic, &[Read, Describe]),
        (consumer, ResourceType::Group, &[Read]),
    ];
    let own = roles
        .into_iter()
        .filter(|(is_given, of, _)| *is_given && *of == resource_type);
    own.flat_map(|(_, _, operations)| operations)
        .copied()
        .collect()
}

/// Parses an operation name: `DescribeConfigs` in any letter case, or `DESCRIBE_CONFIGS` as the tool prints it.
fn operation(name: &str) -> Operation {
    let letters = |name: &str| name.trim().replace('_', "").to_ascii_uppercase();
    let mut known = Operation::KNOWN.iter().copied();
    known
        .find(|known| letters(known.name()) == letters(name))
        .unwrap_or(Unknown(0))
}

fn entries(arguments: &AclsArguments, operations: &[Operation]) -> Result<BTreeSet<Entry>> {
    let everywhere = vec![WILDCARD.to_owned()];
    let allowed = (&arguments.allow_principal, &arguments.allow_host);
    let denied = (&arguments.deny_principal, &arguments.deny_host);
    let mut entries = BTreeSet::new();
    for (permission, (names, hosts)) in [(Permission::Allow, allowed), (Permission::Deny, denied)] {
        for principal in principals(names)? {
            for host in if hosts.is_empty() { &everywhere } else { hosts } {
                entries.extend(operations.iter().map(|operation| Entry {
                    principal: principal.to_owned(),
                    host: trim(host).to_owned(),
                    operation: *operation,
                    permission,
                }));
            }
        }
    }
    Ok(entries)
}

fn check_operations(resource_type: ResourceType, entries: &BTreeSet<Entry>) -> Result<()> {
    let supported = [&[All], resource_type.operations()].concat();
    if entries
        .iter()
        .all(|entry| supported.contains(&entry.operation))
    {
        return Ok(());
    }
    let names = Vec::from_iter(supported.iter().map(|operation| operation.name())).join(", ");
    bail!("ResourceType {resource_type} only supports operations [{names}]")
}
