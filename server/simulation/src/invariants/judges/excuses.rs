//! Whether an election may give up a committed batch. These are all the excuses for a loss that there are.
//!
//! | excuse | the copies that are left |
//! |---|---|
//! | faults destroyed `min.insync.replicas` copies | none |
//! | the topic or an operator allowed an unclean election | only on replicas that are not live |
//! | the wait of unclean recovery ended | only on brokers that are really absent |
//!
//! For a batch that [had to be synced](super::syncs), the loss of a page cache destroys no copy, and the wait is an excuse
//! only if a fault has destroyed one.
//!
//! With the first two, a copy may also be left on a replica that the documented order ranks below the winner, whose
//! log has a later epoch or reaches further behind a hole. A copy that the product has deleted counts neither as destroyed nor as left.

use std::collections::BTreeSet;
use std::ops::Range;

use super::syncs::Syncs;
use crate::invariants::sample::{Batch, Contents};

/// What a new leader lacks.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Missing<'a> {
    Batch(&'a Batch),
    /// The offsets up to this one, whose batches retention has deleted.
    End(i64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Excuse {
    Destroyed,
    UncleanElection,
    WaitEnded,
}

/// What a fault did to one replica.
#[derive(Debug, Clone)]
pub(crate) struct Damage {
    pub(crate) node: i32,
    pub(crate) before: Contents,
    /// Up to the first batch that is gone: a log is of no use beyond a hole.
    pub(crate) left: Contents,
    /// The fault took only what was not synced.
    pub(crate) is_unsynced: bool,
}

/// A replica at an election.
#[derive(Debug, Clone, Default)]
pub(crate) struct Candidate {
    pub(crate) node: i32,
    pub(crate) log: Contents,
    /// Its broker is down, has not registered, is frozen or cut off, or cannot open the log.
    pub(crate) is_absent: bool,
    /// Its broker has been out of service, and has not registered, for `unclean.recovery.timeout.ms`. An election by a
    /// witness also gives up on an offline log directory.
    pub(crate) is_waited_out: bool,
    /// Its broker is shutting down, was fenced after it had served, or is starting and the operator does not wait.
    pub(crate) is_fenced: bool,
    pub(crate) is_last_leader: bool,
}

/// The facts at the moment of an election.
#[derive(Debug, Clone, Default)]
pub(crate) struct Election {
    pub(crate) leader_epoch: i32,
    pub(crate) winner: i32,
    pub(crate) candidates: Vec<Candidate>,
    pub(crate) damages: Vec<Damage>,
    /// On so many replicas a committed batch was at least.
    pub(crate) promised_copies: usize,
    pub(crate) is_unclean_allowed: bool,
    pub(crate) syncs: Syncs,
    pub(crate) is_compacted: bool,
}

impl Missing<'_> {
    fn is_in(self, log: &Contents, is_compacted: bool) -> bool {
        match self {
            Self::Batch(batch) => log.covers(batch, is_compacted),
            Self::End(offset) => log.end_offset >= offset,
        }
    }
}

impl Excuse {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Destroyed => "every copy destroyed",
            Self::UncleanElection => "unclean election",
            Self::WaitEnded => "wait for an absent broker ended",
        }
    }
}

impl Election {
    /// Why the winner may lead without `missing`, if it may.
    pub(crate) fn excuse(&self, missing: Missing<'_>) -> Option<Excuse> {
        let has = |log: &Contents| missing.is_in(log, self.is_compacted);
        // The winner's own copy can be in a log directory that is away.
        let holders: Vec<_> = (self.candidates.iter())
            .filter(|replica| has(&replica.log))
            .filter(|replica| replica.node != self.winner || replica.is_absent)
            .collect();
        let was_synced = matches!(missing, Missing::Batch(batch) if self.syncs.covers(batch));
        let destroyed: BTreeSet<_> = (self.damages.iter())
            .filter(|damage| !(was_synced && damage.is_unsynced))
            .filter(|damage| has(&damage.before) && !has(&damage.left))
            .map(|damage| damage.node)
            .filter(|node| holders.iter().all(|holder| holder.node != *node))
            .collect();
        let is_destroyed = destroyed.len() >= self.promised_copies;
        if holders.is_empty() {
            return is_destroyed.then_some(Excuse::Destroyed);
        }
        let may_wait_end = !was_synced || !destroyed.is_empty();
        let is_waited_for = |it: &Candidate| may_wait_end && it.is_waited_out && it.is_absent;
        if self.is_unclean_allowed {
            let is_passed_over = |holder: &&Candidate| {
                holder.is_absent
                    || holder.is_fenced
                    || self.is_outranked(holder)
                    || self.is_lesser_evil(missing, holder)
            };
            return (holders.iter().all(is_passed_over)).then_some(Excuse::UncleanElection);
        }
        let is_passed_over = |holder: &&Candidate| {
            is_waited_for(holder)
                || (is_destroyed && self.is_outranked(holder))
                || self.is_lesser_evil(missing, holder)
        };
        let excuse = if holders.iter().copied().any(is_waited_for) {
            Excuse::WaitEnded
        } else {
            Excuse::Destroyed
        };
        holders.iter().all(is_passed_over).then_some(excuse)
    }

