//! The interface between the coordinator and the leaders of a transaction's partitions.

use futures_util::future::BoxFuture;
use highwater_storage::TopicPartition;
use kafka_protocol::ResponseError;

use crate::metadata::ProducerIdAndEpoch;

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

/// Sends markers to the leaders of partitions.
pub trait MarkerSender: Send + Sync + 'static {
    /// Returns a future for each partition, in order. It succeeds when the marker is committed or the topic is gone,
    /// and fails only if the leader knows a newer producer or coordinator; every other error is retried until the
    /// future is dropped.
    fn send(
        &self,
        marker: TxnMarker,
        partitions: &[TopicPartition],
    ) -> Vec<BoxFuture<'static, Result<(), ResponseError>>>;
}
