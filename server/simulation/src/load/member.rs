//! A member of a consumer group, with the classic protocol.

use std::collections::BTreeMap;
use std::sync::Arc;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    FindCoordinatorRequest, GroupId, HeartbeatRequest, JoinGroupRequest, JoinGroupResponse,
    LeaveGroupRequest, OffsetCommitRequest, OffsetFetchRequest, SyncGroupRequest,
};
use kafka_protocol::protocol::{Request, StrBytes};
use simulation_machine::now_ms;

use super::client::{Failure, Outcome, TIMEOUT_MS, check, expect_retriable};
use super::commits;
use super::consumer::Consumer;
use super::context::Context;
use super::topics::Partition;
use crate::history::Answer;
use crate::plan::Weights;

const GROUP: &str = "group";
/// Assignments are text: a number that is unique to the proposal, and the names of partitions.
const PROTOCOL: &str = "simulation";
const SESSION_TIMEOUT_MS: i32 = 4000;

#[derive(Debug, Clone, Copy)]
enum Operation {
    Consume,
    FetchOffsets,
    Rejoin,
    Leave,
    /// Goes without a word and comes back as a new member.
    Vanish,
}

const OPERATIONS: &[(Operation, u32)] = &[
    (Operation::Consume, 8),
    (Operation::FetchOffsets, 8),
    (Operation::Rejoin, 1),
    (Operation::Leave, 1),
    (Operation::Vanish, 1),
];

pub(super) struct Member {
    consumer: Consumer,
    context: Arc<Context>,
    coordinator: Option<i32>,
    id: StrBytes,
    generation: i32,
    /// `None` while it has to join.
    assignment: Option<String>,
}

fn group_id() -> GroupId {
    GroupId(GROUP.into())
}

impl Member {
    pub(super) fn new(context: &Arc<Context>, name: impl Into<String>) -> Self {
        Member {
            consumer: Consumer::new(context, name),
            context: Arc::clone(context),
            coordinator: None,
            id: StrBytes::default(),
            generation: -1,
            assignment: None,
        }
    }

    pub(super) async fn run(mut self) {
        let operations = Weights::draw(&mut self.consumer.client.rng, OPERATIONS);
        loop {
            let rng = &mut self.consumer.client.rng;
            // Whatever the weights, a seed needs commits to judge.
            let operation = if rng.bool() {
                Operation::Consume
            } else {
                operations.pick(rng)
            };
            if let Err(failure) = self.perform(operation).await {
                self.recover(&failure);
            }
            self.consumer.client.idle(2400).await;
        }
    }

    async fn perform(&mut self, operation: Operation) -> Outcome<()> {
        self.ensure_active().await?;
        match operation {
            Operation::Consume => self.consume().await?,
            Operation::FetchOffsets => drop(self.fetch_offsets().await?),
            Operation::Rejoin => self.assignment = None,
            Operation::Leave => self.leave().await?,
            Operation::Vanish => {
                self.report("vanish", &Ok("gone"));
                self.forget_membership();
            }
        }
        Ok(())
    }

    /// One attempt to join, commit for every partition and find the group still stable.
    pub(super) async fn probe(&mut self) -> Outcome<()> {
        let attempt = async {
            self.ensure_active().await?;
            let partitions = self.subscribed().await;
            self.commit(&partitions).await?;
            self.fetch_offsets().await?;
            self.heartbeat().await?;
            self.leave().await
        };
        attempt.await.inspect_err(|failure| self.recover(failure))
    }

    fn recover(&mut self, failure: &Failure) {
        use ResponseError::{
            GroupIdNotFound, IllegalGeneration, RebalanceInProgress, UnknownMemberId,
        };
        match failure {
            Failure::Error(UnknownMemberId | GroupIdNotFound) => self.forget_membership(),
            Failure::Error(IllegalGeneration | RebalanceInProgress) => self.assignment = None,
            _ => {
                expect_retriable(
                    failure,
                    format_args!("group request to {:?}", self.coordinator),
                );
                self.coordinator = None;
            }
        }
    }

