//! How far the groups that this broker coordinates are behind, under the names of kafka_exporter.
//!
//! The committed offsets are read first and the ends of the partitions after them, so a lag is never too small. Where
//! the end is not known there is no lag at all, and no sum that would lack it.

mod ends;
mod offsets;
mod series;

use std::sync::Arc;
use std::time::Duration;

use highwater_host::task;
use highwater_peer::connections::Connections;
use tokio::task::JoinError;

use self::ends::Ends;
pub(super) use self::ends::leaders;
use self::offsets::GroupOffsets;
use crate::node::Broker;

/// How long a scrape waits for the share coordinators, and then for the leaders. All of a kind are asked at once.
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(1);

/// The groups of one scrape, and the ends of their partitions.
pub(crate) struct Lags {
    offsets: GroupOffsets,
    ends: Ends,
}

impl Lags {
    /// What this broker knows without asking another. It takes the locks of the coordinator and of the logs.
    pub(super) fn of_this_broker(broker: &Broker) -> Self {
        let image = broker.image();
        let offsets = GroupOffsets::read(broker, &image);
        let ends = Ends::read_own(broker, &image, &offsets.groups);
        Lags { offsets, ends }
    }

    /// Also asks the share coordinators and the other leaders. The steps that take locks run on blocking threads.
    pub(super) async fn of_cluster(
        broker: &Arc<Broker>,
        leaders: &Connections,
    ) -> Result<Self, JoinError> {
        let image = broker.image();
        let (own, at) = (Arc::clone(broker), Arc::clone(&image));
        let mut offsets = task::spawn_blocking(move || GroupOffsets::read(&own, &at)).await?;
        let groups = &broker.parts.groups;
        offsets
            .ask_share_offsets(&image, &*groups.persister, &groups.latest_offsets)
            .await;
        let (own, at) = (Arc::clone(broker), Arc::clone(&image));
        let read_ends = move || {
            let ends = Ends::read_own(&own, &at, &offsets.groups);
            Lags { offsets, ends }
        };
        let mut lags = task::spawn_blocking(read_ends).await?;
        lags.ends.ask_leaders(&image, leaders).await;
        Ok(lags)
    }
}
