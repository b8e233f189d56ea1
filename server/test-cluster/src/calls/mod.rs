//! The calls of the control API. Each checks its arguments, acts, and waits until its effect holds.

mod brokers;
mod partitions;
mod upkeep;

use std::sync::Arc;

pub use brokers::Peer;
use highwater_replication::cluster::{ClusterImage, PartitionImage, TopicImage};
pub use partitions::Coordinated;
pub(crate) use upkeep::Upkeep;

use crate::Cluster;
use crate::error::{CallError, Result};

impl Cluster {
    pub(crate) fn check_broker(&self, field: &str, id: i32) -> Result {
        if self.broker_ids().contains(&id) {
            return Ok(());
        }
        let reason = format!(
            "there is no broker {id}; the ids are 1 to {}",
            self.plan.brokers
        );
        Err(CallError::invalid(field, reason))
    }
}

fn topic_of<'a>(image: &'a ClusterImage, name: &str) -> Result<&'a Arc<TopicImage>> {
    let unknown = || CallError::invalid("topic", format!("there is no topic '{name}'"));
    image.topic(name).ok_or_else(unknown)
}

fn partition_of<'a>(
    image: &'a ClusterImage,
    name: &str,
    index: i32,
) -> Result<&'a Arc<PartitionImage>> {
    let unknown = || CallError::invalid("partition", format!("'{name}' has no partition {index}"));
    topic_of(image, name)?.partition(index).ok_or_else(unknown)
}
