//! StreamsGroupHeartbeat: a stream thread joins, reports its tasks, and is reconciled with its target assignment.

use std::sync::Arc;

use highwater_diagnosis::groups::RebalanceCause;
use kafka_protocol::ResponseError;

use super::answer::StreamsReply;
use super::request::StreamsHeartbeat;
use super::topics::ConfiguredTopology;
use crate::ids::{GroupType, MemberId};
use crate::records::streams::{Role, StreamThread, StreamsFields, TasksByRole};
use crate::records::{ConsumerRecord, Part};
use crate::state::change::Change;
use crate::state::consumer::{JOIN, LEAVE_FOR_A_WHILE, merged};
use crate::state::{Effects, GroupReply, GroupShard, Now, Refusal, ReplyToken};
use crate::topology::Topology;

impl GroupShard {
    /// Handles a heartbeat that has passed [`StreamsHeartbeat::validate`]. The returned response may be sent only once
    /// the reply to `token` reports success.
    pub(crate) fn streams_heartbeat(
        &mut self,
        request: &StreamsHeartbeat,
        token: ReplyToken,
        now: Now,
    ) -> (Result<StreamsReply, Refusal>, Effects) {
        let mut effects = Effects::default();
        let group_id = &request.member.group_id;
        let mut change = self.change_of(GroupType::Streams, group_id, now, &mut effects);
        let work = |change: &mut Change<'_>| change.streams_heartbeat(request);
        let result = change.beat(
            "StreamsGroupHeartbeat",
            (&request.member, &request.topology),
            work,
        );
        match &result {
            Ok(_) => change.append(Some((token, GroupReply::Written(Ok(()))))),
            Err(refusal) => {
                change.refuse(token, GroupReply::Written(Err(refusal.error)));
            }
        }
        (result, effects)
    }
}

