//! All that is known of one partition; passes each observation to its judges.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use highwater_replication::cluster::{
    ClusterImage, PartitionImage, ReplicationDefaults, TopicImage, TopicRules,
};
use highwater_replication::runtime::partition::{Leadership, RoleView};
use highwater_storage::{BrokerId, LeaderEpoch, TopicId, TopicPartition};
use simulation_machine::now_ms;

use super::copies::Copies;
use super::files;
use super::judges::committed::Committed;
use super::judges::leadership::LeadershipHistory;
use super::judges::metadata::MetadataHistory;
use super::judges::min_isr;
use super::judges::removals::{Look, Removals};
use super::judges::replica::{self, Kept, Step};
use super::judges::rules::Rules;
use super::judges::syncs::Syncs;
use super::judges::tables::Tables;
use super::sample::{Contents, ReplicaSample};
use crate::exposure::Exposure;
use crate::load::{SHARE_STATE_TOPIC, TUNED_TOPIC};
use crate::restores::Restores;
use crate::verdict::{Verdict, ensure};

/// The storage of a node.
#[derive(Default)]
pub(super) struct Disk {
    pub(super) log_dirs: Vec<PathBuf>,
    /// It may have lost records, and has not completed a start since.
    pub(super) has_unreported_loss: bool,
    /// It has lost only what was not synced, and a later run has registered, which takes it out of every ISR and ELR.
    pub(super) has_reported_crash: bool,
}

#[derive(Default)]
struct Replica {
    /// The last one of the node's current run.
    sample: Option<ReplicaSample>,
    /// Its last segment, if that was read since the sample.
    tail: Option<Contents>,
    /// Below this offset it was compared with what is committed.
    compared_below: i64,
    /// What its next start must find.
    kept: Option<Kept>,
}

/// A member of the ISR or ELR was found without committed records. That is a violation unless it has acted on
/// metadata that no probe had reported yet, so the verdict waits for its next report.
struct Lack {
    node: i32,
    leader_epoch: LeaderEpoch,
    message: String,
}

pub(super) struct PartitionHistory {
    pub(super) name: TopicPartition,
    topic_id: TopicId,
    copies: Copies,
    /// In the newest image.
    state: Arc<PartitionImage>,
    leaderships: LeadershipHistory,
    committed: Committed,
    removals: Removals,
    tables: Tables,
    exposure: Exposure,
    sampled_ms: u64,
    replicas: BTreeMap<i32, Replica>,
    /// When each node was last in sync, and its high watermark then.
    last_in_sync: BTreeMap<i32, (u64, i64)>,
    /// Nodes that a reassignment has ever taken it from.
    removed_from: BTreeSet<i32>,
    lack: Option<Lack>,
    /// Whether `cleanup.policy` is `compact` alone, and always has been.
    keeps_log_start: bool,
}

impl PartitionHistory {
    pub(super) fn new(
        topic: &TopicImage,
        index: i32,
        state: &Arc<PartitionImage>,
        exposure: Exposure,
    ) -> Self {
        let name = TopicPartition::new(Arc::clone(&topic.name), index);
        Self {
            copies: Copies::new(name.clone(), topic.id, exposure.clone()),
            name,
            topic_id: topic.id,
            state: Arc::clone(state),
            leaderships: LeadershipHistory::default(),
            committed: Committed::new(now_ms()),
            removals: Removals::default(),
            tables: Tables::default(),
            exposure,
            sampled_ms: now_ms(),
            replicas: BTreeMap::new(),
            last_in_sync: BTreeMap::new(),
            removed_from: BTreeSet::new(),
            lack: None,
            keeps_log_start: false,
        }
    }

    pub(super) fn replicas(&self) -> impl Iterator<Item = i32> {
        self.state.replicas.iter().map(|id| id.0)
    }

    pub(super) fn has_stayed_on(&self, node: i32) -> bool {
        self.state.replicas.contains(&BrokerId(node)) && !self.removed_from.contains(&node)
    }

