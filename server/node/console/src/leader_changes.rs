//! The last change of each partition's leader that this node has seen. The metadata say neither who led before, nor
//! since when.

use std::collections::HashMap;
use std::sync::Arc;

use highwater_cluster::{ClusterDelta, ClusterImage};
use highwater_controller::metadata::{MetadataPublisher, MetadataSubscriber};
use highwater_host::clock;
use highwater_storage::TopicId;
use parking_lot::Mutex;
use serde::Serialize;

/// `from` and `to` are brokers, or `None` for no leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(crate) struct LeaderChange {
    from: Option<i32>,
    pub(crate) to: Option<i32>,
    /// By this node's clock.
    at_ms: i64,
}

/// Has at most one entry for each partition that exists.
#[derive(Default)]
pub(crate) struct LeaderChanges(HashMap<TopicId, HashMap<i32, LeaderChange>>);

impl LeaderChanges {
    pub(crate) fn of(&self, topic: TopicId, partition: i32) -> Option<LeaderChange> {
        self.0.get(&topic)?.get(&partition).copied()
    }

    fn note(
        &mut self,
        before: &ClusterImage,
        after: &ClusterImage,
        delta: &ClusterDelta,
        at_ms: i64,
    ) {
        for topic in &delta.deleted_topics {
            self.0.remove(&topic.id);
        }
        for (&id, numbers) in &delta.changed_partitions {
            for &number in numbers {
                let leaders = [before, after].map(|image| {
                    let partition = image.topic_by_id(id)?.partition(number)?;
                    Some(partition.leader.map(|leader| leader.0))
                });
                if let [Some(from), Some(to)] = leaders
                    && from != to
                {
                    let change = LeaderChange { from, to, at_ms };
                    self.0.entry(id).or_default().insert(number, change);
                }
            }
        }
    }
}

/// Notes in `changes` all that `publisher` publishes from now on.
pub(crate) fn follow(publisher: &MetadataPublisher, changes: Arc<Mutex<LeaderChanges>>) {
    let first = publisher.image();
    let last = Mutex::new(Arc::clone(&first));
    let subscriber: MetadataSubscriber = Box::new(move |image, delta| {
        let before = std::mem::replace(&mut *last.lock(), Arc::clone(image));
        changes.lock().note(&before, image, delta, clock::now_ms());
    });
    publisher.join(&first, vec![subscriber]);
}

#[cfg(test)]
mod tests {
    use highwater_cluster::MetadataRecord;
    use highwater_cluster::records::{PartitionRecord, RemoveTopicRecord};

    use super::*;
    use crate::metadata::tests::image;

    #[test]
    fn only_another_leader_is_a_change_and_it_goes_with_its_topic() {
        let (mut image, mut changes) = (image(&[("t", 1)]), LeaderChanges::default());
        let id = image.topic("t").unwrap().id;
        let led_by = |leader, partition_id| PartitionRecord {
            topic_id: id.0,
            partition_id,
            replicas: vec![1, 2],
            isr: vec![1, 2],
            leader,
            ..PartitionRecord::default()
        };
        let mut after = |record: MetadataRecord, at_ms| {
            let (next, delta) = image.apply(&[record], image.offset() + 1, 1).unwrap();
            changes.note(&image, &next, &delta, at_ms);
            image = next;
            [0, 1].map(|number| changes.of(id, number).map(|it| (it.from, it.to, it.at_ms)))
        };
        assert_eq!(after(led_by(1, 0).into(), 10), [None, None]);
        let moved = Some((Some(1), Some(2), 20));
        assert_eq!(after(led_by(2, 0).into(), 20), [moved, None]);
        assert_eq!(after(led_by(2, 1).into(), 30), [moved, None]);
        let removal = RemoveTopicRecord { topic_id: id.0 };
        assert_eq!(after(removal.into(), 40), [None, None]);
    }
}
