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

use highwater_types::{BrokerId, DiskState};

/// Whether an ISR of `size` can do without a replica whose disk is full or slow. It must keep its minimum, and a
/// successor for the leader.
pub fn can_do_without_replica(size: usize, min_isr: usize) -> bool {
    size >= min_isr.max(2)
}

/// Whether the members on these `disks` are enough for the writes of producers.
fn are_enough(disks: impl Iterator<Item = DiskState>, min_isr: usize) -> bool {
    can_do_without_replica(disks.filter(|disk| !disk.is_full()).count(), min_isr)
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
        are_enough(staying.iter().map(|(_, disk)| *disk), min_isr)
            && leaving.iter().all(is_far_slower)
    })?;
    let ids = members.iter().filter(|it| staying.contains(it));
    Some(ids.map(|(id, _)| *id).collect())
}

/// Whether a follower on `disk` stays out of an ISR whose members are on `others`, although it has caught up.
pub fn is_kept_out(disk: DiskState, others: &[DiskState], min_isr: usize) -> bool {
    are_enough(others.iter().copied(), min_isr)
        && (others.iter()).all(|other| disk.syncs.is_slower_than(other.syncs))
}
