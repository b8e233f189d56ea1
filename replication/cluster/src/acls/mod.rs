//! The cluster's ACLs, and what they say about a request: the rules of Kafka's `StandardAuthorizer` (KIP-801). Super
//! users and `allow.everyone.if.no.acl.found` are settings of a node, and so the caller's business.

mod acl;
mod changes;
mod filter;
mod hosts;
mod index;
#[cfg(test)]
mod tests;

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use rpds::RedBlackTreeMapSync;
use uuid::Uuid;

pub(crate) use acl::WILDCARD_PRINCIPAL;
pub use acl::{Acl, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD};
pub use changes::{Deleted, create_acls, delete_acls};
pub use filter::AclFilter;
use hosts::Hosts;
pub use hosts::host_text;
pub use hosts::host_warnings;
use index::{Entries, Entry, Node, principal_key};

/// What the ACLs say about one operation on one resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision<'a> {
    /// This ACL allows it, and none denies it.
    Allowed(&'a Acl),
    /// This ACL denies it.
    Denied(&'a Acl),
    /// The resource has ACLs, and none of them applies: denied.
    NoneApplies,
    /// The resource has no ACL, for anybody: `allow.everyone.if.no.acl.found` decides.
    NoAcl,
}

impl Decision<'_> {
    /// Whether the request passes on a node with this `allow.everyone.if.no.acl.found`.
    pub fn is_allowed(self, allow_if_no_acl: bool) -> bool {
        match self {
            Self::Allowed(_) => true,
            Self::Denied(_) | Self::NoneApplies => false,
            Self::NoAcl => allow_if_no_acl,
        }
    }
}

/// The principal, host and operation of one authorization check.
struct Question<'a> {
    principal: &'a str,
    key: u64,
    host: IpAddr,
    operation: Operation,
}

impl<'a> Question<'a> {
    fn new(principal: &'a str, host: IpAddr, operation: Operation) -> Self {
        Self {
            principal,
            key: principal_key(principal),
            host: host.to_canonical(),
            operation,
        }
    }

    /// Whether an ACL applies to this principal, host and operation. Its resource is not looked at.
    fn is_subject_of(&self, Entry { acl, hosts, .. }: &Entry) -> bool {
        acl.covers(self.operation)
            && hosts.contains(self.host)
            && (acl.principal == self.principal || acl.principal == WILDCARD_PRINCIPAL)
    }

    /// Updates `decision` with the ACLs of one more pattern that covers the resource. A Deny
    /// overrides an Allow.
    fn weigh<'e>(&self, entries: &'e Entries, decision: &mut Decision<'e>) {
        if *decision == Decision::NoAcl {
            *decision = Decision::NoneApplies;
        }
        for entry in entries.near(self.key) {
            match (entry.acl.permission, *decision) {
                (_, Decision::Denied(_)) => return,
                // As in Kafka, a permission that is not known denies.
                (Permission::Deny | Permission::Any | Permission::Unknown(_), _)
                    if self.is_subject_of(entry) =>
                {
                    *decision = Decision::Denied(&entry.acl);
                }
                (Permission::Allow, Decision::NoneApplies)
                    if entry.acl.has_known_pattern() && self.is_subject_of(entry) =>
                {
                    *decision = Decision::Allowed(&entry.acl);
                }
                _ => {}
            }
        }
    }
}

/// All ACLs of an image.
#[derive(Clone, Default)]
pub struct Acls {
    by_id: RedBlackTreeMapSync<Uuid, Arc<Entry>>,
    /// A tree for each [`ResourceType`], from `Topic` on.
    by_name: Arc<[Node; 6]>,
}

/// The index in `by_name` of the tree for `resource_type`; `None` for `Any` and unknown types.
fn tree_index(resource_type: ResourceType) -> Option<usize> {
    match resource_type {
        ResourceType::Unknown(_) | ResourceType::Any => None,
        known => usize::try_from(known.code() - ResourceType::Topic.code()).ok(),
    }
}

/// The index of the tree in which ACLs of these types are found by their names; `None` if a type is
/// not known.
fn tree_of(resource_type: ResourceType, pattern_type: PatternType) -> Option<usize> {
    let is_pattern = matches!(pattern_type, PatternType::Literal | PatternType::Prefixed);
    tree_index(resource_type).filter(|_| is_pattern)
}

impl Acls {
    /// Whether `principal` (like `User:alice`) at `host` may do `operation` to the resource. Allocates nothing; the
    /// time depends on the length of the name, not on the number of ACLs on other resources or for other principals.
    pub fn decide(
        &self,
        principal: &str,
        host: IpAddr,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Decision<'_> {
        let question = Question::new(principal, host, operation);
        match tree_index(resource_type) {
            Some(tree) => self.decide_in(tree, &question, name, true),
            None => Decision::NoneApplies,
        }
    }

