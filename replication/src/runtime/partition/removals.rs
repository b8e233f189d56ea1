//! Carries out the [rules for removed tombstones and markers](crate::state::removals), as leader and as follower.

use std::sync::atomic::Ordering;

use crate::state::repair::Copies;
use highwater_host::clock;
use highwater_storage::StorageError;
use highwater_storage::log::{Log, Removals};
use highwater_storage::record_batch::Batches;

use super::follow::FollowError;
use super::role::{Partition, Role};
use crate::cluster::slow_disks::can_do_without_replica;
use crate::runtime::leader_endpoint::FetchedRecords;
use crate::state::follower::FetchPosition;
use crate::state::leader::LeaderState;
use crate::state::removals::{
    LeaderRemovals, NewCopy, OutdatedStep, OwnLog, RemovalStep, WaitInput, outdated_step,
    removal_step,
};

/// What a follower has to do to its log before it can use an answer of its leader.
#[derive(Debug, Clone, Copy)]
pub(in crate::runtime) struct Preparation {
    step: Option<RemovalStep>,
    outdated: Option<OutdatedStep>,
    /// What the log inherits as its [`Log::whole_from`].
    whole_from: Option<i64>,
    leader: LeaderRemovals,
    leader_start_offset: i64,
}

impl Preparation {
    /// Whether the answer's records can be appended afterwards. Otherwise they are fetched again.
    pub(in crate::runtime) fn keeps_answer(&self) -> bool {
        self.step.is_none()
    }
}

impl Partition {
    /// Calls `read`, which reads records for a follower. Also returns what that follower has to be told with them,
    /// unless the log was never compacted and lacks nothing.
    pub(super) fn with_removals<T>(&self, read: impl FnOnce() -> T) -> (T, Option<LeaderRemovals>) {
        let (log, before) = (&self.log, self.log.removals());
        let clean_below = (log.was_compacted() || before.below > 0).then(|| log.clean_below());
        let result = read();
        let after = log.removals();
        let told = (clean_below.is_some() || after.below > 0).then(|| LeaderRemovals {
            below: after.below,
            version: if before == after {
                after.version
            } else {
                Removals::NO_VERSION
            },
            clean_below: clean_below.unwrap_or(0),
            limit: log.removal_limit(),
            whole_from: Some(log.whole_from()),
            restored_offset: None,
        });
        (result, told)
    }

    /// Tells the log how far its removals may go, after a change of the role, the ISR or the settings.
    pub(super) fn limit_removals_as(&self, role: &mut Role) {
        if let Some(leader) = role.replica.as_leader_mut() {
            self.limit_removals(leader);
        } else if role.leadership.leader_epoch != self.leader_epoch() {
            // Until the new leader says more.
            self.log.set_removal_limit(0);
        }
    }

    /// Tells a leader's log how far its removals may go. Needs the role lock.
    pub(super) fn limit_removals(&self, leader: &mut LeaderState) {
        if !self.log.is_compacted() {
            return;
        }
        let input = WaitInput {
            now_ms: self.context.now_ms(),
            replica_lag_time_max_ms: self.context.settings().replica_lag_time_max_ms,
            delete_retention_ms: self.log.config().delete_retention_ms,
            log_end_offset: self.log.log_end_offset(),
            removed_below: self.log.removals().below,
        };
        self.log.set_removal_limit(leader.removal_limit(input));
    }

    /// Ends a copy that an unclean election has cut short, before this replica leads. Needs the role lock.
    pub(super) fn end_unfinished_copy(&self) -> Result<(), StorageError> {
        self.log.restore_outdated_log(clock::now_ms())?;
        self.log.count_as_whole();
        let (Removals { below, source, .. }, end) =
            (self.log.removals(), self.log.log_end_offset());
        // Other records will get the offsets from the end on.
        if below > end || source.is_some_and(|it| it.clean_below > end) {
            self.log.set_removals(below.min(end), None)?;
        }
        Ok(())
    }

