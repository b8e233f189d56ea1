//! A share consumer: a member of the group with a session at each leader.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use highwater_wire::messages::ShareFetchRequest;
use kafka_protocol::ResponseError::{
    FencedMemberEpoch, GroupIdNotFound, LeaderNotAvailable, RebalanceInProgress, UnknownMemberId,
};
use kafka_protocol::messages::{FindCoordinatorRequest, GroupId, ShareGroupHeartbeatRequest};
use kafka_protocol::protocol::StrBytes;
use simulation_machine::now_ms;

use super::group::{GROUP, ShareGroup};
use super::session::{Acknowledgements, Session};
use crate::history::Acknowledge::{self, Accept, Reject, Release, Renew};
use crate::load::client::{Client, Failure, Outcome, check, expect_retriable, usual_or_odd};
use crate::load::topics::{Partition, PartitionId};
use crate::plan::{Weights, one_of};

const HEARTBEAT_INTERVAL_MS: u64 = 1000;
const LEAVING_EPOCH: i32 = -1;
const MAX_WAIT_MS: i32 = 500;
/// One offset in so many is accepted by nobody during the load, so that it reaches the delivery limit.
const POISON_EVERY: i64 = 9;

#[derive(Debug, Clone, Copy)]
enum Operation {
    /// The acknowledgements ride on it.
    Fetch,
    Acknowledge,
    /// Opens a session in place of one that is open.
    Reopen,
    /// Loses its connection to one broker, and keeps its member id.
    Disconnect,
    /// Closes its sessions, leaves, and comes back as a new member.
    Close,
    /// Goes without a word and comes back as a new member.
    Crash,
}

const OPERATIONS: &[(Operation, u32)] = &[
    (Operation::Fetch, 10),
    (Operation::Acknowledge, 10),
    (Operation::Reopen, 1),
    (Operation::Disconnect, 3),
    (Operation::Close, 2),
    (Operation::Crash, 2),
];

/// What becomes of a record in one request. With `None` it stays held, so that its lock may run out.
const DECISIONS: &[(Option<Acknowledge>, u32)] = &[
    (Some(Accept), 6),
    (Some(Release), 4),
    (Some(Reject), 1),
    (None, 4),
];

pub(in crate::load) struct ShareConsumer {
    pub(super) client: Client,
    group: Arc<ShareGroup>,
    version: i16,
    coordinator: Option<i32>,
    id: StrBytes,
    /// When it took that id.
    since_ms: u64,
    epoch: i32,
    heartbeat_due_ms: u64,
    assigned: BTreeSet<PartitionId>,
    sessions: BTreeMap<i32, Session>,
}

impl ShareConsumer {
    pub(in crate::load) fn new(group: &Arc<ShareGroup>, name: impl Into<String>) -> Self {
        let mut client = Client::new(&group.context, name).with_topics(|_| true);
        // Some keep fetching from a deposed leader.
        client.metadata_min_age_ms = one_of(&mut client.rng, &[500, 500, 4000]);
        let mut consumer = Self {
            version: one_of(&mut client.rng, &[1, 2, 2]),
            client,
            group: Arc::clone(group),
            coordinator: None,
            id: StrBytes::default(),
            since_ms: 0,
            epoch: 0,
            heartbeat_due_ms: 0,
            assigned: BTreeSet::new(),
            sessions: BTreeMap::new(),
        };
        consumer.start_over();
        consumer
    }

    /// As a restarted process.
    fn start_over(&mut self) {
        for &broker in &self.group.context.brokers {
            self.client
                .connection(broker)
                .disconnect("the consumer ends");
        }
        self.id = format!("share#{}", self.group.context.unique()).into();
        self.since_ms = now_ms();
        (self.epoch, self.heartbeat_due_ms) = (0, 0);
        self.assigned.clear();
        self.sessions.clear();
    }

    pub(in crate::load) async fn run(mut self) {
        let operations = Weights::draw(&mut self.client.rng, OPERATIONS);
        let decisions = Weights::draw(&mut self.client.rng, DECISIONS);
        // One that comes late finds a backlog.
        let max_delay_ms = one_of(&mut self.client.rng, &[1, 1, 5000]);
        self.client.idle(max_delay_ms).await;
        loop {
            // It goes on fetching without its coordinator.
            _ = self.heartbeat().await;
            // Whatever the weights, a seed needs deliveries to judge.
            let operation = match self.client.rng.u32(..3) {
                0 => operations.pick(&mut self.client.rng),
                _ => Operation::Fetch,
            };
            if let Err(failure) = Box::pin(self.perform(operation, &decisions)).await {
                tracing::info!("{}: {operation:?}: {failure}", self.id.as_str());
                self.client.mark_stale();
            }
            self.client.idle(400).await;
        }
    }

