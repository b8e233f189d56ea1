//! Where the copies of one partition's batches are, which of them faults have destroyed, and what each election may
//! therefore give up.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use highwater_replication::cluster::{
    ClusterImage, PartitionImage, ReplicationDefaults, TopicRules,
};
use highwater_replication::runtime::partition::RoleView;
use highwater_storage::{BrokerEpoch, BrokerId, LeaderEpoch, TopicId, TopicPartition};
use simulation_machine::now_ms;

use super::absence::{is_offline, recent_ms};
use super::files;
use super::judges::excuses::{Candidate, Damage, Election, Excuse, Missing};
use super::judges::min_isr;
use super::judges::rules::Rules;
use super::judges::syncs::Syncs;
use super::sample::{Contents, ReplicaSample};
use crate::exposure::{Exposure, Loss};
use crate::settings::Timing;
use crate::story::{self, Kind};

/// The observer may see an image so much later than the controller made it.
const LATE_IMAGE_MS: u64 = 500;

#[derive(Default)]
struct Copy {
    log_dirs: Vec<PathBuf>,
    /// As last sampled or read.
    log: Contents,
    /// Whether the node is down, so that only a fault can have changed the files.
    is_closed: bool,
    /// Whether a fault has done harm that only the next start brings to light: to the topic id, without which it may set
    /// the log aside, or to bytes that the page cache still shows.
    has_hidden_harm: bool,
    /// The epoch in which the node takes itself for the leader.
    leads_in: Option<LeaderEpoch>,
}

/// An election that has given up records with an excuse.
struct GivenUp {
    election: Election,
    /// What a deposed leader is later seen to have committed from here on was given up too.
    committed_end: i64,
}

/// A broker in the previous image.
#[derive(Clone, Copy)]
struct Standing {
    epoch: BrokerEpoch,
    is_active: bool,
    /// Whether this run has been in service. Otherwise it is still starting.
    has_served: bool,
    /// When an image last showed it in service, or with a new registration.
    alive_ms: u64,
}

pub(super) struct Copies {
    name: TopicPartition,
    topic_id: TopicId,
    exposure: Exposure,
    copies: BTreeMap<i32, Copy>,
    /// Each is kept until its replica is in sync again.
    damages: Vec<Damage>,
    given_up: Vec<GivenUp>,
    /// The lowest `min.insync.replicas` since all replicas were last in sync.
    promised_copies: usize,
    syncs: Syncs,
    is_compacted: bool,
    /// The brokers of the replicas.
    brokers: BTreeMap<i32, Standing>,
}

impl Copies {
    pub(super) fn new(name: TopicPartition, topic_id: TopicId, exposure: Exposure) -> Self {
        Self {
            name,
            topic_id,
            exposure,
            copies: BTreeMap::new(),
            damages: Vec::new(),
            given_up: Vec::new(),
            promised_copies: usize::MAX,
            syncs: Syncs::Nothing,
            is_compacted: false,
            brokers: BTreeMap::new(),
        }
    }

    /// Whether an election after `epoch` has given up anything.
    pub(super) fn has_given_up_after(&self, epoch: LeaderEpoch) -> bool {
        self.given_up_after(epoch).next().is_some()
    }

    /// Whether such an election has chosen a replica whose log a fault had damaged.
    pub(super) fn has_elected_damaged_after(&self, epoch: LeaderEpoch) -> bool {
        self.given_up_after(epoch).any(|GivenUp { election, .. }| {
            (election.damages.iter()).any(|damage| damage.node == election.winner)
        })
    }

    /// Whether an election after `epoch` has an excuse for giving up `missing`.
    pub(super) fn excuses(&self, epoch: LeaderEpoch, missing: Missing<'_>) -> bool {
        self.given_up_after(epoch).any(|given_up| {
            let is_later = match missing {
                Missing::Batch(batch) => batch.base_offset >= given_up.committed_end,
                Missing::End(offset) => offset > given_up.committed_end,
            };
            is_later || given_up.election.excuse(missing).is_some()
        })
    }

    fn given_up_after(&self, epoch: LeaderEpoch) -> impl Iterator<Item = &GivenUp> {
        let all = self.given_up.iter();
        all.filter(move |given_up| given_up.election.leader_epoch > epoch.0)
    }

