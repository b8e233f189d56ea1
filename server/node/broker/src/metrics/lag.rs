//! How far the groups that this broker coordinates are behind, under the names of kafka_exporter.
//!
//! The committed offsets are read first and the ends of the partitions after them, so a lag is never too small. Where
//! the end is not known there is no lag at all, and no sum that would lack it.
//!
//! A share group commits nothing. Its offset here is its start offset plus the records above that which are done.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use highwater_client::ClientConfig;
use highwater_console::lag;
use highwater_console::offsets::{TopicPartitions, readable};
use highwater_groups::state::{CommittedOffset, TopicOffsets};
use highwater_groups::{GroupId, Partitions, by_topic};
use highwater_host::task;
use highwater_peer::share::end_for_consumers;
use highwater_replication::cluster::ClusterImage;
use highwater_share::{Persister, SharePartitionKey};
use highwater_storage::{BrokerId, TopicId};
use tokio::time::timeout;

use super::families::{Families, number};
use crate::console::Peers;
use crate::node::Broker;

/// How long a scrape waits for the share coordinators, and then for the leaders. All of a kind are asked at once.
const SCRAPE_PATIENCE: Duration = Duration::from_secs(1);
/// How long a call goes on without the scrape, so that a slow login still leaves a connection for the next.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// The longest id of a group that is shown. An id may have 32 KiB, and each of the group's series repeats it.
const MAX_ID_BYTES: usize = 255;

/// The connections over which [`Lags::ask_ends`] asks.
pub(super) fn leaders(broker: &Broker) -> Peers {
    let config = broker.config.current();
    let client = ClientConfig {
        client_id: format!("broker-{}-metrics", config.node_id).into(),
        // Before the call is given up: only a request that times out closes a dead connection.
        request_timeout: CALL_TIMEOUT / 2,
        ..config.console_client()
    };
    Peers::new(config.inter_broker_listener_name.clone(), client)
}

/// A topic, and its partitions with their offsets. That of a share group is `None` until its share coordinator has told it.
type Commits = (Arc<str>, Vec<(i32, Option<i64>)>);

struct Group {
    id: GroupId,
    members: usize,
    topics: Vec<Commits>,
}

/// The groups of one scrape, and the ends of their partitions.
pub(crate) struct Lags {
    image: Arc<ClusterImage>,
    groups: Vec<Group>,
    left_out: usize,
    /// From the log start to the high watermark, by topic and partition; `None` where it is not known.
    ends: BTreeMap<Arc<str>, BTreeMap<i32, Option<Range<i64>>>>,
    /// What other brokers have to be asked for.
    elsewhere: BTreeMap<BrokerId, TopicPartitions>,
}

impl Lags {
    /// Reads the groups. It takes the coordinator's locks.
    pub(super) fn of_groups(broker: &Broker) -> Self {
        let mut lags = Lags {
            image: broker.image(),
            groups: Vec::new(),
            left_out: 0,
            ends: BTreeMap::new(),
            elsewhere: BTreeMap::new(),
        };
        lags.read_groups(broker);
        lags
    }

    fn read_groups(&mut self, broker: &Broker) {
        let mut all = broker.groups.member_counts();
        // Groups that somebody has left behind must not crowd out those at work.
        all.sort_unstable_by(|(a, in_a), (b, in_b)| (*in_a == 0, a).cmp(&(*in_b == 0, b)));
        let mut room = broker.metrics_config.max_group_offsets;
        for (id, members) in all {
            // A group without offsets still has a series.
            let mut fits = |count: usize| room.checked_sub(count.max(1)).map(|left| room = left);
            let read = (id.len() <= MAX_ID_BYTES).then(|| {
                let shared = broker.groups.initialized_share_partitions(&id);
                if let Some(shared) = shared.ok().filter(|shared| !shared.is_empty()) {
                    return Ok(fits(shared.len()).map(|()| without_offsets(&self.image, &shared)));
                }
                broker.groups.with_offsets(&id, |offsets| {
                    let topics = offsets.iter().flat_map(|it| it.values());
                    fits(topics.map(BTreeMap::len).sum())?;
                    Some(offsets.map_or_else(Vec::new, |offsets| current(&self.image, offsets)))
                })
            });
            match read {
                Some(Ok(Some(topics))) => self.groups.push(Group {
                    id,
                    members,
                    topics,
                }),
                // It has moved to another coordinator, which shows it.
                Some(Err(_)) => {}
                Some(Ok(None)) | None => self.left_out += 1,
            }
        }
    }

