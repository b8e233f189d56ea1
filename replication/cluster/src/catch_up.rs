//! Whether a broker has caught up since its start, so that a rolling restart may stop the next one.
//!
//! The broker has caught up when each replica that it had at the start has been in the ISR. A replica that falls out
//! again later does not undo that: lag is a matter for alerts, and a probe that failed for it would take brokers out of
//! service just when the cluster is short of them.

use highwater_types::{BrokerId, TopicId};

use super::image::ClusterImage;
use super::topic_rules::{ReplicationDefaults, TopicRules};

/// Tracks the replicas of a broker that have not been in the ISR since its start.
#[derive(Debug, Default)]
pub struct CatchUp {
    /// The partitions, by topic, that no check has found in sync. `None` until the first check that
    /// finds the broker active.
    behind: Option<Vec<(TopicId, Vec<i32>)>>,
}

impl CatchUp {
    /// Checks against the latest metadata whether `broker` has caught up since its start. `image`
    /// must contain the broker's current registration.
    ///
    /// # Errors
    /// What the broker still waits for, in words.
    pub fn look(&mut self, image: &ClusterImage, broker: BrokerId) -> Result<(), String> {
        // Until the broker is unfenced, the ISRs may still be those from before its restart.
        if self.behind.is_none() && !image.is_active(broker) {
            return Err("this broker is fenced".to_owned());
        }
        let behind = self.behind.get_or_insert_with(|| {
            let topics = image.topics();
            Vec::from_iter(topics.map(|it| (it.id, Vec::from_iter(0..it.partitions.len() as i32))))
        });
        let (mut count, mut example) = (0, None);
        behind.retain_mut(|(id, indexes)| {
            let Some(topic) = image.topic_by_id(*id) else {
                return false;
            };
            if TopicRules::of(image, topic, &ReplicationDefaults::default()).is_observer(broker) {
                return false;
            }
            indexes.retain(|&index| {
                // A replica that a reassignment is still adding does not hold up a restart.
                let partition = topic.partition(index).filter(|it| {
                    it.replicas.contains(&broker)
                        && !it.isr.contains(&broker)
                        && !it.adding_replicas.contains(&broker)
                });
                // Without a leader there is nothing to copy from, until another broker returns.
                if partition.is_some_and(|it| it.leader.is_some()) {
                    count += 1;
                    example.get_or_insert((&topic.name, index));
                }
                partition.is_some()
            });
            !indexes.is_empty()
        });
        example.map_or(Ok(()), |(topic, index)| {
            Err(format!(
                "replicas that are not in sync yet: {count}, such as {topic}-{index}"
            ))
        })
    }
}
