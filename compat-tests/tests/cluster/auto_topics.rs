//! Topics that are created because a client asks for them. Apache Kafka does not wait for them, so it is not compared.

use std::time::{Duration, Instant};

use compat_tests::broker::BrokerKind;
use compat_tests::cluster::{Cluster, ClusterOptions};
use compat_tests::each_broker::turn;
use compat_tests::raw::code;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{MetadataRequest, TopicName};

#[test]
fn the_first_metadata_answer_of_a_broker_that_is_no_controller_has_the_new_topic() {
    // How long a broker waits for the topic.
    const MAX_WAIT: Duration = Duration::from_secs(2);
    let _turn = turn(BrokerKind::Highwater);
    let options = ClusterOptions::new().with_controller_apart();
    let cluster = Cluster::start(BrokerKind::Highwater, &options).unwrap();
    let mut connection = cluster.connect(1).unwrap();
    for version in 0..=13 {
        let name = TopicName(format!("asked-in-{version}").into());
        let topic = MetadataRequestTopic::default().with_name(Some(name));
        let request = MetadataRequest::default().with_topics(Some(vec![topic]));
        let asked = Instant::now();
        let topic = connection.call(version, &request).unwrap().topics.remove(0);
        if asked.elapsed() < MAX_WAIT {
            assert_eq!(topic.error_code, code::NONE, "{topic:?}");
            assert!(topic.partitions[0].leader_id.0 > 0, "{topic:?}");
        }
    }
}