    /// Asks for the offsets of share groups, and leaves out the partitions that a group has not begun to read.
    pub(super) async fn ask_share_offsets(&mut self, persister: &dyn Persister) {
        const NOT_BEGUN: Option<i64> = Some(-1);
        let calls = FuturesUnordered::new();
        for Group { id, topics, .. } in &mut self.groups {
            for (name, offsets) in topics {
                for (index, offset) in offsets.iter_mut().filter(|(_, it)| it.is_none()) {
                    let Some(topic) = self.image.topic(name) else {
                        continue;
                    };
                    let call = persister.summary(&SharePartitionKey {
                        group_id: Arc::clone(id),
                        topic_id: topic.id.0,
                        partition: *index,
                    });
                    calls.push(async move {
                        *offset = call.await.ok().and_then(|state| match state.start_offset {
                            ..0 => NOT_BEGUN,
                            start => Some(
                                start.saturating_add(state.delivery_complete_count.max(0).into()),
                            ),
                        });
                    });
                }
            }
        }
        if timeout(SCRAPE_PATIENCE, calls.count()).await.is_err() {
            tracing::debug!("not all share coordinators have answered for the lag of groups");
        }
        for group in &mut self.groups {
            group.topics.retain_mut(|(_, offsets)| {
                offsets.retain(|(_, offset)| *offset != NOT_BEGUN);
                !offsets.is_empty()
            });
        }
    }

    /// Reads the ends of the partitions that this broker leads.
    pub(super) fn with_own_ends(mut self, broker: &Broker) -> Self {
        for (topic, offsets) in self.groups.iter().flat_map(|group| &group.topics) {
            let ends = self.ends.entry(Arc::clone(topic)).or_default();
            ends.extend(offsets.iter().map(|(index, _)| (*index, None)));
        }
        let own = broker.controller.broker_id();
        for (name, ends) in &mut self.ends {
            let topic = self.image.topic(name);
            for (&index, end) in ends {
                match topic.and_then(|topic| topic.partition(index)?.leader) {
                    Some(leader) if leader == own => {
                        let partition = broker.replicas.partition(name, index).ok();
                        *end = partition.and_then(|it| {
                            Some(
                                it.log().log_start_offset()
                                    ..end_for_consumers(&it.view(), it.log())?,
                            )
                        });
                    }
                    Some(leader) => self
                        .elsewhere
                        .entry(leader)
                        .or_default()
                        .push((Arc::clone(name), index)),
                    None => {}
                }
            }
        }
        self
    }

    /// Asks the leaders of the other partitions for their ends.
    pub(super) async fn ask_ends(&mut self, leaders: &Peers) {
        let calls =
            std::mem::take(&mut self.elsewhere)
                .into_iter()
                .filter_map(|(leader, partitions)| {
                    let client = leaders.client(&self.image, leader)?;
                    let call = task::spawn(async move {
                        timeout(CALL_TIMEOUT, readable(&client, &partitions)).await
                    });
                    Some(async move { (leader, timeout(SCRAPE_PATIENCE, call).await) })
                });
        for (leader, answer) in join_all(Vec::from_iter(calls)).await {
            let Ok(Ok(Ok(Ok(ends)))) = answer else {
                tracing::debug!(%leader, ?answer, "no ends of partitions for the lag of groups");
                continue;
            };
            for ((topic, index), end) in ends {
                if let Some(known) = self
                    .ends
                    .get_mut(&topic)
                    .and_then(|ends| ends.get_mut(&index))
                {
                    *known = Some(end);
                }
            }
        }
    }

