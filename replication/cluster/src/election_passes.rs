//! The elections that the controller holds by itself, in passes over all partitions. A pass says which partitions are
//! due; the ranking in `partition_change` says who leads them.

use highwater_types::BrokerId;

use super::disks::MEASURE_INTERVAL_MS;
use super::elect_leaders::{ElectionType, elect};
use super::election_context::ElectionContext;
use super::image::PartitionImage;
use super::partition_change::{Election, LastResort, PartitionChangeBuilder, relieves_full_leader};
use super::records::{MetadataRecord, PartitionChangeRecord};
use super::slow_disks::{is_awaited, isr_without_slow};
use super::topic_rules::TopicRules;

/// An older report does not prove that a disk is fast: it may have turned slow together with another. While one is slow,
/// all brokers report after each measurement.
const MAX_REPORT_AGE_MS: i64 = 2 * MEASURE_INTERVAL_MS;

/// What a pass is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pass {
    /// Gives leaderships back to preferred leaders that are in sync (`auto.leader.rebalance.enable`).
    Preferred,
    /// Elects leaders for leaderless partitions whose topic allows unclean elections. Those whose replicas' logs can be
    /// compared are left to [`unclean_recovery`](crate::unclean_recovery).
    Unclean,
    /// Takes the replicas on [slow disks](crate::slow_disks) out of the ISRs that can do without them, and moves leaderships
    /// from full disks to in-sync replicas with ample room. Where there is none, a full leader stays and serves reads.
    AilingDisks { now_ms: i64 },
    /// Moves leaderships away from stalled brokers, which never learn of the partitions that they are elected for. They
    /// are not fenced, because disks tend to fill at the same time, and what only they have can still be read.
    StalledLeaders,
}

impl Pass {
    /// The records of at most `max` elections. The flag says that there are more: then the next pass is due at once.
    pub fn run(self, context: ElectionContext<'_>, max: usize) -> (Vec<MetadataRecord>, bool) {
        let mut changes = context.changes(
            |partition| self.may_be_due(context, partition),
            |rules, index, partition| self.change(context, rules, index, partition),
        );
        let records = changes.by_ref().take(max).collect();
        (records, changes.next().is_some())
    }

    /// Whether `partition` may be due, as far as that shows without its topic's rules.
    fn may_be_due(self, context: ElectionContext<'_>, partition: &PartitionImage) -> bool {
        match self {
            Self::Preferred => true,
            Self::Unclean => partition.leader.is_none(),
            Self::AilingDisks { now_ms } => partition.isr.iter().any(|&id| {
                context.disk(id, partition.directory_of(id)).is_slow()
                    || relieves_full_leader(context, partition, id, now_ms)
            }),
            Self::StalledLeaders => partition.leader.is_some_and(|id| context.is_stalled(id)),
        }
    }

    /// The change of one partition that may be due.
    fn change(
        self,
        context: ElectionContext<'_>,
        rules: &TopicRules,
        index: i32,
        partition: &PartitionImage,
    ) -> Option<PartitionChangeRecord> {
        let builder = || PartitionChangeBuilder::new(context, rules, index, partition);
        let as_if_asked = |kind| {
            elect(
                context,
                rules,
                index,
                partition,
                kind,
                LastResort::Uncontested,
            )
            .ok()
        };
        match self {
            Self::Preferred => as_if_asked(ElectionType::Preferred),
            Self::Unclean if rules.unclean_leader_election => as_if_asked(ElectionType::Unclean),
            Self::Unclean => None,
            Self::AilingDisks { now_ms } => {
                let change = builder().election(Election::AwayFromFullDisk { now_ms });
                if let Some(isr) = faster_isr(context, rules, partition, now_ms) {
                    return change.target_isr(isr).build();
                }
                change.has_challenger().then(|| change.build())?
            }
            Self::StalledLeaders => {
                let isr = isr_without_stalled(context, rules, partition)?;
                builder().target_isr(isr).build()
            }
        }
    }
}

/// The ISR without the members whose disks are too slow, if there are such.
fn faster_isr(
    context: ElectionContext<'_>,
    rules: &TopicRules,
    partition: &PartitionImage,
    now_ms: i64,
) -> Option<Vec<BrokerId>> {
    partition.leader?;
    let with_disk = |&id: &BrokerId| (id, context.disk(id, partition.directory_of(id)));
    let members = Vec::from_iter(partition.isr.iter().map(with_disk));
    let isr = isr_without_slow(&members, rules.min_isr_of(partition))?;
    let is_sound = |id: &BrokerId| {
        context.is_heard_since(*id, now_ms - MAX_REPORT_AGE_MS) && !context.is_stalled(*id)
    };
    let may_change = |id: &BrokerId| {
        if isr.contains(id) {
            is_sound(id)
        } else {
            !is_awaited(partition, *id, |it| rules.is_observer(it))
        }
    };
    partition.isr.iter().all(may_change).then_some(isr)
}

/// The ISR without its stalled members. `None` unless `min.insync.replicas` of the others have applied more metadata than
/// the leader, so a large change that keeps all brokers busy moves nothing.
fn isr_without_stalled(
    context: ElectionContext<'_>,
    rules: &TopicRules,
    partition: &PartitionImage,
) -> Option<Vec<BrokerId>> {
    let of_leader = context.metadata_offset(partition.leader?);
    let mut isr = partition.isr.clone();
    isr.retain(|id| !context.is_stalled(*id));
    let is_ahead = |id: &&BrokerId| context.metadata_offset(**id) > of_leader;
    (isr.iter().filter(is_ahead).count() >= rules.min_isr_of(partition)).then_some(isr)
}