    async fn perform(
        &mut self,
        operation: Operation,
        decisions: &Weights<Option<Acknowledge>>,
    ) -> Outcome<()> {
        let mut partitions = self.client.led_partitions().await;
        partitions.retain(|partition| self.assigned.contains(&partition.id()));
        let open = self
            .sessions
            .iter()
            .filter(|(_, session)| session.is_open());
        let open = Vec::from_iter(open.map(|(broker, _)| *broker));
        let rng = &mut self.client.rng;
        let (leader, at) = (
            rng.choice(&partitions).map(|it| it.leader),
            rng.choice(&open).copied(),
        );
        match (operation, leader, at) {
            (Operation::Fetch, Some(leader), _) => {
                let (acknowledgements, request) =
                    (self.decide(leader, decisions, true), self.any_limits());
                self.fetch(leader, request, &partitions, &acknowledgements)
                    .await?;
            }
            (Operation::Acknowledge, _, Some(broker)) => {
                let acknowledgements = self.decide(broker, decisions, true);
                self.acknowledge(broker, &acknowledgements, false).await?;
            }
            (Operation::Reopen, _, Some(broker)) => self.session(broker).start_over(),
            (Operation::Disconnect, _, Some(broker)) => {
                self.client
                    .connection(broker)
                    .disconnect("the consumer reconnects");
                self.session(broker).start_over();
            }
            (Operation::Close, ..) => {
                for broker in open {
                    let acknowledgements = self.decide(broker, decisions, false);
                    self.acknowledge(broker, &acknowledgements, true).await?;
                }
                self.leave().await?;
            }
            (Operation::Crash, ..) => self.start_over(),
            _ => {}
        }
        Ok(())
    }

    fn session(&mut self, broker: i32) -> &mut Session {
        let new = || Session::new(broker, self.version, self.id.clone(), self.since_ms);
        self.sessions.entry(broker).or_insert_with(new)
    }

    fn decide(
        &mut self,
        broker: i32,
        decisions: &Weights<Option<Acknowledge>>,
        may_renew: bool,
    ) -> Acknowledgements {
        let mut rng = self.client.rng.fork();
        let renews = may_renew && self.version >= 2 && rng.u32(..4) == 0;
        self.session(broker).decide(|offset| match rng.u32(..4) {
            0..=2 if renews => Some(Renew),
            0..=2 if offset % POISON_EVERY == 0 => Some(Release),
            _ if offset % POISON_EVERY == 0 => None,
            // Whatever the weights, a seed needs acceptances to judge.
            0 => Some(Accept),
            _ => decisions.pick(&mut rng),
        })
    }

    fn any_limits(&mut self) -> ShareFetchRequest {
        let rng = &mut self.client.rng;
        ShareFetchRequest {
            max_wait_ms: usual_or_odd(rng, MAX_WAIT_MS).min(MAX_WAIT_MS),
            min_bytes: usual_or_odd(rng, 1),
            max_bytes: one_of(rng, &[300, 1 << 20, 1 << 20]),
            max_records: one_of(rng, &[1, 2, 5, 500, 500]),
            batch_size: one_of(rng, &[1, 4, 500]),
            share_acquire_mode: (self.version >= 2 && rng.bool()).into(),
            ..ShareFetchRequest::default()
        }
    }

    /// Fetches from those of `partitions` that `broker` leads.
    async fn fetch(
        &mut self,
        broker: i32,
        request: ShareFetchRequest,
        partitions: &[Partition],
        acknowledgements: &Acknowledgements,
    ) -> Outcome<usize> {
        let led = Vec::from_iter(partitions.iter().filter(|it| it.leader == broker).cloned());
        let session = self
            .sessions
            .get_mut(&broker)
            .expect("the caller has asked it");
        Box::pin(session.fetch(&self.client, &self.group, request, &led, acknowledgements)).await
    }

    async fn acknowledge(
        &mut self,
        broker: i32,
        acknowledgements: &Acknowledgements,
        closes: bool,
    ) -> Outcome<()> {
        let session = self
            .sessions
            .get_mut(&broker)
            .expect("the caller has asked it");
        Box::pin(session.acknowledge(&self.client, &self.group, acknowledgements, closes)).await
    }

