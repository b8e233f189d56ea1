//! The outages that the metadata tell of, which the console's pages, the doctor and the tools all show.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use highwater_config::BrokerConfig;
use highwater_coordinator::partition_for;
use highwater_diagnosis::outages::{TopicOutage, Trouble};
use highwater_replication::cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_replication::cluster::topic_rules::{ReplicationDefaults, TopicRules};
use highwater_replication::cluster::{ClusterImage, TopicImage};
use highwater_storage::BrokerId;

/// A broker hears from an idle controller twice a second, however short `controller.quorum.fetch.timeout.ms` is.
const MIN_SILENCE: Duration = Duration::from_secs(2);
/// The partitions that one outage lists.
const MAX_PARTITIONS: usize = 8;

/// How long a controller may be silent before it counts as lost.
pub fn silence_limit(config: &BrokerConfig) -> Duration {
    let limit = config.controller_quorum_fetch_timeout_ms.unsigned_abs();
    Duration::from_millis(limit.into()).max(MIN_SILENCE)
}

/// The troubled partitions of `topic`, by their trouble. `is_silent` says which brokers are known not to answer.
pub fn of_topic(
    image: &ClusterImage,
    topic: &TopicImage,
    defaults: &ReplicationDefaults,
    group: Option<&str>,
    is_silent: &dyn Fn(BrokerId) -> bool,
) -> Vec<TopicOutage> {
    let rules = std::cell::LazyCell::new(|| TopicRules::of(image, topic, defaults));
    let partition_of_group = group
        .filter(|_| &*topic.name == GROUP_METADATA_TOPIC)
        .map(|group| partition_for(group, topic.partitions.len() as i32));
    let mut outages = BTreeMap::new();
    for (number, partition) in (0..).zip(topic.partitions.iter()) {
        let trouble = match partition.leader {
            Some(leader) if is_silent(leader) => Trouble::SilentLeader,
            // This spares a healthy topic the look-up of its rules.
            Some(_) if partition.isr.len() == partition.replicas.len() => continue,
            Some(_) if rules.missing_replicas(partition).next().is_none() => continue,
            leader => Trouble::of(
                leader.is_some(),
                partition.isr.len(),
                rules.min_isr_of(partition),
            ),
        };
        let outage = outages.entry(trouble).or_insert_with(|| TopicOutage {
            topic: topic.name.to_string(),
            trouble,
            partitions: Vec::new(),
            count: 0,
            min_isr: rules.min_isr_of(partition),
            missing: BTreeSet::new(),
            group: None,
        });
        outage.count += 1;
        if outage.partitions.len() < MAX_PARTITIONS {
            outage.partitions.push(number);
        }
        outage
            .missing
            .extend(rules.missing_replicas(partition).map(|id| id.0));
        if partition_of_group == Some(number) {
            outage.group = group.map(str::to_owned);
        }
    }
    outages.into_values().collect()
}
