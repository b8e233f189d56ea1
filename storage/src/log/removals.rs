//! What a log knows about the tombstones and transaction markers that compaction has removed from it. A follower that
//! has not copied them cannot continue its own log with this one; `replication/README.md` has the rules.
//!
//! The file `removals` has one line: the fields of [`Removals`] in their order, with or without those of the source.
//! It is on disk before the log lacks anything that it does not tell. A log without removals has no file.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use arc_swap::ArcSwap;
use highwater_host::{aside, random};

use super::Log;
use super::listing::REMOVALS;
use crate::checkpoint::{read_sealed, write_sealed};
use crate::errors::StorageError;

/// The tombstones and markers that a log lacks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Removals {
    /// None was removed from this offset on, neither here nor in a log that this one was copied from.
    pub below: i64,
    /// A random number that changes with each removal, also with one that does not raise `below`.
    pub version: u64,
    pub source: Option<CopySource>,
}

impl Removals {
    /// The version before the first removal, and during each one.
    pub const NO_VERSION: u64 = 0;

    fn parse(text: &str) -> Option<Self> {
        let fields = Vec::from_iter(text.split(' '));
        let ([below, version], source) = fields.split_first_chunk()?;
        Some(Self {
            below: below.parse().ok()?,
            version: version.parse().ok()?,
            source: match source {
                [] => None,
                [version, from_offset, clean_below] => Some(CopySource {
                    version: version.parse().ok()?,
                    from_offset: from_offset.parse().ok()?,
                    clean_below: clean_below.parse().ok()?,
                }),
                _ => return None,
            },
        })
    }

    fn format(&self) -> String {
        let source = (self.source)
            .map(|it| format!(" {} {} {}", it.version, it.from_offset, it.clean_below));
        let source = source.unwrap_or_default();
        format!("{} {}{source}", self.below, self.version)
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
    pub clean_below: i64,
}

/// The part of a [`Log`] that this module uses.
#[derive(Debug)]
pub(super) struct RemovalState {
    /// Changes under the rewriting lock.
    published: ArcSwap<Removals>,
    limit: AtomicI64,
}

impl Default for RemovalState {
    fn default() -> Self {
        Self {
            published: ArcSwap::default(),
            limit: AtomicI64::new(i64::MAX),
        }
    }
}

fn new_version() -> u64 {
    let (high, low) = random::uuid().as_u64_pair();
    (high ^ low).max(Removals::NO_VERSION + 1)
}

impl Log {
    /// The tombstones and markers that this log lacks. If the version is the same before and after a read, and is not
    /// [`Removals::NO_VERSION`], the read has seen that version.
    pub fn removals(&self) -> Removals {
        **self.removals.published.load()
    }

    /// Durably replaces [`Log::removals`], with a new version.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn set_removals(&self, below: i64, source: Option<CopySource>) -> Result<(), StorageError> {
        let _rewriting = self.rewriting.lock();
        self.check_open()?;
        self.set_removals_locked(below, source)
    }

    /// As [`Log::set_removals`], for a caller that holds the rewriting lock.
    pub(super) fn set_removals_locked(
        &self,
        below: i64,
        source: Option<CopySource>,
    ) -> Result<(), StorageError> {
        // Compaction may have removed more since the caller looked.
        let below = below.max(self.removals().below.min(self.log_end_offset()));
        self.publish_removals(self.write_removals(below, source)?);
        Ok(())
    }

    /// The offset from which compaction keeps tombstones and markers even if they have expired.
    pub fn removal_limit(&self) -> i64 {
        self.removals.limit.load(Ordering::Relaxed)
    }

    pub fn set_removal_limit(&self, offset: i64) {
        self.removals.limit.store(offset, Ordering::Relaxed);
    }

    /// The cleaner's checkpoint: the records below it have displaced all earlier ones of their keys.
    pub fn clean_below(&self) -> i64 {
        let checkpoint = &self.location.load().log_dir.cleaner_offsets;
        checkpoint.get(&self.topic_partition).unwrap_or(0)
    }

    /// The lowest offset of a transaction whose marker is not in the log.
    pub fn first_undecided_offset(&self) -> Option<i64> {
        aside::lock(&self.writer).producers.first_undecided_offset()
    }

    /// Durably notes that a swap is about to remove tombstones or markers below `offset`. Returns what to publish after
    /// the swap. The caller holds the rewriting lock.
    pub(super) fn begin_removal(&self, offset: i64) -> Result<Removals, StorageError> {
        let before = self.removals();
        let after = self.write_removals(before.below.max(offset), before.source)?;
        self.publish_removals(Removals {
            version: Removals::NO_VERSION,
            ..after
        });
        Ok(after)
    }

    pub(super) fn publish_removals(&self, removals: Removals) {
        self.removals.published.store(Arc::new(removals));
    }

    fn write_removals(
        &self,
        below: i64,
        source: Option<CopySource>,
    ) -> Result<Removals, StorageError> {
        let removals = Removals {
            below,
            version: new_version(),
            source,
        };
        write_sealed(&self.location().dir, REMOVALS, &removals.format())?;
        Ok(removals)
    }

    /// Reads the file, while the log is opened. If it is damaged, anything committed may have been removed.
    pub(super) fn load_removals(&self) -> Result<(), StorageError> {
        let path = self.location().dir.join(REMOVALS);
        let removals = match read_sealed(&path, Removals::parse)? {
            Some(removals) => removals,
            None => {
                tracing::warn!(
                    file = %path.display(),
                    "the record of removed tombstones is corrupt; followers that are behind will copy this log again"
                );
                self.write_removals(self.high_watermark().max(self.clean_below()), None)?
            }
        };
        self.publish_removals(removals);
        Ok(())
    }
}
