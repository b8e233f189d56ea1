//! Which copy a quorum is rebuilt from, and what it starts with. Pure.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use highwater_controller::metadata::History;
use highwater_replication::cluster::log_ends::log_ends_feature;
use highwater_replication::cluster::rebuilds::PRODUCER_ID_GAP;
use highwater_replication::cluster::records::{PartitionRecord, ProducerIdsRecord};
use highwater_replication::cluster::{
    ClusterImage, MetadataRecord, ReplicationDefaults, TopicRules, rebuilds,
};
use highwater_storage::{BrokerId, TopicId};

/// Epochs that are skipped: metadata that no copy has may have used them, and partitions may hold records of them.
const EPOCH_GAP: i32 = 1000;

/// One copy of the metadata.
#[derive(Clone)]
pub(super) struct Metadata {
    pub(super) image: ClusterImage,
    pub(super) history: History,
    /// When its last record was written.
    pub(super) timestamp_ms: i64,
    /// Whether it is the result of [`rebuild`], and no quorum has added to it.
    pub(super) is_rebuilt: bool,
}

impl Metadata {
    /// Whether `other` is a prefix of this copy, or the same.
    pub(super) fn contains(&self, other: &Self) -> bool {
        self.history.end_offset() >= other.history.end_offset()
            && self.history.divergence(&other.history).is_none()
    }
}

/// What is left of the partitions after some brokers have lost their data.
#[derive(Default)]
pub(super) struct Loss {
    /// The other brokers that have replicas.
    pub(super) trusted: BTreeSet<i32>,
    /// The partitions of each topic that have no replica on one of those.
    pub(super) gone: BTreeMap<String, Vec<i32>>,
}

pub(super) fn loss(image: &ClusterImage, lost_data: &BTreeSet<i32>) -> Loss {
    let mut loss = Loss::default();
    for topic in image.topics() {
        for (index, partition) in (0..).zip(&topic.partitions) {
            let replicas = partition.replicas.iter().map(|id| id.0);
            let kept = Vec::from_iter(replicas.filter(|id| !lost_data.contains(id)));
            if kept.is_empty() {
                let gone = loss.gone.entry(topic.name.to_string());
                gone.or_default().push(index);
            }
            loss.trusted.extend(kept);
        }
    }
    loss
}

/// What the new quorum starts with: `source` and one more offset in a new epoch, so that nodes with more than `source`
/// see another history. Depends on its arguments alone, so it can be repeated on each machine.
pub(super) fn rebuild(source: &Metadata, lost_data: &BTreeSet<i32>) -> anyhow::Result<Metadata> {
    let mut records = source.image.to_records();
    let mut is_changed = false;
    let mut next_producer_id = PRODUCER_ID_GAP;
    records.retain_mut(|record| {
        match record {
            MetadataRecord::Partition(partition) => {
                // More may have been committed after the copy was made.
                is_changed |= partition.crashed_elr.take().is_some();
                is_changed |= match contenders(&source.image, partition) {
                    Some(contenders) => leave_to_election(partition, &contenders, lost_data),
                    None => demote(partition, lost_data),
                };
                partition.leader_epoch = partition.leader_epoch.saturating_add(EPOCH_GAP);
                partition.partition_epoch = partition.partition_epoch.saturating_add(EPOCH_GAP);
            }
            MetadataRecord::ProducerIds(ids) => {
                next_producer_id = ids.next_producer_id.saturating_add(PRODUCER_ID_GAP);
                return false;
            }
            _ => {}
        }
        true
    });
    if source.is_rebuilt && !is_changed {
        return Ok(source.clone());
    }
    records.push(
        ProducerIdsRecord {
            broker_id: -1,
            broker_epoch: -1,
            next_producer_id,
        }
        .into(),
    );
    // The schema registry skips ids when it sees this.
    records.push(rebuilds::next_record(&source.image));
    let offset = source.image.offset() + 1;
    let epoch = source
        .image
        .epoch()
        .checked_add(EPOCH_GAP)
        .context("the quorum's leader epoch has reached its maximum value")?;
    let (image, _) =
        ClusterImage::empty(&**source.image.cluster_id()).apply(&records, offset, epoch)?;
    // Independent of the order of the records.
    let checksums = records
        .iter()
        .map(|record| crc32c::crc32c(&record.encode()));
    let mut history = source.history.clone();
    history.push(epoch, checksums.fold(0, u32::wrapping_add), offset + 1);
    Ok(Metadata {
        image,
        history,
        timestamp_ms: source.timestamp_ms,
        is_rebuilt: true,
    })
}

