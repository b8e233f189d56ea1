//! The state of a partition, and the changes of its role.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use arc_swap::ArcSwap;
use highwater_host::aside;
use highwater_host::clock::now_ms;
use highwater_storage::{BrokerId, LeaderEpoch, Log, LogConfig, TopicId, TopicPartition};
use parking_lot::Mutex;

use super::at_end::LeadingEpoch;
use super::idle_follower::IdleFollower;
use super::standing::Evidence;
use super::view::{PartitionView, RoleView, role_view};
use crate::runtime::context::ReplicaContext;
use crate::runtime::error::PartitionError;
use crate::runtime::flush_queues::Flushing;
use crate::runtime::follower_disks::BacklogShare;
use crate::runtime::offset_watch::OffsetWatch;
use crate::runtime::stored_log_start::StoredLogStart;
use crate::runtime::topic_settings::leader_config;
use crate::runtime::traffic::TopicTraffic;
use crate::state::isr::IsrProposal;
use crate::state::leader::LeaderEffects;
use crate::state::leadership::{Leadership, LogOffsets};
use crate::state::replica::{ReplicaRole, ReplicaState, RoleChange};
use crate::state::truncation::FollowerLog;

/// One partition that this broker hosts.
#[derive(Debug)]
pub struct Partition {
    pub(super) topic_partition: TopicPartition,
    pub(super) topic_id: TopicId,
    pub(in crate::runtime) context: Arc<ReplicaContext>,
    pub(super) traffic: Arc<TopicTraffic>,
    pub(super) log: Arc<Log>,
    pub(super) role: Mutex<Role>,
    pub(super) view: ArcSwap<PartitionView>,
    pub(super) leading_epoch: LeadingEpoch,
    pub(super) high_watermark_watch: Arc<OffsetWatch>,
    pub(super) log_end_watch: Arc<OffsetWatch>,
    pub(super) low_watermark_watch: Arc<OffsetWatch>,
    /// Wakes the requests that wait for a flush of this replica, and its fetcher.
    pub(in crate::runtime) flush_watch: Arc<OffsetWatch>,
    pub(super) flushing: Mutex<Flushing>,
    pub(in crate::runtime) stored_log_start: Arc<StoredLogStart>,
    /// The followers whose fetch sessions skip this partition, or last did.
    pub(super) idle_followers: Mutex<Vec<Arc<IdleFollower>>>,
    /// Locked after the role lock, and before `idle_followers`.
    pub(super) evidence: Mutex<Evidence>,
    /// Lets one producer at a time take a blocking thread to wait for the role lock, while that is
    /// held over disk I/O.
    pub(super) role_waiters: tokio::sync::Mutex<()>,
    /// The leader's backlog as last published, for those who must not wait for the role lock.
    pub(super) backlog: BacklogShare,
    /// Whether the topic's `leader.` and `follower.replication.throttled.replicas` name this
    /// replica.
    pub(super) is_leader_throttled: AtomicBool,
    pub(super) is_follower_throttled: AtomicBool,
    pub(super) is_observer: AtomicBool,
    /// The log was opened with a hole, or with a lost end behind a gap of compaction, and is not known to have a batch
    /// at its last offset.
    pub(super) may_end_in_hole: AtomicBool,
    /// The last restored offset of a leader at which this log was checked for a stand-in marker.
    pub(super) checked_restored_offset: AtomicI64,
}

/// What the role lock guards.
#[derive(Debug)]
pub(super) struct Role {
    pub(super) replica: ReplicaState,
    /// The partition's metadata as last applied. A leader's state may have a newer ISR, from an
    /// AlterPartition reply.
    pub(super) leadership: Leadership,
}

/// The effects of an event that have to wait until the role lock is released.
#[derive(Debug, Default)]
#[must_use = "those who wait are to be woken"]
pub(super) struct DeferredEffects {
    pub(super) high_watermark: Option<i64>,
    pub(super) proposal: Option<IsrProposal>,
    /// The role, the ISR or the settings have changed, so every waiting request has to check again.
    pub(super) wake_all: bool,
    /// The high watermark may have been held back for a flush that nobody has queued.
    pub(super) flush: bool,
}

