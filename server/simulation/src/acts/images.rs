//! The metadata of nodes that run without the usual invariants.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use highwater_controller::metadata::MetadataPublisher;
use highwater_replication::cluster::ClusterImage;
use parking_lot::Mutex;

use super::ONE_HISTORY;
use crate::cluster::Cluster;
use crate::invariants::check_partitions_are_whole;
use crate::node::Node;
use crate::story;

/// The latest metadata of each node that has started.
#[derive(Clone, Default)]
pub(super) struct Images(Arc<Mutex<BTreeMap<i32, Arc<MetadataPublisher>>>>);

impl Images {
    pub(super) fn start(&self, node: &Arc<Node>) {
        let (id, images) = (node.plan.id, self.clone());
        node.start_with(move |broker| {
            images
                .0
                .lock()
                .insert(id, Arc::clone(broker.controller.publisher()));
        });
    }

    /// Asked anew each time, since a subscriber would miss the changes that no broker acts on.
    fn all(&self) -> BTreeMap<i32, Arc<ClusterImage>> {
        let nodes = self.0.lock();
        nodes.iter().map(|(id, node)| (*id, node.image())).collect()
    }

    pub(super) fn of_node(&self, id: i32) -> Option<Arc<ClusterImage>> {
        self.all().remove(&id)
    }

    /// Whether all nodes have started and have the same metadata.
    pub(super) fn are_equal(&self, cluster: &Cluster) -> bool {
        let images = self.all();
        images.len() == cluster.nodes.len() && images.values().is_sorted_by(|a, b| a == b)
    }

    /// Whether in that metadata, moreover, every partition has a leader and a full ISR.
    pub(super) fn are_whole(&self, cluster: &Cluster) -> bool {
        let is_whole = |image: Arc<ClusterImage>| check_partitions_are_whole(&image).is_ok();
        self.are_equal(cluster) && self.of_node(cluster.nodes[0].plan.id).is_some_and(is_whole)
    }

    /// The nodes that have learned of the last topic serve together.
    pub(super) fn check_agreement(&self) {
        let mut images = self.all();
        images.retain(|_, image| image.topic("late").is_some());
        let names = |image: &ClusterImage| {
            BTreeSet::from_iter(image.topics().map(|topic| topic.name.clone()))
        };
        let topics: BTreeMap<_, _> = images
            .iter()
            .map(|(id, image)| (id, names(image)))
            .collect();
        if BTreeSet::from_iter(topics.values()).len() > 1 {
            story::fail(
                ONE_HISTORY,
                format_args!("the nodes have different topics: {topics:?}"),
            );
        }
    }
}
