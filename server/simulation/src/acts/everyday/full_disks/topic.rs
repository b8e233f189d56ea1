//! A topic with a partition for each broker to lead, and the clients that write and read it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures_util::future::join_all;
use highwater_storage::TopicId;
use highwater_wire::client::{Client, ClientConfig};
use kafka_protocol::messages::create_topics_request::CreatableReplicaAssignment;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{
    BrokerId, DeleteRecordsRequest, FetchRequest, IncrementalAlterConfigsRequest, ProduceRequest,
    TopicName,
};
use kafka_protocol::protocol::Request;
use parking_lot::Mutex;
use simulation_machine::now_ms;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use super::Promise;
use crate::acts::requests::{self, config};
use crate::acts::witness::batches;
use crate::acts::{TIMEOUT_MS, eventually};
use crate::admin::on_machine;
use crate::cluster::Cluster;
use crate::plan::{CLIENT_PORT, CLIENTS, ip};
use crate::story::{self, Kind};

const READABLE: &str = "committed records stay readable";
/// Between two rounds of the load, and before a retry.
const INTERVAL: Duration = Duration::from_secs(1);
const RECORD_BYTES: usize = 100;
/// The records that fill a disk, each size until it is refused.
const FILLING_BYTES: [usize; 4] = [200_000, 20_000, 2000, 200];
const MAX_RECORDS_OF_A_SIZE: usize = 20;
const REFUSALS_OF_A_SIZE: usize = 3;
/// Of the record that shows that a disk has room again.
const RESUMED_BYTES: usize = 50_000;
const TOPIC_RESOURCE: i8 = 2;
/// In DeleteRecords, in place of an offset.
const HIGH_WATERMARK: i64 = -1;

#[derive(Default)]
struct Written {
    /// The checksum of each batch that was acknowledged with `acks=all`, by its offset.
    committed: BTreeMap<i64, u32>,
    /// Of all that was acknowledged.
    bytes: usize,
}

pub(super) struct Topic<'a> {
    cluster: &'a Cluster,
    name: &'static str,
    pub(super) id: Uuid,
    partitions: Vec<Mutex<Written>>,
}

impl<'a> Topic<'a> {
    /// Each partition has three replicas, and so has each broker.
    pub(super) fn create(
        cluster: &'a Cluster,
        name: &'static str,
        segment_bytes: &'static str,
    ) -> Self {
        let brokers = Vec::from_iter(cluster.plan.brokers().map(BrokerId));
        let assignments = (0..brokers.len()).map(|index| {
            let replicas = brokers.iter().copied().cycle().skip(index).take(3);
            CreatableReplicaAssignment::default()
                .with_partition_index(index as i32)
                .with_broker_ids(replicas.collect())
        });
        let topic = requests::topic_on(&[])
            .with_assignments(assignments.collect())
            .with_configs(vec![
                config("min.insync.replicas", "2"),
                config("segment.bytes", segment_bytes),
            ]);
        Self {
            cluster,
            name,
            id: requests::create_topic(cluster, name, topic),
            partitions: brokers.iter().map(|_| Mutex::default()).collect(),
        }
    }