    /// Takes note of what the leader says with its `answer` to the fetch at `sent`. Returns `None` if the answer can
    /// be used, and otherwise the argument for [`prepare`](Self::prepare). `is_short_of_space` is asked about
    /// the bytes that are to be appended.
    pub(in crate::runtime) fn on_leader_removals(
        &self,
        sent: FetchPosition,
        answer: &FetchedRecords,
        is_short_of_space: impl Fn(&Log, u64) -> bool,
    ) -> Option<Preparation> {
        let (log, leader) = (&self.log, answer.removals.unwrap_or(LeaderRemovals::NONE));
        if log.removal_limit() != leader.limit {
            let _role = self.follow_in(sent.leader_epoch).ok()?;
            log.set_removal_limit(leader.limit);
        }
        let is_in_compacted_part = sent.fetch_offset < leader.compacted_below();
        let own = OwnLog {
            start_offset: log.log_start_offset(),
            end_offset: sent.fetch_offset,
            first_undecided_offset: is_in_compacted_part
                .then(|| log.first_undecided_offset())
                .flatten(),
            removals: log.removals(),
        };
        let step = match log.first_hole() {
            // What the leader lacks in the hole may be a tombstone that this log needs.
            Some(hole) => (hole.start < leader.below).then_some(RemovalStep::CopyAnew),
            None => removal_step(own, leader),
        };
        // An outdated log with uncommitted records would be set aside, and this replica may be in the ISR.
        let may_copy_anew = step.is_none() && sent.fetch_offset <= answer.high_watermark;
        let mending = may_copy_anew.then(|| self.mending_step(sent, leader));
        // Without room for both logs, the copy would stop halfway, unless the outdated one can go.
        let needed_bytes = || {
            if self.can_be_spared() {
                0
            } else {
                log.size_in_bytes()
            }
        };
        let has_room = |_: &RemovalStep| !is_short_of_space(log, needed_bytes());
        let step = step.or_else(|| mending?.filter(has_room));
        let told_whole_from = leader.whole_from.unwrap_or(0).max(leader.compacted_below());
        let whole_from =
            Some(told_whole_from).filter(|it| *it > sent.fetch_offset.max(log.whole_from()));
        let outdated = match log.outdated_log() {
            Some(old) => {
                let last = Batches::new(&answer.records).map_while(Result::ok).last();
                outdated_step(NewCopy {
                    next_end_offset: last
                        .map_or(sent.fetch_offset, |(header, _)| header.next_offset()),
                    committed: answer.high_watermark.max(leader.compacted_below()),
                    // An earlier leader may have compacted further.
                    whole_from: (leader.whole_from).map(|_| told_whole_from.max(log.whole_from())),
                    outdated_end_offset: old.end_offset,
                    needed_below: old.needed_below,
                    is_short_of_space: is_short_of_space(log, answer.records.len() as u64),
                })
            }
            None => log.has_outdated_files().then_some(OutdatedStep::Delete),
        };
        let (step, outdated) = match outdated {
            Some(OutdatedStep::Delete | OutdatedStep::SetAside) if self.needs_outdated_log() => {
                (Some(RemovalStep::Wait), None)
            }
            _ => (step, outdated),
        };
        (step.is_some() || outdated.is_some() || whole_from.is_some()).then_some(Preparation {
            step,
            outdated,
            whole_from,
            leader,
            leader_start_offset: answer.log_start_offset,
        })
    }

    /// Whether enough other replicas are in sync for this one to leave the ISR.
    fn can_be_spared(&self) -> bool {
        let (view, local) = (self.view.load(), self.context.local_broker());
        let others = view.isr.iter().filter(|id| **id != local).count();
        let min_isr = self.log.config().min_insync_replicas.unsigned_abs();
        can_do_without_replica(others, min_isr as usize)
    }

    /// Whether this replica can be elected cleanly, and has committed records only in its outdated log.
    fn needs_outdated_log(&self) -> bool {
        let local = self.context.local_broker();
        let is_eligible =
            self.with_image(|it| it.eligible_leader_replicas.contains(&local)) == Some(true);
        (is_eligible || self.view.load().isr.contains(&local))
            && self.is_only_in_outdated_log(self.log.log_end_offset())
    }

    /// Whether the new copy has yet to reach `offset`, which the outdated log has.
    pub(super) fn is_only_in_outdated_log(&self, offset: i64) -> bool {
        let missing = |end_offset| self.log.log_end_offset()..end_offset;
        (self.log.outdated_log()).is_some_and(|old| missing(old.end_offset).contains(&offset))
    }

    /// What this follower has to do about batches that it has, but that are wrong or damaged.
    fn mending_step(&self, sent: FetchPosition, leader: LeaderRemovals) -> Option<RemovalStep> {
        let is_on_leader = |copies| self.view.load().leader.map(Copies::WholeLog) == Some(copies);
        if self
            .log
            .damage()
            .iter()
            .any(|it| is_on_leader(self.copies_of(it)))
        {
            return Some(RemovalStep::ReplaceDamaged);
        }
        let checked = self.checked_restored_offset.load(Ordering::Relaxed);
        let restored = leader
            .restored_offset
            .filter(|it| *it < sent.fetch_offset && *it != checked);
        restored.map(RemovalStep::CheckRestored)
    }