    pub(super) fn encode(&self, families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
        // The labels, the committed offset and the lag: of partitions, and of whole topics.
        let (mut partitions, mut sums) = (Vec::new(), Vec::new());
        let (mut readable_sums, mut unknown) = (Vec::new(), 0);
        for group in &self.groups {
            for (topic, offsets) in &group.topics {
                let (labels, ends) = (
                    [("consumergroup", &*group.id), ("topic", &**topic)],
                    self.ends.get(topic),
                );
                let log_of = |index: i32| ends?.get(&index)?.as_ref();
                let lag_of = |&(index, offset): &(i32, Option<i64>)| {
                    Some(lag::between(offset?, log_of(index)?.end))
                };
                let readable = offsets
                    .iter()
                    .map(|each| Some(lag::readable(lag_of(each)?, log_of(each.0)?)));
                readable_sums.extend(lag::sum(readable).map(|sum| (labels, sum)));
                let mut offset_sum = Some(0_i64);
                for each @ &(index, offset) in offsets {
                    let lag = lag_of(each);
                    offset_sum = offset_sum
                        .zip(offset)
                        .map(|(sum, offset)| sum.saturating_add(offset));
                    unknown += usize::from(lag.is_none());
                    if broker.metrics_config.is_per_partition {
                        partitions.push((labels, index.to_string(), offset, lag));
                    }
                }
                sums.push((labels, offset_sum, lag::sum(offsets.iter().map(lag_of))));
            }
        }
        let partitions = partitions
            .iter()
            .map(|([group, topic], index, offset, lag)| {
                (
                    [*group, *topic, ("partition", index.as_str())],
                    *offset,
                    *lag,
                )
            });
        families.gauges(
            "kafka_consumergroup_current_offset",
            "The offset that a group has committed.",
            partitions
                .clone()
                .filter_map(|(labels, offset, _)| Some((labels, offset?))),
        )?;
        families.gauges(
            "kafka_consumergroup_lag",
            "Offsets from a group's committed one to the high watermark.",
            partitions.filter_map(|(labels, _, lag)| Some((labels, lag?))),
        )?;
        families.gauges(
            "kafka_consumergroup_current_offset_sum",
            "The sum of the offsets that a group has committed in a topic.",
            sums.iter()
                .filter_map(|(labels, offset, _)| Some((*labels, (*offset)?))),
        )?;
        families.gauges(
            "kafka_consumergroup_lag_sum",
            "The lag of a group in all partitions of a topic.",
            sums.iter()
                .filter_map(|(labels, _, lag)| Some((*labels, (*lag)?))),
        )?;
        families.gauges(
            "highwater_consumergroup_lag",
            "The lag of a group in all partitions of a topic, without the offsets below their log start.",
            readable_sums,
        )?;
        families.gauges(
            "kafka_consumergroup_members",
            "Members of a group.",
            self.groups
                .iter()
                .map(|group| ([("consumergroup", &*group.id)], number(group.members))),
        )?;
        families.gauge(
            "highwater_consumergroup_unknown_lags",
            "Offsets of groups without a lag, because a leader or a share coordinator has not answered.",
            number(unknown),
        )?;
        families.gauge(
            "highwater_consumergroups_left_out",
            "Groups without series: beyond metrics.max.group.offsets, or with an id that is too long.",
            number(self.left_out),
        )
    }
}

/// The offsets that were committed for topics which exist. Those of a deleted topic stay for a moment.
fn current(image: &ClusterImage, offsets: &TopicOffsets) -> Vec<Commits> {
    let of_topic = |(name, partitions): (&Arc<str>, &BTreeMap<_, CommittedOffset>)| {
        let id = image.topic(name)?.id.0;
        let current = partitions
            .iter()
            .filter(|(_, it)| it.offset >= 0 && (it.topic_id.is_nil() || it.topic_id == id));
        let current = Vec::from_iter(current.map(|(index, it)| (*index, Some(it.offset))));
        (!current.is_empty()).then(|| (Arc::clone(name), current))
    };
    offsets.iter().filter_map(of_topic).collect()
}

/// The partitions of a share group, whose offsets are not known yet.
fn without_offsets(image: &ClusterImage, partitions: &Partitions) -> Vec<Commits> {
    let of_topic = |(id, indexes): (_, Vec<i32>)| {
        let name = Arc::clone(&image.topic_by_id(TopicId(id))?.name);
        Some((
            name,
            indexes.into_iter().map(|index| (index, None)).collect(),
        ))
    };
    by_topic(partitions)
        .into_iter()
        .filter_map(of_topic)
        .collect()
}
