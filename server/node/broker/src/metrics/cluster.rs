//! The cluster as this node's metadata has it.

use std::fmt;

use super::families::{Families, number};
use crate::node::Broker;

pub(super) fn encode(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    let image = broker.image();
    let brokers = image.brokers().values();
    let active = brokers.filter(|broker| broker.is_active()).count();
    let prefix = "kafka_controller_kafkacontroller";
    let is_active = broker.controller.is_active();
    // Only the active controller counts them, so that the sum over all nodes is right.
    let (mut offline, mut imbalanced) = (0, 0);
    if is_active {
        for partition in image.topics().flat_map(|topic| &topic.partitions) {
            offline += usize::from(partition.leader.is_none());
            imbalanced += usize::from(partition.leader.as_ref() != partition.replicas.first());
        }
    }
    for (name, help, value) in [
        (
            "activecontrollercount",
            "1 on the active controller, else 0.",
            i64::from(is_active),
        ),
        (
            "offlinepartitionscount",
            "Partitions without a leader, on the active controller.",
            number(offline),
        ),
        (
            "preferredreplicaimbalancecount",
            "Partitions that their first replica does not lead, on the active controller.",
            number(imbalanced),
        ),
        (
            "activebrokercount",
            "Brokers that may lead.",
            number(active),
        ),
        (
            "fencedbrokercount",
            "Brokers that may not lead.",
            number(image.brokers().len() - active),
        ),
        (
            "globaltopiccount",
            "Topics of the cluster.",
            number(image.topic_count()),
        ),
        (
            "globalpartitioncount",
            "Partitions of the cluster.",
            number(image.partition_count()),
        ),
    ] {
        families.gauge(&format!("{prefix}_{name}"), help, value)?;
    }
    families.gauge(
        "kafka_server_raft_metrics_log_end_offset",
        "End of the metadata that is in effect.",
        image.offset() + 1,
    )?;
    families.gauge(
        "kafka_server_raft_metrics_current_epoch",
        "Epoch of the metadata that is in effect.",
        i64::from(image.epoch()),
    )
}