    pub(super) fn on_sample(&mut self, node: i32, sample: &ReplicaSample, log_dirs: &[PathBuf]) {
        if let RoleView::Leader {
            effective_min_isr, ..
        } = sample.view.role
        {
            self.promised_copies = self.promised_copies.min(effective_min_isr);
        }
        self.syncs = sample.syncs;
        let copy = self.copies.entry(node).or_default();
        let before = std::mem::replace(&mut copy.log, sample.contents.clone());
        copy.is_closed = false;
        copy.leads_in = sample.view.is_leader().then_some(sample.view.leader_epoch);
        if sample.is_first {
            copy.log_dirs = log_dirs.to_vec();
            // To the product, a log directory that is away is a disk that was lost.
            if (std::mem::take(&mut copy.has_hidden_harm) || !files::are_present(log_dirs))
                && let Some(left) = before.left_in(&sample.contents, self.is_compacted)
            {
                let is_unsynced = self.exposure.loss_of(node) == Some(Loss::Unsynced)
                    && files::are_present(log_dirs);
                self.damages.push(Damage {
                    node,
                    before,
                    left,
                    is_unsynced,
                });
            }
        }
    }

    /// Whether the node's log started right after `offset` until a fault took its first batch.
    pub(super) fn had_deleted_last(&self, node: i32, offset: i64) -> bool {
        let mut own = self.damages.iter().filter(|damage| damage.node == node);
        own.any(|damage| damage.left.batches.is_empty() && damage.before.start_offset == offset + 1)
    }

    /// Readers will skip records that had been deleted, and cannot tell that from a loss.
    pub(super) fn on_start_taken_back(&self, end_offset: i64) {
        self.exposure
            .on_given_up(self.topic_id, &self.name, end_offset);
    }

    pub(super) fn on_leader_with_gap(&self) {
        self.exposure.on_gap(self.topic_id, self.name.partition);
    }

    /// The node's replica is in the ISR of the present leader, and has all that is committed.
    pub(super) fn on_in_sync(&mut self, node: i32) {
        self.damages.retain(|damage| damage.node != node);
    }

    /// Every replica is in the ISR, and the present leader has been sampled.
    pub(super) fn on_all_in_sync(&mut self, state: &PartitionImage, min_isr: usize) {
        let is_replica = |node: i32| state.replicas.contains(&BrokerId(node));
        let is_deposed = |(node, copy): (&i32, &Copy)| {
            let is_outdated = copy.leads_in.is_some_and(|own| own < state.leader_epoch);
            // One that is no replica any more is not sampled once it has heard of that.
            is_outdated && (is_replica(*node) || self.was_hindered(*node))
        };
        if self.damages.iter().any(|damage| is_replica(damage.node))
            || self.copies.iter().any(is_deposed)
        {
            return;
        }
        self.damages.clear();
        self.promised_copies = min_isr;
        let index = self.name.partition;
        self.exposure.on_one_branch(self.topic_id, index, now_ms());
    }

    pub(super) fn on_down(&mut self, node: i32, log_dirs: &[PathBuf]) {
        let copy = self.copies.entry(node).or_default();
        (copy.log_dirs, copy.leads_in) = (log_dirs.to_vec(), None);
        self.read(node, false);
        self.copies.entry(node).or_default().is_closed = true;
    }

    pub(super) fn before_start(&mut self, node: i32) {
        if self.exposure.loss_of(node).is_some() {
            self.read(node, false);
        }
        if let Some(copy) = self.copies.get_mut(&node) {
            copy.is_closed = false;
        }
    }

    pub(super) fn on_lost_writes(&mut self, node: i32, lost: &[PathBuf]) {
        if let Some(copy) = self.copies.get_mut(&node) {
            copy.has_hidden_harm |= lost.iter().any(|file| files::belongs_to(file, &self.name));
        }
    }

    pub(super) fn on_data_loss(&mut self, node: i32) {
        if self.exposure.loss_of(node).is_some() {
            self.read(node, true);
        }
    }

