//! All nodes go through one history of the metadata, in which epochs only grow.

use std::collections::BTreeMap;
use std::sync::Arc;

use highwater_replication::cluster::image::PartitionImage;
use highwater_replication::cluster::{ClusterDelta, ClusterImage};

use crate::verdict::{Verdict, ensure};

/// How many images are kept for nodes that lag.
const KEPT_IMAGES: usize = 1024;

#[derive(Default)]
pub(crate) struct MetadataHistory {
    /// By offset, with the node that had it first.
    images: BTreeMap<i64, (i32, Arc<ClusterImage>)>,
}

impl MetadataHistory {
    pub(crate) fn newest(&self) -> Option<&Arc<ClusterImage>> {
        self.images.last_key_value().map(|(_, (_, image))| image)
    }

    pub(crate) fn at(&self, offset: i64) -> Option<&ClusterImage> {
        self.images.get(&offset).map(|(_, image)| &**image)
    }

    /// The images from `offset` on, the newest first.
    pub(crate) fn since(&self, offset: i64) -> impl Iterator<Item = &ClusterImage> {
        self.images
            .range(offset..)
            .rev()
            .map(|(_, (_, image))| &**image)
    }

    /// Returns whether the image is newer than all before.
    pub(crate) fn on_image(&mut self, node: i32, image: &Arc<ClusterImage>) -> Verdict<bool> {
        let offset = image.offset();
        if let Some((first, known)) = self.images.get(&offset) {
            ensure!(
                known == image,
                "metadata-equal",
                "nodes {first} and {node} differ at offset {offset}, of epochs {} and {}: {:?}",
                known.epoch(),
                image.epoch(),
                ClusterDelta::between(known, image)
            );
            return Ok(false);
        }
        check_partitions(image)?;
        if let Some((_, (_, earlier))) = self.images.range(..offset).next_back() {
            check_epochs(earlier, image)?;
        }
        let later = self.images.range(offset..).next();
        if let Some((_, (_, later))) = later {
            check_epochs(image, later)?;
        }
        let is_newest = later.is_none();
        self.images.insert(offset, (node, Arc::clone(image)));
        if self.images.len() > KEPT_IMAGES {
            self.images.pop_first();
        }
        Ok(is_newest)
    }
}

fn check_partitions(image: &ClusterImage) -> Verdict {
    for topic in image.topics() {
        for (index, state) in topic.partitions.iter().enumerate() {
            let (isr, elr) = (&state.isr, &state.eligible_leader_replicas);
            ensure!(
                state.leader.is_none_or(|leader| isr.contains(&leader))
                    && isr.iter().chain(elr).all(|id| state.replicas.contains(id))
                    && elr.iter().all(|id| !isr.contains(id)),
                "partition-state",
                "{}-{index} at offset {} is {state:?}",
                topic.name,
                image.offset()
            );
            // Without eligible leader replicas, the last member stays listed when its broker goes.
            let mut members = isr.iter().filter_map(|id| image.broker(*id));
            ensure!(
                isr.len() == 1 || members.all(|broker| broker.is_active()),
                "isr-active",
                "{}-{index} at offset {} has a fenced or stopping broker in its ISR: {state:?}",
                topic.name,
                image.offset()
            );
        }
    }
    Ok(())
}

fn check_epochs(earlier: &ClusterImage, later: &ClusterImage) -> Verdict {
    let offsets = earlier.offset()..later.offset();
    let counters = |image: &ClusterImage| (image.epoch(), image.next_producer_id());
    let (old, new) = (counters(earlier), counters(later));
    ensure!(
        new.0 >= old.0 && new.1 >= old.1,
        "epochs-grow",
        "quorum epoch and next producer id went from {old:?} to {new:?} in offsets {offsets:?}"
    );
    for (id, old) in earlier.brokers() {
        let Some(new) = later.broker(*id) else {
            continue;
        };
        ensure!(
            new.epoch > old.epoch
                || (new.epoch, new.incarnation_id) == (old.epoch, old.incarnation_id),
            "epochs-grow",
            "broker {id} went from epoch {} to {} in offsets {offsets:?}",
            old.epoch,
            new.epoch
        );
    }
    for topic in earlier.topics() {
        let Some(next) = later.topic_by_id(topic.id) else {
            continue;
        };
        for (index, old) in (0..).zip(&topic.partitions) {
            let new = next.partition(index);
            ensure!(
                new.is_some_and(|new| is_same_state(old, new)
                    || (new.partition_epoch > old.partition_epoch
                        && new.leader_epoch >= old.leader_epoch)),
                "epochs-grow",
                "{}-{index} went from {old:?} to {new:?} in offsets {offsets:?}",
                topic.name
            );
        }
    }
    Ok(())
}

/// A ClearElrRecord raises no partition epoch if it clears only the crashed replicas, which Apache Kafka does not know.
fn is_same_state(old: &PartitionImage, new: &PartitionImage) -> bool {
    let cleared = || PartitionImage {
        crashed_elr: Vec::new(),
        ..old.clone()
    };
    new == old || *new == cleared()
}
