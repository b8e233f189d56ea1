//! How far the groups that this broker coordinates are behind, under the names of kafka_exporter.
//!
//! The committed offsets are read first and the ends of the partitions after them, so a lag is never too small. Where
//! the end is not known there is no lag at all, and no sum that would lack it.

mod ages;
mod ends;
mod leaders;
mod offsets;
mod series;

use std::sync::Arc;
use std::time::Duration;

use highwater_host::task;
use highwater_peer::connections::Connections;
use tokio::task::JoinError;

pub(super) use self::ages::Ages;
use self::ends::Ends;
pub(super) use self::leaders::leaders;
use self::offsets::GroupOffsets;
use crate::node::Broker;

/// How long a scrape waits for the share coordinators, and then twice for the leaders. All of a kind are asked at once.
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(1);

/// The groups of one scrape, and the ends of their partitions.
pub(crate) struct Lags {
    offsets: GroupOffsets,
    ends: Ends,
    pub(super) ages: Arc<Ages>,
}

impl Lags {
    /// What this broker knows without asking another or reading a log. It takes the locks of the coordinator and of the logs.
    pub(super) fn of_this_broker(broker: &Broker) -> Self {
        let image = broker.image();
        let offsets = GroupOffsets::read(broker, &image);
        let ends = Ends::read_own(broker, &image, &offsets.groups);
        Lags {
            offsets,
            ends,
            ages: Arc::default(),
        }
    }

    /// Also asks the share coordinators and the other leaders. The steps that take locks or long run on blocking threads.
    pub(super) async fn of_cluster(
        broker: &Arc<Broker>,
        leaders: &Connections,
        last_ages: Arc<Ages>,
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
            (offsets, ends)
        };
        let (offsets, mut ends) = task::spawn_blocking(read_ends).await?;
        ends.ask_leaders(&image, leaders).await;
        let at = Arc::clone(&image);
        let keep_ages = move || {
            let ages = Ages::after(&last_ages, &at, &offsets.groups, &ends);
            (offsets, ends, ages)
        };
        let (offsets, ends, mut ages) = task::spawn_blocking(keep_ages).await?;
        ages.ask(broker, &image, leaders).await;
        Ok(Lags {
            offsets,
            ends,
            ages: Arc::new(ages),
        })
    }
}