    /// Brings a copy up to date from its files. On a node that a fault has damaged, what is gone counts as destroyed.
    fn read(&mut self, node: i32, is_after_fault: bool) {
        let Some(copy) = self.copies.get_mut(&node) else {
            return;
        };
        let dirs = files::find(&copy.log_dirs, &self.name, self.topic_id);
        copy.has_hidden_harm |= is_after_fault
            && !copy.log.is_empty()
            && dirs.iter().any(|dir| files::topic_id(dir).is_none());
        let logs = dirs.iter().map(|dir| files::read_electable(dir));
        let found = logs.max_by_key(|log| log.end_offset).unwrap_or_default();
        // The copy is in a log directory that is away, even if an election has just begun another.
        if found.is_empty() && !is_after_fault && !files::are_present(&copy.log_dirs) {
            return;
        }
        let before = std::mem::replace(&mut copy.log, found);
        let may_be_cleaned = !copy.is_closed;
        let mut known = before.clone();
        if may_be_cleaned && copy.log.end_offset > 0 {
            known.start_offset = known.start_offset.max(copy.log.start_offset);
        }
        let is_restored = is_after_fault && self.exposure.loss_of(node) == Some(Loss::Synced);
        let left = known.left_in(&copy.log, may_be_cleaned && self.is_compacted);
        let restored = || {
            copy.log
                .restored_apart_from(&before)
                .filter(|_| is_restored)
        };
        let Some(left) = left.or_else(restored) else {
            return;
        };
        let Some(loss) = self.exposure.loss_of(node) else {
            return;
        };
        let is_unsynced = loss == Loss::Unsynced;
        // Such a topic has to survive the loss of any page cache.
        if !(is_unsynced && self.syncs == Syncs::Everything) {
            self.damages.push(Damage {
                node,
                before,
                left,
                is_unsynced,
            });
        }
    }

    /// `committed` are the offsets that are known to be committed and not deleted.
    pub(super) fn on_image(
        &mut self,
        image: &ClusterImage,
        before: &PartitionImage,
        state: &PartitionImage,
        committed: Range<i64>,
    ) {
        let Some(topic) = image.topic_by_id(self.topic_id) else {
            return;
        };
        let rules = TopicRules::of(image, topic, &ReplicationDefaults::default());
        let min_isr = min_isr::promised(&rules, state);
        self.promised_copies = self.promised_copies.min(min_isr);
        self.is_compacted |= Rules::is_compacted(image, &self.name.topic, &state.replicas);
        let unseen = unseen_election(before, state);
        let elected = unseen.as_ref().unwrap_or(state);
        if let Some(BrokerId(winner)) = elected.leader
            && elected.leader_epoch != before.leader_epoch
            && self.may_lose(winner, before, elected)
        {
            let is_requested = self.exposure.is_unclean_requested(&self.name);
            let is_allowed = rules.unclean_leader_election || is_requested;
            let is_unclean_allowed = is_allowed && !is_clean(winner, before, elected);
            let mut candidates =
                self.candidates(image, &elected.replicas, before, elected, is_requested);
            // An unclean election can complete a reassignment, which then removes the replicas that were passed over.
            if is_unclean_allowed && before.leader.is_none() {
                let mut removed = before.replicas.to_vec();
                removed.retain(|id| !elected.replicas.contains(id));
                candidates.extend(self.candidates(image, &removed, before, before, is_requested));
            }
            let election = Election {
                leader_epoch: elected.leader_epoch.0,
                winner,
                candidates,
                damages: self.damages.clone(),
                promised_copies: self.promised_copies,
                is_unclean_allowed,
                syncs: self.syncs,
                is_compacted: self.is_compacted,
            };
            self.on_election(election, committed);
        }
        let standing = |id: &BrokerId| {
            let (epoch, is_active) = (image.broker(*id)?.epoch, image.is_active(*id));
            let old = self.brokers.get(&id.0);
            let alive_ms = match old {
                Some(old) if old.epoch == epoch && !is_active => old.alive_ms,
                // It may have been away since before it got this replica.
                None if !is_active => 0,
                _ => now_ms(),
            };
            Some((
                id.0,
                Standing {
                    epoch,
                    is_active,
                    has_served: is_active
                        || old.is_none_or(|old| old.epoch == epoch && old.has_served),
                    alive_ms,
                },
            ))
        };
        self.brokers = state.replicas.iter().filter_map(standing).collect();
        for (node, copy) in &mut self.copies {
            if !state.replicas.contains(&BrokerId(*node)) {
                copy.log = Contents::default();
            }
        }
    }

