//! The second half of DeleteRecords: waiting until every live replica has moved its log start.

use std::sync::Arc;

use tokio::sync::Notify;

use super::error::PartitionError;
use super::offset_watch::Registration;
use super::partition::role::Partition;

/// Waits until no live replica of a partition has records before an offset.
#[derive(Debug)]
pub struct LowWatermarkWait {
    partition: Arc<Partition>,
    required_offset: i64,
    notify: Arc<Notify>,
    _registration: Registration,
}

impl LowWatermarkWait {
    /// Starts to wait for the partition's low watermark, the smallest log start offset of its live
    /// replicas, to reach `required_offset`.
    #[must_use]
    pub fn new(partition: Arc<Partition>, required_offset: i64) -> Self {
        let notify = Arc::new(Notify::new());
        let watch = partition.low_watermark_watch();
        let registration = watch.register(required_offset, Arc::clone(&notify));
        Self {
            partition,
            required_offset,
            notify,
            _registration: registration,
        }
    }

    /// Completes with the low watermark once it has reached the required offset, and the metadata
    /// has the deletion if an offline replica has missed it. The caller sets the time limit.
    ///
    /// # Errors
    /// When this broker has lost the leadership. Its own records are deleted nevertheless.
    pub async fn reached(&self) -> Result<i64, PartitionError> {
        loop {
            let low_watermark = self.partition.low_watermark()?;
            if low_watermark >= self.required_offset {
                self.partition
                    .record_missed_deletion(self.required_offset)
                    .await?;
                return Ok(low_watermark);
            }
            self.notify.notified().await;
        }
    }
}