/// The replicas that can lead, if there are several and the controller will be able to compare their logs.
fn contenders(image: &ClusterImage, partition: &PartitionRecord) -> Option<Vec<i32>> {
    let topic = image.topic_by_id(TopicId(partition.topic_id))?;
    let rules = TopicRules::of(image, topic, &ReplicationDefaults::default());
    let mut replicas = partition.replicas.clone();
    replicas.retain(|id| !rules.is_observer(BrokerId(*id)));
    let feature = log_ends_feature();
    let mut brokers = replicas.iter().filter_map(|id| image.broker(BrokerId(*id)));
    let all_report = brokers.all(|broker| broker.features.contains(&feature));
    (replicas.len() > 1 && all_report).then_some(replicas)
}

/// Takes leader, ISR and eligible replicas from a partition: all may have changed after the copy was made. Each
/// contender that kept its data is named as a last known leader, so that unclean recovery compares their logs. Returns
/// whether the partition changed.
fn leave_to_election(
    partition: &mut PartitionRecord,
    contenders: &[i32],
    lost_data: &BTreeSet<i32>,
) -> bool {
    let is_intact = |id: &i32| !lost_data.contains(id);
    let mut intact: Vec<i32> = contenders.iter().copied().filter(is_intact).collect();
    if intact.is_empty() {
        return demote(partition, lost_data);
    }
    let before = partition.clone();
    let mut complete = std::mem::take(&mut partition.isr);
    complete.extend(
        partition
            .eligible_leader_replicas
            .take()
            .unwrap_or_default(),
    );
    complete.extend(partition.last_known_elr.take().unwrap_or_default());
    // Even the copy says that records are gone: the operator decides.
    if !complete.iter().any(is_intact) {
        intact.clear();
    }
    partition.leader = -1;
    partition.last_known_elr = (!intact.is_empty()).then_some(intact);
    *partition != before
}

/// Keeps brokers that lost their data from leading a partition that has another replica. Returns whether it changed.
fn demote(partition: &mut PartitionRecord, lost_data: &BTreeSet<i32>) -> bool {
    let is_intact = |id: &i32| !lost_data.contains(id);
    if !partition.replicas.iter().any(is_intact) {
        return false;
    }
    let before = partition.clone();
    partition.isr.retain(is_intact);
    let eligible = [
        &mut partition.eligible_leader_replicas,
        &mut partition.last_known_elr,
    ];
    for replicas in eligible.into_iter().flatten() {
        replicas.retain(is_intact);
    }
    if !is_intact(&partition.leader) {
        partition.leader = partition.isr.first().copied().unwrap_or(-1);
    }
    *partition != before
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_isr_of_the_copy_decides_only_whether_the_operator_has_to_elect() {
        let last_known = |isr: &[i32], lost_data: &[i32]| {
            let mut partition = PartitionRecord {
                replicas: vec![1, 2, 3],
                isr: isr.to_vec(),
                leader: isr[0],
                ..PartitionRecord::default()
            };
            let lost_data = lost_data.iter().copied().collect();
            assert!(leave_to_election(&mut partition, &[1, 2, 3], &lost_data));
            assert!(!leave_to_election(&mut partition, &[1, 2, 3], &lost_data));
            assert_eq!((partition.leader, partition.isr), (-1, vec![]));
            partition.last_known_elr.unwrap_or_default()
        };
        assert_eq!(last_known(&[2], &[]), [1, 2, 3]);
        assert_eq!(last_known(&[2, 3], &[2]), [1, 3]);
        assert_eq!(last_known(&[2], &[2]), [0; 0]);
    }

    #[test]
    fn a_broker_that_lost_its_data_leads_only_what_nobody_else_has() {
        let demoted = |replicas: &[i32], isr: &[i32]| {
            let mut partition = PartitionRecord {
                replicas: replicas.to_vec(),
                isr: isr.to_vec(),
                leader: isr[0],
                ..PartitionRecord::default()
            };
            demote(&mut partition, &BTreeSet::from([2, 3]));
            (partition.leader, partition.isr)
        };
        assert_eq!(demoted(&[1, 2, 3], &[2, 1, 3]), (1, vec![1]));
        assert_eq!(demoted(&[1, 2, 3], &[2, 3]), (-1, vec![]));
        assert_eq!(demoted(&[2, 3], &[2, 3]), (2, vec![2, 3]));
    }
}
