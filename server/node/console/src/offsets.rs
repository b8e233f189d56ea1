//! Where logs begin and end, as their brokers say themselves.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use futures_util::future::join_all;
use highwater_controller::authorizer::Resource;
use highwater_peer::offsets::{Answer, TopicPartitions, list_offsets, log_ends, of_replicas};
use highwater_storage::BrokerId;
use highwater_wire::client::requests::{EARLIEST, LATEST};
use kafka_protocol::messages::ApiKey;

use crate::caller::Caller;
use crate::failure::{self, Failure};

/// An offset for each partition, or why its leader gave none.
pub(crate) type Offsets = BTreeMap<(Arc<str>, i32), failure::Result<i64>>;

/// Asks a broker for the offsets of its replicas of these partitions.
pub(crate) async fn of_broker(
    caller: &Caller<'_>,
    broker: BrokerId,
    partitions: &TopicPartitions,
) -> failure::Result<Answer> {
    let list = |request| caller.call(broker, request);
    of_replicas(partitions, list, |request| caller.call(broker, request)).await
}

/// Asks the leaders for the first offset at or after a time, which is -1 if there is none.
pub(crate) async fn at(
    caller: &Caller<'_>,
    partitions: &[(Arc<str>, i32)],
    timestamp: i64,
) -> Offsets {
    let mut offsets = Offsets::new();
    let mut led: BTreeMap<BrokerId, TopicPartitions> = BTreeMap::new();
    for partition in partitions {
        match caller.leader(&partition.0, partition.1) {
            Ok(leader) => led.entry(leader).or_default().push(partition.clone()),
            Err(failure) => drop(offsets.insert(partition.clone(), Err(failure))),
        }
    }
    let asked = led.into_iter().map(async |(leader, partitions)| {
        let response = caller
            .call(leader, list_offsets(&partitions, timestamp))
            .await;
        (partitions, response.map(|response| log_ends(&response)))
    });
    for (partitions, answer) in join_all(asked).await {
        for partition in partitions {
            let offset = answer.as_ref().map_err(Failure::clone).and_then(|answer| {
                let said = failure::only(answer.get(&partition))?.as_ref();
                Ok(said.map_err(Failure::unavailable)?.log_end_offset)
            });
            offsets.insert(partition, offset);
        }
    }
    offsets
}

/// The offset of a partition, if its leader gave one.
pub(crate) fn known(offsets: &Offsets, partition: &(Arc<str>, i32)) -> Option<i64> {
    offsets.get(partition)?.as_ref().ok().copied()
}

/// A place in each partition of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Position {
    Earliest,
    Latest,
    Offset(i64),
    /// The first record at or after this time, in milliseconds since 1970.
    Time(u64),
}

/// What consumers can read of a partition, and where a [`Position`] lies in that.
pub(crate) struct Located {
    pub(crate) readable: Range<i64>,
    pub(crate) offset: i64,
    /// Where the position lies, if it had to be moved into the log.
    pub(crate) outside: Option<Outside>,
}

#[derive(Clone, Copy, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Outside {
    BeforeStart,
    PastEnd,
}

/// Finds a position in one partition of a topic, or in all. One that lies outside of a log is moved to its nearer end.
/// A partition that has a cursor is at that offset, and is not searched.
pub(crate) async fn locate(
    caller: &Caller<'_>,
    topic: &str,
    partition: Option<i32>,
    position: Position,
    cursors: &BTreeMap<i32, i64>,
) -> failure::Result<Vec<(i32, failure::Result<Located>)>> {
    caller.permit(ApiKey::ListOffsets, Resource::Topic(topic))?;
    // The node's own caller has the shorter timeout. Only a search by time may have to wait for a disk, and needs the
    // longer one.
    let quick = &Caller::of_node(caller.console);
    let topic = caller.topic(topic)?;
    let numbers = (0..)
        .take(topic.partitions.len())
        .filter(|number| partition.is_none_or(|one| one == *number));
    let partitions = Vec::from_iter(numbers.map(|number| (Arc::clone(&topic.name), number)));
    if partitions.is_empty() {
        return Err(Failure::missing(format!(
            "such partition of {}",
            topic.name
        )));
    }
    let (times, starts) = tokio::join!(
        async {
            match position {
                Position::Time(time) => {
                    let mut searched = partitions.clone();
                    searched.retain(|(_, number)| !cursors.contains_key(number));
                    at(caller, &searched, time.try_into().unwrap_or(i64::MAX)).await
                }
                _ => Offsets::new(),
            }
        },
        at(quick, &partitions, EARLIEST)
    );
    // The ends are asked for last, so that a record that the search by time has found lies before the end.
    let answered = Vec::from_iter(
        partitions
            .iter()
            .filter(|it| known(&starts, it).is_some())
            .cloned(),
    );
    let ends = at(quick, &answered, LATEST).await;
    let located = |partition: &(Arc<str>, i32)| {
        let of = |offsets: &Offsets| failure::only(offsets.get(partition))?.clone();
        let start = of(&starts)?;
        let end = of(&ends)?.max(start);
        let cursor = cursors.get(&partition.1).copied();
        let offset = match cursor.map_or(position, Position::Offset) {
            Position::Earliest => start,
            Position::Latest => end,
            Position::Offset(offset) => offset,
            Position::Time(_) => Some(of(&times)?)
                .filter(|found| *found >= 0)
                .unwrap_or(i64::MAX),
        };
        let before_start = (offset < start).then_some(Outside::BeforeStart);
        Ok(Located {
            readable: start..end,
            offset: offset.clamp(start, end),
            outside: before_start.or((offset > end).then_some(Outside::PastEnd)),
        })
    };
    Ok(partitions
        .iter()
        .map(|partition| (partition.1, located(partition)))
        .collect())
}
