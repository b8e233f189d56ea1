//! A member of the group: what it does under any protocol.

mod classic;
mod consumer_protocol;
mod streams;

use std::collections::BTreeSet;
use std::sync::Arc;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::{
    FindCoordinatorRequest, GroupId, OffsetCommitRequest, OffsetFetchRequest,
};
use kafka_protocol::protocol::{Request, StrBytes};

use self::consumer_protocol::Heartbeats;
pub(super) use self::streams::{INTERNAL_PARTITIONS, INTERNAL_REPLICAS, INTERNAL_TOPICS};
use super::client::{Failure, Outcome, check, expect_retriable};
use super::commits;
use super::consumer::Consumer;
use super::context::Context;
use super::topics::{Partition, PartitionId};
use crate::history::Answer;
use crate::plan::{Weights, one_of};

pub(super) const GROUP: &str = "group";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Protocol {
    /// Classic, with assignments that only the members can read.
    Opaque,
    /// Classic, with the subscriptions and assignments of Kafka's consumers, and eager.
    Classic,
    /// ConsumerGroupHeartbeat.
    Consumer,
    /// StreamsGroupHeartbeat.
    Streams,
}

impl Protocol {
    fn is_classic(self) -> bool {
        matches!(self, Protocol::Opaque | Protocol::Classic)
    }
}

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
    protocol: Protocol,
    /// For its lives as a static member.
    name: String,
    instance_id: Option<StrBytes>,
    /// Members of a Streams group with the same number are threads of one process.
    process: u64,
    id: StrBytes,
    /// Or member epoch.
    generation: i32,
    /// False while it has to join.
    is_active: bool,
    /// In a Streams group, the claims of its tasks.
    reads: BTreeSet<PartitionId>,
    /// How many partitions a classic member knew of when it got its own.
    known_at_sync: usize,
    heartbeats: Heartbeats,
}

fn group_id() -> GroupId {
    GroupId(GROUP.into())
}

impl Member {
    pub(super) fn new(context: &Arc<Context>, name: impl Into<String>) -> Self {
        let name = name.into();
        let mut member = Member {
            consumer: Consumer::new(context, name.clone()),
            context: Arc::clone(context),
            coordinator: None,
            protocol: Protocol::Opaque,
            name,
            instance_id: None,
            process: 0,
            id: StrBytes::default(),
            generation: -1,
            is_active: false,
            reads: BTreeSet::new(),
            known_at_sync: 0,
            heartbeats: Heartbeats::default(),
        };
        member.start_over();
        member
    }

    /// As a restarted process, which may speak the other protocol: so the group migrates both ways.
    fn start_over(&mut self) {
        self.forget_membership();
        let rng = &mut self.consumer.client.rng;
        if self.context.has_consumer_protocol {
            let protocols = [Protocol::Consumer, Protocol::Consumer, Protocol::Classic];
            self.protocol = one_of(rng, &protocols);
        } else if self.context.has_streams_group {
            (self.protocol, self.process) = (Protocol::Streams, rng.u64(1..=2));
        }
        if self.protocol != Protocol::Opaque {
            self.instance_id = (rng.u32(..3) == 0).then(|| self.name.clone().into());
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
            let max_idle_ms = match self.protocol {
                Protocol::Opaque => 2400,
                // A partition changes hands in several heartbeats.
                Protocol::Classic | Protocol::Consumer | Protocol::Streams => 900,
            };
            // Not slower than that, or its session would end.
            let client = &mut self.consumer.client;
            client.context.idle(client.rng.u64(1..=max_idle_ms)).await;
        }
    }

    async fn perform(&mut self, operation: Operation) -> Outcome<()> {
        self.ensure_active().await?;
        match operation {
            Operation::Consume => self.consume().await?,
            Operation::FetchOffsets => drop(self.fetch_offsets().await?),
            Operation::Rejoin => self.stop_reading(),
            Operation::Leave => self.leave().await?,
            Operation::Vanish => {
                self.report("vanish", &Ok("gone"));
                self.start_over();
            }
        }
        Ok(())
    }