    pub(super) fn is_compacted(&self) -> bool {
        self.committed.is_compacted
    }

    /// The judge of the replicas' tables, unless the log was never compacted.
    pub(super) fn tables(&self) -> Option<&Tables> {
        self.is_compacted().then_some(&self.tables)
    }

    fn restores(&self, change: impl FnOnce(&mut Restores)) {
        (self.exposure).restores(self.topic_id, self.name.partition, change);
    }

    /// The end of what is committed, once the current leader has been sampled.
    pub(super) fn committed_end(&self) -> Option<i64> {
        (self.committed.leader_epoch == self.state.leader_epoch)
            .then_some(self.committed.end_offset)
    }

    pub(super) fn on_image(
        &mut self,
        image: &ClusterImage,
        state: &Arc<PartitionImage>,
        disks: &BTreeMap<i32, Disk>,
    ) -> Verdict {
        let configs = image.topic_configs(&self.name.topic);
        let policy = configs.and_then(|configs| configs.get("cleanup.policy"));
        self.committed.is_compacted |=
            Rules::is_compacted(image, &self.name.topic, &state.replicas);
        self.keeps_log_start =
            policy.is_some_and(|policy| &**policy == "compact") && *self.name.topic != *TUNED_TOPIC;
        if let Some(BrokerId(leader)) = state.leader {
            self.removals.on_leader(leader);
            let damaged = self.exposure.damaged_nodes();
            let beginners = (state.replicas.iter())
                .filter(|id| damaged.contains(&id.0) || !self.state.replicas.contains(id));
            self.restores(|it| it.on_leader(leader, beginners.map(|id| id.0)));
        }
        self.leaderships
            .on_leadership(&Leadership::from(&**state))?;
        let before = std::mem::replace(&mut self.state, Arc::clone(state));
        self.copies
            .on_image(image, &before, state, self.committed.offsets());
        self.committed.has_branches = self.copies.has_given_up_after(LeaderEpoch(-1));
        if before == *state {
            return Ok(());
        }
        for BrokerId(node) in before
            .replicas
            .iter()
            .filter(|id| !state.replicas.contains(id))
        {
            self.removed_from.insert(*node);
            self.last_in_sync.remove(node);
            self.replicas.remove(node);
            self.lack.take_if(|lack| lack.node == *node);
        }
        self.look_for_lack(disks);
        Ok(())
    }

