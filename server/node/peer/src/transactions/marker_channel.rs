//! Gets each marker to the leader of its partition, however long that takes.
//!
//! When the leader changes, the marker goes to the new one at once. In version 1 of the protocol it counts as written
//! only when the request to the old one has ended too: that broker may lead again by the time the request arrives, and
//! would end the producer's next transaction, which has the same epoch. A request that ends without an answer is
//! made harmless by its [`Stamp`].

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use highwater_config::BrokerConfig;
use highwater_controller::metadata::MetadataPublisher;
use highwater_coordinator::transactions::{
    Answer, MarkerResult, MarkerSender, MarkerTarget, ProducerIdAndEpoch, TxnMarker,
};
use highwater_host::random;
use highwater_replication::cluster::{BrokerRegistration, ClusterImage};
use highwater_storage::{BrokerId, TopicPartition};
use highwater_wire::client::Backoff;
use kafka_protocol::ResponseError;
use uuid::Uuid;

use super::marker_call::MarkerCall;
use super::marker_stamp::Stamp;
use super::marker_writer::MarkerWriter;
use crate::links::Links;

/// Between two attempts, unless the metadata changes.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(10), Duration::from_millis(500));

/// A request to another broker. It gives `None` if it ends without a response.
type Request<'a> = BoxFuture<'a, Option<MarkerResult>>;

/// The markers that this broker's coordinator is sending, counted by partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MarkerMetrics {
    /// Not committed yet.
    pub unfinished: usize,
    /// Of these, waiting for their partition to get a leader.
    pub without_leader: usize,
    /// Attempts that have failed since the start.
    pub retries: u64,
}

/// The [`MarkerSender`] of a broker.
pub struct MarkerChannel(Arc<Shared>);

struct Shared {
    own_id: BrokerId,
    writer: MarkerWriter,
    metadata: Arc<MetadataPublisher>,
    links: Links<MarkerCall>,
    /// Identifies this run of the broker in each [`Stamp`].
    sender: Uuid,
    round: AtomicU64,
    unfinished: AtomicUsize,
    without_leader: AtomicUsize,
    retries: AtomicU64,
}

impl MarkerChannel {
    /// A channel that gives the markers for this broker to `writer`.
    pub fn new(
        config: &BrokerConfig,
        metadata: Arc<MetadataPublisher>,
        writer: MarkerWriter,
    ) -> Self {
        Self(Arc::new(Shared {
            own_id: BrokerId(config.node_id),
            writer,
            metadata,
            links: Links::new(config, "txn-marker-sender"),
            sender: random::uuid(),
            round: AtomicU64::new(0),
            unfinished: AtomicUsize::new(0),
            without_leader: AtomicUsize::new(0),
            retries: AtomicU64::new(0),
        }))
    }

    pub fn metrics(&self) -> MarkerMetrics {
        MarkerMetrics {
            unfinished: self.0.unfinished.load(Relaxed),
            without_leader: self.0.without_leader.load(Relaxed),
            retries: self.0.retries.load(Relaxed),
        }
    }
}

impl MarkerSender for MarkerChannel {
    fn send(
        &self,
        marker: TxnMarker,
        targets: &[MarkerTarget],
    ) -> Vec<BoxFuture<'static, MarkerResult>> {
        let shared = &self.0;
        let deliveries = targets.iter().cloned().map(|target| {
            let is_local =
                shared.destination(&target.partition) == Destination::Leader(shared.own_id);
            let call = MarkerCall {
                marker,
                target,
                is_repeat: false,
                stamp: None,
            };
            match is_local.then(|| shared.write_here(&call)) {
                Some(Answer::Ready(Ok(ended))) => ready(Ok(ended)).boxed(),
                begun => Arc::clone(shared).deliver(call, begun).boxed(),
            }
        });
        deliveries.collect()
    }

    fn repeat(
        &self,
        producer_id: i64,
        coordinator_epoch: i32,
        target: MarkerTarget,
    ) -> BoxFuture<'static, MarkerResult> {
        let marker = TxnMarker {
            producer: ProducerIdAndEpoch {
                id: producer_id,
                ..ProducerIdAndEpoch::NONE
            },
            is_commit: false,
            coordinator_epoch,
            transaction_version: 0,
        };
        let call = MarkerCall {
            marker,
            target,
            is_repeat: true,
            stamp: None,
        };
        Arc::clone(&self.0).deliver(call, None).boxed()
    }
}