    fn forget_membership(&mut self) {
        (self.id, self.generation, self.assignment) = (StrBytes::default(), -1, None);
    }

    fn report(&self, operation: &'static str, outcome: &Outcome<impl std::fmt::Display>) {
        self.consumer.client.report(
            operation,
            format_args!("in generation {}", self.generation),
            outcome,
        );
    }

    async fn coordinator(&mut self) -> Outcome<i32> {
        if let Some(coordinator) = self.coordinator {
            return Ok(coordinator);
        }
        let request = FindCoordinatorRequest::default().with_coordinator_keys(vec![GROUP.into()]);
        let outcome = self
            .consumer
            .client
            .call_any(&request)
            .await
            .and_then(|(response, _)| {
                let found = &response.coordinators[0];
                check(found.error_code).map(|()| found.node_id.0)
            });
        self.report("find coordinator", &outcome);
        Ok(*self.coordinator.insert(outcome?))
    }

    /// Asks the coordinator and reports the outcome. `error_code` finds it in the response.
    async fn call<R: Request>(
        &mut self,
        operation: &'static str,
        request: &R,
        error_code: impl FnOnce(&R::Response) -> i16,
    ) -> Outcome<(R::Response, Answer)> {
        let coordinator = self.coordinator().await?;
        let outcome = self.consumer.client.call(coordinator, request).await;
        let outcome =
            outcome.and_then(|answered| check(error_code(&answered.0)).map(|()| answered));
        self.report(
            operation,
            &outcome
                .as_ref()
                .map(|(_, answer)| answer)
                .map_err(Failure::clone),
        );
        outcome
    }

    async fn subscribed(&mut self) -> Vec<Partition> {
        let mut partitions = self.consumer.client.partitions().await;
        partitions.retain(|partition| !partition.topic.is_transient);
        partitions
    }

    async fn ensure_active(&mut self) -> Outcome<()> {
        if self.assignment.is_some() {
            // Commits keep the session alive too, and some shall come from a fenced member.
            if self.consumer.client.rng.u32(..3) == 0 {
                return Ok(());
            }
            match self.heartbeat().await {
                Err(Failure::Error(ResponseError::RebalanceInProgress)) => self.assignment = None,
                outcome => return outcome,
            }
        }
        let joined = self.join().await?;
        let assignment = self.sync(&joined).await?;
        for (partition, offset) in self.fetch_offsets().await? {
            self.consumer.seek(&partition, offset);
        }
        self.assignment = Some(assignment);
        Ok(())
    }

    async fn join(&mut self) -> Outcome<JoinGroupResponse> {
        loop {
            let request = JoinGroupRequest::default()
                .with_group_id(group_id())
                .with_member_id(self.id.clone())
                .with_session_timeout_ms(SESSION_TIMEOUT_MS)
                .with_rebalance_timeout_ms(TIMEOUT_MS)
                .with_protocol_type(PROTOCOL.into())
                .with_protocols(vec![
                    JoinGroupRequestProtocol::default().with_name(PROTOCOL.into()),
                ]);
            let mut id = StrBytes::default();
            let outcome = self.call("join group", &request, |response| {
                id = response.member_id.clone();
                response.error_code
            });
            match outcome.await {
                Err(Failure::Error(ResponseError::MemberIdRequired)) if self.id != id => {
                    self.id = id
                }
                Err(failure) => return Err(failure),
                Ok((response, _)) => {
                    (self.id, self.generation) = (id, response.generation_id);
                    return Ok(response);
                }
            }
        }
    }

