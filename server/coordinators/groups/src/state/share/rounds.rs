//! Rounds of calls to the share coordinator, which initialize and delete the state of a group's partitions.
//!
//! A round has three steps: the group stores what it is about to do; when that is committed, the calls are made; then
//! the group stores what has succeeded. A group has one round at a time. A call that has failed, or that an earlier
//! coordinator has made, may still take effect at any time. So:
//!
//! - A partition is not assigned while it is initializing, and stays so until an Initialize has succeeded.
//! - Each round that initializes has a state epoch of its own: a committed group epoch higher than every state epoch
//!   sent or seen before. Its success fences every earlier call, and every leader that has the old state in memory.
//! - A Delete has no epoch, and cannot be fenced. The state of assigned partitions is therefore checked periodically.

use std::collections::{BTreeMap, BTreeSet};

use highwater_coordinator::share::{Failure, UNKNOWN_OFFSET};
use highwater_storage::TopicId;
use kafka_protocol::ResponseError;
use uuid::Uuid;

use crate::ids::{GroupId, GroupType, Partitions, TopicIdPartition};
use crate::records::share::PartitionStates;
use crate::state::change::Change;
use crate::state::{Effects, GroupReply, GroupShard, Now, Refusal, ReplyToken};

/// The backoff after a round has failed to initialize. It doubles with each further failure up to `LONGEST_PAUSE_MS`,
/// and never exceeds `group.share.initialize.retry.interval.ms`.
const FIRST_PAUSE_MS: i64 = 250;
const LONGEST_PAUSE_MS: i64 = 8_000;

/// What a round is for.
#[derive(Clone, Debug)]
pub(crate) enum Intent {
    /// Makes sure that all subscribed partitions have state.
    Follow,
    /// AlterShareGroupOffsets: resets these partitions to these start offsets.
    Alter(BTreeMap<TopicIdPartition, i64>),
    /// DeleteShareGroupOffsets: these topics lose their state.
    DeleteOffsets(BTreeSet<Uuid>),
    /// DeleteGroups: all topics lose their state, and then the group is deleted.
    DeleteGroup,
}

/// What is to be done with the state of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Call {
    /// Initializes the state at this start offset.
    Initialize(i64),
    /// Resets the state to its stored start offset, or to 0 if the state is lost, so that no record is skipped.
    Reinitialize,
    /// Checks that the state still exists.
    Check,
    Delete,
}

/// A round that has begun. Unless its shard is unloaded first, it must be [ended](GroupShard::end_round).
#[derive(Clone, Debug)]
pub(crate) struct Round {
    pub(crate) group_id: GroupId,
    pub(crate) state_epoch: i32,
    pub(crate) calls: BTreeMap<TopicIdPartition, Call>,
    id: ReplyToken,
    has_created_group: bool,
}

/// The results of a round's calls.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    pub(crate) failures: BTreeMap<TopicIdPartition, Failure>,
    /// Partitions that were checked and have no state.
    pub(crate) lost: Partitions,
    /// The highest state epoch that fenced an Initialize.
    pub(crate) fenced_by: Option<i32>,
    /// Whether any Initialize was sent.
    pub(crate) has_used_epoch: bool,
}

/// A group's in-memory bookkeeping of its rounds.
#[derive(Debug, Default)]
pub(in crate::state) struct Rounds {
    running: Option<ReplyToken>,
    /// The highest state epoch that may have been sent to or seen at the share coordinator.
    used_epoch: i32,
    /// The group epoch in which all subscribed partitions were last found to be initialized.
    followed_epoch: Option<i32>,
    check_at_ms: Option<i64>,
    pause_ms: i64,
    paused_until_ms: Option<i64>,
}

impl Rounds {
    pub(super) fn after(used_epoch: i32) -> Self {
        Rounds {
            used_epoch,
            ..Rounds::default()
        }
    }

    /// For a group that was just loaded. An earlier coordinator may have used its epoch as a state epoch, and may have
    /// a Delete still on its way, so a check is due at once.
    pub(super) fn after_load(group_epoch: i32, now: Now) -> Self {
        Rounds {
            check_at_ms: Some(now.monotonic_ms),
            ..Rounds::after(group_epoch)
        }
    }