    pub(super) fn on_sample(
        &mut self,
        node: i32,
        sample: ReplicaSample,
        metadata: &MetadataHistory,
        disks: &BTreeMap<i32, Disk>,
    ) -> Verdict {
        let image = sample
            .metadata_offset
            .and_then(|offset| metadata.at(offset));
        let log_dirs = disks.get(&node).map_or(&[][..], |disk| &disk.log_dirs);
        self.copies.on_sample(node, &sample, log_dirs);
        let sample_of = |node| self.replicas.get(&node)?.sample.as_ref();
        if let Some(before) = sample_of(node).filter(|_| self.keeps_log_start && !sample.is_first)
            && let Some(leader) = sample.view.leader.and_then(|id| sample_of(id.0))
        {
            replica::check_copied_epochs(before, &sample, leader)?;
        }
        let replica = self.replicas.entry(node).or_default();
        let before = replica.sample.take().filter(|_| !sample.is_first);
        if sample.view.role != RoleView::None
            && before
                .as_ref()
                .is_none_or(|before| before.view != sample.view)
        {
            self.leaderships.on_view(node, &sample.view)?;
        }
        let min_isr = image.filter(|_| sample.view.is_leader()).and_then(|image| {
            let topic = image.topic_by_id(self.topic_id)?;
            let rules = TopicRules::of(image, topic, &ReplicationDefaults::default());
            let promised = min_isr::promised(&rules, topic.partition(self.name.partition)?);
            // A replica learns that a reassignment has completed before its node publishes that image.
            Some(promised.min(rules.effective_min_isr(&sample.view.replicas)))
        });
        // An unclean election may give up a log whose disk is away.
        let has_begun_anew = sample.status.recovered_end_offset == 0 && self.committed.has_branches;
        // Where no replica had a segment, the leader goes on with a gap, and its followers copy that.
        // An older copy that is laid over a leader's log can also take its start back, before records that it had deleted.
        let is_deleted = |end| {
            sample.is_first && sample.view.is_leader() && end <= self.committed.offsets().start
        };
        let hole_end = sample.ends_in_hole().then_some(sample.contents.end_offset);
        let gap_end = hole_end.or_else(|| sample.contents.last_gap_end());
        let has_gap = gap_end.is_some_and(|end| self.committed.has_branches || is_deleted(end));
        if has_gap && !self.committed.has_branches {
            self.copies.on_start_taken_back(sample.contents.end_offset);
        }
        replica::check(&Step {
            before: before.as_ref(),
            now: &sample,
            kept: replica.kept.take().filter(|_| !has_begun_anew),
            min_isr,
            is_compacted: self.committed.is_compacted || has_gap,
        })?;
        let (copies, epoch) = (&self.copies, self.committed.leader_epoch);
        // A log that has lost its first segment starts at the last record that it had deleted.
        let start_offset = sample.contents.start_offset;
        if sample.view.is_leader()
            && sample.view.leader_epoch > epoch
            && copies.had_deleted_last(node, start_offset)
        {
            self.committed.on_deleted_below(start_offset + 1);
        }
        let was_cut = sample.view.is_leader()
            && self
                .committed
                .on_leader(&sample, now_ms(), &|missing| copies.excuses(epoch, missing))?;
        if self.committed.leader_epoch > epoch && copies.has_given_up_after(epoch) {
            let is_damaged = sample.had_hole || copies.has_elected_damaged_after(epoch);
            self.tables.on_loss(&sample, is_damaged);
            let is_old_log_away = sample.status.recovered_end_offset == 0
                && self.exposure.is_log_away(node, &self.name);
            // A full disk may have taken the place of its outdated log.
            if let Some(&(since_ms, held_below)) = self.last_in_sync.get(&node)
                && !(is_damaged || is_old_log_away || self.exposure.has_lacked_space(node))
                && !self.exposure.damaged_since(since_ms).contains(&node)
            {
                self.tables.check_first_heir(held_below)?;
            }
        }
        if has_gap && sample.view.is_leader() {
            self.committed.is_compacted = true;
            self.copies.on_leader_with_gap();
        }
        let from = if sample.is_rewritten {
            0
        } else {
            replica.compared_below
        };
        // The winner of an excused election does without its hole a moment before it shows that it leads.
        let is_about_to_lead = sample.had_hole
            && self.state.leader == Some(BrokerId(node))
            && self.copies.has_given_up_after(self.committed.leader_epoch);
        if !is_about_to_lead {
            replica.compared_below = self.committed.compare(&sample, from)?;
        }
        let (state, is_led) = (
            &self.state,
            self.committed.leader_epoch == self.state.leader_epoch,
        );
        if is_led && sample.view.leader_epoch == state.leader_epoch {
            if state.isr.contains(&BrokerId(node)) && self.committed.ends_in(&sample.contents) {
                self.copies.on_in_sync(node);
                (self.last_in_sync).insert(node, (now_ms(), sample.status.high_watermark));
                self.restores(|it| it.on_in_sync(node, now_ms()));
                // The leader may know already that this replica has left the ISR.
                let is_outdated = self.leaderships.is_outdated(state.partition_epoch);
                let (synced, committed) = (sample.synced_offset, self.committed.end_offset);
                let due = sample.syncs.due_offset(&sample.contents, committed);
                // A replica that is elected right after its start does not know yet what its last run has synced.
                let is_of_last_run = sample.view.is_leader()
                    && sample.syncs != Syncs::Everything
                    && due <= sample.status.recovered_end_offset;
                ensure!(
                    is_outdated || is_of_last_run || synced >= due,
                    "isr-has-synced",
                    "{committed} is committed, so {due} has to be on disk, and this member of the ISR has synced up to {synced}"
                );
            }
            if let Some(min_isr) = min_isr.filter(|_| state.isr.len() == state.replicas.len()) {
                self.copies.on_all_in_sync(state, min_isr);
            }
        }
        self.check_removals(node, before.as_ref(), &sample, metadata)?;
        self.check_table(node, before.as_ref(), &sample)?;
        let replica = self.replicas.entry(node).or_default();
        (replica.sample, replica.tail) = (Some(sample), None);
        if was_cut {
            self.replicas
                .values_mut()
                .for_each(|replica| replica.compared_below = 0);
        }
        self.look_for_lack(disks);
        Ok(())
    }

