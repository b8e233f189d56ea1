//! The record of a change: what differs between a partition and its next state. [`PartitionImage::merge`] is the
//! reverse.

use highwater_types::BrokerId;

use super::PartitionChangeBuilder;
use crate::image::PartitionImage;
use crate::merge::raw_ids;
use crate::records::{NO_LEADER, PartitionChangeRecord};

impl PartitionChangeBuilder<'_> {
    /// The record that turns the partition into its next state; `None` if the two are the same.
    pub(super) fn difference(self) -> Option<PartitionChangeRecord> {
        let (before, next) = (self.partition, &self.next);
        let changed = |list: fn(&PartitionImage) -> &[BrokerId]| {
            (list(next) != list(before)).then(|| raw_ids(list(next)))
        };
        let unchanged = PartitionChangeRecord {
            partition_id: self.partition_id,
            topic_id: self.rules.topic_id.0,
            ..PartitionChangeRecord::default()
        };
        let mut record = PartitionChangeRecord {
            isr: changed(|it| &it.isr),
            replicas: changed(|it| &it.replicas),
            removing_replicas: changed(|it| &it.removing_replicas),
            adding_replicas: changed(|it| &it.adding_replicas),
            eligible_leader_replicas: changed(|it| &it.eligible_leader_replicas),
            last_known_elr: changed(|it| &it.last_known_elr),
            crashed_elr: changed(|it| &it.crashed_elr),
            ..unchanged.clone()
        };
        // Naming a leader, even the same one, raises the leader epoch.
        if next.leader_epoch != before.leader_epoch {
            record.leader = next.leader.map_or(NO_LEADER, |leader| leader.0);
        }
        if next.recovering != before.recovering {
            record.leader_recovery_state = i8::from(next.recovering);
        }
        // Most changes would clear the list if they left it out.
        if record != unchanged && !next.crashed_elr.is_empty() {
            record.crashed_elr = Some(raw_ids(&next.crashed_elr));
        }
        // Partitions of Kafka 3.6 and earlier have no directories, which equals unassigned ones.
        let directories = before.replicas.iter().map(|id| before.directory_of(*id));
        if !directories.eq(next.directories.iter().copied()) {
            record.directories = Some(self.next.directories);
        }
        (record != unchanged).then_some(record)
    }
}
