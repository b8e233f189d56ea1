//! The log directories of brokers, and the replicas in them.

use kafka_protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult,
};
use kafka_protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};

use super::cluster::Cluster;
use super::error::KafkaError;
use super::topic_partition::TopicPartition;

impl Cluster {
    /// Describes all log directories of a broker, with retries. Errors of individual directories are left in the
    /// response. `call` is the name of the call in Java's AdminClient.
    ///
    /// # Errors
    /// When the broker does not respond, or rejects the request.
    pub async fn describe_log_dirs(
        &self,
        call: &str,
        broker: i32,
    ) -> Result<DescribeLogDirsResponse, KafkaError> {
        let request = DescribeLogDirsRequest::default().with_topics(None);
        let response = self.call_node(call, broker, &request).await?;
        KafkaError::check(response.error_code, None)?;
        Ok(response)
    }
}

/// The replicas that are in a directory.
pub fn replicas_in(
    dir: &DescribeLogDirsResult,
) -> impl Iterator<Item = (TopicPartition, &DescribeLogDirsPartition)> {
    dir.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|replica| {
            let partition = TopicPartition::new(topic.name.0.as_str(), replica.partition_index);
            (partition, replica)
        })
    })
}
