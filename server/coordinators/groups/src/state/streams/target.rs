//! The group epoch of a Streams group, and the target assignment that follows it.

use std::collections::BTreeMap;
use std::sync::Arc;

use highwater_config::streams::StreamsGroupSettings;
use highwater_coordinator::Growth;
use highwater_replication::cluster::ClusterImage;

use super::MAX_LISTED_TASKS;
use super::live::CheckedTopics;
use super::sticky::{self, Candidate};
use super::topics::{self, ConfiguredTopology};
use crate::ids::MemberId;
use crate::records::consumer::GroupEpoch;
use crate::records::streams::{AssignmentBasis, NO_EPOCH, StreamsFields, TasksByRole};
use crate::records::{ConsumerRecord, Part};
use crate::state::GroupShard;
use crate::state::TimerKey;
use crate::state::change::Change;
use crate::topology::{TaskOffsets, Topology};

/// The approximate memory of an assigned task.
const TASK_BYTES: usize = 256;

/// The approximate working memory per task while an assignment is computed, written and sent.
const WORKING_TASK_BYTES: usize = 384;

/// Assigning this many tasks blocks the shard for about a second.
const TASKS_OF_A_SECOND: usize = 1 << 18;

/// Why a target assignment is delayed. The values are the remaining milliseconds.
#[derive(Clone, Copy)]
pub(super) enum Delay {
    Initial(i64),
    Interval(i64),
    /// There is not enough memory to compute the assignment.
    Memory,
}

/// Upper bounds for the next target assignment.
struct TaskCounts {
    /// Active and standby tasks.
    all: usize,
    /// The standbys of each stateful task.
    standbys: usize,
    /// Whether the limit on tasks allows fewer standbys than the settings ask for.
    lacks_standbys: bool,
}

impl GroupShard {
    /// The most tasks that a group may have. All are assigned in one step, so the memory and the time of that step
    /// bound them. Raising `queued.max.request.bytes` raises the limit.
    fn max_tasks(&self) -> usize {
        self.charge.budget().map_or(MAX_LISTED_TASKS, |budget| {
            (budget.max_working / WORKING_TASK_BYTES)
                .min(TASKS_OF_A_SECOND)
                .max(budget.max_weight / 1024)
        })
    }

    pub(super) fn configure(
        &self,
        topology: &Topology,
        image: &ClusterImage,
    ) -> ConfiguredTopology {
        topics::configure(topology, self.max_tasks(), |name| {
            partition_count(image, name)
        })
    }
}

pub(super) fn partition_count(image: &ClusterImage, topic: &str) -> Option<i32> {
    image
        .topic(topic)
        .map(|topic| topic.partitions.len() as i32)
}

/// The settings that the assignment depends on, under the names that Apache Kafka stores them with.
fn assignor_settings(settings: &StreamsGroupSettings) -> BTreeMap<Arc<str>, Arc<str>> {
    let standbys = settings.standby_replicas.to_string();
    let mut named = BTreeMap::from_iter([("num.standby.replicas".into(), standbys.into())]);
    if !settings.rack_aware_tags.is_empty() {
        let tags = settings.rack_aware_tags.join(",");
        named.insert("rack.aware.assignment.tags".into(), tags.into());
    }
    named
}

