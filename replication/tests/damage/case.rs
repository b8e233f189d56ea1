//! The cases: each kind of log, with each damage, followed by each event, in each place.

use std::fmt;
use std::ops::Range;

use highwater_storage::BrokerId;

use crate::cluster::{B1, B2, B3};
use crate::damage::Damage;
use crate::files::Files;
use crate::logs::{Disk, LastSyncs, PreparedLog};

/// What meets the damage first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Event {
    Read,
    Search,
    /// The broker starts after a clean stop. A leader has stopped after its followers, and starts before them.
    Stop,
    /// The broker starts after its process was killed.
    Kill,
    /// All brokers start after a power cut. The journal has no copy of any batch.
    PowerCut,
    /// The same, and only the journal has the last batches.
    PowerCutWithJournal,
    /// The replica has to remove batches that were never committed.
    Truncation,
    Compaction,
    /// A leader is deposed and comes back. A follower is elected when both others have gone, and they come back.
    Election,
}

impl Event {
    const ALL: [Self; 9] = [
        Self::Read,
        Self::Search,
        Self::Stop,
        Self::Kill,
        Self::PowerCut,
        Self::PowerCutWithJournal,
        Self::Truncation,
        Self::Compaction,
        Self::Election,
    ];

    fn last_syncs(self) -> LastSyncs {
        match self {
            Self::PowerCut => LastSyncs::InSegment,
            _ => LastSyncs::InJournal,
        }
    }

    pub(crate) fn is_power_cut(self) -> bool {
        matches!(self, Self::PowerCut | Self::PowerCutWithJournal)
    }

    pub(crate) fn is_start(self) -> bool {
        matches!(self, Self::Stop | Self::Kill) || self.is_power_cut()
    }

    /// The files with which a broker meets this event.
    pub(crate) fn files_of(self, disk: &Disk) -> &Files {
        match self {
            Self::Kill => &disk.killed,
            Self::PowerCut | Self::PowerCutWithJournal => &disk.without_power,
            _ => &disk.stopped,
        }
    }
}

/// Which replica is damaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    Alone,
    Leader,
    Follower,
}

impl Place {
    /// The first one leads.
    pub(crate) fn brokers(self) -> &'static [BrokerId] {
        match self {
            Self::Alone => &[B1],
            Self::Leader | Self::Follower => &[B1, B2, B3],
        }
    }

    pub(crate) fn damaged_broker(self) -> BrokerId {
        match self {
            Self::Alone | Self::Leader => B1,
            Self::Follower => B3,
        }
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Case<'a> {
    pub(crate) log: &'a PreparedLog,
    pub(crate) damage: Damage,
    pub(crate) event: Event,
    pub(crate) place: Place,
}

impl<'a> Case<'a> {
    pub(crate) fn all_of(log: &'a PreparedLog) -> Vec<Self> {
        let mut all = Vec::new();
        let events = Event::ALL.into_iter();
        for event in events.filter(|it| it.last_syncs() == log.last_syncs) {
            let files = event.files_of(&log.suspect);
            for damage in Damage::all(log, files, event == Event::Truncation) {
                // The marker of a clean stop and the like are gone while a broker runs.
                if !event.is_start() && !log.suspect.killed.0.contains_key(&damage.file(log)) {
                    continue;
                }
                let case = |place| Case {
                    log,
                    damage: damage.clone(),
                    event,
                    place,
                };
                all.extend([Place::Alone, Place::Leader, Place::Follower].map(case));
            }
        }
        all
    }

    /// The indexes of the log's batches that the damage changes.
    pub(crate) fn touched(&self) -> Range<usize> {
        (self.damage).touched(self.log, self.event.files_of(&self.log.suspect))
    }

    /// The offsets that the damaged replica may refuse for good, because it has no copy to turn to.
    pub(crate) fn may_withhold(&self) -> Range<i64> {
        match self.place {
            Place::Alone => self.offsets_around(&self.suspects()),
            Place::Leader | Place::Follower => 0..0,
        }
    }

    /// The touched batches, and the neighbour that one of them has come to overlap, if that has a gap on its other side.
    /// Either could then be the one that has moved.
    fn suspects(&self) -> Range<usize> {
        let (batches, Range { start, end }) = (&self.log.batches, self.touched());
        let Some(moved) = self.damage.moved_offsets(self.log).filter(|_| start < end) else {
            return start..end;
        };
        let follows_gap = |index: usize| {
            let pair = batches.get(index.wrapping_sub(1)).zip(batches.get(index));
            pair.is_some_and(|(before, it)| before.offsets.end < it.offsets.start)
        };
        if follows_gap(start.wrapping_sub(1)) && moved.start < batches[start - 1].offsets.end {
            start - 1..end
        } else if follows_gap(end + 1) && moved.end > batches[end].offsets.start {
            start..end + 1
        } else {
            start..end
        }
    }

    /// The offsets of these batches of the log, with the gaps before and behind them.
    pub(crate) fn offsets_around(&self, batches: &Range<usize>) -> Range<i64> {
        if batches.is_empty() {
            return 0..0;
        }
        let before = self.log.batches[..batches.start].last();
        let behind = self.log.batches.get(batches.end);
        let end = behind.map_or(self.log.oracle.end(), |it| it.offsets.start);
        before.map_or(0, |it| it.offsets.end)..end
    }
}

impl fmt::Display for Case<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, event, place) = (self.log.kind, self.event, self.place);
        write!(f, "{kind:?}/{}/{event:?}/{place:?}", self.damage)
    }
}
