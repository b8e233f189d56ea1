//! The `min.insync.replicas` of a cluster in which nobody has chosen one. It is 2 from the third broker on, and 1 for
//! a topic with two replicas, which would otherwise refuse writes whenever one of its brokers restarts.
//!
//! Both values are stored as ordinary settings, of all brokers and of the topic, so that earlier releases and Apache
//! Kafka apply the same minimum. A *note* beside each says that it is not a user's. Notes are settings of broker -4,
//! which cannot exist.
//!
//! # Invariants
//!
//! - A value that a user sets loses its note, even if it is the same value, and is never changed here.
//! - A note counts only beside the value that it was written for: other controllers change values and leave the notes.
//!
//! # Example
//!
//! | event | the topic's own minimum | in effect |
//! |---|---|---|
//! | the topic is created with two replicas | 1 | 1 |
//! | it gets a third | | 2 |
//! | it is reduced to two | 1 | 1 |
//! | an operator sets 2 for all brokers | | 2 |

use std::sync::Arc;

use highwater_types::{BrokerId, TopicId};

use super::configs::config_record;
use super::create_topics::{CreatedTopic, NewTopic};
use super::image::{ClusterImage, ConfigResource, PartitionImage, TopicImage};
use super::lowered::{Raised, Step};
use super::records::MetadataRecord;
use super::topic_rules::{MIN_INSYNC_REPLICAS, ReplicationDefaults, TopicRules};

const OF_SMALL_CLUSTER: &str = "1";
const OF_CLUSTER: &str = "2";
const OF_TWO_REPLICAS: &str = "1";
const CLUSTER_NOTE: &str = "automatic.min.isr.cluster";
const TOPIC_NOTE_PREFIX: &str = "automatic.min.isr.topic.";

pub(super) fn notes() -> ConfigResource {
    ConfigResource::broker(BrokerId(-4))
}

fn topic_note(topic: TopicId) -> String {
    format!("{TOPIC_NOTE_PREFIX}{}", topic.0)
}

pub(super) fn has_note(image: &ClusterImage, note: &str) -> bool {
    (image.configs(&notes())).is_some_and(|notes| notes.contains_key(note))
}

pub(super) fn stored<'a>(image: &'a ClusterImage, resource: &ConfigResource) -> Option<&'a str> {
    Some(image.configs(resource)?.get(MIN_INSYNC_REPLICAS)?)
}

/// The records that set or remove the minimum of `resource` together with its note.
fn noted(resource: &ConfigResource, note: &str, value: Option<&str>) -> Vec<MetadataRecord> {
    let value = value.map(str::to_owned);
    vec![
        config_record(resource, MIN_INSYNC_REPLICAS, value.clone()),
        config_record(&notes(), note, value),
    ]
}

/// The records that give a new cluster the automatic minimum.
pub fn of_new_cluster() -> Vec<MetadataRecord> {
    let all_brokers = ConfigResource::default_broker();
    noted(&all_brokers, CLUSTER_NOTE, Some(OF_SMALL_CLUSTER))
}

/// The minimum of all brokers, if nobody has chosen it.
fn of_cluster(image: &ClusterImage) -> Option<&str> {
    let noted = image.configs(&notes())?.get(CLUSTER_NOTE)?;
    stored(image, &ConfigResource::default_broker()).filter(|value| value == noted)
}

fn is_automatic(image: &ClusterImage) -> bool {
    of_cluster(image) == Some(OF_CLUSTER)
}

/// The records that are due once the cluster has three brokers. The topics with two replicas keep the minimum that
/// they have had.
pub(super) fn for_third_broker(image: &ClusterImage) -> Vec<MetadataRecord> {
    if of_cluster(image) != Some(OF_SMALL_CLUSTER) {
        return Vec::new();
    }
    let mut records = Vec::new();
    for topic in image.topics() {
        let resource = ConfigResource::topic(Arc::clone(&topic.name));
        if stored(image, &resource).is_none()
            && has_two_replicas(image, topic, &ReplicationDefaults::default())
        {
            records.extend(noted(
                &resource,
                &topic_note(topic.id),
                Some(OF_TWO_REPLICAS),
            ));
        }
    }
    let all_brokers = ConfigResource::default_broker();
    records.extend(noted(&all_brokers, CLUSTER_NOTE, Some(OF_CLUSTER)));
    records
}