    fn check_table(
        &mut self,
        node: i32,
        before: Option<&ReplicaSample>,
        now: &ReplicaSample,
    ) -> Verdict {
        let (log, committed) = (&now.contents, now.status.high_watermark);
        let known = before.filter(|_| !now.is_rewritten);
        (self.tables).on_seen(log, known.map_or(0, |known| known.contents.end_offset));
        // Such a replica may be on a branch that an election has abandoned, or on one that the judge has yet to see.
        if self.committed.has_branches && now.view.leader_epoch != self.committed.leader_epoch {
            return Ok(());
        }
        if now.view.is_leader() {
            self.tables.on_committed(log, committed);
        }
        let is_in_sync = now.view.isr.contains(&BrokerId(node)) && self.committed.ends_in(log);
        let is_new = now.is_rewritten || before.is_none_or(|it| it.view != now.view);
        let tables = self.tables().filter(|_| is_in_sync && is_new);
        tables.map_or(Ok(()), |tables| tables.check(log, committed))
    }

    fn check_removals(
        &mut self,
        node: i32,
        before: Option<&ReplicaSample>,
        now: &ReplicaSample,
        metadata: &MetadataHistory,
    ) -> Verdict {
        let (exposure, topic_id, name) = (&self.exposure, self.topic_id, &self.name);
        let since_ms = std::mem::replace(&mut self.sampled_ms, now_ms());
        if exposure.may_have_lost(topic_id, name.partition, since_ms) {
            self.removals.start_over(now);
            return Ok(());
        }
        let damaged = || exposure.damaged_since(exposure.started_ms(node));
        self.removals.check(&Look {
            node,
            before,
            now,
            // The share coordinator deletes what its snapshots have replaced, without a request.
            deletion_sent: if *name.topic == *SHARE_STATE_TOPIC {
                i64::MAX
            } else {
                exposure.deletion_sent(topic_id, name.partition)
            },
            is_damaged: now.is_first && damaged().contains(&node),
            rules_since: &|broker, offset| {
                let images = metadata.since(offset);
                let images = images.filter(move |image| image.topic_by_id(topic_id).is_some());
                Box::new(images.map(move |image| Rules::of(image, &name.topic, broker)))
            },
        })
    }

