//! The part of `--verify` in which a broker reads its replica from the device. A fetch may be served from the page cache,
//! which says nothing about the disk.

use std::ops::Range;

use highwater_cluster_client::admin::Direct;
use highwater_diagnosis::scrub::ScrubbedReplica;
use highwater_diagnosis::stored::Place;
use highwater_diagnosis::{Query, transport};
use highwater_doctor::PartitionReplicas;
use highwater_host::clock::{self, Instant};

use super::verify::{REPAIR_PAUSE, REPAIR_WAIT, Unreadable};
use crate::doctor::FENCED_FROM;

/// What is left and what was repaired of a replica's damage.
#[derive(Default)]
pub(super) struct Outcome {
    pub(super) first_damaged: Option<i64>,
    pub(super) repaired: Vec<Range<i64>>,
}

/// Has the broker read its replica below `end_offset`. Returns whether that came from the device.
pub(super) async fn read(
    direct: &Direct,
    of: &PartitionReplicas,
    end_offset: i64,
) -> Result<bool, Unreadable> {
    let (mut next, mut is_from_device) = (Some(0), true);
    while let Some(offset) = next.filter(|offset| *offset < end_offset) {
        let Some(scrubbed) = ask(direct, of, offset).await? else {
            return Ok(false);
        };
        is_from_device &= !scrubbed.has_used_cache;
        next = scrubbed.next_offset.filter(|next| *next > offset);
    }
    Ok(is_from_device)
}

/// The repairs `since` then. With `waits`, the broker is given a while for the damage that it has left.
pub(super) async fn outcome(
    direct: &Direct,
    of: &PartitionReplicas,
    since: Instant,
    waits: bool,
) -> Result<Outcome, Unreadable> {
    let began = clock::now();
    loop {
        let Some(ScrubbedReplica {
            damaged, repairs, ..
        }) = ask(direct, of, i64::MAX).await?
        else {
            return Ok(Outcome::default());
        };
        if damaged.is_none() || !waits || began.elapsed() > REPAIR_WAIT {
            let repairs = repairs.into_iter();
            let recent = repairs.filter(|it| u128::from(it.age_ms) <= since.elapsed().as_millis());
            return Ok(Outcome {
                first_damaged: damaged.map(|offsets| offsets.start),
                repaired: recent.map(|it| it.offsets).collect(),
            });
        }
        tokio::time::sleep(REPAIR_PAUSE).await;
    }
}

/// `None` from a broker that has no scrub, such as Apache Kafka.
async fn ask(
    direct: &Direct,
    of: &PartitionReplicas,
    offset: i64,
) -> Result<Option<ScrubbedReplica>, Unreadable> {
    let query = Query {
        scrub: Some(Place {
            topic: of.topic.clone(),
            partition: of.partition,
            offset,
        }),
        ..Query::brief(Vec::new())
    };
    let asked = direct.call_unwatched(0..=FENCED_FROM, |_| transport::request(&query));
    let response = (asked.await).map_err(|error| Unreadable::NotScrubbed(error.message))?;
    match transport::report_of(&response) {
        Ok(report) => report.scrubbed.transpose().map_err(Unreadable::NotScrubbed),
        Err(transport::NoReport::Unsupported) => Ok(None),
        Err(error) => Err(Unreadable::NotScrubbed(error.to_string())),
    }
}