    /// The excuse for the first thing that the winner lacks and may lack, committed or not: a leader can commit and
    /// acknowledge a batch, and fail before it is sampled. Only offsets from `committed.start` on count.
    pub(crate) fn gives_up(&self, committed: Range<i64>) -> Option<Excuse> {
        let winner = self.winner()?;
        let is_lacking = |batch: &Batch| {
            winner.is_absent
                || !winner.log.covers(batch, self.is_compacted)
                // A hole that a fault has made looks like the work of retention or compaction.
                || self.is_in_hole_of_winner(batch)
        };
        let logs = self.candidates.iter().map(|replica| &replica.log);
        let logs = logs.chain(self.damages.iter().map(|damage| &damage.before));
        let batches = logs.flat_map(|log| log.reaching(committed.start.max(log.start_offset)));
        let end = (winner.log.end_offset < committed.end).then_some(Missing::End(committed.end));
        batches
            .filter(|batch| is_lacking(batch))
            .map(|batch| Missing::Batch(batch))
            .chain(end)
            .find_map(|missing| self.excuse(missing))
    }

    /// The lowest offset at which the winner's log ends, or has another batch than some replica has or had.
    pub(crate) fn fork(&self) -> i64 {
        let Some(winner) = self.winner().filter(|winner| !winner.is_absent) else {
            return 0;
        };
        let logs = self.candidates.iter().map(|replica| &replica.log);
        let logs = logs.chain(self.damages.iter().map(|damage| &damage.before));
        let others = logs.flat_map(|log| log.batches.iter());
        let others = others.filter(|batch| !winner.log.covers(batch, self.is_compacted));
        (others.map(|batch| batch.base_offset)).fold(winner.log.end_offset, i64::min)
    }

    fn winner(&self) -> Option<&Candidate> {
        let mut candidates = self.candidates.iter();
        candidates.find(|replica| replica.node == self.winner)
    }

    fn is_in_hole_of_winner(&self, batch: &Batch) -> bool {
        let has_hole = |winner: &Candidate| {
            batch.last_offset() < winner.log.end_offset && winner.log.overlapping(batch).is_none()
        };
        self.winner().is_some_and(has_hole)
            && self.damages.iter().any(|damage| {
                damage.node == self.winner
                    && damage.left.end_offset <= batch.base_offset
                    && damage.before.overlapping(batch).is_some()
            })
    }

    /// After enough damage or in an unclean election, the holder of what is in the winner's hole can lack what the winner has behind it.
    fn is_lesser_evil(&self, missing: Missing<'_>, holder: &Candidate) -> bool {
        let damaged = BTreeSet::from_iter(self.damages.iter().map(|damage| damage.node));
        let is_longer = |winner: &Candidate| winner.log.end_offset > holder.log.end_offset;
        matches!(missing, Missing::Batch(batch) if self.is_in_hole_of_winner(batch))
            && (self.is_unclean_allowed || damaged.len() >= self.promised_copies)
            && self.winner().is_some_and(is_longer)
    }

    /// The latest epoch wins, unless it would displace what the last leader has.
    fn is_outranked(&self, holder: &Candidate) -> bool {
        let last_epoch = |replica: &Candidate| {
            let batches = replica.log.batches.iter().rev();
            let mut epochs = batches.map(|batch| batch.partition_leader_epoch);
            epochs.find(|epoch| *epoch < self.leader_epoch)
        };
        !holder.is_last_leader && self.winner().and_then(last_epoch) > last_epoch(holder)
    }
}
