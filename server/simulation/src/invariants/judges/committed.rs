//! What is committed in a partition stays, and is the same on every replica.

use std::ops::Range;
use std::sync::Arc;

use highwater_storage::LeaderEpoch;

use super::excuses::Missing;
use crate::invariants::sample::{Batch, Contents, ReplicaSample};
use crate::verdict::{Verdict, ensure, violated};

/// Whether an election has an excuse for giving this up.
type IsExcused<'a> = &'a dyn Fn(Missing<'_>) -> bool;

struct Entry {
    batch: Arc<Batch>,
    /// It was not committed before this time.
    since_ms: u64,
}

/// The batches that were seen below a leader's high watermark.
pub(crate) struct Committed {
    /// The newest epoch whose leader was sampled. That leader had all the entries.
    pub(crate) leader_epoch: LeaderEpoch,
    pub(crate) end_offset: i64,
    /// Whether the topic has ever been compacted, or the log has a gap with an excuse.
    pub(crate) is_compacted: bool,
    /// Below it a leader has deleted everything, so nobody needs to have it.
    start_offset: i64,
    entries: Vec<Entry>,
    /// Whether an election has ever given up records, so that replicas may be on a branch that was abandoned.
    pub(crate) has_branches: bool,
    sampled_ms: u64,
}

impl Committed {
    pub(crate) fn new(now_ms: u64) -> Self {
        Self {
            leader_epoch: LeaderEpoch(-1),
            end_offset: 0,
            is_compacted: false,
            start_offset: 0,
            entries: Vec::new(),
            has_branches: false,
            sampled_ms: now_ms,
        }
    }

    pub(crate) fn last_batch(&self) -> Option<&Batch> {
        self.entries.last().map(|entry| &*entry.batch)
    }

    pub(crate) fn offsets(&self) -> Range<i64> {
        self.start_offset..self.end_offset
    }

    /// Whether a log has the last committed batch. [`compare`](Self::compare) sees to those before it.
    pub(crate) fn ends_in(&self, log: &Contents) -> bool {
        log.end_offset >= self.end_offset
            && self
                .last_batch()
                .filter(|last| last.last_offset() >= self.start_offset)
                .is_none_or(|last| log.covers(last, self.is_compacted))
    }

    /// The next leader had deleted the records below `offset`, and need not have them.
    pub(crate) fn on_deleted_below(&mut self, offset: i64) {
        self.start_offset = self.start_offset.max(offset);
    }

    /// Adds what a leader has committed. Returns whether records were lost, with an excuse, at its election.
    pub(crate) fn on_leader(
        &mut self,
        leader: &ReplicaSample,
        now_ms: u64,
        is_excused: IsExcused<'_>,
    ) -> Verdict<bool> {
        let (epoch, status) = (leader.view.leader_epoch, &leader.status);
        if epoch < self.leader_epoch && self.has_branches {
            return Ok(false);
        }
        let was_cut = epoch > self.leader_epoch && self.on_elected(leader, is_excused)?;
        let end_offset = status.high_watermark;
        if end_offset > self.end_offset {
            let since_ms = self.sampled_ms;
            let new = leader
                .contents
                .reaching(self.end_offset.max(status.log_start_offset));
            let new = new
                .iter()
                .take_while(|batch| batch.last_offset() < end_offset);
            self.entries
                .extend(new.cloned().map(|batch| Entry { batch, since_ms }));
            self.end_offset = end_offset;
        }
        self.start_offset = status.log_start_offset;
        self.sampled_ms = now_ms;
        Ok(was_cut)
    }

    fn on_elected(&mut self, leader: &ReplicaSample, is_excused: IsExcused<'_>) -> Verdict<bool> {
        let (epoch, log, end) = (leader.view.leader_epoch, &leader.contents, self.end_offset);
        let is_kept = |entry: &&Entry| entry.batch.last_offset() >= self.start_offset;
        let mut entries = self.entries.iter().filter(is_kept);
        if let Some(Entry { batch, since_ms }) =
            entries.find(|entry| !log.covers(&entry.batch, self.is_compacted))
        {
            ensure!(
                is_excused(Missing::Batch(batch)),
                "leader-has-committed",
                "it leads in epoch {epoch} with {:?} in place of {batch:?}, committed after {since_ms} ms",
                log.overlapping(batch)
            );
            self.end_offset = batch.base_offset;
        }
        // What it has appended since its election does not make up for anything.
        let inherited = leader.epoch_start_offset().unwrap_or(log.end_offset);
        ensure!(
            inherited >= self.end_offset || is_excused(Missing::End(self.end_offset)),
            "leader-has-committed",
            "it leads in epoch {epoch} from offset {inherited}, but {end} was committed"
        );
        self.end_offset = self.end_offset.min(inherited);
        if self.end_offset < end {
            // Its branch may begin among the records that the leader before it had deleted.
            let mut batches = self.entries.iter().map(|entry| &entry.batch);
            let replaced = batches.find(|batch| {
                log.overlapping(batch).is_some() && !log.covers(batch, self.is_compacted)
            });
            self.end_offset = replaced.map_or(self.end_offset, |batch| {
                batch.base_offset.min(self.end_offset)
            });
        }
        self.entries.retain(|Entry { batch, .. }| {
            (log.start_offset..self.end_offset).contains(&batch.last_offset())
                && log.overlapping(batch).is_some()
        });
        self.leader_epoch = epoch;
        Ok(self.end_offset < end)
    }

    /// Compares a replica with the committed batches from an offset on. Returns where to go on next time.
    ///
    /// It may differ in a tail that it has yet to truncate, and nowhere else.
    pub(crate) fn compare(&self, replica: &ReplicaSample, from: i64) -> Verdict<i64> {
        let log = &replica.contents;
        // An empty log may begin inside a batch that it has yet to fetch.
        if log.start_offset == log.end_offset {
            return Ok(log.end_offset);
        }
        let skipped = self
            .entries
            .partition_point(|entry| entry.batch.last_offset() < from);
        let batches = self.entries[skipped..].iter().map(|entry| &entry.batch);
        let mut batches = batches.take_while(|batch| batch.base_offset < log.end_offset);
        let Some(batch) = batches.find(|batch| !log.covers(batch, self.is_compacted)) else {
            return Ok(self.end_offset.min(log.end_offset));
        };
        let own = log.overlapping(batch);
        let has = |batch: &Arc<Batch>| {
            log.overlapping(batch)
                .is_some_and(|own| own.matches(batch, self.is_compacted))
        };
        let reason =
            if own.is_some_and(|own| own.partition_leader_epoch == batch.partition_leader_epoch) {
                "in the same epoch"
            } else if batches.any(has) {
                "before batches that agree"
            } else if batch.base_offset < replica.status.high_watermark && !self.has_branches {
                "below its high watermark"
            } else {
                return Ok(batch.base_offset);
            };
        violated!(
            "committed-equal",
            "it has {own:?} in place of the committed {batch:?}, {reason}"
        );
    }
}
