//! The series of single partitions: Kafka's of each replica, and kafka_exporter's from each leader.

use std::collections::HashSet;
use std::fmt;
use std::sync::Arc;

use highwater_peer::share::end_for_consumers;
use highwater_replication::cluster::{ClusterImage, ReplicationDefaults, TopicRules};
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::runtime::partition::{Partition, PartitionView, RoleView};
use highwater_storage::Log;

use super::families::{Families, number};
use super::topics::speaks_for_cluster;
use crate::node::Broker;

/// What the leader of a partition finds of its in-sync replicas. As in Kafka, a follower finds nothing.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Health {
    pub(super) is_led: bool,
    pub(super) is_under_replicated: bool,
    pub(super) is_under_min_isr: bool,
    pub(super) is_at_min_isr: bool,
}

impl Health {
    pub(super) fn of(view: &PartitionView) -> Self {
        let RoleView::Leader {
            effective_min_isr,
            potential_isr,
            ..
        } = view.role
        else {
            return Health::default();
        };
        Health {
            is_led: true,
            is_under_replicated: view.isr.len() < potential_isr,
            is_under_min_isr: view.isr.len() < effective_min_isr,
            is_at_min_isr: view.isr.len() == effective_min_isr,
        }
    }
}

/// Whether a reassignment adds replicas to `partition`, and its ISR is as large as the original replicas can make it.
/// Kafka does not call that under-replicated, but kafka_exporter does.
pub(super) fn is_only_growing(image: &ClusterImage, partition: &Partition) -> bool {
    let Some(topic) = image.topic_by_id(partition.topic_id()) else {
        return false;
    };
    let Some(metadata) = topic.partition(partition.topic_partition().partition) else {
        return false;
    };
    let rules = TopicRules::of(image, topic, &ReplicationDefaults::default());
    let (replicas, adding) = (metadata.replicas.iter(), &metadata.adding_replicas);
    let original = replicas.filter(|id| !adding.contains(id) && !rules.is_observer(**id));
    !adding.is_empty() && metadata.isr.len() >= original.count()
}

/// A name, its help, and its value for a partition that has one.
type Row<T> = (&'static str, &'static str, fn(&T) -> Option<i64>);

struct Replica {
    log: Arc<Log>,
    view: Arc<PartitionView>,
    health: Health,
}

/// Alerts add these up, so they remain as sums where there are no series by partition.
#[rustfmt::skip]
const MIN_ISR: [Row<Replica>; 2] = [
    ("kafka_cluster_partition_underminisr", "1 if this broker leads the partition and its ISR is smaller than \
         min.insync.replicas.", |it| Some(it.health.is_under_min_isr.into())),
    ("kafka_cluster_partition_atminisr", "1 if this broker leads the partition and its ISR size equals \
         min.insync.replicas.", |it| Some(it.health.is_at_min_isr.into())),
];

#[rustfmt::skip]
const OF_REPLICAS: [Row<Replica>; 8] = [
    ("kafka_log_log_size", "Size of a partition's log in bytes.", |it| Some(number(it.log.size_in_bytes()))),
    ("kafka_log_log_numlogsegments", "Number of segments in a partition's log.", |it| Some(number(it.log.segment_count()))),
    ("kafka_log_log_logstartoffset", "Log start offset of a partition.", |it| Some(it.log.log_start_offset())),
    ("kafka_log_log_logendoffset", "Log end offset of a partition.", |it| Some(it.log.log_end_offset())),
    ("kafka_cluster_partition_laststableoffsetlag", "Offsets between the last stable offset and the high watermark.", |it| Some(it.log.high_watermark() - it.log.last_stable_offset())),
    ("kafka_cluster_partition_replicascount", "Number of replicas of a partition, as reported by its leader. \
         Followers report 0.", |it| Some(if it.health.is_led { number(it.view.replicas.len()) } else { 0 })),
    ("kafka_topic_partition_current_offset", "High watermark of a partition, as reported by its leader.", |it| end_for_consumers(&it.view, &it.log)),
    ("kafka_topic_partition_oldest_offset", "Log start offset of a partition, as reported by its leader.", |it| it.health.is_led.then(|| it.log.log_start_offset())),
];

/// Where the replicas of a partition stand.
struct Placement {
    leader: i32,
    is_preferred: bool,
    replicas: usize,
    in_sync: usize,
    is_under_replicated: bool,
}