/// What a change of the metadata means for the fetcher of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FetcherChange {
    /// The fetcher goes on as it is, or this broker leads.
    None,
    /// The fetcher has to start over, in this leader epoch and from this leader.
    Restart {
        leader: Option<BrokerId>,
        leader_epoch: LeaderEpoch,
    },
}

impl Partition {
    /// Creates a replica that is neither leader nor follower yet, over an opened `log` that is
    /// already configured with the topic's `settings`. Call `become_as` next,
    /// which gives it its role.
    #[must_use]
    pub fn new(
        topic_partition: TopicPartition,
        topic_id: TopicId,
        context: Arc<ReplicaContext>,
        log: Arc<Log>,
        settings: &LogConfig,
    ) -> Self {
        let replica = ReplicaState::new(context.local_broker(), leader_config(settings));
        let leadership = Leadership {
            leader: None,
            leader_epoch: replica.leader_epoch(),
            partition_epoch: replica.partition_epoch(),
            replicas: Vec::new(),
            isr: Vec::new(),
            uncounted: Vec::new(),
        };
        let view = PartitionView {
            leadership: leadership.clone(),
            role: RoleView::None,
        };
        let flush_watch = Arc::default();
        let partition = Self {
            stored_log_start: StoredLogStart::new(Arc::clone(&log), Arc::clone(&flush_watch)),
            topic_partition,
            topic_id,
            traffic: context.traffic.of(topic_id),
            high_watermark_watch: Arc::new(OffsetWatch::in_group(context.watch_groups.join())),
            checked_restored_offset: AtomicI64::new(-1),
            may_end_in_hole: AtomicBool::new(
                log.first_hole().is_some() || (log.is_incomplete() && log.was_compacted()),
            ),
            context,
            log,
            role: Mutex::new(Role {
                replica,
                leadership,
            }),
            view: ArcSwap::from_pointee(view),
            leading_epoch: LeadingEpoch::default(),
            log_end_watch: Arc::default(),
            low_watermark_watch: Arc::default(),
            flush_watch,
            flushing: Mutex::default(),
            idle_followers: Mutex::default(),
            evidence: Mutex::default(),
            role_waiters: tokio::sync::Mutex::default(),
            backlog: BacklogShare::default(),
            is_leader_throttled: AtomicBool::new(false),
            is_follower_throttled: AtomicBool::new(false),
            is_observer: AtomicBool::new(false),
        };
        partition.note_settings(settings);
        (partition.context.repairs).watch(
            topic_id,
            &partition.log,
            &partition.high_watermark_watch,
        );
        let readers = [
            &partition.high_watermark_watch,
            &partition.log_end_watch,
            &partition.flush_watch,
        ]
        .map(Arc::clone);
        (partition.log).on_shortened(move || readers.iter().for_each(|watch| watch.wake_all()));
        partition
    }

    /// Notes whether the topic's settings name this replica as an observer, and as a throttled
    /// leader or follower.
    fn note_settings(&self, settings: &LogConfig) {
        let (partition, broker) = (
            self.topic_partition.partition,
            self.context.local_broker().0,
        );
        let is_observer = settings
            .highwater_observer_replicas
            .contains(&BrokerId(broker));
        self.is_observer.store(is_observer, Ordering::Relaxed);
        let as_leader = settings
            .leader_replication_throttled_replicas
            .contains(partition, broker);
        let as_follower = settings
            .follower_replication_throttled_replicas
            .contains(partition, broker);
        self.is_leader_throttled.store(as_leader, Ordering::Relaxed);
        self.is_follower_throttled
            .store(as_follower, Ordering::Relaxed);
    }

    pub fn topic_partition(&self) -> &TopicPartition {
        &self.topic_partition
    }

