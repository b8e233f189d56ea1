//! The StreamsGroupHeartbeat response: the member's tasks, the statuses, and the endpoints for interactive queries.

use std::collections::BTreeMap;
use std::sync::Arc;

use highwater_config::streams::StreamsGroupSettings;
use highwater_replication::cluster::ClusterImage;

use super::request::StreamsHeartbeat;
use super::stored::StreamsParts;
use super::target::{Delay, partition_count};
use super::topics::{ConfiguredTopology, MISSING_SOURCE_TOPICS};
use crate::ids::MemberId;
use crate::records::streams::{Endpoint, TasksByRole};
use crate::state::change::Change;
use crate::state::consumer::{JOIN, Progress};
use crate::topology::{TaskId, TopicInfo, by_subtopology};

/// The status codes of a heartbeat's response that are not about topics.
const STALE_TOPOLOGY: i8 = 0;
const SHUTDOWN_APPLICATION: i8 = 4;
const ASSIGNMENT_DELAYED: i8 = 5;
const MISSING_CLIENT_TAGS: i8 = 6;

/// The answer to a heartbeat that was accepted. A member that has left gets only its id and its epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsReply {
    pub member_id: MemberId,
    /// The member epoch to use from now on.
    pub epoch: i32,
    /// The time until the member's next heartbeat.
    pub heartbeat_interval_ms: i32,
    /// The group's interval when it is not shortened.
    pub full_heartbeat_interval_ms: i32,
    /// How often the member should report its task offsets.
    pub task_offset_interval_ms: i32,
    /// The lag at which a warm-up task has caught up.
    pub acceptable_recovery_lag: Option<i64>,
    /// The conditions of the group that the member should know of.
    pub statuses: Vec<StreamsStatus>,
    /// All tasks assigned to the member. `None` means unchanged.
    pub tasks: Option<TasksByRole>,
    /// The endpoint epoch that the member sends in its next heartbeat.
    pub endpoint_epoch: i32,
    /// Each member that has an endpoint. `None` means unchanged.
    pub endpoints: Option<Arc<[EndpointPartitions]>>,
    /// The internal topics that the broker must create for the application.
    pub missing_topics: Arc<[TopicInfo]>,
}

/// A condition of the group that is not an error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsStatus {
    /// Kafka's code.
    pub code: i8,
    /// The text for the user.
    pub detail: String,
}

impl StreamsStatus {
    /// The code of the status that [`StreamsReply::missing_topics`] belong to.
    pub const MISSING_INTERNAL_TOPICS: i8 = super::topics::MISSING_INTERNAL_TOPICS;
}

/// The partitions whose state can be queried at one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointPartitions {
    pub endpoint: Endpoint,
    /// The source and repartition partitions of its active tasks, by topic.
    pub active: Vec<(Arc<str>, Vec<i32>)>,
    /// The partitions of the member's standby and warm-up tasks, by topic.
    pub standby: Vec<(Arc<str>, Vec<i32>)>,
}