impl Change<'_> {
    fn streams_heartbeat(&mut self, request: &StreamsHeartbeat) -> Result<StreamsReply, Refusal> {
        let owned = request.owned.as_ref();
        self.require_streams_group(request.member.epoch)?;
        if request.member.epoch < JOIN {
            let left = self.leave_by_heartbeat(&request.member)?;
            self.follow_shutdown(request);
            return Ok(StreamsReply {
                member_id: left.member_id,
                epoch: left.epoch,
                ..StreamsReply::default()
            });
        }
        let (was_empty, is_shutdown_over) = (self.group.is_empty(), self.is_shutdown_over());
        let member_id = self.admit(&request.member, |stored, member_id| {
            let assigned = &stored.streams().current(member_id).assigned;
            let is_assigned = |(task, role)| assigned.of(role).contains(task);
            owned.is_some_and(|owned| owned.iter().all(is_assigned))
        })?;
        let calls_for_assignment = self.update_thread(&member_id, request);
        let topology = self.require_topology(request.topology.as_ref())?;
        let topics = self.check_topics(&topology);
        if let Some(owned) = owned.filter(|_| topics.configured.problem.is_none()) {
            self.require_existing_tasks(&member_id, owned, &topics.configured)?;
        }
        let (offsets, end_offsets) = (&request.task_offsets, &request.task_end_offsets);
        (self.group.live).report_offsets(
            &member_id,
            offsets.as_ref(),
            end_offsets.as_ref(),
            &mut self.shard.charge,
        );

        let settings = self.streams_settings();
        self.update_epoch(calls_for_assignment, topology.epoch, &topics, &settings);
        if is_shutdown_over {
            self.group.live.shutdown_by = None;
        }
        if was_empty {
            self.begin_initial_delay(&settings);
        }
        let delay = self.update_task_target(&settings);
        let progress = self.reconcile_tasks(&member_id, owned)?;
        self.keep_alive_after(&member_id, settings.timing.session_timeout_ms, progress);
        self.follow_shutdown(request);
        Ok(self.answer(request, &settings, &topics.configured, delay, progress))
    }

    /// Checks that the id belongs to a Streams group. Only a joining member may create one, which may replace an empty
    /// classic group.
    fn require_streams_group(&mut self, member_epoch: i32) -> Result<(), Refusal> {
        if self.group.stored.is_streams() {
            return Ok(());
        }
        let (id, shard) = (&self.id, &self.shard);
        let classic = shard.groups.get(id);
        let is_taken = self.group.stored.exists()
            || shard.is_share_group(id)
            || classic.is_some_and(|group| member_epoch != JOIN || !group.members.is_empty());
        if member_epoch == JOIN && !is_taken {
            self.remove_classic_group();
            return Ok(());
        }
        Err(Refusal::no_group(if is_taken {
            format!("Group {id} is not a streams group.")
        } else if member_epoch < JOIN {
            format!("Group {id} not found.")
        } else {
            format!("Streams group {id} not found.")
        }))
    }

    /// Stores a member's metadata. Returns whether that requires a new assignment: any change does, except that a
    /// static member may come back from another client.
    fn update_thread(&mut self, member_id: &MemberId, request: &StreamsHeartbeat) -> bool {
        let stored = &self.group.stored;
        let known = stored.members.get(member_id).cloned();
        let old = stored.streams().thread(member_id).clone();
        let joins = request.member.epoch == JOIN;
        let client = merged(known.as_deref(), &request.member);
        let thread = StreamThread {
            topology_epoch: (request.topology.as_ref()).map_or(old.topology_epoch, |new| new.epoch),
            process_id: (request.process_id.as_ref().unwrap_or(&old.process_id)).clone(),
            endpoint: (request.endpoint.as_ref())
                .or(old.endpoint.as_ref().filter(|_| !joins))
                .cloned(),
            tags: request.tags.as_ref().unwrap_or(&old.tags).clone(),
        };
        if known.as_deref() == Some(&client) && *old == thread {
            return false;
        }
        let has_moved = old.process_id != thread.process_id;
        let runs_as_before = known.as_ref().is_some_and(|known| {
            (&known.rack_id, old.topology_epoch, &old.tags)
                == (&client.rack_id, thread.topology_epoch, &thread.tags)
        });
        self.put_part(Part::streams(
            ConsumerRecord::Member(member_id.clone(), Some(Arc::new(client))),
            StreamsFields::Member(Arc::new(thread)),
        ));
        if known.is_none() {
            self.note(format!("member {member_id:?} joins the streams group"));
            self.record_cause(member_id, RebalanceCause::Joined);
        }
        if joins && has_moved {
            self.drop_tasks_of_new_process(member_id);
        }
        request.member.instance_id.is_none() || has_moved || !runs_as_before
    }

    /// The group's topology. The first one that a member brings is stored, and no other replaces it.
    fn require_topology(&mut self, sent: Option<&Arc<Topology>>) -> Result<Arc<Topology>, Refusal> {
        match (self.group.stored.streams().topology.clone(), sent) {
            (Some(stored), Some(sent))
                if sent.epoch >= stored.epoch && !sent.is_same_as(&stored) =>
            {
                Err(Refusal::new(
                    ResponseError::InvalidRequest,
                    "Topology updates are not supported yet.",
                ))
            }
            (Some(stored), _) => Ok(stored),
            (None, Some(sent)) => {
                self.put_part(Part::topology(sent.clone()));
                Ok(sent.clone())
            }
            (None, None) => Err(Refusal::new(
                ResponseError::FencedMemberEpoch,
                "The streams group has no topology. The member must abandon all its tasks and rejoin.",
            )),
        }
    }

    /// Checks that the tasks which a member names exist in the topology, or were given to it when the topics had more
    /// partitions.
    fn require_existing_tasks(
        &self,
        member_id: &str,
        owned: &TasksByRole,
        configured: &ConfiguredTopology,
    ) -> Result<(), Refusal> {
        let current = self.group.stored.streams().current(member_id);
        let was_given = |task, role: Role| {
            current.assigned.of(role).contains(task)
                || current.pending_revocation.of(role).contains(task)
        };
        for (task, role) in owned.iter() {
            let (id, partition) = task;
            let flaw = match configured.subtopologies.get(id).map(|part| part.tasks) {
                Some(tasks) if (0..tasks).contains(partition) => continue,
                _ if was_given(task, role) => continue,
                Some(tasks) => format!(
                    "Task {partition} for subtopology {id} is invalid. Number of tasks for this subtopology: {tasks}"
                ),
                None => format!("Subtopology {id} does not exist in the topology."),
            };
            return Err(Refusal::new(ResponseError::InvalidRequest, flaw));
        }
        Ok(())
    }

    /// Whether a shutdown of the application was requested and all members have stopped. Static members stay in the
    /// group when they stop. If they counted as running, an application that is restarted within its session timeout
    /// would be shut down again each time.
    fn is_shutdown_over(&self) -> bool {
        let stored = &self.group.stored;
        let has_stopped = |id: &MemberId| stored.current(id).epoch == LEAVE_FOR_A_WHILE;
        self.group.live.shutdown_by.is_some() && stored.members.keys().all(has_stopped)
    }

    fn follow_shutdown(&mut self, request: &StreamsHeartbeat) {
        if request.shutdown_application && self.group.live.shutdown_by.is_none() {
            let member_id = &request.member.member_id;
            tracing::info!(
                group = &*self.id,
                "member {member_id:?} asks the application to shut down"
            );
            self.group.live.shutdown_by = Some(member_id.clone());
        }
    }
}
