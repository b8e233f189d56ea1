//! When a disk is too full to keep a replica's old log beside its new copy.

use highwater_host::{aside, fs};
use highwater_storage::log::Log;

/// A disk has room when one part in `FREE_SHARE` of it is free, or `FREE_BYTES`.
const FREE_SHARE: u64 = 20;
const FREE_BYTES: u64 = 1 << 30;

fn has_room(total_bytes: u64, usable_bytes: u64) -> bool {
    usable_bytes >= (total_bytes / FREE_SHARE).min(FREE_BYTES)
}

/// Whether the disk of `log` is known to be nearly full, or nearly at its floor, once so many `bytes` are appended.
pub(super) fn is_short_of_space(log: &Log, bytes: u64) -> bool {
    let config = log.config();
    // The append may begin a segment.
    let reserved_bytes = if config.preallocate {
        config.segment_bytes.into()
    } else {
        0
    };
    let above_floor = log.space_for_producers();
    if bytes >= above_floor - above_floor / 4 {
        return true;
    }
    aside::run(|| fs::space(log.log_dir())).is_ok_and(|it| {
        !has_room(
            it.total_bytes,
            it.usable_bytes.saturating_sub(bytes + reserved_bytes),
        )
    })
}
