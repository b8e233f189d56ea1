//! The ACLs of one kind of resource as a radix tree of their names: one walk along a resource's name meets every
//! prefix of it. A changed tree shares all but one path with the tree before it.
//!
//! Nothing here recurses, since a tree can be as deep as a name is long.

use std::sync::Arc;

use uuid::Uuid;

use super::acl::{Acl, PatternType, WILDCARD_PRINCIPAL};
use super::hosts::Hosts;

/// An ACL, ready to be compared with requests.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) id: Uuid,
    pub(super) acl: Acl,
    pub(super) hosts: Hosts,
}

/// A hash of a principal, by which the ACLs of a pattern are sorted and searched. It is 0 only for
/// the wildcard principal. Different principals may share a hash.
pub(super) fn principal_key(principal: &str) -> u64 {
    if principal == WILDCARD_PRINCIPAL {
        return 0;
    }
    let mix =
        |key: u64, word: u64| (key.rotate_left(23) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let (words, rest) = principal.as_bytes().as_chunks();
    let words = words.iter().map(|word| u64::from_le_bytes(*word));
    let rest = rest
        .iter()
        .fold(1, |word, byte| word << 8 | u64::from(*byte));
    words.chain([rest]).fold(0, mix) | 1
}

/// The ACLs of one pattern, in the order of their [`principal_key`]s: those for everybody come first.
#[derive(Clone, Default)]
pub(super) struct Entries(Vec<(u64, Arc<Entry>)>);

impl Entries {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.0.iter().map(|(_, entry)| &**entry)
    }

    /// The ACLs that may apply to the principal with the hash `key`: those of the wildcard
    /// principal, and those with that hash.
    pub(super) fn near(&self, key: u64) -> impl Iterator<Item = &Entry> {
        let from = self.0.partition_point(|(other, _)| *other < key.max(1));
        let everybody = self.0.iter().take_while(|(other, _)| *other == 0);
        let own = self.0[from..]
            .iter()
            .take_while(move |(other, _)| *other == key);
        everybody.chain(own).map(|(_, entry)| &**entry)
    }
}

/// A node of the radix tree, with the ACLs whose resource name ends here.
#[derive(Clone, Default)]
pub(super) struct Node {
    /// The bytes that this node adds to its parent's name.
    label: Box<[u8]>,
    /// By the first byte of their labels, in no order.
    children: Vec<(u8, Arc<Node>)>,
    literal: Entries,
    prefixed: Entries,
}

impl Node {
    /// The index of the child whose label begins with the byte `first`.
    fn position(&self, first: u8) -> Option<usize> {
        self.children.iter().position(|(byte, _)| *byte == first)
    }

    /// The nodes whose names `name` begins with, from the root on, each with the rest of the name.
    fn path<'a, 'n>(&'a self, name: &'n str) -> impl Iterator<Item = (&'a Node, &'n [u8])> {
        std::iter::successors(Some((self, name.as_bytes())), |(node, rest)| {
            let (_, child) = &node.children[node.position(*rest.first()?)?];
            // `position` has already compared a label of one byte.
            let rest = match child.label.len() {
                1 => &rest[1..],
                _ => rest.strip_prefix(&*child.label)?,
            };
            Some((&**child, rest))
        })
    }

    /// Calls `visit` with the prefixed ACLs on each prefix of `name`, and with `literal` also with
    /// the literal ACLs on `name`. Empty groups are skipped.
    pub(super) fn covering<'a>(
        &'a self,
        name: &str,
        literal: bool,
        mut visit: impl FnMut(&'a Entries),
    ) {
        for (node, rest) in self.path(name) {
            if !node.prefixed.is_empty() {
                visit(&node.prefixed);
            }
            if literal && rest.is_empty() && !node.literal.is_empty() {
                visit(&node.literal);
            }
        }
    }

