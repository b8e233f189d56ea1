//! When a partition does without a replica whose disk is slow.
//!
//! `acks=all` waits for the sync of every member of the ISR. So the controller [takes](isr_without_slow) a member out
//! whose disk is far slower than those that remain, and elects another leader if it led. The leader then
//! [keeps it out](is_kept_out), though it goes on copying, until its disk is fast again or the ISR needs it.
//!
//! # Example
//!
//! The replicas are [1, 2, 3], with `min.insync.replicas=2`.
//!
//! | event | leader | ISR |
//! |---|---|---|
//! | at first | 1 | 1, 2, 3 |
//! | the syncs of broker 1 take 6 s | 2 | 2, 3 |
//! | broker 3 dies | 2 | 2 |
//! | broker 1 has synced up to the high watermark | 2 | 2, 1 |
//! | broker 3 is back | 2 | 2, 1, 3 |
//! | the controller's next pass | 2 | 2, 3 |

use std::time::Duration;

use highwater_types::{BrokerId, DiskState};

use super::image::PartitionImage;

/// A disk call that takes this long counts as hung, and has its broker fenced.
pub const HUNG: Duration = Duration::from_secs(15);

/// Whether an ISR of `size` can do without a replica whose disk is full or slow. It must keep its minimum, and a
/// successor for the leader.
pub fn can_do_without_replica(size: usize, min_isr: usize) -> bool {
    size >= min_isr.max(2)
}

/// How many of the `disks` take the records of producers.
fn count_serving(disks: impl Iterator<Item = DiskState>) -> usize {
    disks.filter(|disk| !disk.is_full()).count()
}

/// The smallest ISR that is enough, and whose disks are all far faster than those of the `members` that it leaves out.
/// `None` if none can be left out.
pub fn isr_without_slow(
    members: &[(BrokerId, DiskState)],
    min_isr: usize,
) -> Option<Vec<BrokerId>> {
    let mut by_time = members.to_vec();
    by_time.sort_unstable_by_key(|(_, disk)| disk.syncs.typical);
    let mut splits = (1..by_time.len()).map(|size| by_time.split_at(size));
    let (staying, _) = splits.find(|(staying, leaving)| {
        let is_far_slower = |(_, slow): &(BrokerId, DiskState)| {
            (staying.iter()).all(|(_, disk)| slow.syncs.is_far_slower_than(disk.syncs))
        };
        can_do_without_replica(
            count_serving(staying.iter().map(|(_, disk)| *disk)),
            min_isr,
        ) && leaving.iter().all(is_far_slower)
    })?;
    let ids = members.iter().filter(|it| staying.contains(it));
    Some(ids.map(|(id, _)| *id).collect())
}

/// Whether a follower on `disk` stays out of an ISR whose members are on `others`, although it has caught up. With one
/// that is as slow as a hung disk every write would time out, so only the minimum brings that back.
pub fn is_kept_out(disk: DiskState, others: &[DiskState], min_isr: usize) -> bool {
    let serving = count_serving(others.iter().copied());
    let is_spare = can_do_without_replica(serving, min_isr)
        || (disk.syncs.typical >= HUNG && serving >= min_isr.max(1));
    is_spare && (others.iter()).all(|other| disk.syncs.is_slower_than(other.syncs))
}

/// Whether a reassignment of `partition` may be waiting for the replica on `id` to be in sync, which it then has to be
/// however slow it is. It waits for the replicas that it adds, and after those perhaps for all that stay.
pub fn is_awaited(
    partition: &PartitionImage,
    id: BrokerId,
    is_observer: impl Fn(BrokerId) -> bool,
) -> bool {
    let (adding, removing) = (&partition.adding_replicas, &partition.removing_replicas);
    adding.contains(&id)
        || (!removing.is_empty()
            && !removing.contains(&id)
            && adding
                .iter()
                .all(|it| partition.isr.contains(it) || is_observer(*it)))
}