    /// One attempt to get every partition, commit for them and find the group still stable.
    pub(super) async fn probe(&mut self) -> Outcome<()> {
        let attempt = async {
            self.ensure_active().await?;
            let partitions = self.subscribed().await;
            let lacks_tasks = self.protocol == Protocol::Streams
                && !streams::stateful_tasks().all(|task| self.reads.contains(&task));
            if lacks_tasks || !partitions.iter().all(|each| self.is_reading(each)) {
                // Only for new partitions: each classic rebalance begins the sessions of dead static members again.
                if self.protocol.is_classic() && partitions.len() != self.known_at_sync {
                    self.stop_reading();
                }
                return Ok(false);
            }
            self.commit(&partitions).await?;
            self.fetch_offsets().await?;
            self.ensure_active().await?;
            self.leave().await.map(|()| true)
        };
        if attempt.await.inspect_err(|failure| self.recover(failure))? {
            Ok(())
        } else {
            Err(Failure::Error(ResponseError::RebalanceInProgress))
        }
    }

    fn recover(&mut self, failure: &Failure) {
        use ResponseError::*;
        match failure {
            Failure::Error(UnknownMemberId | GroupIdNotFound | FencedInstanceId) => {
                self.forget_membership();
            }
            Failure::Error(IllegalGeneration | RebalanceInProgress | FencedMemberEpoch) => {
                self.stop_reading();
            }
            // The next heartbeat brings the epoch, and the session of an earlier life ends.
            Failure::Error(StaleMemberEpoch | UnreleasedInstanceId) => {}
            _ => {
                expect_retriable(
                    failure,
                    format_args!("group request to {:?}", self.coordinator),
                );
                self.coordinator = None;
            }
        }
    }

    /// Gives up its partitions, to join again under the same id.
    fn stop_reading(&mut self) {
        self.context.group.lock().ownership.on_stopped(&self.id);
        self.reads.clear();
        (self.is_active, self.heartbeats) = (false, Heartbeats::default());
    }

    fn forget_membership(&mut self) {
        self.stop_reading();
        (self.id, self.generation) = (StrBytes::default(), -1);
    }

    /// A request that says which partitions the member owns may still arrive, and release all others.
    fn note_unanswered<T>(&self, outcome: &Outcome<T>) {
        if matches!(outcome, Err(Failure::NoAnswer(_))) {
            let mut group = self.context.group.lock();
            group.ownership.on_unanswered(&self.id, &self.reads);
        }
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
        // Some commits shall come from a fenced member.
        if self.is_active && self.consumer.client.rng.u32(..3) == 0 {
            return Ok(());
        }
        let before = self.reads.clone();
        if self.protocol.is_classic() {
            self.keep_classic_membership().await?;
        } else {
            self.consumer_heartbeat().await?;
        }
        if !self.reads.is_subset(&before) {
            for (partition, offset) in self.fetch_offsets().await? {
                self.consumer.seek(&partition, offset);
            }
        }
        Ok(())
    }

    fn is_reading(&self, partition: &Partition) -> bool {
        self.reads.contains(&match self.protocol {
            Protocol::Streams => self.task_of(partition),
            _ => partition.id(),
        })
    }

    /// Stops reading what is not in the assignment, and reads what is new in it.
    fn take_up(&mut self, assignment: BTreeSet<PartitionId>, told: Answer) {
        self.reads = assignment;
        let mut group = self.context.group.lock();
        group.ownership.on_owning(&self.id, &self.reads, told);
    }

    /// The coordinator still counts this member in, with all that it reads.
    fn judge_confirmed(&self, answer: Answer) {
        if self.protocol != Protocol::Opaque {
            self.context
                .judge_group(|group, lost| group.on_member_confirmed(&self.id, answer, lost));
        }
    }

    async fn leave(&mut self) -> Outcome<()> {
        self.stop_reading();
        let outcome = if self.protocol.is_classic() {
            self.leave_group().await
        } else {
            self.leave_by_heartbeat().await
        };
        self.start_over();
        outcome
    }

    /// Fetches from one leader and commits the positions of its partitions.
    async fn consume(&mut self) -> Outcome<()> {
        let mut partitions = self.subscribed().await;
        partitions.retain(|partition| partition.leader >= 0 && self.is_reading(partition));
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
            .with_group_instance_id(self.instance_id.clone())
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