    /// The ACLs with exactly this pattern.
    pub(super) fn exactly(&self, name: &str, pattern_type: PatternType) -> Option<&Entries> {
        let (node, _) = self.path(name).find(|(_, rest)| rest.is_empty())?;
        let entries = match pattern_type {
            PatternType::Prefixed => &node.prefixed,
            _ => &node.literal,
        };
        Some(entries).filter(|entries| !entries.is_empty())
    }

    /// The list in which `acl` belongs. Nodes on the path to it are created or split as needed, and
    /// copied if an earlier tree shares them.
    fn entries_mut(&mut self, acl: &Acl) -> &mut Vec<(u64, Arc<Entry>)> {
        let (mut node, mut rest) = (self, acl.indexed_name().as_bytes());
        while let Some(&first) = rest.first() {
            let position = node.position(first).unwrap_or_else(|| {
                node.children.push((first, Arc::new(Node::labelled(rest))));
                node.children.len() - 1
            });
            node = Arc::make_mut(&mut node.children[position].1);
            let pairs = node.label.iter().zip(rest);
            let shared = pairs.take_while(|(a, b)| a == b).count();
            if shared < node.label.len() {
                let mut lower = std::mem::replace(node, Node::labelled(&rest[..shared]));
                lower.label = lower.label[shared..].into();
                node.children.push((lower.label[0], Arc::new(lower)));
            }
            rest = &rest[shared..];
        }
        match acl.pattern_type {
            PatternType::Prefixed => &mut node.prefixed.0,
            _ => &mut node.literal.0,
        }
    }

    /// A node with this label, and no ACLs or children.
    fn labelled(label: &[u8]) -> Self {
        let mut node = Self::default();
        node.label = label.into();
        node
    }

    pub(super) fn insert(&mut self, entry: &Arc<Entry>) {
        let key = principal_key(&entry.acl.principal);
        let entries = self.entries_mut(&entry.acl);
        let position = entries.partition_point(|(other, _)| *other <= key);
        entries.insert(position, (key, Arc::clone(entry)));
    }

    pub(super) fn remove(&mut self, entry: &Arc<Entry>) {
        let entries = self.entries_mut(&entry.acl);
        let key = principal_key(&entry.acl.principal);
        let first = entries.partition_point(|(other, _)| *other < key);
        if let Some(position) =
            (first..entries.len()).find(|at| Arc::ptr_eq(&entries[*at].1, entry))
        {
            entries.remove(position);
        }
        self.prune(entry.acl.indexed_name());
    }

    /// Removes the nodes at the end of the path to `name` that no longer lead to any ACL.
    fn prune(&mut self, name: &str) {
        let path: Vec<&Node> = self.path(name).map(|(node, _)| node).collect();
        let from_the_end = path[1..].iter().rev().enumerate();
        let bare = from_the_end.take_while(|(above_the_end, node)| {
            node.literal.is_empty()
                && node.prefixed.is_empty()
                && node.children.len() == usize::from(*above_the_end > 0)
        });
        let first_bare = path.len() - bare.count();
        if first_bare == path.len() {
            return;
        }
        let firsts: Vec<u8> = path[1..=first_bare]
            .iter()
            .map(|node| node.label[0])
            .collect();
        let mut node = self;
        for (depth, first) in (1..).zip(firsts) {
            let Some(position) = node.position(first) else {
                return;
            };
            if depth == first_bare {
                node.children.swap_remove(position);
                return;
            }
            node = Arc::make_mut(&mut node.children[position].1);
        }
    }

    #[cfg(test)]
    pub(super) fn is_leaf(&self) -> bool {
        self.children.is_empty()
    }
}

/// Drops the subtree in a loop, because recursion could overflow the stack.
impl Drop for Node {
    fn drop(&mut self) {
        let mut below = std::mem::take(&mut self.children);
        while let Some((_, child)) = below.pop() {
            if let Some(mut child) = Arc::into_inner(child) {
                below.append(&mut child.children);
            }
        }
    }
}