/// Whether the `min.insync.replicas` that `topic` has stored is the automatic one, and not a user's.
pub fn is_of_rule(image: &ClusterImage, topic: &TopicImage) -> bool {
    let resource = ConfigResource::topic(Arc::clone(&topic.name));
    has_note(image, &topic_note(topic.id)) && stored(image, &resource) == Some(OF_TWO_REPLICAS)
}

/// The records that go with those of the `created` topic, so that it has its minimum from the first write on. The
/// setting comes first.
pub fn of_new_topic(
    image: &ClusterImage,
    topic: &NewTopic,
    created: &CreatedTopic,
) -> Vec<MetadataRecord> {
    let has_own = (topic.configs.iter()).any(|(key, _)| key == MIN_INSYNC_REPLICAS);
    if created.replication_factor != 2 || has_own || !is_automatic(image) {
        return Vec::new();
    }
    let resource = ConfigResource::topic(topic.name.as_str());
    let note = topic_note(created.topic_id);
    noted(&resource, &note, Some(OF_TWO_REPLICAS))
}

/// The record that leaves the minimum of `resource` to the user who is setting or deleting it.
pub(super) fn leave_to_user(
    image: &ClusterImage,
    resource: &ConfigResource,
) -> Option<MetadataRecord> {
    let note = if *resource == ConfigResource::default_broker() {
        CLUSTER_NOTE.to_owned()
    } else if *resource == ConfigResource::topic(Arc::clone(&resource.name)) {
        topic_note(image.topic(&resource.name)?.id)
    } else {
        return None;
    };
    has_note(image, &note).then(|| config_record(&notes(), &note, None))
}

/// The next change that is due, if any: a topic gets its own minimum or loses it, or a note that is out of date goes.
pub fn next_step(image: &ClusterImage, defaults: &ReplicationDefaults) -> Option<Step> {
    let is_automatic = is_automatic(image);
    let needs_own = |topic: &TopicImage| is_automatic && has_two_replicas(image, topic, defaults);
    let resource = |topic: &TopicImage| ConfigResource::topic(Arc::clone(&topic.name));
    let change = |topic: &TopicImage, value: Option<&str>| Step {
        records: noted(&resource(topic), &topic_note(topic.id), value),
        raised: Some(Raised::AutomaticMinIsr {
            topic: Arc::clone(&topic.name),
            has_own: value.is_some(),
        }),
    };
    let removal = image.configs(&notes())?.keys().find_map(|note| {
        let id = TopicId(note.strip_prefix(TOPIC_NOTE_PREFIX)?.parse().ok()?);
        match image.topic_by_id(id) {
            Some(topic) if stored(image, &resource(topic)) == Some(OF_TWO_REPLICAS) => {
                (!needs_own(topic) && is_settled(topic)).then(|| change(topic, None))
            }
            _ => Some(Step {
                records: vec![config_record(&notes(), note, None)],
                raised: None,
            }),
        }
    });
    if !is_automatic {
        return removal;
    }
    removal.or_else(|| {
        let mut topics = image.topics();
        let due = topics.find(|topic| {
            needs_own(topic) && stored(image, &resource(topic)).is_none() && is_settled(topic)
        });
        due.map(|topic| change(topic, Some(OF_TWO_REPLICAS)))
    })
}

/// Whether the most replicas that a partition of `topic` can have in sync are two.
fn has_two_replicas(
    image: &ClusterImage,
    topic: &TopicImage,
    defaults: &ReplicationDefaults,
) -> bool {
    let rules = TopicRules::of(image, topic, defaults);
    let mut counts = (topic.partitions.iter()).map(|it| rules.potential_isr(&it.replicas));
    counts.clone().all(|count| count <= 2) && counts.any(|count| count == 2)
}

/// Whether the minimum of `topic` may change now. During a reassignment the number of replicas is not the lasting one,
/// and eligible leader replicas would have to be forgotten.
fn is_settled(topic: &TopicImage) -> bool {
    topic.partitions.iter().all(|it: &Arc<PartitionImage>| {
        !it.is_reassigning() && it.eligible_leader_replicas.is_empty()
    })
}