    fn may_lose(&mut self, winner: i32, before: &PartitionImage, state: &PartitionImage) -> bool {
        if self.exposure.loss_of(winner).is_some() {
            self.read_if_open(winner);
        }
        !is_clean(winner, before, state) || self.damages.iter().any(|it| it.node == winner)
    }

    fn was_hindered(&self, node: i32) -> bool {
        self.exposure.was_hindered_since(node, recent_ms())
    }

    fn read_if_open(&mut self, node: i32) {
        if self.copies.get(&node).is_some_and(|copy| !copy.is_closed) {
            self.read(node, false);
        }
    }

    fn candidates(
        &mut self,
        image: &ClusterImage,
        replicas: &[BrokerId],
        before: &PartitionImage,
        state: &PartitionImage,
        is_requested: bool,
    ) -> Vec<Candidate> {
        let winner = state.leader.and_then(|id| self.log_if_whole(id.0));
        let candidate = |&id: &BrokerId| {
            let node = id.0;
            self.read_if_open(node);
            let epoch = image.broker(id).map(|broker| broker.epoch);
            // An image can bring several changes at once, so the broker may have been as in the previous one.
            let old = self.brokers.get(&node).copied();
            let is_fenced = !image.is_active(id) || !old.is_some_and(|old| old.is_active);
            let is_stopping = image.broker(id).is_some_and(|it| it.in_controlled_shutdown);
            let has_served = old.is_none_or(|old| old.has_served);
            let away_ms = now_ms() - old.map_or(0, |old| old.alive_ms);
            let copy = self.copies.get(&node);
            let is_absent = if state.leader == Some(id) {
                copy.is_some_and(|copy| !files::are_present(&copy.log_dirs) && !copy.log.is_empty())
                    && !image.has_online_directory(id, before)
            } else {
                // A registration can be committed after its run has ended, which `has_ended` cannot know.
                copy.is_some_and(|copy| copy.is_closed)
                    || epoch.is_none_or(|epoch| self.exposure.has_ended(node, epoch))
                    || old.map(|old| old.epoch) != epoch
                    || is_offline(
                        image.has_online_directory(id, state),
                        state.directory_of(id),
                        (self.exposure).offline_ms(node, self.topic_id, self.name.partition),
                        recent_ms(),
                    )
                    || self.was_hindered(node)
            };
            let mut log = copy.map(|copy| copy.log.clone()).unwrap_or_default();
            if state.leader != Some(id) {
                log = self.before_hole(node, log, winner.as_ref());
            }
            Candidate {
                node,
                log,
                is_absent,
                is_waited_out: away_ms + LATE_IMAGE_MS >= Timing::of_seed().unclean_recovery_ms
                    || (!state.recovering && !image.has_online_directory(id, state)),
                is_fenced: is_stopping || (is_fenced && (is_requested || has_served)),
                is_last_leader: before.leader == Some(id) || before.last_known_elr.contains(&id),
            }
        };
        replicas.iter().map(candidate).collect()
    }

    /// The log of a replica, unless a fault has changed its synced files, which can leave a hole.
    fn log_if_whole(&mut self, node: i32) -> Option<Contents> {
        self.read_if_open(node);
        let is_whole = self.exposure.loss_of(node) != Some(Loss::Synced);
        Some(self.copies.get(&node).filter(|_| is_whole)?.log.clone())
    }

    /// The part of a log that lies before a hole which a fault has made. A hole behind restored segments does not count
    /// if the log could lead in place of `winner`.
    fn before_hole(&self, node: i32, log: Contents, winner: Option<&Contents>) -> Contents {
        let could_lead = winner.is_some_and(|winner| log.could_replace(winner));
        // Segments that compaction had emptied take no batch with them, but the broker cannot know that they were empty.
        if !could_lead && self.has_lost_head(node) {
            return Contents::default();
        }
        let own = self.damages.iter().filter(|damage| damage.node == node);
        let mut open = own.filter(|damage| {
            let first_gone = damage.before.reaching(damage.left.end_offset).first();
            first_gone.is_some_and(|batch| {
                batch.last_offset() < log.end_offset && log.overlapping(batch).is_none()
            }) || (!could_lead && log.restored_apart_from(&damage.before).is_some())
        });
        open.next()
            .map_or_else(|| log.clone(), |damage| damage.left.clone())
    }

