//! The interface between the coordinator and the leaders of a transaction's partitions.

use futures_util::future::BoxFuture;
use highwater_storage::TopicPartition;
use kafka_protocol::ResponseError;

use crate::transactions::metadata::ProducerIdAndEpoch;
use crate::transactions::outcome::TxnOutcome;

/// The memory of a marker that is on its way to one partition.
pub(crate) const MARKER_BYTES: usize = 1536;

/// The commit or abort marker that is written to each partition of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TxnMarker {
    /// The producer whose transaction ends.
    pub producer: ProducerIdAndEpoch,
    pub is_commit: bool,
    /// The leader epoch of the partition of `__transaction_state`.
    pub coordinator_epoch: i32,
    /// The version of the transaction protocol with which the transaction ends.
    pub transaction_version: i16,
}

/// A partition that gets a marker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MarkerTarget {
    pub partition: TopicPartition,
    /// How earlier transactions of the producer have ended there. If one of them is open again, its outcome counts.
    pub earlier: Vec<TxnOutcome>,
}

/// The transaction that a marker has ended, if there was one and the leader tells.
pub type MarkerResult = Result<Option<TxnOutcome>, ResponseError>;

/// Sends markers to the leaders of partitions.
pub trait MarkerSender: Send + Sync + 'static {
    /// Returns a future for each partition, in order. It succeeds when the marker is committed or the topic is gone,
    /// and fails only if the leader knows a newer producer or coordinator; every other error is retried until the
    /// future is dropped. Outcomes are exchanged with the leaders.
    fn send(
        &self,
        marker: TxnMarker,
        targets: &[MarkerTarget],
    ) -> Vec<BoxFuture<'static, MarkerResult>>;

    /// Has the leader, if there is one, write the marker of an earlier transaction again if it has lost it.
    fn repeat(
        &self,
        producer_id: i64,
        coordinator_epoch: i32,
        target: MarkerTarget,
    ) -> BoxFuture<'static, MarkerResult>;
}