impl Shared {
    /// `begun` is the first attempt, if that was made already.
    async fn deliver(
        self: Arc<Self>,
        call: MarkerCall,
        begun: Option<Answer<MarkerResult>>,
    ) -> MarkerResult {
        let _unfinished = Counted::new(&self.unfinished);
        let mut on_their_way = Vec::new();
        let written = self.write(&call, begun, &mut on_their_way).await;
        for request in on_their_way {
            request.await;
        }
        written
    }

    /// Adds the requests that a change of the leader has overtaken to `on_their_way`, if they can do harm.
    async fn write<'a>(
        &'a self,
        call: &'a MarkerCall,
        mut begun: Option<Answer<MarkerResult>>,
        on_their_way: &mut Vec<Request<'a>>,
    ) -> MarkerResult {
        let mut failures = 0_u32;
        loop {
            let mut changes = self.metadata.published_offset();
            let written = match begun.take() {
                Some(begun) => begun.wait().await,
                None => self.attempt(call, on_their_way).await,
            };
            let Err(error) = written else { return written };
            failures = failures.saturating_add(1);
            match reaction(error) {
                Reaction::Skip => return Ok(None),
                Reaction::GiveUp => return Err(error),
                Reaction::WarnAndRetry if failures.is_power_of_two() => {
                    tracing::warn!(
                        topic_partition = %call.target.partition,
                        producer_id = call.marker.producer.id,
                        is_commit = call.marker.is_commit,
                        %error,
                        failures,
                        "a partition leader rejected a transaction marker; retrying"
                    );
                }
                Reaction::WarnAndRetry | Reaction::Retry => {
                    tracing::debug!(?call, %error, failures, "resending a transaction marker");
                }
            }
            self.retries.fetch_add(1, Relaxed);
            let backoff = BACKOFF.after(failures, random::u32());
            let _ = tokio::time::timeout(backoff, changes.changed()).await;
        }
    }

    async fn attempt<'a>(
        &'a self,
        call: &'a MarkerCall,
        on_their_way: &mut Vec<Request<'a>>,
    ) -> MarkerResult {
        loop {
            let destination = self.destination(&call.target.partition);
            let moved = (self.metadata)
                .wait_for(|_| self.destination(&call.target.partition) != destination);
            match destination {
                Destination::Deleted => return Ok(None),
                // The next election causes another repeat.
                Destination::NoLeader if call.is_repeat => return Ok(None),
                Destination::NoLeader => {
                    let _without_leader = Counted::new(&self.without_leader);
                    moved.await;
                }
                Destination::Leader(leader) if leader == self.own_id => {
                    return self.write_here(call).wait().await;
                }
                Destination::Leader(leader) => {
                    let mut request = self.write_at(leader, call).boxed();
                    tokio::select! {
                        biased;
                        written = &mut request => {
                            return written.unwrap_or(Err(ResponseError::NetworkException));
                        }
                        _ = moved => {}
                    }
                    if call.may_end_next_transaction() {
                        on_their_way.push(request);
                    }
                }
            }
        }
    }

    fn write_here(&self, call: &MarkerCall) -> Answer<MarkerResult> {
        let MarkerTarget { partition, earlier } = &call.target;
        let (topic, index) = (&partition.topic, partition.partition);
        if call.is_repeat {
            self.writer.repeat(call.marker, topic, index, earlier)
        } else {
            self.writer.write(call.marker, topic, index, earlier)
        }
    }

    async fn write_at(&self, leader: BrokerId, call: &MarkerCall) -> Option<MarkerResult> {
        let (broker, call) = self.stamped(leader, call)?;
        let written = self.links.call(&broker, call).await;
        if written.is_none() {
            self.round.fetch_add(1, Relaxed);
        }
        written
    }

    fn stamped(
        &self,
        leader: BrokerId,
        call: &MarkerCall,
    ) -> Option<(Arc<BrokerRegistration>, MarkerCall)> {
        let image = self.writer.replicas.image();
        let state = image.partition(
            &call.target.partition.topic,
            call.target.partition.partition,
        )?;
        let stamp = Stamp {
            sender: self.sender,
            round: self.round.load(Relaxed),
            leader_epoch: state.leader_epoch,
        };
        let call = MarkerCall {
            stamp: call.may_end_next_transaction().then_some(stamp),
            ..call.clone()
        };
        let broker = image
            .broker(leader)
            .filter(|_| state.leader == Some(leader))?;
        Some((Arc::clone(broker), call))
    }

    /// Finds the leader in the replica manager's image. The published one may be older than the coordinator's election,
    /// and so lack a topic that exists.
    fn destination(&self, partition: &TopicPartition) -> Destination {
        Destination::of(&self.writer.replicas.image(), partition)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Destination {
    Leader(BrokerId),
    NoLeader,
    Deleted,
}

impl Destination {
    /// Looks the partition up by name, because the transaction may also have written to a topic that was created again.
    fn of(image: &ClusterImage, partition: &TopicPartition) -> Self {
        match image.partition(&partition.topic, partition.partition) {
            Some(partition) => partition.leader.map_or(Self::NoLeader, Self::Leader),
            None => Self::Deleted,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reaction {
    /// The partition cannot hold transactional records.
    Skip,
    /// A newer producer or coordinator is in charge.
    GiveUp,
    Retry,
    /// Unexpected, but giving up would leave the transaction open.
    WarnAndRetry,
}

fn reaction(error: ResponseError) -> Reaction {
    use ResponseError::*;
    match error {
        UnsupportedVersion | UnsupportedForMessageFormat => Reaction::Skip,
        InvalidProducerEpoch | TransactionCoordinatorFenced => Reaction::GiveUp,
        UnknownTopicOrPartition
        | NotLeaderOrFollower
        | RequestTimedOut
        | NetworkException
        | NotEnoughReplicas
        | NotEnoughReplicasAfterAppend
        | KafkaStorageError => Reaction::Retry,
        _ => Reaction::WarnAndRetry,
    }
}

/// Counts in a gauge until it is dropped, also with a cancelled future.
struct Counted<'a>(&'a AtomicUsize);

impl<'a> Counted<'a> {
    fn new(gauge: &'a AtomicUsize) -> Self {
        gauge.fetch_add(1, Relaxed);
        Self(gauge)
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use highwater_replication::cluster::MetadataRecord;
    use highwater_replication::cluster::records::{PartitionRecord, TopicRecord};

    use super::*;

    #[test]
    fn only_four_errors_end_the_retries() {
        let codes = |wanted| {
            let has =
                |code: &i16| ResponseError::try_from_code(*code).map(reaction) == Some(wanted);
            (-1..200).filter(has).collect::<Vec<_>>()
        };
        assert_eq!(codes(Reaction::Skip), [35, 43]);
        assert_eq!(codes(Reaction::GiveUp), [47, 52]);
    }

    #[test]
    fn a_partition_without_a_leader_is_not_taken_for_deleted() {
        let (name, topic_id) = ("t".to_owned(), Uuid::from_u128(7));
        let mut records: Vec<MetadataRecord> = vec![TopicRecord { name, topic_id }.into()];
        for (partition_id, leader) in [(0, 1), (1, -1)] {
            let partition = PartitionRecord {
                partition_id,
                topic_id,
                replicas: vec![1],
                isr: vec![1],
                leader,
                ..PartitionRecord::default()
            };
            records.push(partition.into());
        }
        let (image, _) = ClusterImage::empty("c").apply(&records, 2, 1).unwrap();
        let of = |topic: &str, index| Destination::of(&image, &TopicPartition::new(topic, index));
        assert_eq!(of("t", 0), Destination::Leader(BrokerId(1)));
        assert_eq!(of("t", 1), Destination::NoLeader);
        assert_eq!([of("t", 2), of("u", 0)], [Destination::Deleted; 2]);
    }
}
