//! The *window*: the offsets that a share partition tracks, from its start offset onwards.
//!
//! The window is one sorted map of *runs*, which are consecutive offsets in the same state. A run is split on demand
//! when some of its records change, so a range of any length costs the same. Apache Kafka instead keeps a batch either
//! whole or as a map of its offsets, and many of its bugs arose between those two forms.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::share::stored::DeliveryState;

/// Consecutive offsets in the same state. The first offset is the run's key in the window.
#[derive(Clone, Debug)]
pub(super) struct Run {
    pub(super) last_offset: i64,
    pub(super) state: DeliveryState,
    pub(super) delivery_count: i16,
    /// The first and last offset that were delivered together the first time. They are delivered together again.
    pub(super) range: (i64, i64),
    /// Whether this leader has delivered the run. If not, `range` has yet to be cut to the size of a fetch.
    pub(super) has_range: bool,
    /// The acquisition lock, while the run is acquired.
    pub(super) lock: Option<Lock>,
    /// The state that the run gets once its acknowledgement is stored. Until then the run stays acquired and is *in
    /// transition*: it cannot be acknowledged again, and its lock does not expire.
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

/// The progress of writing a run's latest change to the share coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Storing {
    Done,
    Due,
    Sent,
}

impl Run {
    /// Creates a run of offsets that have never been delivered.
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

    /// The number of offsets in the window, including those in a final state.
    pub(super) fn len(&self) -> i64 {
        self.end_offset - self.start_offset
    }

    /// Iterates over the runs from `offset` onwards, each with its first offset that is not below `offset`.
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

    /// Splits runs at both ends of the range and returns the runs inside it. Offsets below the start offset are
    /// ignored, and the window grows if the range extends past its end. `last_offset` must be below `i64::MAX`.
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

    /// Advances the start offset past the leading runs that are in a final state.
    pub(super) fn advance(&mut self) {
        while let Some(first) = self.runs.first_entry()
            && first.get().state.is_final()
        {
            self.start_offset = first.remove().last_offset + 1;
        }
    }
}