    /// Carries out `preparation`. Returns false if the follower has to wait before it fetches again. May wait for the
    /// disk.
    pub(in crate::runtime) fn prepare(
        &self,
        sent: FetchPosition,
        preparation: Preparation,
    ) -> Result<bool, FollowError> {
        // Unlinking a large log takes a while, and a change of the role must not wait for it.
        if preparation.outdated == Some(OutdatedStep::Delete) {
            drop(self.follow_in(sent.leader_epoch)?);
            self.log.delete_outdated_log()?;
        }
        let role = self.follow_in(sent.leader_epoch)?;
        if let Some(offset) = preparation.whole_from {
            self.log.raise_whole_from(offset)?;
        }
        match preparation.outdated {
            None | Some(OutdatedStep::Delete) => {}
            Some(OutdatedStep::KeepUntil(offset)) => self.log.keep_outdated_log_until(offset)?,
            Some(OutdatedStep::SetAside) => self.log.set_aside_outdated_log(clock::now_ms())?,
        }
        match preparation.step {
            None => {}
            Some(RemovalStep::Note { below, source }) => self.log.set_removals(below, source)?,
            Some(RemovalStep::Wait) => return Ok(false),
            // In these two cases it keeps its outdated log, and leads with that, as long as it can be elected.
            Some(RemovalStep::ReplaceDamaged) => {
                let damaged = self.log.first_damage();
                self.copy_anew(preparation)?;
                damaged.into_iter().for_each(|it| self.log.note_repair(it));
                self.log.check_damage_again()?;
            }
            Some(RemovalStep::CheckRestored(offset)) => {
                if self.log.has_stand_in_at(offset)? {
                    tracing::warn!(
                        topic_partition = %self.topic_partition, offset,
                        "the leader has got a lost segment back; copying the log again"
                    );
                    self.copy_anew(preparation)?;
                }
                self.checked_restored_offset
                    .store(offset, Ordering::Relaxed);
            }
            // A replica that can be elected cleanly keeps its records. This one lacks committed ones, so it will leave.
            Some(_) if role.leadership.isr.contains(&self.context.local_broker()) => {
                return Ok(false);
            }
            Some(RemovalStep::StepBack(offset)) => self.log.truncate_to(offset)?,
            Some(RemovalStep::CopyAnew) => {
                let leader = preparation.leader;
                tracing::warn!(
                    topic_partition = %self.topic_partition, log_end_offset = sent.fetch_offset, removed_below = leader.below,
                    "the leader has removed tombstones or transaction markers that this replica has not seen; copying \
                     the log again, and keeping the outdated log until then if the disk has room for both"
                );
                self.copy_anew(preparation)?;
            }
        }
        Ok(true)
    }

    fn copy_anew(&self, preparation: Preparation) -> Result<(), StorageError> {
        // An outdated log has no hole, so that it can be ranked and restored.
        if let Some(hole) = self.log.first_hole() {
            self.log.set_aside_from(hole.start, clock::now_ms())?;
        }
        let start_offset = (preparation.leader_start_offset).max(self.log.log_start_offset());
        let needed_below = (preparation.leader.compacted_below()).max(self.log.log_end_offset());
        self.log.begin_new_copy(start_offset, needed_below)
    }

    /// Truncates the log where it diverges from the leader's. If an unclean election takes records away that have
    /// displaced earlier ones here, the leader may still have those, so the log is copied anew. Needs the role lock.
    pub(super) fn truncate_diverged(&self, offset: i64) -> Result<(), StorageError> {
        let log = &self.log;
        let compacted_below = log.clean_below().max(log.removals().below);
        let cuts_compacted = offset < compacted_below.min(log.log_end_offset());
        log.set_aside_from(offset, clock::now_ms())?;
        let (start_offset, end_offset) = (log.log_start_offset(), log.log_end_offset());
        if cuts_compacted && start_offset < end_offset && log.first_hole().is_none() {
            tracing::warn!(
                topic_partition = %self.topic_partition, offset, compacted_below,
                "the truncation reaches into the compacted part; copying the log again, and keeping the outdated log until then"
            );
            // An earlier outdated log may reach beyond the divergence.
            log.set_aside_outdated_log(clock::now_ms())?;
            log.begin_new_copy(start_offset, end_offset)?;
        }
        Ok(())
    }
}
