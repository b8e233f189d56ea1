//! Whether the cluster is fully available. An error is the reason why not.

use highwater_replication::cluster::{ClusterImage, ReplicationDefaults, TopicRules};
use highwater_storage::BrokerId;

use crate::invariants::sample::NodeSample;

pub(crate) fn of_node(
    id: i32,
    is_broker: bool,
    sample: Option<NodeSample>,
    newest: &ClusterImage,
) -> Result<(), String> {
    let sample = sample
        .filter(|sample| !sample.is_stopping)
        .ok_or("is not up")?;
    if sample.metadata_offset != newest.offset() {
        return Err(format!(
            "has the metadata up to {} of {}",
            sample.metadata_offset,
            newest.offset()
        ));
    }
    if sample.offline_replicas > 0 {
        return Err(format!("has {} offline replicas", sample.offline_replicas));
    }
    if is_broker {
        let registration = newest
            .broker(BrokerId(id))
            .filter(|broker| broker.epoch == sample.broker_epoch);
        if !registration.ok_or("is not registered")?.is_active() {
            return Err("is fenced or shutting down".to_owned());
        }
    }
    Ok(())
}

pub(crate) fn of_partitions(image: &ClusterImage) -> Result<(), String> {
    for topic in image.topics() {
        let rules = TopicRules::of(image, topic, &ReplicationDefaults::default());
        for (index, state) in topic.partitions.iter().enumerate() {
            let lags = |id: &BrokerId| !state.isr.contains(id) && !rules.is_observer(*id);
            let reason = if state.leader.is_none() {
                "has no leader"
            } else if state.replicas.iter().any(lags) {
                "has replicas out of sync"
            } else if !state.adding_replicas.is_empty() || !state.removing_replicas.is_empty() {
                "is being reassigned"
            } else {
                continue;
            };
            return Err(format!("{}-{index} {reason}: {state:?}", topic.name));
        }
    }
    Ok(())
}
