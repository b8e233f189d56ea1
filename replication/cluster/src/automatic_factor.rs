//! The replication factor of a topic for which nobody has chosen one: a replica on each broker, up to three.
//!
//! A note among those of the [automatic minimum](super::automatic_min_isr) says that a cluster has this rule. Clusters
//! that Apache Kafka or an earlier release began have none, and give such a topic one replica.

use super::automatic_min_isr::{has_note, notes};
use super::configs::config_record;
use super::cordon::is_cordoned;
use super::create_topics::{CreatedTopic, NewTopic};
use super::image::ClusterImage;
use super::lowered::Wanted;
use super::records::MetadataRecord;
use super::statements::stated_factor;

const NOTE: &str = "automatic.replication.factor";
const MOST_REPLICAS: usize = 3;

/// The record that gives a new cluster the rule.
pub fn of_new_cluster() -> MetadataRecord {
    config_record(&notes(), NOTE, Some(MOST_REPLICAS.to_string()))
}

/// How many replicas a topic gets once the cluster has enough brokers. A factor that all brokers state replaces the three.
pub fn full_factor(image: &ClusterImage) -> usize {
    if !has_note(image, NOTE) {
        return 1;
    }
    stated_factor(image).map_or(MOST_REPLICAS, |factor| factor.unsigned_abs().into())
}

/// How many replicas a topic gets now. A broker that is down counts, since it is expected back.
pub fn replication_factor(image: &ClusterImage) -> i16 {
    let open = image.brokers().values().filter(|it| !is_cordoned(it));
    open.count().min(full_factor(image)).max(1) as i16
}

/// What the `created` topic is to get as brokers join, if it has left its factor to this rule.
pub fn wanted(image: &ClusterImage, topic: &NewTopic, created: &CreatedTopic) -> Option<Wanted> {
    let replicas = full_factor(image);
    let is_unchosen = topic.replication_factor == -1 && topic.assignments.is_empty();
    let is_short = usize::from(created.replication_factor.unsigned_abs()) < replicas;
    (is_unchosen && is_short).then_some(Wanted {
        replicas,
        min_isr: 1,
        is_set: true,
    })
}
