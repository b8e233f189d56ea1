//! The client that fills the table. Nobody judges its answers: the invariants inside the nodes do the work.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fastrand::Rng;
use highwater_storage::record_batch::RecordBatchBuilder;
use highwater_wire::client::{Client, ClientConfig};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    EndTxnRequest, FindCoordinatorRequest, InitProducerIdRequest, ProduceRequest, TransactionalId,
};
use kafka_protocol::protocol::Request;

use super::table::Table;
use crate::plan::{CLIENT_PORT, ip, one_of};

const TRANSACTIONAL_IDS: [&str; 2] = ["table-1", "table-2"];
const TIMEOUT_MS: i32 = 700;
const TRANSACTION_TIMEOUT_MS: i32 = 6000;
const TRANSACTION_KEY: i8 = 1;

/// A transactional producer with version 2 of the protocol.
#[derive(Clone, Copy)]
struct Session {
    coordinator: i32,
    producer_id: i64,
    epoch: i16,
    /// 0 unless a transaction is open.
    sequence: i32,
}

pub(super) struct Writer<'a> {
    table: &'a Table<'a>,
    rng: Rng,
    clients: BTreeMap<i32, Client>,
    written: u64,
}

impl<'a> Writer<'a> {
    pub(super) fn new(table: &'a Table<'a>, rng: Rng) -> Self {
        Self {
            table,
            rng,
            clients: BTreeMap::new(),
            written: 0,
        }
    }

    pub(super) async fn run(mut self, is_done: &AtomicBool) {
        let transactional_percent = one_of(&mut self.rng, &[0, 40, 70]);
        let mut sessions = BTreeMap::new();
        while !is_done.load(Ordering::Relaxed) {
            tokio::time::sleep(Duration::from_millis(self.rng.u64(..700))).await;
            if self.rng.u8(..100) >= transactional_percent {
                let acks = one_of(&mut self.rng, &[1, -1]);
                let request = ProduceRequest::default().with_acks(acks);
                self.produce(request, RecordBatchBuilder::new()).await;
                continue;
            }
            // After a failure a new session begins, which aborts what is open.
            let name = one_of(&mut self.rng, &TRANSACTIONAL_IDS);
            let next = match sessions.remove(name) {
                None => self.begin_session(name).await,
                Some(session @ Session { sequence: 0, .. }) => self.write(name, session).await,
                Some(session) if self.rng.bool() => self.write(name, session).await,
                Some(session) => self.end(name, session).await,
            };
            sessions.extend(next.map(|session| (name, session)));
        }
    }

    async fn call<R: Request>(&mut self, broker: i32, request: &R) -> Option<R::Response> {
        let (host, config) = (ip(broker).to_string(), ClientConfig::named("table-writer"));
        let known = self.clients.remove(&broker);
        let client = (known.filter(|client| client.is_at(&host, CLIENT_PORT)))
            .unwrap_or_else(|| Client::new(host, CLIENT_PORT, Arc::new(config)));
        let timeout = Duration::from_millis(2 * TIMEOUT_MS as u64);
        let response = tokio::time::timeout(timeout, client.call(request)).await;
        let response = response.ok()?.ok()?;
        self.clients.insert(broker, client);
        Some(response)
    }

    /// Appends one record. Values go to the newest keys and tombstones to any, so most tombstones stay the last word.
    async fn produce(
        &mut self,
        request: ProduceRequest,
        mut batch: RecordBatchBuilder,
    ) -> Option<()> {
        self.written += 1;
        let (newest, value) = (self.written / 3, format!("v{}", self.written));
        let (key, value) = match self.rng.u8(..3) {
            0 => (self.rng.u64(..=newest), None),
            _ => (newest + self.rng.u64(..4), Some(value.as_bytes())),
        };
        let key = format!("k{key}");
        batch.append(highwater_host::clock::now_ms(), Some(key.as_bytes()), value);
        let batch = batch.build().expect("one record fits into a batch");
        let topic = TopicProduceData::default()
            .with_topic_id(self.table.id.0)
            .with_partition_data(vec![
                PartitionProduceData::default().with_records(Some(batch)),
            ]);
        let request = request
            .with_timeout_ms(TIMEOUT_MS)
            .with_topic_data(vec![topic]);
        let leader = self.table.leader()?;
        let response = self.call(leader, &request).await?;
        let answer = response.responses.first()?.partition_responses.first()?;
        let (error_code, offset) = (answer.error_code, answer.base_offset);
        let transactional_id = request.transactional_id.as_deref();
        let is_tombstone = value.is_none();
        tracing::info!(
            is_tombstone,
            ?transactional_id,
            error_code,
            offset,
            "table: {key} at {leader}"
        );
        (error_code == 0).then_some(())
    }

    async fn begin_session(&mut self, name: &'static str) -> Option<Session> {
        let request = FindCoordinatorRequest::default()
            .with_key_type(TRANSACTION_KEY)
            .with_coordinator_keys(vec![name.into()]);
        let response = self.call(self.table.leader()?, &request).await?;
        let found = response.coordinators.first();
        let coordinator = found.filter(|it| it.error_code == 0)?.node_id.0;
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(TransactionalId(name.into())))
            .with_transaction_timeout_ms(TRANSACTION_TIMEOUT_MS);
        let response = self.call(coordinator, &request).await?;
        (response.error_code == 0).then_some(Session {
            coordinator,
            producer_id: response.producer_id.0,
            epoch: response.producer_epoch,
            sequence: 0,
        })
    }

    async fn write(&mut self, name: &'static str, session: Session) -> Option<Session> {
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_transactional_id(Some(TransactionalId(name.into())));
        let batch = RecordBatchBuilder::new()
            .producer(session.producer_id, session.epoch, session.sequence)
            .transactional();
        self.produce(request, batch).await?;
        Some(Session {
            sequence: session.sequence + 1,
            ..session
        })
    }

    async fn end(&mut self, name: &'static str, session: Session) -> Option<Session> {
        let request = EndTxnRequest::default()
            .with_transactional_id(TransactionalId(name.into()))
            .with_producer_id(session.producer_id.into())
            .with_producer_epoch(session.epoch)
            .with_committed(self.rng.bool());
        let response = self.call(session.coordinator, &request).await?;
        let (error_code, is_commit) = (response.error_code, request.committed);
        tracing::info!(is_commit, error_code, "table: {name} ends its transaction");
        (error_code == 0).then_some(Session {
            producer_id: response.producer_id.0,
            epoch: response.producer_epoch,
            sequence: 0,
            ..session
        })
    }
}