impl Change<'_> {
    pub(super) fn answer(
        &mut self,
        request: &StreamsHeartbeat,
        settings: &StreamsGroupSettings,
        configured: &ConfiguredTopology,
        delay: Option<Delay>,
        progress: Progress,
    ) -> StreamsReply {
        let (member_id, joins) = (&request.member.member_id, request.member.epoch == JOIN);
        let endpoints = self.endpoints_for(request, configured);
        let stored = &self.group.stored;
        let assigned = &stored.streams().current(member_id).assigned;
        let owns_other_tasks = request.owned.as_ref().map(|owned| owned != assigned);
        // A client names its tasks when they have changed, and when it may have missed an answer.
        let tells_tasks = joins || progress.has_new_partitions || owns_other_tasks == Some(true);
        // A member that is given tasks acknowledges them at once, so it gets no shortened interval: a heartbeat before
        // that acknowledgement could name too few tasks, and so release those that it is just taking up.
        let is_taking_up = tells_tasks && !assigned.is_empty() && owns_other_tasks != Some(false);
        let statuses = self.statuses(request, settings, configured, delay);
        // Kafka Streams gives up two intervals after a source topic is first reported missing, so that interval is not
        // shortened.
        let misses_source = statuses.iter().any(|is| is.code == MISSING_SOURCE_TOPICS);
        let timing = &settings.timing;
        StreamsReply {
            member_id: member_id.clone(),
            epoch: stored.current(member_id).epoch,
            heartbeat_interval_ms: if is_taking_up || misses_source {
                timing.heartbeat_interval_ms
            } else {
                let due_in_ms = delay.map(|delay| match delay {
                    Delay::Initial(ms) | Delay::Interval(ms) => ms,
                    Delay::Memory => timing.heartbeat_interval_ms.into(),
                });
                self.heartbeat_interval_ms(timing, due_in_ms)
            },
            full_heartbeat_interval_ms: timing.heartbeat_interval_ms,
            task_offset_interval_ms: settings.task_offset_interval_ms,
            acceptable_recovery_lag: Some(settings.acceptable_recovery_lag),
            statuses,
            tasks: tells_tasks.then(|| assigned.clone()),
            endpoint_epoch: self.group.live.endpoint_epoch,
            endpoints,
            missing_topics: configured.missing_topics.clone(),
        }
    }

    /// The statuses of a response, in the order in which Apache Kafka lists them.
    fn statuses(
        &self,
        request: &StreamsHeartbeat,
        settings: &StreamsGroupSettings,
        configured: &ConfiguredTopology,
        delay: Option<Delay>,
    ) -> Vec<StreamsStatus> {
        let parts = self.group.stored.streams();
        let thread = parts.thread(&request.member.member_id);
        let mut statuses = Vec::new();
        let mut add = |code, detail| statuses.push(StreamsStatus { code, detail });
        let own_epoch = thread.topology_epoch;
        let group_epoch = parts.topology.as_ref().map(|topology| topology.epoch);
        if let Some(epoch) = group_epoch.filter(|epoch| own_epoch < *epoch) {
            let detail = format!(
                "The member's topology epoch {own_epoch} is behind the group's topology epoch {epoch}."
            );
            add(STALE_TOPOLOGY, detail);
        }
        if let Some(delay) = delay {
            let cause = match delay {
                Delay::Initial(_) => "initial rebalance delay",
                Delay::Interval(_) => "assignment interval",
                Delay::Memory => "memory of the broker, or coordinator.state.max.bytes",
            };
            let detail = format!("Assignment delayed due to the configured {cause}.");
            add(ASSIGNMENT_DELAYED, detail);
        }
        if let Some(problem) = &configured.problem {
            add(problem.status, problem.detail.clone());
        }
        if let Some(by) = &self.group.live.shutdown_by {
            let detail = format!(
                "Streams group member {by} encountered a fatal error and requested a shutdown for the entire \
                 application."
            );
            add(SHUTDOWN_APPLICATION, detail);
        }
        let wanted = settings.rack_aware_tags.iter().map(String::as_str);
        let missing = Vec::from_iter(wanted.filter(|tag| !thread.tags.contains_key(*tag)));
        if request.knows_missing_tags && !missing.is_empty() {
            let detail = format!(
                "Missing required client tags for rack-aware standby assignment: [{}]. Configure them via \
                 'client.tag.<tagKey>' in your Streams config.",
                missing.join(", ")
            );
            add(MISSING_CLIENT_TAGS, detail);
        }
        statuses
    }

    /// The list of endpoints, if the member may not have it. It is empty while the topics are not ready.
    fn endpoints_for(
        &mut self,
        request: &StreamsHeartbeat,
        configured: &ConfiguredTopology,
    ) -> Option<Arc<[EndpointPartitions]>> {
        let group = &mut *self.group;
        let is_behind = request.endpoint_epoch != group.live.endpoint_epoch;
        // A joining member's endpoint epoch may come from an earlier group with this id, so it is not trusted.
        if !is_behind && request.member.epoch != JOIN {
            return None;
        }
        let list = (group.live.endpoints).get_or_insert_with(|| match configured.problem {
            Some(_) => Arc::default(),
            None => list_endpoints(group.stored.streams(), &self.cluster.image),
        });
        (is_behind || !list.is_empty()).then(|| list.clone())
    }
}

fn list_endpoints(parts: &StreamsParts, image: &ClusterImage) -> Arc<[EndpointPartitions]> {
    // A topic counts once, however often the topology names it.
    let mut sources = BTreeMap::<&str, Vec<_>>::new();
    for (topic, reader) in parts.readers.iter() {
        sources.entry(reader).or_default().push(topic);
    }
    let each = parts.threads.iter().filter_map(|(member_id, thread)| {
        let tasks = &parts.current(member_id).assigned;
        Some(EndpointPartitions {
            endpoint: thread.endpoint.clone()?,
            active: partitions_of(tasks.active.iter(), &sources, image),
            standby: partitions_of(tasks.standby.union(&tasks.warmup), &sources, image),
        })
    });
    each.collect()
}

/// Returns the source partitions that `tasks` read. A subtopology has one task per partition of its largest source
/// topic, so a task may have no partition in a smaller one.
fn partitions_of<'a>(
    tasks: impl Iterator<Item = &'a TaskId>,
    sources: &BTreeMap<&str, Vec<&Arc<str>>>,
    image: &ClusterImage,
) -> Vec<(Arc<str>, Vec<i32>)> {
    let mut topics = Vec::new();
    for (id, indexes) in by_subtopology(tasks) {
        for topic in sources.get(&*id).into_iter().flatten().copied() {
            let count = partition_count(image, topic).unwrap_or(0);
            let existing = &indexes[..indexes.partition_point(|index| *index < count)];
            if !existing.is_empty() {
                topics.push((topic.clone(), existing.to_vec()));
            }
        }
    }
    topics
}