#[rustfmt::skip]
const OF_PLACEMENTS: [Row<Placement>; 5] = [
    ("kafka_topic_partition_leader", "Broker id of a partition's leader, or -1 if it has no leader.", |it| Some(it.leader.into())),
    ("kafka_topic_partition_leader_is_preferred", "1 if a partition is led by its preferred leader.", |it| Some(it.is_preferred.into())),
    ("kafka_topic_partition_replicas", "Number of replicas of a partition.", |it| Some(number(it.replicas))),
    ("kafka_topic_partition_in_sync_replica", "Number of in-sync replicas of a partition.", |it| Some(number(it.in_sync))),
    ("kafka_topic_partition_under_replicated_partition", "1 if a partition has a replica outside the ISR, or no leader.", |it| Some(it.is_under_replicated.into())),
];

/// The topic, the number as text, and what is known of a partition.
type Labelled<'a, T> = (&'a str, String, T);

pub(super) fn encode(
    families: &mut Families<'_>,
    broker: &Broker,
    hosted: &[Arc<Partition>],
) -> fmt::Result {
    let replicas = Vec::from_iter(hosted.iter().map(|partition| {
        let (name, view) = (partition.topic_partition(), partition.view());
        let replica = Replica {
            log: Arc::clone(partition.log()),
            health: Health::of(&view),
            view,
        };
        (&*name.topic, name.partition.to_string(), replica)
    }));
    if !broker.metrics_config.is_per_partition {
        for (name, help, value) in MIN_ISR {
            let sum: i64 = replicas
                .iter()
                .filter_map(|(.., replica)| value(replica))
                .sum();
            families.gauge(name, help, sum)?;
        }
        return Ok(());
    }
    write(families, &MIN_ISR, &replicas)?;
    write(families, &OF_REPLICAS, &replicas)?;
    let image = broker.image();
    write(
        families,
        &OF_PLACEMENTS,
        &placements(broker, &image, &replicas),
    )
}

/// The partitions that this broker leads, and on one broker also those that nobody leads.
fn placements<'a>(
    broker: &Broker,
    image: &'a ClusterImage,
    replicas: &[Labelled<'a, Replica>],
) -> Vec<Labelled<'a, Placement>> {
    let own = broker.controller.broker_id();
    // A failed log keeps its role until the controller has heard of the failure.
    let led = replicas
        .iter()
        .filter(|(.., it)| it.health.is_led && it.log.failure().is_none());
    let mut placements = Vec::from_iter(led.map(|(topic, index, replica)| {
        let placement = Placement {
            leader: own.0,
            is_preferred: replica.view.replicas.first() == Some(&own),
            replicas: replica.view.replicas.len(),
            in_sync: replica.view.isr.len(),
            is_under_replicated: replica.health.is_under_replicated,
        };
        (*topic, index.clone(), placement)
    }));
    if !speaks_for_cluster(broker, image) {
        return placements;
    }
    // A single broker stays the leader of a log that has failed.
    let has_failed = |topic: &str, index| {
        matches!(
            broker.replicas.partition(topic, index),
            Err(PartitionError::Offline(_))
        )
    };
    let any_has_failed = broker.replicas.offline_count() > 0;
    let mut leaderless = Vec::new();
    for topic in image.topics() {
        let partitions = (0..).zip(&topic.partitions).filter(|(index, it)| {
            it.leader.is_none_or(|leader| {
                leader == own && any_has_failed && has_failed(&topic.name, *index)
            })
        });
        leaderless.extend(partitions.map(|(index, partition)| {
            let placement = Placement {
                leader: -1,
                is_preferred: false,
                replicas: partition.replicas.len(),
                in_sync: partition.isr.len(),
                is_under_replicated: true,
            };
            (&*topic.name, index.to_string(), placement)
        }));
    }
    if !leaderless.is_empty() {
        // The roles and the image were read one after the other, and no series may come twice.
        let names = HashSet::<(&str, &str)>::from_iter(
            leaderless
                .iter()
                .map(|(topic, index, _)| (*topic, &**index)),
        );
        placements.retain(|(topic, index, _)| !names.contains(&(*topic, &**index)));
    }
    placements.append(&mut leaderless);
    placements
}

fn write<T>(
    families: &mut Families<'_>,
    rows: &[Row<T>],
    partitions: &[Labelled<'_, T>],
) -> fmt::Result {
    for (name, help, value) in rows {
        let samples = partitions.iter().filter_map(|(topic, index, partition)| {
            Some(([("topic", *topic), ("partition", index)], value(partition)?))
        });
        families.gauges(name, help, samples)?;
    }
    Ok(())
}
