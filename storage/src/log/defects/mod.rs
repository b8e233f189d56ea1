//! What is wrong with a log. What compaction has removed is no defect; see [`super::compaction_history`].
//!
//! | defect | what the log has there | remembered in | ends when |
//! |---|---|---|---|
//! | [`damage`] | bytes that are no sound batch | memory | it is repaired, given up or deleted |
//! | a [hole](holes) | nothing, or records that may be from another history | `holes` | the log is truncated there, or the hole is accepted |
//! | a [lost end](LostEnd) | nothing, though batches may have been synced | `incomplete` | the partition has a leader |
//! | [`undecided`] transactions | records whose marker may be in damage | `undecided` | that damage ends |
//!
//! Storage only finds and remembers defects. Replication decides what to do about them, from [`Defects`].

pub(super) mod damage;
pub(super) mod holes;
pub(super) mod undecided;

use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwapOption;
use highwater_host::aside;

use self::damage::{Damage, DamageList};
use self::holes::{Hole, HoleList};
use self::undecided::Undecided;
use super::listing::{INCOMPLETE, remove};

/// What is known to be wrong with a log at one moment. The default is a sound log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Defects {
    /// In order of their offsets.
    pub damage: Vec<Damage>,
    /// In order of their offsets.
    pub holes: Vec<Hole>,
    /// Whether the log may have lost synced records at its end since its partition last had a leader.
    pub is_incomplete: bool,
    /// The offset of the last batch, if its epoch is later than the checkpoint says and nothing else confirms it.
    pub unconfirmed_offset: Option<i64>,
}

impl Defects {
    pub fn first_hole(&self) -> Option<Range<i64>> {
        self.holes.first().map(|hole| hole.offsets.clone())
    }

    /// Whether one of the holes has no records at all.
    pub fn lacks_records(&self) -> bool {
        self.holes.iter().any(|hole| hole.is_empty)
    }

    /// The last hole, if a log that ends at `end_offset` would be sound when it started there. `None` if nothing
    /// follows that hole, or if a transaction may have lost its marker in a hole: it would stay open wherever the log
    /// starts.
    pub fn hole_before_intact_tail(&self, end_offset: i64) -> Option<Range<i64>> {
        let last = self.holes.iter().max_by_key(|hole| hole.offsets.end)?;
        let Range { start, end } = last.offsets;
        // The log must not start within a damaged segment, where every reader would fail.
        let start = if last.is_damaged { end } else { start };
        (end < end_offset && !last.may_hide_marker).then_some(start..end)
    }
}

/// The defects of an open log.
#[derive(Debug, Default)]
pub(super) struct KnownDefects {
    pub(super) damage: DamageList,
    pub(super) holes: HoleList,
    pub(super) lost_end: LostEnd,
    /// Changes under the log's writer lock.
    pub(super) undecided: ArcSwapOption<Undecided>,
}

/// The empty file `incomplete`: the log may have lost records at its end that were synced.
///
/// The controller must not take such a log for the longest one. The start that finds the loss also removes the evidence
/// of syncs, so the file tells the later ones.
#[derive(Debug, Default)]
pub(super) struct LostEnd(AtomicBool);

impl LostEnd {
    pub(super) fn new(has_file: bool) -> Self {
        Self(AtomicBool::new(has_file))
    }

    pub(super) fn is_possible(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }

    /// Removes the file from `dir`, if it is there. An error is only logged.
    pub(super) fn forget(&self, dir: &Path) {
        if self.0.swap(false, Ordering::AcqRel)
            && let Err(error) = aside::run(|| remove(&dir.join(INCOMPLETE)))
        {
            tracing::warn!(%error, "the log will count as incomplete after the next start too");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_could_start_at_its_last_hole_unless_a_reader_would_be_stuck() {
        for (is_damaged, may_hide_marker, end_offset, expected) in [
            (false, false, 50, Some(30..40)),
            (true, false, 50, Some(40..40)),
            (false, true, 50, None),
            (false, false, 40, None),
        ] {
            let hole = |offsets| Hole {
                offsets,
                is_empty: true,
                may_hide_marker,
                is_damaged,
            };
            let defects = Defects {
                holes: vec![hole(10..20), hole(30..40)],
                ..Defects::default()
            };
            assert_eq!(defects.hole_before_intact_tail(end_offset), expected);
        }
    }
}
