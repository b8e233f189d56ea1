//! Which records of a replica's log a [deletion in the metadata](crate::cluster::deletions) covers.

use highwater_storage::LeaderEpoch;

use super::truncation::FollowerLog;

/// The offset below which `log` has only records that a deletion up to `offset` in `leader_epoch` covers. Records of
/// later epochs are not covered: after an unclean election they may have taken the offsets of deleted ones.
pub(crate) fn deleted_end(offset: i64, leader_epoch: LeaderEpoch, log: &impl FollowerLog) -> i64 {
    let later = log.end_offset_for_epoch(leader_epoch);
    let offset = later.map_or(offset, |(_, start)| offset.min(start));
    offset.min(log.offsets().log_end_offset)
}
