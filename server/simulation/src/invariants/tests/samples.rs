//! Samples for the tests.

use std::sync::Arc;

use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::records::{PartitionRecord, TopicRecord};
use highwater_replication::runtime::partition::{Leadership, PartitionView, RoleView};
use highwater_storage::log::LogStatus;
use highwater_storage::record_batch::RecordBatchBuilder;
use highwater_storage::{BrokerId, LeaderEpoch, PartitionEpoch};
use uuid::Uuid;

use crate::invariants::sample::{Batch, Contents, ReplicaSample};
use crate::verdict::Verdict;

/// The name of the broken invariant.
pub(super) fn broken<T>(verdict: Verdict<T>) -> Option<&'static str> {
    verdict.err().map(|violation| violation.invariant)
}

/// One record of producer 7, always with the same key. Its sequence is the offset, its time ten times that.
pub(super) fn batch(offset: i64, epoch: i32, value: Option<&str>) -> Arc<Batch> {
    let mut builder = RecordBatchBuilder::new()
        .base_offset(offset)
        .leader_epoch(epoch)
        .producer(7, 0, offset as i32);
    builder.append(offset * 10, Some(b"key"), value.map(str::as_bytes));
    Batch::parse_all(&builder.build().unwrap()).0.remove(0)
}

/// A follower with one batch for each of `epochs`.
pub(super) fn follower(epochs: &[i32], high_watermark: i64) -> ReplicaSample {
    let batches = (0..)
        .zip(epochs)
        .map(|(offset, epoch)| batch(offset, *epoch, Some("value")));
    let mut starts: Vec<_> = epochs.iter().copied().map(LeaderEpoch).zip(0..).collect();
    starts.dedup_by_key(|start| start.0);
    let leadership = Leadership {
        leader: Some(BrokerId(1)),
        leader_epoch: LeaderEpoch(0),
        partition_epoch: PartitionEpoch(0),
        replicas: vec![BrokerId(1), BrokerId(2)],
        isr: vec![BrokerId(1)],
        uncounted: Vec::new(),
    };
    let end_offset = epochs.len() as i64;
    ReplicaSample {
        view: Arc::new(PartitionView {
            leadership,
            role: RoleView::Follower,
        }),
        status: LogStatus {
            high_watermark,
            log_end_offset: end_offset,
            segments: vec![(0, 0)],
            epochs: starts,
            ..LogStatus::default()
        },
        contents: Contents {
            start_offset: 0,
            end_offset,
            batches: Arc::new(batches.collect()),
        },
        synced_offset: 0,
        syncs: Default::default(),
        is_first: false,
        had_hole: false,
        may_have_lost_end: false,
        is_rewritten: true,
        metadata_offset: Some(0),
        uses_earlier_settings: false,
        max_wall_ms: 1000,
    }
}

pub(super) fn leader(epoch: i32, epochs: &[i32], high_watermark: i64) -> ReplicaSample {
    let mut sample = follower(epochs, high_watermark);
    let view = Arc::make_mut(&mut sample.view);
    view.leadership.leader_epoch = LeaderEpoch(epoch);
    view.role = RoleView::Leader {
        led_since: LeaderEpoch(epoch),
        epoch_start_offset: epochs.partition_point(|earlier| *earlier < epoch) as i64,
        maximal_isr: 1,
        effective_min_isr: 1,
        potential_isr: 2,
        has_followers: true,
    };
    sample
}

pub(super) fn with_batches(mut sample: ReplicaSample, batches: &[Arc<Batch>]) -> ReplicaSample {
    sample.contents.batches = Arc::new(batches.to_vec());
    sample
}

/// One partition on brokers 1 and 2, led by 1.
pub(super) fn image(offset: i64, partition_epoch: i32, isr: &[i32]) -> Arc<ClusterImage> {
    let topic_id = Uuid::from_u128(9);
    let topic = TopicRecord {
        name: "topic".to_owned(),
        topic_id,
    };
    let partition = PartitionRecord {
        partition_id: 0,
        topic_id,
        replicas: vec![1, 2],
        isr: isr.to_vec(),
        leader: 1,
        leader_epoch: 0,
        partition_epoch,
        ..PartitionRecord::default()
    };
    let applied =
        ClusterImage::empty("cluster").apply(&[topic.into(), partition.into()], offset, 1);
    Arc::new(applied.unwrap().0)
}
