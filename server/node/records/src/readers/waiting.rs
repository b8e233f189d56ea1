//! For how long the next record of a group has been waiting in its log.
//!
//! A producer may give a record any timestamp, and the [samples](super::ends) of the log's end are coarse. So the
//! timestamp counts only where the samples do not contradict it.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use highwater_diagnosis::lag::Waiting;
use highwater_diagnosis::samples::PERIOD_MS;
use highwater_host::clock;
use highwater_replication::runtime::partition::Partition;
use highwater_storage::NextRecord;
use tokio::time::Instant;

use super::Readers;
use crate::RecordsPart;

/// For how long one request begins new searches. The other offsets stay unknown, and the next scrape asks for them.
const SEARCH_TIME: Duration = Duration::from_millis(500);

/// The end of the time for searches that begin now.
pub(crate) fn search_deadline() -> Instant {
    clock::now() + SEARCH_TIME
}

impl RecordsPart {
    /// What waits at each of these offsets. `None` if the search has panicked.
    pub async fn waiting_at(
        self: &Arc<Self>,
        places: Vec<(Arc<Partition>, i64)>,
    ) -> Option<Vec<Waiting>> {
        let part = Arc::clone(self);
        let search = move || {
            let deadline = search_deadline();
            let places = places.iter();
            Vec::from_iter(places.map(|(it, offset)| part.readers.waiting(it, *offset, deadline)))
        };
        let found = self.lookups.run(search).await;
        found
            .inspect_err(|error| tracing::error!(%error, "the search for unread records failed"))
            .ok()
    }
}

impl Readers {
    /// What waits for a consumer at `offset`. It may wait for the disk, unless `deadline` has passed.
    pub(crate) fn waiting(&self, partition: &Partition, offset: i64, deadline: Instant) -> Waiting {
        let log = partition.log();
        if clock::now() > deadline || log.is_disk_hung() {
            return Waiting::Unknown;
        }
        let (offset, timestamp) = match log.next_record(offset) {
            Ok(NextRecord::At { offset, timestamp }) => (offset, timestamp),
            Ok(NextRecord::None) => return Waiting::Nothing,
            Ok(NextRecord::TooFar) => return Waiting::Unknown,
            Err(error) => {
                let partition = partition.topic_partition();
                tracing::debug!(%partition, offset, %error, "cannot find a group's next record");
                return Waiting::Unknown;
            }
        };
        let now_ms = clock::now_ms();
        let bounds = self.ends.lock().age_bounds_ms(partition, offset, now_ms);
        Waiting::For(Duration::from_millis(age_ms(timestamp, bounds, now_ms)))
    }
}

/// The age of a record that is known to lie within `bounds`. A timestamp may be a little older than the append.
fn age_ms(timestamp: i64, bounds: RangeInclusive<u64>, now_ms: i64) -> u64 {
    let (least, most) = bounds.into_inner();
    let claimed = u64::try_from(now_ms.saturating_sub(timestamp)).ok();
    let credible = claimed
        .filter(|age| timestamp >= 0 && *age <= most.saturating_add(PERIOD_MS.unsigned_abs()));
    credible.map_or(least, |age| age.min(most).max(least))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timestamp_counts_only_within_what_the_broker_has_seen() {
        const NOW: i64 = 1_000_000;
        let age = |timestamp, most| age_ms(timestamp, 20_000..=most, NOW);
        assert_eq!(age(NOW - 30_000, 60_000), 30_000);
        assert_eq!(age(NOW - 61_000, 60_000), 60_000);
        for wrong in [-1, 0, NOW - 1, NOW + 1, i64::MIN, i64::MAX] {
            assert_eq!(age(wrong, 60_000), 20_000, "{wrong}");
        }
        // The record is older than the broker's run.
        assert_eq!(age(1000, u64::MAX), 999_000);
        assert_eq!(age(-1, u64::MAX), 20_000);
    }
}
