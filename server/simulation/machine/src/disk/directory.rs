//! The entries of one directory: in the page cache and on disk. Changes reach the disk in order. Pure.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;

/// A file or directory of the model, whatever its name. Never used twice.
pub(super) type InodeId = u64;
type Entries = BTreeMap<OsString, InodeId>;

#[derive(Debug)]
pub(super) enum Change {
    Create(OsString, InodeId),
    Rename(OsString, OsString),
    Remove(OsString),
}

impl Change {
    fn apply(&self, entries: &mut Entries) {
        match self {
            Self::Create(name, id) => entries.insert(name.clone(), *id),
            Self::Rename(from, to) => entries
                .remove(from)
                .and_then(|id| entries.insert(to.clone(), id)),
            Self::Remove(name) => entries.remove(name),
        };
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Create(name, _) => write!(f, "create {}", name.display()),
            Self::Rename(from, to) => write!(f, "rename {} to {}", from.display(), to.display()),
            Self::Remove(name) => write!(f, "remove {}", name.display()),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Directory {
    cached: Entries,
    durable: Entries,
    unsynced: Vec<Change>,
    /// How many changes came before `unsynced`.
    synced_version: usize,
}

impl Directory {
    pub(super) fn entries(&self) -> &Entries {
        &self.cached
    }

    /// The entries that are on disk.
    pub(super) fn synced_entries(&self) -> &Entries {
        &self.durable
    }

    /// All that is in it, or may be after a power cut.
    pub(super) fn referenced(&self) -> impl Iterator<Item = InodeId> {
        let created = self.unsynced.iter().filter_map(|change| match change {
            Change::Create(_, id) => Some(id),
            _ => None,
        });
        self.durable.values().chain(created).copied()
    }

    /// Counts the changes. An fsync covers the version at which it began.
    pub(super) fn version(&self) -> usize {
        self.synced_version + self.unsynced.len()
    }

    pub(super) fn unsynced_count(&self) -> usize {
        self.unsynced.len()
    }

    pub(super) fn change(&mut self, change: Change) {
        change.apply(&mut self.cached);
        self.unsynced.push(change);
    }

    pub(super) fn sync(&mut self, version: usize) {
        let count = version.saturating_sub(self.synced_version);
        for change in self.unsynced.drain(..count) {
            change.apply(&mut self.durable);
        }
        self.synced_version += count;
    }

    /// Keeps the first `kept` unsynced changes and returns the others.
    pub(super) fn cut_power(&mut self, kept: usize) -> Vec<Change> {
        self.sync(self.synced_version + kept);
        self.cached.clone_from(&self.durable);
        std::mem::take(&mut self.unsynced)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_survive_in_order_and_a_rename_whole() {
        let left = [0, 1, 2, 3].map(|kept| {
            let mut dir = Directory::default();
            dir.change(Change::Create("a".into(), 1));
            let version = dir.version();
            dir.change(Change::Create("b".into(), 2));
            dir.sync(version);
            dir.change(Change::Rename("b".into(), "a".into()));
            dir.change(Change::Remove("a".into()));
            assert!(dir.referenced().eq([1, 2]));
            assert_eq!(dir.cut_power(kept).len(), 3 - kept);
            format!("{:?}", dir.entries())
        });
        assert_eq!(
            left,
            [r#"{"a": 1}"#, r#"{"a": 1, "b": 2}"#, r#"{"a": 2}"#, "{}"]
        );
    }
}
