//! The one classification of outages, which the console's pages, the doctor and the tools all show.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use highwater_cluster::topic_name::{GROUP_METADATA_TOPIC, is_internal};
use highwater_cluster::topic_rules::{ReplicationDefaults, TopicRules};
use highwater_cluster::{ClusterImage, TopicImage};
use highwater_config::BrokerConfig;
use highwater_controller::{ControllerHandle, replication_defaults};
use highwater_coordinator::partition_for;
use highwater_diagnosis::Query;
use highwater_diagnosis::outages::{Outages, TopicOutage, Trouble};
use highwater_storage::BrokerId;

/// A broker hears from an idle controller twice a second, however short `controller.quorum.fetch.timeout.ms` is.
const MIN_SILENCE: Duration = Duration::from_secs(2);
/// The partitions that one outage lists.
const MAX_PARTITIONS: usize = 8;
/// The outages in one report.
const MAX_OUTAGES: usize = 1024;

/// How long a controller may be silent before it counts as lost.
pub(crate) fn silence_limit(config: &BrokerConfig) -> Duration {
    let limit = config.controller_quorum_fetch_timeout_ms.unsigned_abs();
    Duration::from_millis(limit.into()).max(MIN_SILENCE)
}

/// The outages for a node's report. A query for nothing else gets only those that clients notice.
pub fn outages(controller: &ControllerHandle, config: &BrokerConfig, query: &Query) -> Outages {
    let (image, quorum) = (controller.image(), controller.quorum());
    let defaults = replication_defaults(config);
    let examined = match &query.only_outages_of {
        Some(names) => Vec::from_iter(names.iter().filter_map(|name| image.topic(name))),
        None => Vec::from_iter(image.topics()),
    };
    let mut topics: Vec<_> = examined
        .into_iter()
        .flat_map(|topic| of_topic(&image, topic, &defaults, query.group.as_deref(), &|_| false))
        .filter(|outage| {
            outage.trouble != Trouble::UnderReplicated || query.only_outages_of.is_none()
        })
        .collect();
    topics.sort_by_key(|outage| {
        let is_wanted = query.topic.as_ref() == Some(&outage.topic) || is_internal(&outage.topic);
        (
            outage.trouble == Trouble::UnderReplicated,
            !is_wanted,
            outage.trouble,
        )
    });
    topics.truncate(MAX_OUTAGES);
    Outages {
        metadata_offset: image.offset(),
        lacks_controller: quorum
            .silence()
            .is_none_or(|age| age >= silence_limit(config)),
        silence_ms: quorum.silence().map(|age| age.as_millis() as u64),
        voters: quorum.voter_ids(),
        topics,
    }
}

/// The troubled partitions of `topic`, by their trouble. `is_silent` says which brokers are known not to answer.
pub(crate) fn of_topic(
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
            None => Trouble::NoLeader,
            Some(leader) if is_silent(leader) => Trouble::SilentLeader,
            // This spares a healthy topic the look-up of its rules.
            _ if partition.isr.len() == partition.replicas.len() => continue,
            _ if rules.missing_replicas(partition).next().is_none() => continue,
            _ if rules.is_under_min_isr(partition) => Trouble::UnderMinIsr,
            _ => Trouble::UnderReplicated,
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