    pub fn topic_id(&self) -> TopicId {
        self.topic_id
    }

    #[inline]
    pub fn traffic(&self) -> &TopicTraffic {
        &self.traffic
    }

    pub fn log(&self) -> &Arc<Log> {
        &self.log
    }

    /// A snapshot of the replica's role, leader, epochs and ISR. Takes no lock.
    pub fn view(&self) -> Arc<PartitionView> {
        self.view.load_full()
    }

    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.view.load().leader_epoch
    }

    /// The list of requests that are woken when the high watermark advances: parked fetches of
    /// consumers, and produces that are not committed yet.
    pub fn high_watermark_watch(&self) -> &Arc<OffsetWatch> {
        &self.high_watermark_watch
    }

    /// The list of parked follower fetches, which are woken when the log end offset advances.
    pub fn log_end_watch(&self) -> &Arc<OffsetWatch> {
        &self.log_end_watch
    }

    /// The list of DeleteRecords requests that wait for the low watermark, the smallest log start
    /// offset of the live replicas, to advance.
    pub(crate) fn low_watermark_watch(&self) -> &Arc<OffsetWatch> {
        &self.low_watermark_watch
    }

    /// Wakes every request that waits on this partition, so that it checks its condition again.
    pub fn wake_all(&self) {
        self.high_watermark_watch.wake_all();
        self.log_end_watch.wake_all();
        self.low_watermark_watch.wake_all();
        self.flush_watch.wake_all();
    }

    /// Applies the partition's new metadata: the replica becomes or stays leader or follower.
    /// Returns what that means for its fetcher. Metadata with an older partition epoch is ignored.
    ///
    /// # Errors
    /// When the start of a new leader epoch cannot be written; the partition has no role then.
    pub(crate) fn become_as(
        self: &Arc<Self>,
        next: Leadership,
    ) -> Result<FetcherChange, PartitionError> {
        let (change, deferred) = {
            let mut role = aside::lock(&self.role);
            if next.partition_epoch >= role.replica.partition_epoch() {
                self.prepare_log_for(&next).inspect_err(|_| {
                    role.replica.on_removed();
                    self.publish(&mut role);
                })?;
            }
            let _call = self.log.begin_call();
            let changed = self.change_role(&mut role, next);
            drop(role);
            changed.inspect_err(|_| self.wake_all())?
        };
        self.finish(deferred);
        self.maybe_append_behind_hole();
        Ok(change)
    }

    /// Changes the log's files as the role in `next` needs. Needs the role lock.
    fn prepare_log_for(&self, next: &Leadership) -> Result<(), PartitionError> {
        let own = self.context.local_broker();
        if next.leader == Some(own) {
            self.end_unfinished_copy()?;
        } else if next.leader.is_some() {
            self.log.set_aside_unconfirmed(now_ms())?;
        }
        // What the log has not synced can be committed from now on. Without a leader, the evidence is still needed.
        if next.leader.is_some() && !self.log.config().highwater_flush_acks_all {
            self.log.void_evidence()?;
        }
        self.log.set_in_isr(next.isr.contains(&own));
        Ok(())
    }

    /// The part of [`become_as`](Self::become_as) under the role lock: runs the state machine,
    /// records the start of a new leader epoch in the log, and publishes the new view.
    pub(super) fn change_role(
        &self,
        role: &mut Role,
        next: Leadership,
    ) -> Result<(FetcherChange, DeferredEffects), PartitionError> {
        if let Err(error) = self.log.doubt_epochs_above(next.leader_epoch) {
            tracing::warn!(topic_partition = %self.topic_partition, %error, "cannot correct the log's leader epochs on disk");
        }
        if next.leader.is_some() {
            self.log.on_leader_elected();
        }
        self.apply_recorded_deletions(next.leader == Some(self.context.local_broker()));
        let offsets = self.offsets();
        let was_leader = role.replica.as_leader().is_some();
        let change = self
            .context
            .at_this_moment(|moment| role.replica.on_leadership(&next, offsets, moment));
        if let RoleChange::Leader {
            is_new_epoch: true, ..
        }
        | RoleChange::Follower { is_new_epoch: true } = change
        {
            // After a start or an election, nobody knows with which `acks` the unsynced batches were written.
            self.log.cover_all();
        }
        let (fetcher, deferred) = match change {
            RoleChange::Unchanged => return Ok((FetcherChange::None, DeferredEffects::default())),
            RoleChange::Leader {
                effects,
                is_new_epoch,
            } => {
                if is_new_epoch {
                    let topic_partition = &self.topic_partition;
                    let (leader_epoch, isr) = (next.leader_epoch, &next.isr);
                    let log_end_offset = offsets.log_end_offset;
                    tracing::debug!(%topic_partition, %leader_epoch, log_end_offset, high_watermark = offsets.high_watermark, ?isr, was_leader, "leading");
                }
                // No consumer meets a hole among deleted records.
                self.log.accept_holes_below(offsets.log_start_offset);
                if let Some(hole) = self.log.first_hole() {
                    tracing::warn!(
                        topic_partition = %self.topic_partition, first_missing_offset = hole.start, next_offset = hole.end,
                        "leading with a hole: some offsets are missing from this leader's log, and consumers will \
                         skip them"
                    );
                    // A leader's log is in sync by definition. If it follows later, it must not
                    // truncate at these holes.
                    self.log.accept_holes_below(i64::MAX);
                }
                if let Some((epoch, offset)) = effects.epoch_start
                    && let Err(error) = self.log.assign_epoch_start(epoch, offset)
                {
                    role.replica.on_removed();
                    role.leadership = next;
                    self.publish(role);
                    return Err(error.into());
                }
                (FetcherChange::None, self.carry_out(role, effects))
            }
            RoleChange::Follower { is_new_epoch } => {
                let Leadership {
                    leader,
                    leader_epoch,
                    ..
                } = next;
                let restart = FetcherChange::Restart {
                    leader,
                    leader_epoch,
                };
                if is_new_epoch {
                    let topic_partition = &self.topic_partition;
                    let log_end_offset = offsets.log_end_offset;
                    let high_watermark = offsets.high_watermark;
                    match leader {
                        Some(leader) => {
                            tracing::debug!(%topic_partition, %leader_epoch, %leader, log_end_offset, high_watermark, was_leader, "following");
                        }
                        None => {
                            tracing::debug!(
                                %topic_partition, %leader_epoch, isr = ?next.isr, log_end_offset, high_watermark, was_leader,
                                "nobody leads the partition: waiting for a replica that has all committed records"
                            );
                        }
                    }
                }
                let change = if is_new_epoch {
                    restart
                } else {
                    FetcherChange::None
                };
                (change, self.carry_out(role, LeaderEffects::default()))
            }
        };
        role.leadership = next;
        self.publish(role);
        let deferred = DeferredEffects {
            wake_all: true,
            ..deferred
        };
        Ok((fetcher, deferred))
    }

    /// Gives up the role, because the topic was deleted, the replica was reassigned, or the log has
    /// failed. Parked requests wake up and find that this broker does not lead.
    pub fn resign(&self) {
        {
            let mut role = aside::lock(&self.role);
            role.replica.on_removed();
            role.leadership.leader = None;
            self.publish(&mut role);
        }
        self.wake_all();
    }

    /// Applies new topic settings to the log and the leader's state. A lower `min.insync.replicas`
    /// may advance the high watermark at once. Parked requests check again.
    pub(crate) fn set_topic_settings(self: &Arc<Self>, settings: LogConfig) {
        let deferred = {
            let mut role = aside::lock(&self.role);
            let leader_config = leader_config(&settings);
            self.note_settings(&settings);
            let has_synced = self.log.config().highwater_flush_acks_all;
            self.log.set_config(settings);
            if !has_synced {
                self.log.cover_all();
            }
            let offsets = self.offsets();
            let effects = self
                .context
                .at_this_moment(|moment| role.replica.on_config(leader_config, offsets, moment));
            let deferred = self.carry_out(&mut role, effects);
            self.publish(&mut role);
            DeferredEffects {
                wake_all: true,
                ..deferred
            }
        };
        self.finish(deferred);
    }

    /// The log start offset, the high watermark and the log end offset.
    pub(super) fn offsets(&self) -> LogOffsets {
        FollowerLog::offsets(&*self.log)
    }

    /// Carries out the part of a leader's `effects` that needs the role lock, which is to set the
    /// high watermark. Returns the rest, for [`finish`](Self::finish).
    pub(super) fn carry_out(&self, role: &mut Role, effects: LeaderEffects) -> DeferredEffects {
        // Read before `committable`: the periodic flush may sync the log at any time, and moves no high watermark.
        let flush = self.log.is_flush_owed();
        let high_watermark = effects
            .high_watermark
            .and_then(|next| self.committable(next));
        if let Some(high_watermark) = high_watermark {
            assert!(
                high_watermark <= self.log.log_end_offset(),
                "a leader commits records that it does not have"
            );
            debug_assert!(
                high_watermark >= self.log.high_watermark(),
                "a leader's high watermark goes back"
            );
            self.log.set_high_watermark(high_watermark);
            self.update_backlog(role.replica.as_leader_mut(), 0);
        }
        DeferredEffects {
            high_watermark,
            proposal: effects.proposal,
            wake_all: effects.isr_changed,
            flush,
        }
    }

    /// Publishes `role` as the new [`PartitionView`], for the readers that take no lock. Called
    /// with the role lock held.
    pub(super) fn publish(&self, role: &mut Role) {
        self.limit_removals_as(role);
        self.note_members(role);
        let mut leadership = role.leadership.clone();
        let view = match role.replica.role() {
            ReplicaRole::None => RoleView::None,
            ReplicaRole::Follower => RoleView::Follower,
            ReplicaRole::Leader(leader) => {
                leadership.isr = leader.isr().committed().to_vec();
                leadership.partition_epoch = leader.partition_epoch();
                role_view(leader)
            }
        };
        let next = PartitionView {
            leadership,
            role: view,
        };
        self.count_isr_change(&self.view.load(), &next);
        let leading_epoch = next.is_leader().then_some(next.leader_epoch);
        // Cleared meanwhile, so that it never admits a reader whom the view would refuse.
        self.leading_epoch.set(None);
        self.view.store(Arc::new(next));
        self.leading_epoch.set(leading_epoch);
        self.update_backlog(role.replica.as_leader_mut(), 0);
    }

    /// Counts an ISR expansion or shrink between two views of the same leader epoch in the metrics.
    pub(super) fn count_isr_change(&self, before: &PartitionView, next: &PartitionView) {
        let is_same_leadership =
            before.is_leader() && next.is_leader() && before.leader_epoch == next.leader_epoch;
        if is_same_leadership {
            let metrics = self.context.metrics();
            match next.isr.len().cmp(&before.isr.len()) {
                std::cmp::Ordering::Greater => metrics.isr_expands.add(1),
                std::cmp::Ordering::Less => metrics.isr_shrinks.add(1),
                std::cmp::Ordering::Equal => {}
            }
        }
    }

    /// Carries out the effects that had to wait for the release of the role lock: wakes waiting
    /// requests, and queues the ISR proposal.
    pub(super) fn finish(self: &Arc<Self>, deferred: DeferredEffects) {
        if deferred.wake_all {
            self.wake_all();
            if deferred.flush || self.log.is_evidence_due() {
                self.flush_soon();
            }
        } else if let Some(high_watermark) = deferred.high_watermark {
            self.high_watermark_watch.advance(high_watermark);
        }
        if let Some(proposal) = deferred.proposal {
            self.context.proposals().submit(Arc::clone(self), proposal);
        }
    }
}
