//! The state of each log directory's disk, and the times of its syncs. Nothing here touches a disk.

use std::fmt;

use highwater_storage::{DiskState, LogManager, SyncHistogram};

use super::families::{Families, Histogram};

pub(super) fn encode(families: &mut Families<'_>, logs: &LogManager) -> fmt::Result {
    let states = logs.disk_states();
    let states = Vec::from_iter(states.map(|(path, state)| (path.display().to_string(), state)));
    let each = || (states.iter()).map(|(path, state)| ([("log_dir", path.as_str())], *state));
    let flags = |is: fn(DiskState) -> bool| {
        each().map(move |(labels, state)| (labels, i64::from(is(state))))
    };
    families.gauges(
        "highwater_log_dir_slow",
        "1 from when the syncs of a log directory have taken over 100 ms for 5 s until they have been faster for 10 s, \
         otherwise 0.",
        flags(DiskState::is_slow),
    )?;
    families.gauges(
        "highwater_log_dir_full",
        "1 while a log directory refuses records for lack of space, otherwise 0.",
        flags(DiskState::is_full),
    )?;
    families.gauges(
        "highwater_log_dir_typical_sync_seconds",
        "The median time of the latest syncs of a log directory, including one that has not ended.",
        each().map(|(labels, state)| (labels, state.syncs.typical.as_secs_f64())),
    )?;
    let times = logs.sync_histograms();
    let times = Vec::from_iter(times.map(|(path, times)| (path.display().to_string(), times)));
    families.histograms(
        "highwater_log_dir_sync_seconds",
        "Time of the syncs of a log directory that writes have waited for, and of those that probe it.",
        "log_dir",
        &Vec::from_iter(times.iter().map(|(path, times)| (path.as_str(), in_seconds(times)))),
    )
}

fn in_seconds(times: &SyncHistogram) -> Histogram {
    let buckets = (times.buckets())
        .map(|(bound, count)| (bound.map_or(f64::INFINITY, |it| it.as_secs_f64()), count));
    (times.total().as_secs_f64(), buckets.collect())
}