    /// Makes a round due although the group epoch is the same, after a change that the epoch does not show.
    pub(in crate::state) fn look_again(&mut self) {
        self.followed_epoch = None;
    }

    fn is_due(&self, group_epoch: i32, now_ms: i64) -> bool {
        self.running.is_none()
            && self.paused_until_ms.is_none_or(|at_ms| at_ms <= now_ms)
            && (self.followed_epoch != Some(group_epoch) || self.is_check_due(now_ms))
    }

    fn is_check_due(&self, now_ms: i64) -> bool {
        self.check_at_ms.is_some_and(|at_ms| at_ms <= now_ms)
    }
}

impl GroupShard {
    /// Whether [`Intent::Follow`] may have anything to do.
    pub(crate) fn is_round_due(&self, group_id: &str, now: Now) -> bool {
        self.shares.appended.get(group_id).is_some_and(|group| {
            !group.is_empty() && group.rounds.is_due(group.stored.epoch(), now.monotonic_ms)
        })
    }

    /// Begins a round; `None` if there is nothing to do. Its calls may be made once `token` is answered with success.
    /// While another round is running, an admin request is refused with COORDINATOR_LOAD_IN_PROGRESS.
    pub(crate) fn begin_round(
        &mut self,
        group_id: &GroupId,
        intent: &Intent,
        token: ReplyToken,
        now: Now,
    ) -> (Result<Option<Round>, Refusal>, Effects) {
        let mut effects = Effects::default();
        let is_due = self.is_round_due(group_id, now);
        let mut change = self.change_of(GroupType::Share, group_id, now, &mut effects);
        let has_created_group = !change.group.stored.exists();
        let calls = match intent {
            Intent::Follow if is_due => Ok(change.follow()),
            Intent::Follow => Ok(BTreeMap::new()),
            Intent::Alter(starts) => change.require_idle(true).map(|()| change.alter(starts)),
            Intent::DeleteOffsets(topics) => {
                (change.require_idle(false)).map(|()| change.delete_topics(Some(topics)))
            }
            Intent::DeleteGroup => {
                (change.require_idle(false)).map(|()| change.delete_topics(None))
            }
        };
        let round = calls.map(|calls| {
            (!calls.is_empty() || matches!(intent, Intent::DeleteGroup)).then(|| {
                change.group.rounds.running = Some(token);
                Round {
                    group_id: group_id.clone(),
                    state_epoch: change.group.rounds.used_epoch,
                    calls,
                    id: token,
                    has_created_group,
                }
            })
        });
        change.append(Some((token, GroupReply::Written(Ok(())))));
        (round, effects)
    }

    /// Ends a round and stores what has succeeded. That is final only once the reply to `token` reports success.
    pub(crate) fn end_round(
        &mut self,
        round: &Round,
        intent: &Intent,
        outcome: &Outcome,
        token: ReplyToken,
        now: Now,
    ) -> (Result<(), Refusal>, Effects) {
        let mut effects = Effects::default();
        let mut change = self.change_of(GroupType::Share, &round.group_id, now, &mut effects);
        // Bypass the memory budget: the calls are already made, and a round that is not recorded would be repeated for
        // ever.
        change.is_admitted = true;
        // The round is not running if the append that created its group was refused and undone.
        let result = match change.group.rounds.running.take_if(|id| *id == round.id) {
            Some(_) => change.end_round(round, intent, outcome),
            None => Err(ResponseError::CoordinatorNotAvailable.into()),
        };
        change.append(Some((token, GroupReply::Written(Ok(())))));
        (result, effects)
    }
}

type Calls = BTreeMap<TopicIdPartition, Call>;