impl Change<'_> {
    /// The tasks and internal topics of the topology. They are worked out again only when one of its topics changed.
    pub(super) fn check_topics(&mut self, topology: &Topology) -> CheckedTopics {
        let image_offset = self.cluster.image.offset();
        let before = self.group.live.topics.clone();
        if let Some(before) = before.clone().filter(|at| at.image_offset == image_offset) {
            return before;
        }
        let metadata_hash = self.metadata_hash();
        let configured = match before {
            Some(before) if before.metadata_hash == metadata_hash => before.configured,
            _ => {
                let mut threads = self.group.stored.streams().threads.values();
                if threads.any(|thread| thread.endpoint.is_some()) {
                    self.group.live.outdate_endpoints();
                }
                Arc::new(self.shard.configure(topology, &self.cluster.image))
            }
        };
        let checked = CheckedTopics {
            image_offset,
            metadata_hash,
            configured,
        };
        self.group.live.topics.insert(checked).clone()
    }

    /// Bumps the group epoch if a member change requires it, or if the topics or settings have changed since the last
    /// bump.
    pub(super) fn update_epoch(
        &mut self,
        is_called_for: bool,
        topology_epoch: i32,
        topics: &CheckedTopics,
        settings: &StreamsGroupSettings,
    ) {
        let stored = &self.group.stored;
        let (old, problem) = (&stored.streams().basis, &topics.configured.problem);
        let basis = AssignmentBasis {
            validated_topology_epoch: problem.as_ref().map_or(topology_epoch, |_| NO_EPOCH),
            settings: assignor_settings(settings),
            description_epochs: old.description_epochs,
        };
        let has_new_topics = topics.metadata_hash != stored.metadata_hash();
        if !is_called_for && !has_new_topics && basis == **old {
            return;
        }
        let next = GroupEpoch {
            epoch: stored.epoch().saturating_add(1),
            metadata_hash: topics.metadata_hash,
        };
        if let Some(problem) = problem
            .as_ref()
            .filter(|_| has_new_topics || basis != **old)
        {
            self.note(format!("the group is not ready: {}", problem.detail));
        }
        self.put_part(Part::streams(
            ConsumerRecord::Group(Some(next)),
            StreamsFields::Group(Arc::new(basis)),
        ));
    }

    /// Starts the initial rebalance delay when a member joins an empty group, so that the first assignment waits for
    /// more members.
    pub(super) fn begin_initial_delay(&mut self, settings: &StreamsGroupSettings) {
        let delay_ms = i64::from(settings.initial_rebalance_delay_ms);
        if delay_ms > 0 && self.initial_delay_left_ms().is_none() {
            let until_ms = self.now.monotonic_ms + delay_ms;
            self.group.live.delayed_until_ms = Some(until_ms);
            // Use a member timer with an empty id, which no real member has. It is then handled in the same change as
            // the members' timers.
            let key = TimerKey::ConsumerMember {
                group: self.id.clone(),
                member: MemberId::default(),
            };
            self.shard.timers.schedule(until_ms, key);
        }
    }

    fn initial_delay_left_ms(&self) -> Option<i64> {
        let left_ms = self.group.live.delayed_until_ms? - self.now.monotonic_ms;
        (left_ms > 0).then_some(left_ms)
    }

    /// Makes the first target assignment if the initial delay has just ended.
    pub(in crate::state) fn end_initial_delay(&mut self) {
        let now_ms = self.now.monotonic_ms;
        let ended = (self.group.live.delayed_until_ms).take_if(|until_ms| *until_ms <= now_ms);
        if ended.is_some()
            && !self.group.is_empty()
            && let Some(topology) = self.group.stored.streams().topology.clone()
        {
            self.heartbeat = Some(self.state_key());
            let (topics, settings) = (self.check_topics(&topology), self.streams_settings());
            self.update_epoch(false, topology.epoch, &topics, &settings);
            // If memory is short, leave the assignment to the next heartbeat, whose response can explain the refusal.
            let bytes = self.tasks_to_assign(&settings).all * TASK_BYTES;
            if (self.shard.charge.budget()).is_none_or(|it| it.account.has_room(bytes, Growth::New))
            {
                self.update_task_target(&settings);
            }
        }
    }

    /// Computes a new target assignment if one is due, from the topics that were checked last. Returns the reason for
    /// any delay.
    pub(super) fn update_task_target(&mut self, settings: &StreamsGroupSettings) -> Option<Delay> {
        if let Some(left_ms) = self.initial_delay_left_ms() {
            return Some(Delay::Initial(left_ms));
        }
        if self.assignment_due_in_ms(&settings.timing) == Some(0) {
            let tasks = self.tasks_to_assign(settings);
            let mut targets = self.group.stored.streams().targets.values();
            let growth = if targets.any(|target| !target.active.is_empty()) {
                Growth::Change
            } else {
                Growth::New
            };
            if !self
                .shard
                .charge
                .take_turn(tasks.all * WORKING_TASK_BYTES, growth)
            {
                return Some(Delay::Memory);
            }
            if tasks.lacks_standbys {
                self.note(format!(
                    "each stateful task gets only {} standbys, because a Streams group is limited to {} tasks \
                     in total. Increasing queued.max.request.bytes raises that limit",
                    tasks.standbys,
                    self.shard.max_tasks()
                ));
            }
        }
        self.update_target(&settings.timing).map(Delay::Interval)
    }

    fn tasks_to_assign(&self, settings: &StreamsGroupSettings) -> TaskCounts {
        let (mut active, mut stateful) = (0, 0);
        let members = self.group.stored.members.len();
        let topics = self.group.live.topics.iter().filter(|_| members > 0);
        for part in topics.flat_map(|topics| topics.configured.subtopologies.values()) {
            active += part.tasks as usize;
            stateful += part.tasks as usize * usize::from(part.is_stateful);
        }
        let wanted = usize::try_from(settings.standby_replicas).unwrap_or(0);
        let wanted = wanted.min(members.saturating_sub(1));
        let room = self.shard.max_tasks().saturating_sub(active);
        let standbys = wanted.min(room.checked_div(stateful).unwrap_or(wanted));
        TaskCounts {
            all: active + stateful * standbys,
            standbys,
            lacks_standbys: standbys < wanted,
        }
    }

    /// The targets that differ from the stored ones. While the topics are not ready, nobody has a task.
    pub(in crate::state) fn new_task_targets(&self) -> Vec<Part> {
        let (stored, live) = (&self.group.stored, &self.group.live);
        let (parts, no_offsets) = (stored.streams(), TaskOffsets::new());
        let candidates = Vec::from_iter(stored.members.keys().map(|id| Candidate {
            process_id: &parts.thread(id).process_id,
            active: &parts.target(id).active,
            standby: &parts.target(id).standby,
            offsets: (live.offsets_of(id)).map_or(&no_offsets, |reported| &reported.offsets),
        }));
        let configured = live.topics.as_ref().map(|topics| &topics.configured);
        let assigned = match configured.filter(|configured| configured.problem.is_none()) {
            Some(configured) => {
                let standbys = self.tasks_to_assign(&self.streams_settings()).standbys;
                sticky::assign(&configured.subtopologies, &candidates, standbys as i32)
            }
            None => vec![sticky::Assigned::default(); candidates.len()],
        };
        let changed = stored.members.keys().zip(assigned).filter_map(|(id, new)| {
            let target = TasksByRole {
                active: new.active,
                standby: new.standby,
                ..TasksByRole::default()
            };
            let is_new = parts.targets.get(id).is_none_or(|old| **old != target);
            is_new.then(|| {
                let record = ConsumerRecord::Target(id.clone(), Some(Arc::default()));
                Part::streams(record, StreamsFields::Target(Arc::new(target)))
            })
        });
        changed.collect()
    }
}
