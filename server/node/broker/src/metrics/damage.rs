//! The damage, the repairs and the scrub of each directory with logs. Nothing here touches a disk.

use std::fmt;
use std::time::Duration;

use super::families::{Families, number};
use crate::node::Broker;

pub(super) fn encode(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    let statuses = broker.replicas.logs().scrub_statuses(broker.now_ms());
    let names = Vec::from_iter(statuses.iter().map(|it| it.log_dir.display().to_string()));
    let each = || (names.iter().map(|name| [("log_dir", name.as_str())])).zip(&statuses);
    families.gauges(
        "highwater_log_dir_damaged_logs",
        "Logs of a log directory with damaged batches that are not repaired yet.",
        each().map(|(labels, status)| (labels, number(status.damaged_logs))),
    )?;
    families.counters(
        "highwater_log_dir_repairs",
        "Repairs of damaged data in a log directory, including those before the node's start.",
        each().map(|(labels, status)| (labels, status.repairs)),
    )?;
    families.gauges(
        "highwater_log_dir_last_repair_age_seconds",
        "Time since damaged data was last repaired in a log directory. Absent if none ever was.",
        each().filter_map(|(labels, status)| Some((labels, status.last_repair_age?.as_secs_f64()))),
    )?;
    families.counters(
        "highwater_log_dir_scrubbed_bytes",
        "Bytes that the background scrub has read in a log directory.",
        each().map(|(labels, status)| (labels, status.bytes_read)),
    )?;
    let interval_ms = broker.config.current().log_scrub_interval_ms;
    let interval = Duration::from_millis(interval_ms.unsigned_abs());
    let scrubbed = || each().filter(|_| !interval.is_zero());
    families.gauges(
        "highwater_log_dir_scrub_age_seconds",
        "Time since the last full scrub of a log directory has ended, or else since the first began. Absent while the \
         scrub is off.",
        scrubbed().map(|(labels, status)| (labels, status.full_scrub_age.as_secs_f64())),
    )?;
    families.gauges(
        "highwater_log_dir_scrub_interval_seconds",
        "The time that a full scrub of a log directory should take. Absent while the scrub is off.",
        scrubbed().map(|(labels, _)| (labels, interval.as_secs_f64())),
    )
}
