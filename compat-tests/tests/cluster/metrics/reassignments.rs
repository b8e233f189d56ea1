//! The metrics of a partition that is being reassigned.

use compat_tests::cluster::{ClusterOptions, HandMadeBroker, for_highwater_cluster};

use super::page::expect;
use super::with_http;
use crate::support::reassign;

const OF_KAFKA: &str = "kafka_server_replicamanager_underreplicatedpartitions";
const OF_EXPORTER: &str = "kafka_topic_partition_under_replicated_partition";

#[test]
fn an_unfinished_copy_does_not_raise_the_alert_for_under_replicated_partitions() {
    let (options, ports) = with_http(ClusterOptions::new().with_controller_apart(), &[1]);
    let leader = [ports[&1]];
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("moving", &[&[1, 2]], &[]);
        let copying = HandMadeBroker::running(cluster, 101);
        reassign(cluster, "moving", &[1, 2, copying.id()]);
        expect(&leader, OF_EXPORTER, &[], &[1.0]);
        expect(&leader, OF_KAFKA, &[], &[0.0]);
        cluster.stop(2).unwrap();
        expect(&leader, OF_KAFKA, &[], &[1.0]);
    });
}
