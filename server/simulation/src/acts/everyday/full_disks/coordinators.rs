//! A group and a transaction, whose coordinators have to write while producers are refused.

use highwater_storage::record_batch::RecordBatchBuilder;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, EndTxnRequest, FindCoordinatorRequest, GroupId,
    InitProducerIdRequest, OffsetCommitRequest, ProducerId, TopicName, TransactionalId,
};
use kafka_protocol::protocol::{Request, StrBytes};
use simulation_machine::now_ms;

use super::topic::Topic;
use crate::acts::{eventually, requests};
use crate::admin::{on_machine, with_node};
use crate::cluster::Cluster;
use crate::plan::{CLIENT_PORT, CLIENTS};
use crate::story::{self, Kind};

/// The key types of FindCoordinator.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const TRANSACTIONAL_ID: &str = "open";
/// The most that brokers allow, so that the transaction does not end by itself.
const TRANSACTION_TIMEOUT_MS: i32 = 900_000;
/// Longer than a coordinator waits for its own write.
const PATIENCE_MS: u64 = 6000;

/// Sends `request` to the coordinator of `key` until the response has no error, or fails the seed.
fn ask<R: Request>(
    cluster: &Cluster,
    (key_type, key): (i8, &StrBytes),
    what: &str,
    request: &R,
    error_code: impl Fn(&R::Response) -> i16,
) -> R::Response {
    let find = FindCoordinatorRequest::default()
        .with_key_type(key_type)
        .with_coordinator_keys(vec![key.clone()]);
    eventually(what, || {
        let found = requests::ask_broker(cluster, &find)?.coordinators.pop()?;
        let id = (found.error_code == 0).then_some(found.node_id.0)?;
        let response = with_node(
            &cluster.network,
            id,
            CLIENT_PORT,
            PATIENCE_MS,
            async |broker| broker.call(request).await,
        )?;
        let error_code = error_code(&response);
        tracing::info!(error_code, coordinator = id, "{what}");
        (error_code == 0).then_some(response)
    })
}

/// A new group joins, and commits an offset of `topic`.
pub(super) fn join_and_commit(cluster: &Cluster, topic: &'static str) {
    let group = StrBytes::from(format!("group{}", now_ms()));
    let join = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(group.clone()))
        .with_member_id("member".into())
        .with_rebalance_timeout_ms(requests::TIMEOUT_MS)
        .with_subscribed_topic_names(Some(vec![TopicName(topic.into())]))
        .with_topic_partitions(Some(Vec::new()));
    let key = (GROUP, &group);
    let joined = ask(cluster, key, "a group is joined", &join, |response| {
        response.error_code
    });
    let offsets = OffsetCommitRequestTopic::default()
        .with_name(TopicName(topic.into()))
        .with_partitions(vec![OffsetCommitRequestPartition::default()]);
    let commit = OffsetCommitRequest::default()
        .with_group_id(join.group_id)
        .with_member_id(join.member_id)
        .with_generation_id_or_member_epoch(joined.member_epoch)
        .with_topics(vec![offsets]);
    ask(cluster, key, "a group commits", &commit, |response| {
        response.topics[0].partitions[0].error_code
    });
    story::count(Kind::Operation, "commit to disks that fill");
}

/// An open transaction with one record in the first partition of a topic.
pub(super) struct Transaction {
    producer_id: ProducerId,
    producer_epoch: i16,
    offset: i64,
}

impl Transaction {
    pub(super) fn begin(cluster: &Cluster, topic: &Topic<'_>) -> Self {
        let id = TransactionalId(TRANSACTIONAL_ID.into());
        let init = InitProducerIdRequest::default()
            .with_transactional_id(Some(id.clone()))
            .with_transaction_timeout_ms(TRANSACTION_TIMEOUT_MS);
        let producer = ask(
            cluster,
            (TRANSACTION, &id),
            "a producer gets its id",
            &init,
            |response| response.error_code,
        );
        let (producer_id, producer_epoch) = (producer.producer_id, producer.producer_epoch);
        let mut batch =
            RecordBatchBuilder::new()
                .transactional()
                .producer(producer_id.0, producer_epoch, 0);
        batch.append(highwater_host::clock::now_ms(), None, Some(b"open"));
        let request = requests::produce_batch(topic.id, batch, -1).with_transactional_id(Some(id));
        let offset = eventually("a transaction begins", || {
            let sent = async { topic.client(0).send(request.clone()).await };
            let sent = on_machine(&cluster.network, CLIENTS, sent);
            sent.inspect_err(|reason| tracing::info!("a transaction's write fails: {reason}"))
                .ok()
        });
        Self {
            producer_id,
            producer_epoch,
            offset,
        }
    }

    /// Returns when consumers with `read_committed` get past it.
    pub(super) fn commit(self, cluster: &Cluster, topic: &Topic<'_>) {
        let id = TransactionalId(TRANSACTIONAL_ID.into());
        let end = EndTxnRequest::default()
            .with_transactional_id(id.clone())
            .with_producer_id(self.producer_id)
            .with_producer_epoch(self.producer_epoch)
            .with_committed(true);
        ask(
            cluster,
            (TRANSACTION, &id),
            "a transaction commits",
            &end,
            |response| response.error_code,
        );
        eventually("the marker of a transaction is committed", || {
            let fetched = async { topic.client(0).fetch(self.offset).await };
            let fetched = on_machine(&cluster.network, CLIENTS, fetched);
            let fetched = fetched.inspect_err(|reason| tracing::info!("a fetch fails: {reason}"));
            (fetched.ok()?.last_stable_offset > self.offset).then_some(())
        });
    }
}