    /// Accepts all that it holds, and fetches once from each of `partitions`, which must be assigned to it.
    /// Returns how many offsets it has acquired.
    pub(super) async fn accept_and_fetch(
        &mut self,
        partitions: &[Partition],
        max_wait_ms: i32,
    ) -> Outcome<usize> {
        self.heartbeat().await?;
        if !partitions.iter().all(|it| self.assigned.contains(&it.id())) {
            return Err(Failure::Error(RebalanceInProgress));
        }
        let mut acquired = 0;
        for leader in BTreeSet::from_iter(partitions.iter().map(|it| it.leader)) {
            self.client.mark_stale();
            if leader < 0 {
                return Err(Failure::Error(LeaderNotAvailable));
            }
            let request = ShareFetchRequest {
                max_wait_ms,
                min_bytes: 1,
                max_records: 500,
                batch_size: 500,
                ..ShareFetchRequest::default()
            };
            let acknowledgements = self.session(leader).decide(|_| Some(Accept));
            acquired += self
                .fetch(leader, request, partitions, &acknowledgements)
                .await?;
        }
        Ok(acquired)
    }

    /// Fetches from each partition for long enough that a healthy cluster has loaded it, and leaves.
    pub(super) async fn visit_all(&mut self) -> Outcome<()> {
        let partitions = self.client.partitions().await;
        let topics = self.group.context.topics.iter();
        if partitions.len() < topics.map(|topic| topic.partitions as usize).sum() {
            return Err(Failure::Error(LeaderNotAvailable));
        }
        self.accept_and_fetch(&partitions, 2000).await?;
        // Its membership may have expired meanwhile.
        _ = self.leave().await;
        Ok(())
    }

    pub(super) async fn coordinator(&mut self) -> Outcome<i32> {
        if let Some(known) = self.coordinator {
            return Ok(known);
        }
        let request = FindCoordinatorRequest::default().with_coordinator_keys(vec![GROUP.into()]);
        let (response, _) = self.client.call_any(&request).await?;
        let found = &response.coordinators[0];
        check(found.error_code)?;
        Ok(*self.coordinator.insert(found.node_id.0))
    }

    async fn leave(&mut self) -> Outcome<()> {
        (self.epoch, self.heartbeat_due_ms) = (LEAVING_EPOCH, 0);
        let outcome = self.heartbeat().await;
        self.start_over();
        outcome
    }

    /// Sends one if it is due. It always names the topics, so that a lost answer costs no assignment.
    async fn heartbeat(&mut self) -> Outcome<()> {
        if now_ms() < self.heartbeat_due_ms && !self.assigned.is_empty() {
            return Ok(());
        }
        let coordinator = self.coordinator().await?;
        let topics = self
            .group
            .context
            .topics
            .iter()
            .map(|topic| topic.wire_name());
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(GroupId(GROUP.into()))
            .with_member_id(self.id.clone())
            .with_member_epoch(self.epoch)
            .with_subscribed_topic_names(Some(topics.collect()));
        let answered = self.client.call(coordinator, &request).await;
        self.heartbeat_due_ms = now_ms() + HEARTBEAT_INTERVAL_MS;
        let details = format!(
            "of {} in epoch {} at {coordinator}",
            self.id.as_str(),
            self.epoch
        );
        let outcome = answered.and_then(|(response, _)| {
            check(response.error_code)?;
            self.epoch = response.member_epoch;
            if let Some(assignment) = response.assignment {
                let partitions = assignment.topic_partitions.iter().flat_map(|topic| {
                    topic
                        .partitions
                        .iter()
                        .map(|index| (topic.topic_id, *index))
                });
                self.assigned = partitions.collect();
            }
            Ok(format!(
                "epoch {} with {} partitions",
                self.epoch,
                self.assigned.len()
            ))
        });
        self.client.report("share heartbeat", &details, &outcome);
        match &outcome {
            Ok(_) => {}
            Err(Failure::Error(UnknownMemberId | FencedMemberEpoch | GroupIdNotFound)) => {
                self.epoch = 0
            }
            Err(failure) => {
                expect_retriable(failure, format_args!("share heartbeat {details}"));
                self.coordinator = None;
            }
        }
        outcome.map(drop)
    }
}
