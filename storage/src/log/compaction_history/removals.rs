//! What a log knows about the tombstones and transaction markers that compaction has removed from it. A follower that
//! has not copied them cannot continue its own log with this one; `replication/README.md` has the rules.
//!
//! The file `removals` has one line: the fields of [`Removals`] in their order, with or without those of the source.
//! It is on disk before the log lacks anything that it does not tell. A log without removals has no file.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use arc_swap::ArcSwap;
use highwater_host::random;

use crate::checkpoint::{read_sealed, write_sealed};
use crate::errors::StorageError;
use crate::log::listing::REMOVALS;

/// The tombstones and markers that a log lacks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Removals {
    /// None was removed from this offset on, neither here nor in a log that this one was copied from.
    pub removed_end: i64,
    /// A random number that changes with each removal, also with one that does not raise `removed_end`.
    pub version: u64,
    pub source: Option<CopySource>,
}

impl Removals {
    /// The version before the first removal, and during each one.
    pub const NO_VERSION: u64 = 0;

    fn parse(text: &str) -> Option<Self> {
        let fields = Vec::from_iter(text.split(' '));
        let ([removed_end, version], source) = fields.split_first_chunk()?;
        Some(Self {
            removed_end: removed_end.parse().ok()?,
            version: version.parse().ok()?,
            source: match source {
                [] => None,
                [version, from_offset, cleaner_offset] => Some(CopySource {
                    version: version.parse().ok()?,
                    from_offset: from_offset.parse().ok()?,
                    cleaner_offset: cleaner_offset.parse().ok()?,
                }),
                _ => return None,
            },
        })
    }

    fn format(&self) -> String {
        let source = (self.source)
            .map(|it| format!(" {} {} {}", it.version, it.from_offset, it.cleaner_offset));
        let source = source.unwrap_or_default();
        format!("{} {}{source}", self.removed_end, self.version)
    }
}

/// The leader's log whose compacted part a follower copies, having begun with an empty log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CopySource {
    /// Its [`Removals::version`].
    pub version: u64,
    /// Where the follower's log ended when it began to copy that version.
    pub from_offset: i64,
    /// The follower has no record whose key has a later record below this offset.
    pub cleaner_offset: i64,
}

/// The file, and what readers are told of it. The caller of a method that takes a directory holds the log's rewriting
/// lock.
#[derive(Debug)]
pub(in crate::log) struct RemovalsFile {
    published: ArcSwap<Removals>,
    limit: AtomicI64,
}

impl Default for RemovalsFile {
    fn default() -> Self {
        Self {
            published: ArcSwap::default(),
            limit: AtomicI64::new(i64::MAX),
        }
    }
}

impl RemovalsFile {
    /// Reads the file in `dir`. If it is damaged, anything below `committed` may have been removed.
    pub(in crate::log) fn load(&self, dir: &Path, committed: i64) -> Result<(), StorageError> {
        let path = dir.join(REMOVALS);
        let removals = match read_sealed(&path, Removals::parse)? {
            Some(removals) => removals,
            None => {
                tracing::warn!(
                    file = %path.display(),
                    "the record of removed tombstones is corrupt; followers that are behind will copy this log again"
                );
                write_new_version(dir, committed, None)?
            }
        };
        self.publish(removals);
        Ok(())
    }

    pub(in crate::log) fn get(&self) -> Removals {
        **self.published.load()
    }

    /// Durably replaces the removals of a log that ends at `end_offset`, with a new version.
    pub(in crate::log) fn set(
        &self,
        dir: &Path,
        removed_end: i64,
        source: Option<CopySource>,
        end_offset: i64,
    ) -> Result<(), StorageError> {
        // Compaction may have removed more since the caller looked.
        let removed_end = removed_end.max(self.get().removed_end.min(end_offset));
        self.publish(write_new_version(dir, removed_end, source)?);
        Ok(())
    }

    /// Durably notes that a swap is about to remove tombstones or markers below `offset`. Returns what to
    /// [publish](Self::publish) after the swap.
    pub(in crate::log) fn begin_removal(
        &self,
        dir: &Path,
        offset: i64,
    ) -> Result<Removals, StorageError> {
        let before = self.get();
        let after = write_new_version(dir, before.removed_end.max(offset), before.source)?;
        self.publish(Removals {
            version: Removals::NO_VERSION,
            ..after
        });
        Ok(after)
    }

    pub(in crate::log) fn publish(&self, removals: Removals) {
        self.published.store(Arc::new(removals));
    }

    /// The offset from which compaction keeps tombstones and markers even if they have expired.
    pub(in crate::log) fn limit(&self) -> i64 {
        self.limit.load(Ordering::Relaxed)
    }

    pub(in crate::log) fn set_limit(&self, offset: i64) {
        self.limit.store(offset, Ordering::Relaxed);
    }
}

fn write_new_version(
    dir: &Path,
    removed_end: i64,
    source: Option<CopySource>,
) -> Result<Removals, StorageError> {
    let (high, low) = random::uuid().as_u64_pair();
    let removals = Removals {
        removed_end,
        version: (high ^ low).max(Removals::NO_VERSION + 1),
        source,
    };
    write_sealed(dir, REMOVALS, &removals.format())?;
    Ok(removals)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_removal_is_on_disk_before_readers_get_its_version() {
        let (dir, file) = (tempfile::tempdir().unwrap(), RemovalsFile::default());
        let after = file.begin_removal(dir.path(), 16).unwrap();
        let told = file.get();
        assert_eq!((told.removed_end, told.version), (16, Removals::NO_VERSION));
        let restarted = RemovalsFile::default();
        restarted.load(dir.path(), 99).unwrap();
        assert_eq!(restarted.get(), after);
    }

    #[test]
    fn removals_fall_only_to_the_end_of_the_log() {
        let (dir, file) = (tempfile::tempdir().unwrap(), RemovalsFile::default());
        for (removed_end, end_offset, expected) in [(16, 0, 16), (3, 20, 16), (3, 10, 10)] {
            file.set(dir.path(), removed_end, None, end_offset).unwrap();
            assert_eq!(file.get().removed_end, expected);
        }
    }
}
