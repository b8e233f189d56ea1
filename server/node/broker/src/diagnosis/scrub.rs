//! Reads a replica from the device for `highwater replicas --verify`, and tells of repairs.

use std::time::Duration;

use highwater_diagnosis::scrub::{Repair, RepairedDisk, ScrubbedReplica};
use highwater_diagnosis::stored::Place;
use highwater_network::RequestContext;
use highwater_storage::log::ScrubCursor;

use crate::node::Broker;

/// What one query has read, so that even a slow disk answers in time.
const QUERY_BYTES: u64 = 16 << 20;

/// Scrubs this broker's replica from `place` on. Waits for the disk.
pub(super) fn replica(
    broker: &Broker,
    ctx: &RequestContext,
    place: &Place,
) -> Result<ScrubbedReplica, String> {
    if !broker.authorizer.may_read(ctx, &place.topic) {
        return Err("that takes the permission to read the topic".to_owned());
    }
    let partition = broker.replicas.partition(&place.topic, place.partition);
    let partition = partition.map_err(|error| error.to_string())?;
    let (log, mut cursor) = (partition.log(), ScrubCursor::at(place.offset));
    let scrubbed = log.scrub(&mut cursor, i64::MAX, QUERY_BYTES);
    let scrubbed = scrubbed.map_err(|error| error.to_string())?;
    // First, since a repair is noted before its damage is forgotten.
    let damaged = log.first_damage();
    let repairs = log.repairs().into_iter().map(|(offsets, age)| Repair {
        offsets,
        age_ms: millis(age),
    });
    Ok(ScrubbedReplica {
        next_offset: (!scrubbed.is_done).then(|| cursor.offset()),
        has_used_cache: !scrubbed.is_from_device,
        damaged,
        repairs: repairs.collect(),
    })
}

pub(super) fn repaired_disks(broker: &Broker) -> Vec<RepairedDisk> {
    let statuses = broker.replicas.logs().scrub_statuses(broker.now_ms());
    let repaired = statuses.into_iter().filter_map(|status| {
        Some(RepairedDisk {
            age_ms: millis(status.last_repair_age?),
            directory: status.log_dir.display().to_string(),
            repairs: status.repairs,
        })
    });
    repaired.collect()
}

fn millis(age: Duration) -> u64 {
    u64::try_from(age.as_millis()).unwrap_or(u64::MAX)
}
