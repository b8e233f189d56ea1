//! The seam between the coordinator and the leaders of a transaction's partitions.

use futures_util::future::BoxFuture;
use highwater_storage::TopicPartition;
use kafka_protocol::ResponseError;

use crate::metadata::ProducerIdAndEpoch;

/// The memory of a marker that is on its way to one partition.
pub(crate) const MARKER_BYTES: usize = 1536;

/// The end of a transaction, as its partitions are told.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TxnMarker {
    /// Whose transaction ends.
    pub producer: ProducerIdAndEpoch,
    pub is_commit: bool,
    /// The leader epoch of the partition of `__transaction_state`.
    pub coordinator_epoch: i32,
    /// The protocol that the transaction ends by.
    pub transaction_version: i16,
}

/// Gets markers to the leaders of partitions.
pub trait MarkerSender: Send + Sync + 'static {
    /// Returns a future for each partition, in order. It succeeds when the marker is committed or the topic is gone,
    /// and fails only if the leader knows a newer producer or coordinator; all else is retried until it is dropped.
    fn send(
        &self,
        marker: TxnMarker,
        partitions: &[TopicPartition],
    ) -> Vec<BoxFuture<'static, Result<(), ResponseError>>>;
}