    /// Whether a fault has removed the first segments of a replica of a compacted partition.
    fn has_lost_head(&self, node: i32) -> bool {
        let is_headless = |log_dirs: &[PathBuf]| {
            let dirs = files::find(log_dirs, &self.name, self.topic_id);
            dirs.iter().any(|dir| files::has_lost_head(dir))
        };
        self.is_compacted
            && self.exposure.loss_of(node) == Some(Loss::Synced)
            && (self.copies.get(&node)).is_some_and(|copy| is_headless(&copy.log_dirs))
    }

    fn on_election(&mut self, election: Election, committed: Range<i64>) {
        // With `min.insync.replicas=1`, a leader that is cut off goes on committing alone.
        let goes_on = election.is_unclean_allowed
            && self.promised_copies == 1
            && (self.copies.iter())
                .any(|(node, copy)| *node != election.winner && copy.leads_in.is_some());
        let excuse = election.gives_up(committed.clone());
        let Some(excuse) = excuse.or(goes_on.then_some(Excuse::UncleanElection)) else {
            tracing::debug!(?election, "{} may give up nothing", self.name);
            return;
        };
        story::count(Kind::Excuse, excuse.name());
        tracing::info!(
            "EXCUSE {}: node {} may lead {} in epoch {} without some records",
            excuse.name(),
            election.winner,
            self.name,
            election.leader_epoch
        );
        tracing::debug!(?election);
        self.exposure
            .on_given_up(self.topic_id, &self.name, election.fork());
        // A later election can bring back an abandoned branch, which the other replicas have truncated by then.
        self.promised_copies = 1;
        self.given_up.push(GivenUp {
            election,
            committed_end: committed.end,
        });
    }
}

/// Whether the winner was known to have all committed records, with no other election in between.
fn is_clean(winner: i32, before: &PartitionImage, state: &PartitionImage) -> bool {
    let winner = BrokerId(winner);
    state.leader_epoch.0 == before.leader_epoch.0 + 1
        && (before.isr.contains(&winner) || before.eligible_leader_replicas.contains(&winner))
        && (before.recovering || !state.recovering)
}

/// The state after an election whose winner has lost the leadership again within the same image. Only an election makes
/// another replica eligible in a partition without a leader.
fn unseen_election(before: &PartitionImage, state: &PartitionImage) -> Option<PartitionImage> {
    let is_new =
        |id: &&BrokerId| !before.eligible_leader_replicas.contains(id) && !before.isr.contains(id);
    let winner = *state.eligible_leader_replicas.iter().find(is_new)?;
    let is_unseen = before.leader.or(state.leader).is_none()
        && state.leader_epoch.0 > before.leader_epoch.0 + 1;
    is_unseen.then(|| {
        let mut elected = state.clone();
        (elected.leader, elected.leader_epoch.0) = (Some(winner), state.leader_epoch.0 - 1);
        elected
    })
}

impl Contents {
    fn is_empty(&self) -> bool {
        self.end_offset == 0
    }

    /// This log up to the first batch that `now` lacks. `None` if it lacks nothing.
    fn left_in(&self, now: &Self, may_be_compacted: bool) -> Option<Self> {
        let mut batches = self.visible().iter().filter(|it| !it.is_stand_in());
        let gone = batches.find(|batch| match now.overlapping(batch) {
            Some(own) => !own.matches(batch, true),
            None => !may_be_compacted || batch.last_offset() >= now.end_offset,
        });
        let end_offset = gone.map_or(self.end_offset, |batch| batch.base_offset);
        let end_offset = end_offset.min(now.end_offset);
        let kept = self.batches.len() - self.reaching(end_offset).len();
        (end_offset < self.end_offset).then(|| Self {
            start_offset: self.start_offset.min(end_offset),
            end_offset,
            batches: Arc::new(self.batches[..kept].to_vec()),
        })
    }
}
