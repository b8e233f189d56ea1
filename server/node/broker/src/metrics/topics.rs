//! Traffic by topic, and what kafka_exporter says of topics and brokers.

use std::fmt;
use std::sync::Arc;

use highwater_replication::cluster::ClusterImage;
use highwater_replication::runtime::metrics::Counter;
use highwater_replication::runtime::partition::Partition;
use highwater_replication::runtime::traffic::TopicTraffic;

use super::families::{Families, number};
use crate::node::Broker;

/// A name behind `kafka_server_brokertopicmetrics_`, its help and its counter.
type Row = (&'static str, &'static str, fn(&TopicTraffic) -> &Counter);

#[rustfmt::skip]
const TRAFFIC: [Row; 7] = [
    ("bytesin", "Bytes of record batches that this broker appended as leader.", |topic| &topic.bytes_in),
    ("messagesin", "Records that this broker appended as leader.", |topic| &topic.messages_in),
    ("bytesout", "Bytes of batches sent to consumers.", |topic| &topic.bytes_out),
    ("totalproducerequests", "Produce requests, counted once per partition.", |topic| &topic.produces),
    ("failedproducerequests", "Produce requests that failed on this leader.", |topic| &topic.failed_produces),
    ("totalfetchrequests", "Fetch requests from consumers and followers, counted once per partition.", |topic| &topic.fetches),
    ("failedfetchrequests", "Fetch requests that failed.", |topic| &topic.failed_fetches),
];

/// `hosted` has the partitions of each topic side by side.
pub(super) fn encode(
    families: &mut Families<'_>,
    broker: &Broker,
    hosted: &[Arc<Partition>],
) -> fmt::Result {
    let topics = hosted.chunk_by(|one, next| one.topic_id() == next.topic_id());
    let topics = Vec::from_iter(topics.filter_map(<[_]>::first));
    for (name, help, counter) in TRAFFIC {
        let samples = topics.iter().map(|partition| {
            let topic = &*partition.topic_partition().topic;
            ([("topic", topic)], counter(partition.traffic()).get())
        });
        families.counters(
            &format!("kafka_server_brokertopicmetrics_{name}"),
            help,
            samples,
        )?;
    }
    let (image, id) = (broker.image(), broker.controller.broker_id());
    let listener = &broker.config.current().inter_broker_listener_name;
    if let Some(end_point) = image.broker(id).and_then(|own| own.end_point(listener)) {
        let address = highwater_diagnosis::text::address(&end_point.host, end_point.port);
        let labels = [("id", &*id.to_string()), ("address", &address)];
        families.info(
            "kafka_broker",
            "This broker's id and inter-broker address, as labels.",
            labels,
        )?;
    }
    if !speaks_for_cluster(broker, &image) {
        return Ok(());
    }
    let active = image.brokers().values().filter(|each| each.is_active());
    families.gauge(
        "kafka_brokers",
        "Number of active brokers.",
        number(active.count()),
    )?;
    families.gauges(
        "kafka_topic_partitions",
        "Number of partitions in a topic.",
        image
            .topics()
            .map(|topic| ([("topic", &*topic.name)], number(topic.partitions.len()))),
    )
}

/// Whether this is the active broker with the lowest id. It exports those series of kafka_exporter that belong to no
/// leader or coordinator, so that each comes from one node. A controller would not do: not everybody scrapes those.
pub(super) fn speaks_for_cluster(broker: &Broker, image: &ClusterImage) -> bool {
    let first = image.brokers().values().find(|each| each.is_active());
    first.is_some_and(|first| first.id == broker.controller.broker_id())
}