    /// Decides `question` for the resource `name` by the prefixed, wildcard and, if `literal`,
    /// literal ACLs in `tree`.
    fn decide_in(
        &self,
        tree: usize,
        question: &Question<'_>,
        name: &str,
        literal: bool,
    ) -> Decision<'_> {
        let tree = &self.by_name[tree];
        let mut decision = Decision::NoAcl;
        tree.covering(name, literal, |entries| {
            question.weigh(entries, &mut decision)
        });
        if let Some(entries) = tree.exactly(WILDCARD, PatternType::Literal) {
            question.weigh(entries, &mut decision);
        }
        decision
    }

    /// Whether there is some resource of the type that `principal` may do `operation` to, as InitProducerId asks of
    /// topics (KIP-679). It may look at every ACL.
    pub fn allows_any(
        &self,
        principal: &str,
        host: IpAddr,
        operation: Operation,
        resource_type: ResourceType,
        allow_if_no_acl: bool,
    ) -> bool {
        let Some(tree) = tree_index(resource_type) else {
            return false;
        };
        let question = Question::new(principal, host, operation);
        // Kafka learns the answer for resources without ACLs by asking for this very name.
        let unlisted = self.decide_in(tree, &question, "hardcode", true);
        let reaches_a_resource = |acl: &Acl| {
            let decision = match (acl.pattern_type, acl.resource_name.as_str()) {
                (PatternType::Literal, WILDCARD) => self.decide_in(tree, &question, "", false),
                (PatternType::Literal, name) => self.decide_in(tree, &question, name, true),
                (_, prefix) => self.decide_in(tree, &question, prefix, false),
            };
            !matches!(decision, Decision::Denied(_))
        };
        unlisted.is_allowed(allow_if_no_acl)
            || self.by_id.values().any(|entry| {
                entry.acl.permission == Permission::Allow
                    && tree_of(entry.acl.resource_type, entry.acl.pattern_type) == Some(tree)
                    && question.is_subject_of(entry)
                    && reaches_a_resource(&entry.acl)
            })
    }

    /// Whether these are a clone of `earlier` that nothing has changed. It compares no ACL.
    pub fn is_unchanged_since(&self, earlier: &Self) -> bool {
        Arc::ptr_eq(&self.by_name, &earlier.by_name)
    }

    /// Whether exactly this ACL exists.
    pub fn contains(&self, acl: &Acl) -> bool {
        let entries = tree_of(acl.resource_type, acl.pattern_type)
            .and_then(|tree| self.by_name[tree].exactly(&acl.resource_name, acl.pattern_type));
        let key = principal_key(&acl.principal);
        entries.is_some_and(|entries| entries.near(key).any(|entry| entry.acl == *acl))
    }

    /// The ACL with this id.
    pub fn get(&self, id: Uuid) -> Option<&Acl> {
        self.by_id.get(&id).map(|entry| &entry.acl)
    }

    /// All ACLs in the order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = (Uuid, &Acl)> {
        self.by_id.iter().map(|(id, entry)| (*id, &entry.acl))
    }

    /// The ACLs that `filter` selects, with their ids. One that names a single pattern looks at no other.
    pub fn select<'a>(&'a self, filter: &'a AclFilter) -> impl Iterator<Item = (Uuid, &'a Acl)> {
        let tree = tree_of(filter.resource_type, filter.pattern_type);
        let candidates: Box<dyn Iterator<Item = &Entry>> = match (tree, &filter.resource_name) {
            (Some(tree), Some(name)) => {
                let entries = self.by_name[tree].exactly(name, filter.pattern_type);
                Box::new(entries.into_iter().flat_map(Entries::iter))
            }
            _ => Box::new(self.by_id.values().map(|entry| &**entry)),
        };
        let selected = candidates.filter(|entry| filter.matches(&entry.acl));
        selected.map(|entry| (entry.id, &entry.acl))
    }

    pub fn len(&self) -> usize {
        self.by_id.size()
    }

    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// Adds `acl` under `id`, in place of any ACL with that id.
    pub(super) fn insert(&mut self, id: Uuid, acl: Acl) {
        self.remove(id);
        let hosts = Hosts::parse(&acl.host);
        let entry = Arc::new(Entry { id, acl, hosts });
        if let Some(tree) = tree_index(entry.acl.resource_type) {
            Arc::make_mut(&mut self.by_name)[tree].insert(&entry);
        }
        self.by_id.insert_mut(id, entry);
    }

    pub(super) fn remove(&mut self, id: Uuid) {
        let Some(entry) = self.by_id.get(&id).cloned() else {
            return;
        };
        if let Some(tree) = tree_index(entry.acl.resource_type) {
            Arc::make_mut(&mut self.by_name)[tree].remove(&entry);
        }
        self.by_id.remove_mut(&id);
    }
}

impl PartialEq for Acls {
    fn eq(&self, other: &Self) -> bool {
        self.by_id.ptr_eq(&other.by_id) || self.iter().eq(other.iter())
    }
}

impl fmt::Debug for Acls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}
