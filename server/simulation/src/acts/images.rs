//! The metadata of nodes that run without the usual invariants.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use highwater_broker::broker::Broker;
use highwater_replication::cluster::ClusterImage;
use parking_lot::Mutex;

use super::ONE_HISTORY;
use crate::cluster::Cluster;
use crate::invariants::check_partitions_are_whole;
use crate::node::Node;
use crate::story;

/// The latest metadata of each node that has started.
#[derive(Clone, Default)]
pub(super) struct Images(Arc<Mutex<BTreeMap<i32, Arc<ClusterImage>>>>);

impl Images {
    pub(super) fn start(&self, node: &Arc<Node>) {
        let (id, images) = (node.plan.id, self.clone());
        node.start_with(move |broker| images.watch(id, &broker));
    }

    fn watch(self, id: i32, broker: &Broker) {
        let image = broker.image();
        self.0.lock().insert(id, Arc::clone(&image));
        broker.controller.publisher().join(
            &image,
            vec![Box::new(move |image, _| {
                self.0.lock().insert(id, Arc::clone(image));
            })],
        );
    }

    pub(super) fn of_node(&self, id: i32) -> Option<Arc<ClusterImage>> {
        self.0.lock().get(&id).cloned()
    }

    /// Whether all nodes have started and have the same metadata.
    pub(super) fn are_equal(&self, cluster: &Cluster) -> bool {
        let images = self.0.lock();
        images.len() == cluster.nodes.len() && images.values().is_sorted_by(|a, b| a == b)
    }

    /// Whether in that metadata, moreover, every partition has a leader and a full ISR.
    pub(super) fn are_whole(&self, cluster: &Cluster) -> bool {
        let is_whole = |image: Arc<ClusterImage>| check_partitions_are_whole(&image).is_ok();
        self.are_equal(cluster) && self.of_node(cluster.nodes[0].plan.id).is_some_and(is_whole)
    }

    /// The nodes that have learned of the last topic serve together.
    pub(super) fn check_agreement(&self) {
        let mut images = self.0.lock().clone();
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