    /// Whoever the controller may elect cleanly must have all that is committed.
    fn look_for_lack(&mut self, disks: &BTreeMap<i32, Disk>) {
        let (state, committed) = (&self.state, &self.committed);
        // The answer to a leader's AlterPartition can overtake the metadata.
        let is_outdated = self.leaderships.is_outdated(state.partition_epoch);
        if self.lack.is_some() || is_outdated || committed.end_offset == 0 {
            return;
        }
        for &BrokerId(node) in state.isr.iter().chain(&state.eligible_leader_replicas) {
            let is_known = |disk: &&Disk| !disk.has_unreported_loss || disk.has_reported_crash;
            let Some(disk) = disks.get(&node).filter(is_known) else {
                continue;
            };
            let replica = self.replicas.entry(node).or_default();
            let sampled = replica.sample.as_ref().map(|sample| &sample.contents);
            if replica
                .tail
                .as_ref()
                .or(sampled)
                .is_some_and(|known| committed.ends_in(known))
            {
                continue;
            }
            // The sample may be old; the files never are.
            let dirs = files::find(&disk.log_dirs, &self.name, self.topic_id);
            let tails = dirs.iter().filter_map(|dir| files::read_tail(dir));
            replica.tail = tails.max_by_key(|tail| committed.ends_in(tail));
            let tail = replica.tail.clone().unwrap_or_default();
            if committed.ends_in(&tail)
                || !files::are_present(&disk.log_dirs)
                || self.copies.has_given_up_after(committed.leader_epoch)
            {
                continue;
            }
            let message = format!(
                "at {} ms {} was committed up to {} ({:?}) with ISR {:?} and ELR {:?}, but on node {node} it ended at {} ({:?})",
                now_ms(),
                self.name,
                committed.end_offset,
                committed.last_batch(),
                state.isr,
                state.eligible_leader_replicas,
                tail.end_offset,
                tail.batches.last(),
            );
            self.lack = Some(Lack {
                node,
                leader_epoch: committed.leader_epoch,
                message,
            });
            return;
        }
    }

    /// The node has reported its metadata.
    pub(super) fn confirm_lack(&mut self, node: i32) -> Verdict {
        if let Some(lack) = self.lack.take_if(|lack| lack.node == node) {
            ensure!(
                self.copies.has_given_up_after(lack.leader_epoch),
                "isr-has-committed",
                "{}",
                lack.message
            );
        }
        Ok(())
    }

    pub(super) fn on_down(&mut self, node: i32, disk: &Disk) {
        self.copies.on_down(node, &disk.log_dirs);
        self.replicas.remove(&node);
        if self.has_stayed_on(node)
            && let [dir] = &files::find(&disk.log_dirs, &self.name, self.topic_id)[..]
            && files::topic_id(dir).is_some()
            && let Some(tail) = files::read_tail(dir)
        {
            let checkpoints = files::checkpoints(dir, &self.name);
            let flushed_offset = checkpoints
                .recovery_point
                // A power cut may undo the rename by which the copy of a move counts.
                .filter(|_| dir.ends_with(self.name.to_string()))
                // At or below the first segment it vouches for no record.
                .filter(|point| files::base_offsets(dir).first() < Some(point))
                .map_or(0, |point| point.min(tail.end_offset));
            let truncated_to = (checkpoints.recovery_point)
                .filter(|point| files::has_unfinished_truncation(dir, *point, tail.end_offset));
            self.replicas.entry(node).or_default().kept = Some(Kept {
                start_offset: checkpoints.log_start_offset.unwrap_or(0),
                end_offset: truncated_to.unwrap_or(tail.end_offset),
                flushed_offset,
            });
            // The files may still hold what recovery has to drop.
            if disk.has_unreported_loss {
                self.on_data_loss(node);
            }
        }
    }

    pub(super) fn before_start(&mut self, node: i32) {
        self.copies.before_start(node);
    }

    pub(super) fn on_data_loss(&mut self, node: i32) {
        self.copies.on_data_loss(node);
        self.expect_only_flushed(node);
    }

    pub(super) fn on_lost_writes(&mut self, node: i32, files: &[PathBuf]) {
        self.copies.on_lost_writes(node, files);
    }

    pub(super) fn expect_only_flushed(&mut self, node: i32) {
        if let Some(replica) = self.replicas.get_mut(&node) {
            replica.tail = None;
            replica.kept = replica.kept.map(Kept::after_power_cut);
        }
    }

    pub(super) fn forget_log(&mut self, node: i32) {
        self.replicas.remove(&node);
    }
}
