//! ConsumerGroupHeartbeat (KIP-848), and what StreamsGroupHeartbeat has in common with it.

use std::collections::BTreeSet;

use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use kafka_protocol::messages::{ConsumerGroupHeartbeatRequest, TopicName};
use kafka_protocol::protocol::{Request, StrBytes};

use super::{Member, Protocol, group_id};
use crate::history::Answer;
use crate::load::client::{Outcome, TIMEOUT_MS, usual_or_odd};
use crate::load::topics::PartitionId;
use crate::plan::one_of;

/// What a member remembers between two heartbeats.
#[derive(Default)]
pub(super) struct Heartbeats {
    /// An assignment that it has not taken up yet.
    pub(super) told: Option<(BTreeSet<PartitionId>, Answer)>,
    /// The coordinator has the subscription, and the member has had its answer.
    is_in_step: bool,
    is_acknowledged: bool,
    /// Those that it subscribes to by name.
    topics: Vec<TopicName>,
}

impl Member {
    /// A slow member sends some more heartbeats before it gives a partition up.
    pub(super) async fn consumer_heartbeat(&mut self) -> Outcome<()> {
        self.send_heartbeat().await?;
        if self.consumer.client.rng.u32(..3) > 0
            && let Some((assignment, answer)) = self.heartbeats.told.take()
        {
            self.take_up(assignment, answer);
            self.heartbeats.is_acknowledged = false;
            self.send_heartbeat().await?;
        }
        Ok(())
    }

    fn request(&self, epoch: i32) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group_id())
            .with_member_id(self.id.clone())
            .with_instance_id(self.instance_id.clone())
            .with_member_epoch(epoch)
    }

    pub(super) fn sent_epoch(&self) -> i32 {
        if self.is_active { self.generation } else { 0 }
    }

    async fn send_heartbeat(&mut self) -> Outcome<()> {
        if self.id.is_empty() {
            self.id = format!("{}#{}", self.name, self.context.unique()).into();
        }
        let is_full = !std::mem::take(&mut self.heartbeats.is_in_step);
        let names_owned = is_full || !self.heartbeats.is_acknowledged;
        if self.protocol == Protocol::Streams {
            return Box::pin(self.send_streams_heartbeat(names_owned)).await;
        }
        let mut request = self.request(self.sent_epoch());
        if is_full {
            self.subscribe(&mut request);
        }
        if names_owned {
            let owned = self.reads.iter().map(|(topic_id, index)| {
                TopicPartitions::default()
                    .with_topic_id(*topic_id)
                    .with_partitions(vec![*index])
            });
            request.topic_partitions = Some(owned.collect());
        }
        let (response, answer) = self
            .call_heartbeat("consumer heartbeat", &request, names_owned, |response| {
                (response.error_code, response.error_message.clone())
            })
            .await?;
        let assignment = response.assignment.map(|assignment| {
            let topics = assignment.topic_partitions.iter();
            let partitions = topics.flat_map(|topic| {
                let indexes = topic.partitions.iter();
                indexes.map(|index| (topic.topic_id, *index))
            });
            partitions.collect()
        });
        self.on_heartbeat(response.member_epoch, assignment, answer);
        Ok(())
    }

    /// Sends a heartbeat and judges its failure. `error` finds the code and the message in the response.
    pub(super) async fn call_heartbeat<R: Request>(
        &mut self,
        operation: &'static str,
        request: &R,
        names_owned: bool,
        error: impl FnOnce(&R::Response) -> (i16, Option<StrBytes>),
    ) -> Outcome<(R::Response, Answer)> {
        let mut is_unknown_epoch = false;
        let asked_ms = simulation_machine::now_ms();
        let outcome = self.call(operation, request, |response| {
            let (code, message) = error(response);
            is_unknown_epoch = message.is_some_and(|text| text.contains("greater member epoch"));
            code
        });
        let outcome = outcome.await;
        if names_owned {
            self.note_unanswered(&outcome);
        }
        if let Some(coordinator) = self.coordinator.filter(|_| is_unknown_epoch) {
            let answer = self.consumer.client.answer(coordinator, asked_ms);
            self.context
                .judge_group(|group, lost| group.on_epoch_unknown(&self.id, answer, lost));
        }
        outcome
    }

    /// A heartbeat was accepted.
    pub(super) fn on_heartbeat(
        &mut self,
        epoch: i32,
        assignment: Option<BTreeSet<PartitionId>>,
        answer: Answer,
    ) {
        self.judge_confirmed(answer);
        if epoch != self.sent_epoch() {
            let mut group = self.context.group.lock();
            group.ownership.on_epoch(&self.id, answer);
        }
        (self.generation, self.is_active) = (epoch, true);
        (self.heartbeats.is_in_step, self.heartbeats.is_acknowledged) = (true, true);
        if let Some(assignment) = assignment {
            self.heartbeats.told = Some((assignment, answer));
        }
    }

    pub(super) fn any_rebalance_timeout_ms(&mut self) -> i32 {
        match usual_or_odd(&mut self.consumer.client.rng, TIMEOUT_MS) {
            // It means "as before".
            -1 => TIMEOUT_MS,
            timeout_ms => timeout_ms,
        }
    }

    /// To the topics that it reads, by name or by pattern, and perhaps to one that is deleted and made again.
    fn subscribe(&mut self, request: &mut ConsumerGroupHeartbeatRequest) {
        request.rebalance_timeout_ms = self.any_rebalance_timeout_ms();
        let rng = &mut self.consumer.client.rng;
        if self.is_active {
            request.subscribed_topic_names = Some(self.heartbeats.topics.clone());
            return;
        }
        let with_transient = rng.bool();
        let topics = self.context.topics.iter();
        let topics = topics.filter(|topic| with_transient || !topic.is_transient);
        let mut topics = Vec::from_iter(topics.map(|topic| topic.wire_name()));
        let by_pattern = topics.split_off(one_of(rng, &[0, 1, topics.len(), topics.len()]));
        let by_pattern = Vec::from_iter(by_pattern.iter().map(|name| name.as_str()));
        request.subscribed_topic_regex = Some(by_pattern.join("|").into());
        request.server_assignor = one_of(rng, &[None, None, Some("range")]).map(Into::into);
        request.subscribed_topic_names = Some(topics.clone());
        self.heartbeats.topics = topics;
    }

    pub(super) async fn leave_by_heartbeat(&mut self) -> Outcome<()> {
        let epoch = if self.instance_id.is_some() { -2 } else { -1 };
        if self.protocol == Protocol::Streams {
            let request = self.streams_request(epoch);
            let left = self.call("leave streams", &request, |response| response.error_code);
            return left.await.map(drop);
        }
        let request = self.request(epoch);
        self.call("leave by heartbeat", &request, |response| {
            response.error_code
        })
        .await
        .map(drop)
    }
}
