//! The cases in which the manual does not promise all that the oracle asks. A case that fails is run again with its
//! excuse, which leaves some offsets unjudged. Everything else still has to be right.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::case::{Case, Event, Place};
use crate::damage::{BlockFault, Damage};
use crate::files::is_segment;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Excuse {
    /// A batch has moved, but overlaps neither of its neighbours.
    MovedWithinGap,
    /// On the only replica, damage behind the checkpointed recovery point looks like a write that the power cut has torn.
    TornEnd,
    /// The journal had the only copy of the last batches of the only replica.
    LostJournal,
    /// A closed segment of the only replica is cut short, and consumers skip the hole.
    Hole,
    /// The active segment of the only replica is cut short, and new records get the lost offsets.
    LostEnd,
}

impl Excuse {
    const ALL: [Self; 5] = [
        Self::MovedWithinGap,
        Self::TornEnd,
        Self::LostJournal,
        Self::Hole,
        Self::LostEnd,
    ];

    /// The excuse that applies to `case`, with the offsets that it leaves unjudged.
    pub(crate) fn of(case: &Case<'_>) -> Option<(Self, Range<i64>)> {
        (Self::ALL.into_iter()).find_map(|it| Some((it, it.covers(case)?)))
    }

    /// How its row begins in the manual's table of damage that a broker cannot notice.
    fn row(self) -> &'static str {
        match self {
            Self::MovedWithinGap => "an offset that moves within a gap",
            Self::TornEnd | Self::LostJournal => {
                "damage to what was written shortly before a crash"
            }
            Self::Hole | Self::LostEnd => "a segment file of the only replica that is cut short",
        }
    }

    fn covers(self, case: &Case<'_>) -> Option<Range<i64>> {
        let (log, touched) = (case.log, case.touched());
        let (around, file) = (case.offsets_around(&touched), case.damage.file(log));
        let is_alone = case.place == Place::Alone;
        let is_cut = matches!(case.damage, Damage::Cut(..));
        let is_active = log.batches.last().is_some_and(|it| it.file == file);
        match self {
            Self::MovedWithinGap => {
                let moved = case.damage.moved_offsets(log)?;
                (around.start <= moved.start && moved.end <= around.end).then_some(around)
            }
            Self::TornEnd => {
                let is_last = touched.end == log.batches.len();
                let has_zeros = matches!(
                    case.damage,
                    Damage::Block(_, _, BlockFault::Zeroed | BlockFault::Stale)
                );
                let is_torn =
                    is_last || ((has_zeros || is_cut) && around.start >= log.recovery_point);
                (is_alone && case.event == Event::PowerCut && is_segment(&file) && is_torn)
                    .then_some(around.start..i64::MAX)
            }
            Self::Hole => (is_alone && is_cut && !is_active).then_some(around),
            Self::LostEnd => (is_alone && is_cut && is_active && !touched.is_empty())
                .then_some(around.start..i64::MAX),
            Self::LostJournal => {
                let is_journal = file.to_string_lossy().starts_with("journal-");
                let first = log
                    .batches
                    .iter()
                    .find(|it| it.offsets.start > log.late_offset)?;
                (is_alone && case.event == Event::PowerCutWithJournal && is_journal)
                    .then_some(first.offsets.start..i64::MAX)
            }
        }
    }
}

/// How the rows begin that no case comes upon.
const OUT_OF_REACH: [&str; 2] = [
    "a batch that was written or checked in the last 10 s",
    "a checkpoint or other small file",
];

/// The text under a `heading` of the page at `path` in the repository.
fn section(path: &str, heading: &str) -> String {
    let page = std::fs::read_to_string(format!("{}/../{path}", env!("CARGO_MANIFEST_DIR")));
    let page = page.expect("a page");
    let (_, rest) = page
        .split_once(&format!("# {heading}\n"))
        .expect("the heading");
    rest.split("\n#").next().expect("some text").to_owned()
}

#[test]
fn the_excuses_are_those_of_the_manual() {
    let table = section("docs/recovery.md", "Damage that a broker cannot notice");
    let rows = Vec::from_iter(
        table
            .lines()
            .filter_map(|line| line.strip_prefix("| "))
            .skip(1),
    );
    let known = Excuse::ALL.into_iter().map(Excuse::row);
    let known = BTreeSet::from_iter(known.chain(OUT_OF_REACH));
    for start in &known {
        assert!(
            rows.iter().any(|row| row.starts_with(start)),
            "no row begins with: {start}"
        );
    }
    assert_eq!(
        rows.len(),
        known.len(),
        "a row is neither an excuse nor out of reach"
    );
    let listed = section("server/simulation/README.md", "Excuses for damage");
    for excuse in Excuse::ALL {
        assert!(
            listed.contains(&format!("| `{excuse:?}` |")),
            "{excuse:?} is not listed"
        );
    }
}