    async fn sync(&mut self, joined: &JoinGroupResponse) -> Outcome<String> {
        let mut request = SyncGroupRequest::default()
            .with_group_id(group_id())
            .with_member_id(self.id.clone())
            .with_generation_id(self.generation)
            .with_protocol_type(Some(PROTOCOL.into()))
            .with_protocol_name(Some(PROTOCOL.into()));
        if joined.leader == self.id {
            let assignments = self.assign(joined).await;
            request
                .assignments
                .extend(assignments.clone().into_iter().map(|(member, assignment)| {
                    SyncGroupRequestAssignment::default()
                        .with_member_id(member.into())
                        .with_assignment(assignment.into())
                }));
            self.context
                .group
                .lock()
                .on_proposed(self.generation, assignments, now_ms());
        }
        let (response, answer) = self
            .call("sync group", &request, |response| response.error_code)
            .await?;
        let assignment = String::from_utf8_lossy(&response.assignment).into_owned();
        self.context.judge_group(|group, lost| {
            group.on_assigned(self.generation, &self.id, &assignment, answer, lost)
        });
        Ok(assignment)
    }

    async fn assign(&mut self, joined: &JoinGroupResponse) -> BTreeMap<String, String> {
        let mut partitions = self.subscribed().await;
        self.consumer.client.rng.shuffle(&mut partitions);
        let proposal = self.context.unique();
        let assignments = joined.members.iter().enumerate().map(|(index, member)| {
            let own: Vec<_> = partitions
                .iter()
                .skip(index)
                .step_by(joined.members.len())
                .map(Partition::to_string)
                .collect();
            (
                member.member_id.to_string(),
                format!("#{proposal} {}", own.join(" ")),
            )
        });
        assignments.collect()
    }

    async fn heartbeat(&mut self) -> Outcome<()> {
        let request = HeartbeatRequest::default()
            .with_group_id(group_id())
            .with_member_id(self.id.clone())
            .with_generation_id(self.generation);
        self.call("heartbeat", &request, |response| response.error_code)
            .await
            .map(drop)
    }

    async fn leave(&mut self) -> Outcome<()> {
        let member = MemberIdentity::default().with_member_id(self.id.clone());
        let request = LeaveGroupRequest::default()
            .with_group_id(group_id())
            .with_members(vec![member]);
        let outcome = self
            .call("leave group", &request, |response| response.error_code)
            .await;
        self.forget_membership();
        outcome.map(drop)
    }

    /// Fetches from one leader and commits the positions of its partitions.
    async fn consume(&mut self) -> Outcome<()> {
        let mut partitions = self.subscribed().await;
        let assigned: Vec<_> = self
            .assignment
            .iter()
            .flat_map(|text| text.split(' '))
            .collect();
        partitions.retain(|partition| {
            partition.leader >= 0 && assigned.contains(&partition.to_string().as_str())
        });
        let Some(leader) = self
            .consumer
            .client
            .rng
            .choice(&partitions)
            .map(|partition| partition.leader)
        else {
            return Ok(());
        };
        partitions.retain(|partition| partition.leader == leader);
        self.consumer.fetch(leader, &partitions, 300).await;
        self.commit(&partitions).await
    }

    async fn commit(&mut self, partitions: &[Partition]) -> Outcome<()> {
        let coordinator = self.coordinator().await?;
        let request = OffsetCommitRequest::default()
            .with_group_id(group_id())
            .with_member_id(self.id.clone())
            .with_generation_id_or_member_epoch(self.generation);
        commits::send(&self.consumer, coordinator, request, partitions).await
    }

    async fn fetch_offsets(&mut self) -> Outcome<Vec<(Partition, i64)>> {
        let partitions = self.subscribed().await;
        let group = OffsetFetchRequestGroup::default()
            .with_group_id(group_id())
            .with_topics(None);
        let request = OffsetFetchRequest::default().with_groups(vec![group]);
        let (response, answer) = self
            .call("fetch offsets", &request, |response| {
                response.groups[0].error_code
            })
            .await?;
        commits::judge_fetched(&self.context, partitions, &response, answer)
    }
}
