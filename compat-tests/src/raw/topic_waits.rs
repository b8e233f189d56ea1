//! Waits until a broker has acted on the creation or deletion of a topic. It answers those requests before that.

use kafka_protocol::messages::MetadataRequest;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;

use super::{Connection, code, list_offsets_request, topic_name};
use crate::process::until;

impl Connection {
    /// Waits until this broker lists a topic, and answers as the leader of so many of its partitions.
    ///
    /// # Panics
    /// When it does not in time, or the connection fails.
    #[track_caller]
    pub fn wait_until_served(&mut self, topic: &str, partitions: i32) {
        until(&format!("the topic {topic} is served"), || {
            self.error_of_topic(topic) == code::NONE
                && (0..partitions).all(|index| self.error_of_partition(topic, index) == code::NONE)
        });
    }

    /// Waits until this broker neither lists a topic nor has its first partition.
    ///
    /// # Panics
    /// When that does not come about in time, or the connection fails.
    #[track_caller]
    pub fn wait_until_gone(&mut self, topic: &str) {
        until(&format!("the topic {topic} is gone"), || {
            let errors = [
                self.error_of_topic(topic),
                self.error_of_partition(topic, 0),
            ];
            errors == [code::UNKNOWN_TOPIC_OR_PARTITION; 2]
        });
    }

    fn error_of_topic(&mut self, topic: &str) -> i16 {
        let topic = MetadataRequestTopic::default().with_name(Some(topic_name(topic)));
        let request = MetadataRequest::default()
            .with_topics(Some(vec![topic]))
            .with_allow_auto_topic_creation(false);
        self.call(12, &request)
            .expect("Metadata is answered")
            .topics[0]
            .error_code
    }

    fn error_of_partition(&mut self, topic: &str, index: i32) -> i16 {
        let reply = self.call(7, &list_offsets_request(topic, index, -1));
        reply.expect("ListOffsets is answered").topics[0].partitions[0].error_code
    }
}
