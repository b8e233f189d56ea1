//! The only member of a share group that reads the busy topic.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use fastrand::Rng;
use highwater_wire::client::Client;
use highwater_wire::messages::share_acknowledge_request::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch,
};
use highwater_wire::messages::share_fetch_request::{FetchPartition, FetchTopic};
use highwater_wire::messages::{ShareAcknowledgeRequest, ShareFetchRequest};
use kafka_protocol::messages::{
    FindCoordinatorRequest, GroupId, ShareGroupHeartbeatRequest, TopicName,
};
use simulation_machine::now_ms;

use super::{Busy, TOPIC, check, succeed};
use crate::acts::TIMEOUT_MS;
use crate::plan::one_of;

const GROUP: &str = "busy-share";
const MEMBER: &str = "busy-member";
const ACCEPT: i8 = 1;
const RETRY_BACKOFF: Duration = Duration::from_millis(300);

pub(super) struct ShareConsumer<'a> {
    busy: &'a Busy<'a>,
    client: Client,
    member_epoch: i32,
    session_epoch: i32,
    /// The offset after the last one that it has acquired in each partition.
    positions: Vec<i64>,
    max_bytes: i32,
    max_records: i32,
    is_record_limit: bool,
    /// Whether it sends ShareAcknowledge after each fetch. Otherwise it holds its records beyond the end of the act.
    acknowledges: bool,
}

impl<'a> ShareConsumer<'a> {
    /// Returns once it has got a record from each partition, so that none is still loading.
    pub(super) async fn join(busy: &'a Busy<'a>, writer: &Client, mut rng: Rng) -> Self {
        let mut consumer = Self {
            busy,
            client: busy.connect(busy.leader, "share-consumer"),
            member_epoch: 0,
            session_epoch: 0,
            positions: vec![0; busy.partitions],
            max_bytes: one_of(&mut rng, &[1, 700, 2000, 50 << 20]),
            max_records: one_of(&mut rng, &[1, 3, 500]),
            is_record_limit: rng.bool(),
            acknowledges: rng.u8(..3) == 0,
        };
        let deadline_ms = now_ms() + TIMEOUT_MS;
        while let Err(error) = consumer.try_to_join(writer).await {
            tracing::info!("the share consumer of {TOPIC} is not ready: {error}");
            if now_ms() > deadline_ms {
                succeed::<()>("the share consumer", Err(error));
            }
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
        consumer
    }

    /// The coordinator creates the state of the partitions. After that, fetches need no membership.
    async fn try_to_join(&mut self, writer: &Client) -> anyhow::Result<()> {
        let request = FindCoordinatorRequest::default().with_coordinator_keys(vec![GROUP.into()]);
        let found = self.client.call(&request).await?.coordinators.remove(0);
        check(found.error_code).context("no coordinator")?;
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(GroupId(GROUP.into()))
            .with_member_id(MEMBER.into())
            .with_member_epoch(std::mem::take(&mut self.member_epoch))
            .with_subscribed_topic_names(Some(vec![TopicName(TOPIC.into())]));
        let coordinator = self.busy.connect(found.node_id.0, "share-member");
        let response = coordinator.call(&request).await?;
        check(response.error_code).context("no heartbeat")?;
        self.member_epoch = response.member_epoch;
        let mut positions = self.positions.clone();
        let fetched = self.fetch(&mut positions, (i32::MAX, 500)).await;
        self.positions = positions;
        fetched?;
        // The group begins at the end of each log.
        let sizes = self.positions.iter().map(|it| (*it == 0).then_some(1));
        if self.positions.contains(&0) {
            self.busy.write(writer, sizes).await;
        }
        ensure!(
            !self.positions.contains(&0),
            "it is at {:?}",
            self.positions
        );
        Ok(())
    }

    pub(super) async fn run(mut self) {
        let limits = (self.max_bytes, self.max_records);
        let name = format!(
            "a share consumer with {} bytes and {} records",
            limits.0, limits.1
        );
        let (busy, positions) = (self.busy, self.positions.clone());
        let fetch =
            async |positions: &mut [i64]| succeed(&name, self.fetch(positions, limits).await);
        busy.keep_reading(&name, positions, fetch).await;
    }

    async fn fetch(
        &mut self,
        positions: &mut [i64],
        (max_bytes, max_records): (i32, i32),
    ) -> anyhow::Result<()> {
        let mut request = ShareFetchRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(MEMBER.into()),
            share_session_epoch: self.session_epoch,
            max_wait_ms: 100,
            min_bytes: 1,
            max_bytes,
            max_records,
            batch_size: max_records,
            share_acquire_mode: self.is_record_limit.into(),
            ..ShareFetchRequest::default()
        };
        if self.session_epoch == 0 {
            let partitions = (0..positions.len() as i32).map(|partition_index| FetchPartition {
                partition_index,
                acknowledgement_batches: Vec::new(),
            });
            request.topics.push(FetchTopic {
                topic_id: self.busy.topic_id,
                partitions: partitions.collect(),
            });
        }
        let response = self.client.call(&request).await?;
        check(response.error_code)?;
        self.session_epoch += 1;
        let all = Vec::from_iter(response.responses.iter().flat_map(|it| &it.partitions));
        let mut accepted = Vec::new();
        for data in &all {
            let Some(last) = data.acquired_records.last() else {
                continue;
            };
            positions[data.partition_index as usize] = last.last_offset + 1;
            let batches = data.acquired_records.iter().map(|it| AcknowledgementBatch {
                first_offset: it.first_offset,
                last_offset: it.last_offset,
                acknowledge_types: vec![ACCEPT],
            });
            accepted.push(AcknowledgePartition {
                partition_index: data.partition_index,
                acknowledgement_batches: batches.collect(),
            });
        }
        if self.acknowledges && !accepted.is_empty() {
            self.acknowledge(accepted).await?;
        }
        all.iter().try_for_each(|data| check(data.error_code))
    }

    async fn acknowledge(&mut self, partitions: Vec<AcknowledgePartition>) -> anyhow::Result<()> {
        let request = ShareAcknowledgeRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(MEMBER.into()),
            share_session_epoch: self.session_epoch,
            is_renew_ack: false,
            topics: vec![AcknowledgeTopic {
                topic_id: self.busy.topic_id,
                partitions,
            }],
        };
        let response = self.client.call(&request).await?;
        check(response.error_code)?;
        self.session_epoch += 1;
        let mut all = response.responses.iter().flat_map(|it| &it.partitions);
        all.try_for_each(|data| check(data.error_code))
    }
}
