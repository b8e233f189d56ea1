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
            "Partitions without a leader. Only the active controller counts them.",
            number(offline),
        ),
        (
            "preferredreplicaimbalancecount",
            "Partitions that are not led by their preferred leader. Only the active controller counts them.",
            number(imbalanced),
        ),
        (
            "activebrokercount",
            "Active brokers, which can lead partitions.",
            number(active),
        ),
        (
            "fencedbrokercount",
            "Registered brokers that are not active, and so cannot be elected as leaders.",
            number(image.brokers().len() - active),
        ),
        (
            "globaltopiccount",
            "Number of topics in the cluster.",
            number(image.topic_count()),
        ),
        (
            "globalpartitioncount",
            "Number of partitions in the cluster.",
            number(image.partition_count()),
        ),
    ] {
        families.gauge(&format!("{prefix}_{name}"), help, value)?;
    }
    families.gauge(
        "kafka_server_raft_metrics_log_end_offset",
        "Offset up to which this node has applied the metadata log.",
        image.offset() + 1,
    )?;
    families.gauge(
        "kafka_server_raft_metrics_current_epoch",
        "Epoch of the latest metadata that this node has applied.",
        i64::from(image.epoch()),
    )
}