    pub(super) fn client(&self, index: i32) -> PartitionClient<'_> {
        PartitionClient {
            topic: self,
            index,
            connection: None,
        }
    }

    fn clients(&self) -> impl Iterator<Item = PartitionClient<'_>> {
        (0..self.partitions.len() as i32).map(|index| self.client(index))
    }

    /// Runs `work` on all partitions at once.
    fn on_each<T>(&self, work: impl AsyncFn(PartitionClient<'_>) -> T) -> Vec<T> {
        let all = async { join_all(self.clients().map(|client| work(client))).await };
        on_machine(&self.cluster.network, CLIENTS, all)
    }

    /// Tries to write to each partition once a second and reads its last committed record, until the promise is over.
    /// Fails the seed if it is broken.
    pub(super) async fn load(&self, promise: &Promise) {
        join_all(self.clients().map(|client| client.load(promise))).await;
    }

    /// Writes ever smaller records, until each partition has `bytes` or refuses them.
    pub(super) fn fill(&self, bytes: usize, acks: i16) {
        self.on_each(async |mut client| {
            for size in FILLING_BYTES {
                let mut refusals = 0;
                for _ in 0..MAX_RECORDS_OF_A_SIZE {
                    if refusals == REFUSALS_OF_A_SIZE || client.written().lock().bytes >= bytes {
                        break;
                    }
                    if client.write(size, acks).await.is_err() {
                        refusals += 1;
                        sleep(INTERVAL).await;
                    }
                }
            }
        });
    }

    /// Fails the seed unless all committed records can be read.
    pub(super) fn read_back(&self) {
        self.on_each(async |mut client| {
            let deadline_ms = now_ms() + TIMEOUT_MS;
            while let Err(reason) = client.read_from(0).await {
                if now_ms() > deadline_ms {
                    story::fail(
                        READABLE,
                        format_args!("not within {TIMEOUT_MS} ms: {reason:#}"),
                    );
                }
                sleep(INTERVAL).await;
            }
        });
    }

    /// Writes a large record to each partition, and returns why one was refused.
    pub(super) fn refusal(&self) -> Option<String> {
        let outcomes = self.on_each(async |mut client| client.write(RESUMED_BYTES, -1).await);
        let reason = outcomes.into_iter().find_map(Result::err)?;
        Some(format!("{reason:#}"))
    }

    /// Asks each leader once to delete all committed records.
    pub(super) fn delete_records(&self) {
        self.on_each(async |mut client| {
            (self.cluster.exposure).on_deletion_sent(TopicId(self.id), client.index, i64::MAX);
            let partition = DeleteRecordsPartition::default()
                .with_partition_index(client.index)
                .with_offset(HIGH_WATERMARK);
            let topic = DeleteRecordsTopic::default()
                .with_name(TopicName(self.name.into()))
                .with_partitions(vec![partition]);
            let request = DeleteRecordsRequest::default()
                .with_topics(vec![topic])
                .with_timeout_ms(requests::TIMEOUT_MS);
            let response = client.call(&request).await;
            let error_code = response.map(|response| response.topics[0].partitions[0].error_code);
            let error_code = error_code.map_err(|reason| reason.to_string());
            tracing::info!(?error_code, "DeleteRecords for {}", client.name());
        });
    }

    pub(super) fn lower_retention(&self) {
        let retention = AlterableConfig::default()
            .with_name("retention.ms".into())
            .with_value(Some("1000".into()));
        let resource = AlterConfigsResource::default()
            .with_resource_type(TOPIC_RESOURCE)
            .with_resource_name(self.name.into())
            .with_configs(vec![retention]);
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        eventually("retention is lowered", || {
            let response = requests::ask_broker(self.cluster, &request)?;
            (response.responses.first()?.error_code == 0).then_some(())
        });
    }
}

/// Talks to whichever broker leads a partition by the newest metadata of any node.
pub(super) struct PartitionClient<'a> {
    topic: &'a Topic<'a>,
    index: i32,
    connection: Option<(i32, Client)>,
}

