//! The offsets that a share partition keeps track of, as runs that are cut where their records come to differ.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::stored::DeliveryState;

/// Consecutive offsets that are alike. The first is its key in the window.
#[derive(Clone, Debug)]
pub(super) struct Run {
    pub(super) last_offset: i64,
    pub(super) state: DeliveryState,
    pub(super) delivery_count: i16,
    /// The first and last offset that were delivered together the first time. They are delivered together again.
    pub(super) range: (i64, i64),
    /// Whether this leader has delivered it. Otherwise its range is yet to be cut to the size of a fetch.
    pub(super) has_range: bool,
    /// Set while it is acquired.
    pub(super) lock: Option<Lock>,
    /// The state that an acknowledgement gives it once that is stored. Until then it stays acquired, and is *in
    /// transition*: nobody can acknowledge it, and its lock does not end.
    pub(super) next_state: Option<DeliveryState>,
    /// Whether its latest acknowledgement was a rejection.
    pub(super) is_rejected: bool,
    pub(super) storing: Storing,
}

#[derive(Clone, Debug)]
pub(super) struct Lock {
    pub(super) member_id: Arc<str>,
    pub(super) ends_at_ms: i64,
}

/// How far the latest change of a run is on its way to the share coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Storing {
    Done,
    Due,
    Sent,
}

impl Run {
    /// Offsets that nobody has had yet.
    pub(super) fn new(first_offset: i64, last_offset: i64) -> Self {
        Self {
            last_offset,
            state: DeliveryState::Available,
            delivery_count: 0,
            range: (first_offset, last_offset),
            has_range: false,
            lock: None,
            next_state: None,
            is_rejected: false,
            storing: Storing::Done,
        }
    }

    pub(super) fn is_available(&self) -> bool {
        self.state == DeliveryState::Available
    }
}

/// Runs without holes, from the start offset up to the end offset.
#[derive(Debug)]
pub(super) struct Window {
    start_offset: i64,
    /// The offset after the window's last record.
    end_offset: i64,
    runs: BTreeMap<i64, Run>,
}

impl Window {
    pub(super) fn new(start_offset: i64) -> Self {
        Self {
            start_offset,
            end_offset: start_offset,
            runs: BTreeMap::new(),
        }
    }

    pub(super) fn start_offset(&self) -> i64 {
        self.start_offset
    }

    pub(super) fn end_offset(&self) -> i64 {
        self.end_offset
    }

    pub(super) fn run_count(&self) -> usize {
        self.runs.len()
    }

    /// How many offsets it has, final ones included.
    pub(super) fn len(&self) -> i64 {
        self.end_offset - self.start_offset
    }

    /// The runs that have an offset from `offset` on, each with the first such offset.
    pub(super) fn from(&self, offset: i64) -> impl Iterator<Item = (i64, &Run)> {
        let around = self.runs.range(..=offset).next_back();
        let around = around.filter(|(_, run)| run.last_offset >= offset);
        let runs = self
            .runs
            .range(around.map_or(offset, |(first, _)| *first)..);
        runs.map(move |(first, run)| (offset.max(*first), run))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (i64, &Run)> {
        self.runs.iter().map(|(first, run)| (*first, run))
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = (i64, &mut Run)> {
        self.runs.iter_mut().map(|(first, run)| (*first, run))
    }

    /// The runs of exactly these offsets, as far as they are not below the start. The window grows to have them.
    /// `last_offset` is below `i64::MAX`.
    pub(super) fn cut_out(
        &mut self,
        first_offset: i64,
        last_offset: i64,
    ) -> impl Iterator<Item = (i64, &mut Run)> {
        let end_offset = last_offset + 1;
        if end_offset > self.end_offset {
            let run = Run::new(self.end_offset, last_offset);
            self.runs.insert(self.end_offset, run);
            self.end_offset = end_offset;
        }
        self.cut_before(first_offset);
        self.cut_before(end_offset);
        let runs = self
            .runs
            .range_mut(first_offset.min(end_offset)..end_offset);
        runs.map(|(first, run)| (*first, run))
    }

    fn cut_before(&mut self, offset: i64) {
        if let Some((_, run)) = self.runs.range_mut(..offset).next_back()
            && run.last_offset >= offset
        {
            let rest = run.clone();
            run.last_offset = offset - 1;
            self.runs.insert(offset, rest);
        }
    }

    /// Moves the start offset over the final runs in front.
    pub(super) fn advance(&mut self) {
        while let Some(first) = self.runs.first_entry()
            && first.get().state.is_final()
        {
            self.start_offset = first.remove().last_offset + 1;
        }
    }
}
