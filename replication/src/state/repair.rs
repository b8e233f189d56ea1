//! When another replica's batches may take the place of damaged ones, and how long to try.
//!
//! Each replica compacts on its own, so two sound replicas can have different batches at the same offsets.

use highwater_storage::log::Likeness;

use super::removals::LeaderRemovals;

const FIRST_PAUSE_MS: u64 = 100;
const LONGEST_PAUSE_MS: u64 = 10_000;
/// A replica that is catching up, or has just started, may yet get a copy. This takes about three seconds.
const TRIES_BEFORE_NO_COPY: u32 = 5;

/// How far a log is compacted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Compacted {
    /// The records below have displaced all earlier ones of their keys.
    pub(crate) clean_below: i64,
    /// No tombstone or marker is missing from here on.
    pub(crate) removed_below: i64,
}

/// How the log of a replica that tells `other` of its removals relates to this one, up to `end_offset`. `None` stands
/// for a log that was never compacted, and also for any log of Apache Kafka.
pub(crate) fn likeness(
    own: Option<Compacted>,
    other: Option<LeaderRemovals>,
    end_offset: i64,
) -> Likeness {
    let (own, other) = match (own, other) {
        (None, None) => return Likeness::Uncompacted,
        (own, Some(other)) => (own.unwrap_or_default(), other),
        (Some(_), None) => return Likeness::Unknown,
    };
    // Otherwise the copy could bring back an aborted record, or one whose tombstone this log has removed.
    let has_nothing_more =
        other.clean_below >= own.clean_below.min(end_offset).max(own.removed_below);
    // Otherwise it could lack the tombstone for a record that this log still has.
    let lacks_nothing = own.clean_below >= other.below.min(end_offset);
    if has_nothing_more && lacks_nothing {
        Likeness::CompactedAlike
    } else {
        Likeness::Unknown
    }
}

/// The attempts in a row that have left the damage of a log as it was.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Tries(u32);

impl Tries {
    /// Counts another one, and returns the pause before the next.
    pub(crate) fn on_failure(&mut self) -> u64 {
        let pause_ms = FIRST_PAUSE_MS << self.0.min(16);
        self.0 = self.0.saturating_add(1);
        pause_ms.min(LONGEST_PAUSE_MS)
    }

    /// Whether replicas that answer without a sound copy have had the time to get one.
    pub(crate) fn are_enough(self) -> bool {
        self.0 >= TRIES_BEFORE_NO_COPY
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compacted_copy_stands_in_only_if_no_record_comes_back_and_no_tombstone_is_missed() {
        for (own, other, expected) in [
            ((0, 0), (0, 0), Likeness::CompactedAlike),
            ((0, 0), (500, 0), Likeness::CompactedAlike),
            ((500, 0), (100, 0), Likeness::CompactedAlike),
            ((500, 300), (400, 400), Likeness::CompactedAlike),
            ((500, 0), (99, 0), Likeness::Unknown),
            ((500, 300), (299, 0), Likeness::Unknown),
            ((50, 0), (500, 60), Likeness::Unknown),
        ] {
            let (clean_below, removed_below) = own;
            let told = LeaderRemovals {
                clean_below: other.0,
                below: other.1,
                ..LeaderRemovals::NONE
            };
            let compacted = Some(Compacted {
                clean_below,
                removed_below,
            });
            assert_eq!(
                likeness(compacted, Some(told), 100),
                expected,
                "{own:?} {other:?}"
            );
            assert_eq!(likeness(compacted, None, 100), Likeness::Unknown);
            if own == (0, 0) {
                assert_eq!(likeness(None, Some(told), 100), expected);
            }
        }
    }
}