impl PartitionClient<'_> {
    fn name(&self) -> String {
        format!("{}-{}", self.topic.name, self.index)
    }

    fn written(&self) -> &Mutex<Written> {
        &self.topic.partitions[self.index as usize]
    }

    async fn call<R: Request>(&mut self, request: &R) -> Result<R::Response> {
        let image = self.topic.cluster.observer.image();
        let leader = image.and_then(|image| image.partition(self.topic.name, self.index)?.leader);
        let leader = leader.context("it has no leader")?.0;
        let kept = self
            .connection
            .take()
            .filter(|(broker, _)| *broker == leader);
        let (_, client) = kept.unwrap_or_else(|| {
            let config = Arc::new(ClientConfig::named(self.topic.name));
            (
                leader,
                Client::new(ip(leader).to_string(), CLIENT_PORT, config),
            )
        });
        let patience = Duration::from_millis(requests::TIMEOUT_MS as u64) + INTERVAL;
        let response = timeout(patience, client.call(request)).await??;
        self.connection = Some((leader, client));
        Ok(response)
    }

    async fn write(&mut self, bytes: usize, acks: i16) -> Result<()> {
        let request = requests::produce(self.topic.id, bytes, acks);
        let outcome = self.send(request).await;
        let outcome = outcome.with_context(|| format!("a write to {} fails", self.name()));
        outcome.inspect_err(|reason| tracing::info!(bytes, acks, "{reason:#}"))?;
        story::count(Kind::Operation, "produce to disks that fill");
        Ok(())
    }

    /// Sends a request with one batch, and returns its offset.
    pub(super) async fn send(&mut self, mut request: ProduceRequest) -> Result<i64> {
        let data = &mut request.topic_data[0].partition_data[0];
        data.index = self.index;
        let batch = data.records.clone().unwrap_or_default();
        let response = self.call(&request).await?;
        let answer = &response.responses[0].partition_responses[0];
        ensure!(answer.error_code == 0, "error {}", answer.error_code);
        let mut written = self.written().lock();
        written.bytes += batch.len();
        if request.acks == -1 {
            let checksum = batches(&batch)[0].1;
            let earlier = written.committed.insert(answer.base_offset, checksum);
            // A retry of an idempotent producer gets its first offset again.
            if earlier.is_some_and(|earlier| earlier != checksum) {
                self.fail_for_loss(answer.base_offset);
            }
        }
        Ok(answer.base_offset)
    }

    pub(super) async fn fetch(&mut self, offset: i64) -> Result<PartitionData> {
        let partition = FetchPartition::default()
            .with_partition(self.index)
            .with_fetch_offset(offset)
            .with_partition_max_bytes(1 << 20);
        let topic = FetchTopic::default()
            .with_topic_id(self.topic.id)
            .with_partitions(vec![partition]);
        let response = self
            .call(&FetchRequest::default().with_topics(vec![topic]))
            .await?;
        let mut answers = response
            .responses
            .into_iter()
            .flat_map(|topic| topic.partitions);
        let answer = answers.next().context("the response is empty")?;
        ensure!(answer.error_code == 0, "error {}", answer.error_code);
        Ok(answer)
    }

    /// Reads the records from `offset` on that are committed now, and fails the seed if the log has others.
    async fn read_from(&mut self, offset: i64) -> Result<()> {
        let mut unread = BTreeMap::from_iter(
            (self.written().lock().committed.range(offset..))
                .map(|(offset, checksum)| (*offset, *checksum)),
        );
        while let Some((&next, _)) = unread.first_key_value() {
            let name = self.name();
            let what = || format!("{name} cannot be read at offset {next}");
            let answer = self.fetch(next).await.with_context(what)?;
            let found = batches(&answer.records.unwrap_or_default());
            ensure!(
                !found.is_empty(),
                "{}: its high watermark is {}",
                what(),
                answer.high_watermark
            );
            for (offset, checksum) in found {
                if unread.remove(&offset).is_some_and(|own| own != checksum) {
                    self.fail_for_loss(offset);
                }
            }
            if unread.contains_key(&next) {
                self.fail_for_loss(next);
            }
        }
        story::count(Kind::Operation, "read from disks that fill");
        Ok(())
    }

    fn fail_for_loss(&self, offset: i64) -> ! {
        story::fail(
            "acknowledged records stay",
            format_args!("{}: the record at offset {offset} is gone", self.name()),
        )
    }

    async fn load(mut self, promise: &Promise) {
        let (mut written_ms, mut read_ms) = (now_ms(), now_ms());
        let judge = |invariant, outcome: Result<()>, succeeded_ms: &mut u64| {
            let pause_ms = now_ms() - *succeeded_ms;
            match outcome {
                Ok(()) => *succeeded_ms = now_ms(),
                Err(reason) if pause_ms > promise.max_pause_ms.load(Ordering::Relaxed) => {
                    story::fail(invariant, format_args!("for {pause_ms} ms: {reason:#}"))
                }
                Err(_) => {}
            }
        };
        while !promise.is_over.load(Ordering::Relaxed) {
            let outcome = self.write(RECORD_BYTES, -1).await;
            if promise.takes_writes {
                judge("one full disk stops no writes", outcome, &mut written_ms);
            }
            let last = self.written().lock().committed.keys().next_back().copied();
            judge(
                READABLE,
                self.read_from(last.unwrap_or(0)).await,
                &mut read_ms,
            );
            sleep(INTERVAL).await;
        }
    }
}
