//! How many records have been written, from which a page draws its chart of throughput.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use highwater_peer::offsets::TopicPartitions;
use highwater_wire::client::requests::LATEST;
use serde::Deserialize;
use serde_json::json;

use crate::caller::Caller;
use crate::failure::{Failure, Result};
use crate::metadata::matching;
use crate::offsets;

/// With more partitions, a chart would cost the brokers more than it is worth.
const MAX_PARTITIONS: usize = 20_000;
/// With more partitions, the chart begins when its page is opened.
const MAX_PARTITIONS_WITH_PAST: usize = 200;
const PAST_STEP_MS: i64 = 10_000;
const PAST_STEPS: i64 = 30;
/// The past is not searched for longer than this.
const PAST_BUDGET: Duration = Duration::from_secs(1);

/// With neither a topic nor a broker: all topics but the internal ones.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Wanted {
    topic: Option<String>,
    /// Only what this broker leads.
    broker: Option<i32>,
    /// Also for the last five minutes.
    #[serde(default)]
    past: bool,
}

/// The sum of the high watermarks, as `[time, sum]` with the latest last. Sums can be compared only while `basis` is the
/// same, which stands for the partitions that were summed.
///
/// Nothing is recorded while no page is open, so the past is looked up by the records' timestamps.
pub(crate) async fn totals(caller: &Caller<'_>, wanted: Wanted) -> Result {
    let topics = match &wanted.topic {
        Some(name) => vec![caller.topic(name)?],
        None => matching(&caller.image, "", false).collect(),
    };
    let mut partitions = TopicPartitions::new();
    let mut basis = DefaultHasher::new();
    for topic in topics {
        topic.id.hash(&mut basis);
        let led = (0..).zip(&topic.partitions).filter(|(_, partition)| {
            partition
                .leader
                .is_some_and(|leader| wanted.broker.is_none_or(|id| id == leader.0))
        });
        partitions.extend(led.map(|(number, _)| (Arc::clone(&topic.name), number)));
    }
    if partitions.len() > MAX_PARTITIONS {
        return Err(Failure::invalid(format!(
            "There is no chart for more than {MAX_PARTITIONS} partitions."
        )));
    }
    let ends = offsets::at(caller, &partitions, LATEST).await;
    let (now_ms, began) = (clock::now_ms(), clock::now());
    partitions.retain(|partition| offsets::known(&ends, partition).is_some());
    partitions.hash(&mut basis);
    let mut later = Vec::from_iter(
        partitions
            .iter()
            .filter_map(|partition| offsets::known(&ends, partition)),
    );
    let sum = |offsets: &[i64]| offsets.iter().copied().fold(0, i64::saturating_add);
    let mut totals = vec![(now_ms, sum(&later))];
    let has_past = wanted.past && partitions.len() <= MAX_PARTITIONS_WITH_PAST;
    for step in (1..=PAST_STEPS).take_while(|_| has_past && began.elapsed() < PAST_BUDGET) {
        let time = now_ms - step * PAST_STEP_MS;
        let found = offsets::at(caller, &partitions, time).await;
        let found = partitions.iter().zip(&later).map(|(partition, later)| {
            offsets::known(&found, partition).map(|offset| {
                if offset < 0 {
                    *later
                } else {
                    offset.min(*later)
                }
            })
        });
        let Some(earlier) = found.collect() else {
            break;
        };
        later = earlier;
        totals.push((time, sum(&later)));
    }
    totals.reverse();
    Ok(json!({"basis": basis.finish().to_string(), "totals": totals}))
}