impl Change<'_> {
    fn require_empty(&self) -> Result<(), Refusal> {
        if self.group.is_empty() {
            return Ok(());
        }
        let error = ResponseError::NonEmptyGroup;
        Err(Refusal::new(error, "The group is not empty."))
    }

    fn require_idle(&mut self, may_create: bool) -> Result<(), Refusal> {
        self.require_share_group(may_create)?;
        self.require_empty()?;
        if self.group.rounds.running.is_some() {
            return Err(Refusal::new(
                ResponseError::CoordinatorLoadInProgress,
                "The group is waiting for the share coordinator.",
            ));
        }
        Ok(())
    }

    fn follow(&mut self) -> Calls {
        let mut states = self.partition_states();
        let topics = self.existing_topics(self.group.topics());
        let wanted = (topics.iter()).flat_map(|(id, count)| (0..*count).map(|index| (*id, index)));
        let needed = |partition: TopicIdPartition| {
            let call = if states.initialized.contains(&partition) {
                (states.initializing.contains(&partition)).then_some(Call::Reinitialize)?
            } else if states.knows(partition.0) {
                // A partition that was added to a topic which the group reads starts at 0, so that none of its records
                // is skipped.
                Call::Initialize(0)
            } else {
                Call::Initialize(UNKNOWN_OFFSET)
            };
            Some((partition, call))
        };
        let calls = Calls::from_iter(wanted.clone().filter_map(needed));
        if !calls.is_empty() {
            self.begin_initializing(&mut states, &calls);
            return calls;
        }
        self.put_partition_states(&states);
        if self.group.rounds.followed_epoch.is_none() {
            self.assign_new_partitions(&states);
        }
        let now_ms = self.now.monotonic_ms;
        let interval_ms = self.shard.shares.config().initialize_retry_interval_ms;
        let rounds = &mut self.group.rounds;
        rounds.followed_epoch = Some(self.group.stored.epoch());
        let is_check_due = rounds.is_check_due(now_ms);
        if is_check_due || rounds.check_at_ms.is_none() {
            rounds.check_at_ms = Some(now_ms + interval_ms);
        }
        if !is_check_due {
            return Calls::new();
        }
        wanted.map(|partition| (partition, Call::Check)).collect()
    }

    fn alter(&mut self, starts: &BTreeMap<TopicIdPartition, i64>) -> Calls {
        let calls = starts.iter();
        let calls = calls.map(|(partition, start)| (*partition, Call::Initialize(*start)));
        let calls = Calls::from_iter(calls);
        if !calls.is_empty() {
            // Force an epoch bump even in a new group, because the epoch record is what stores the group.
            let used_epoch = &mut self.group.rounds.used_epoch;
            *used_epoch = self.group.stored.epoch().max(*used_epoch);
            self.begin_initializing(&mut self.partition_states(), &calls);
        }
        calls
    }

    fn begin_initializing(&mut self, states: &mut PartitionStates, calls: &Calls) {
        let used_epoch = self.group.rounds.used_epoch;
        if self.group.stored.epoch() <= used_epoch {
            self.raise_epoch_above(used_epoch);
            self.settle_if_empty();
        }
        self.group.rounds.used_epoch = self.group.stored.epoch();
        for partition in calls.keys() {
            states.initializing.insert(*partition);
            states.deleting.remove(&partition.0);
        }
        self.put_partition_states(states);
    }

    /// Marks these topics, or all, as being deleted, and returns a Delete for each of their partitions: calls that have
    /// failed may have left state in any.
    fn delete_topics(&mut self, wanted: Option<&BTreeSet<Uuid>>) -> Calls {
        let mut states = self.partition_states();
        let mut topics = states.topics();
        topics.retain(|topic_id| wanted.is_none_or(|wanted| wanted.contains(topic_id)));
        states.remove_topics(&topics);
        states.deleting.extend(&topics);
        self.put_partition_states(&states);
        let image = &self.cluster.image;
        let topics = (topics.into_iter()).filter_map(|id| image.topic_by_id(TopicId(id)));
        let partitions = topics
            .flat_map(|topic| (0..topic.partitions.len() as i32).map(|index| (topic.id.0, index)));
        partitions.map(|each| (each, Call::Delete)).collect()
    }

    fn end_round(
        &mut self,
        round: &Round,
        intent: &Intent,
        outcome: &Outcome,
    ) -> Result<(), Refusal> {
        let mut states = self.partition_states();
        let failed_topics = BTreeSet::from_iter(outcome.failures.keys().map(|(id, _)| *id));
        // The partitions of a newly subscribed topic are marked as initialized all together. Otherwise the late ones
        // would be mistaken for partitions added to a known topic, and start at offset 0.
        let waits_for_others = |topic_id| {
            matches!(intent, Intent::Follow)
                && failed_topics.contains(&topic_id)
                && !states.knows(topic_id)
        };
        let succeeded = round.calls.iter().filter(|(partition, _)| {
            !outcome.failures.contains_key(partition) && !waits_for_others(partition.0)
        });
        for (partition, call) in Vec::from_iter(succeeded) {
            match call {
                Call::Initialize(_) | Call::Reinitialize => {
                    if states.initializing.remove(partition) {
                        states.initialized.insert(*partition);
                    }
                }
                Call::Delete if !failed_topics.contains(&partition.0) => {
                    states.deleting.remove(&partition.0);
                }
                Call::Delete | Call::Check => {}
            }
        }
        let lost = &outcome.lost & &states.initialized;
        if !lost.is_empty() {
            tracing::warn!(
                group = &*self.id,
                partitions = lost.len(),
                "partitions of a share group have lost their state and will be consumed again from \
                 their first record"
            );
            states.initializing.extend(lost);
        }
        self.note_outcome(round, outcome);
        // Share groups do not expire, so a request that was refused as a whole must not leave one behind.
        let refused = outcome.failures.values().filter(|it| it.is_state_full());
        let is_in_vain = round.has_created_group && refused.count() == round.calls.len();
        let is_deleted = matches!(intent, Intent::DeleteGroup) && states.deleting.is_empty();
        if (is_deleted || is_in_vain) && self.group.is_empty() {
            let used_epoch = self.group.rounds.used_epoch;
            self.shard.shares.remember_deleted(&self.id, used_epoch);
            self.delete_consumer_group();
            return Ok(());
        }
        self.put_partition_states(&states);
        self.assign_new_partitions(&states);
        if !matches!(intent, Intent::DeleteGroup) {
            return Ok(());
        }
        self.require_empty()?;
        let failure = outcome.failures.values().next();
        let error = failure.map_or(ResponseError::CoordinatorNotAvailable, |failure| {
            failure.error
        });
        Err(error.into())
    }

    fn note_outcome(&mut self, round: &Round, outcome: &Outcome) {
        let rounds = &mut self.group.rounds;
        rounds.look_again();
        let initializes = |call: &Call| matches!(call, Call::Initialize(_) | Call::Reinitialize);
        if !outcome.has_used_epoch && round.calls.values().any(initializes) {
            // No Initialize was sent, for example because the share coordinator is unavailable, so the retry reuses the
            // epoch.
            rounds.used_epoch = round.state_epoch - 1;
        }
        rounds.used_epoch = rounds.used_epoch.max(outcome.fenced_by.unwrap_or(0));
        // A failed check has changed nothing and is repeated at the next interval, so it causes no backoff.
        let mut failures = outcome.failures.iter();
        let failure =
            failures.find(|(partition, _)| round.calls.get(partition) != Some(&Call::Check));
        let Some((_, failure)) = failure else {
            (rounds.pause_ms, rounds.paused_until_ms) = (0, None);
            return;
        };
        if rounds.pause_ms == 0 && outcome.fenced_by.is_none() {
            tracing::warn!(
                group = &*self.id,
                partitions = outcome.failures.len(),
                reason = failure.message,
                "could not initialize or delete the state of a share group's partitions at the share coordinator"
            );
        }
        rounds.pause_ms = (2 * rounds.pause_ms).clamp(FIRST_PAUSE_MS, LONGEST_PAUSE_MS);
        let interval_ms = self.shard.shares.config().initialize_retry_interval_ms;
        rounds.paused_until_ms = Some(self.now.monotonic_ms + rounds.pause_ms.min(interval_ms));
    }
}
