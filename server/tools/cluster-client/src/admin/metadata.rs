//! Metadata of topics.

use std::collections::BTreeSet;

use highwater_wire::client::requests;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{MetadataRequest, MetadataResponse};

use super::cluster::Cluster;
use super::error::KafkaError;
use super::topic_partition::TopicPartition;

impl Cluster {
    /// Fetches the metadata of `topics`, or of all topics if `None`, with retries. Errors of individual topics are left
    /// in the response.
    ///
    /// # Errors
    /// When no node responds.
    pub async fn metadata(&self, topics: Option<&[&str]>) -> Result<MetadataResponse, KafkaError> {
        self.metadata_of("metadata", &requests::metadata(topics))
            .await
    }

    /// Sends a Metadata request to any node, with retries. `call` is the name of the call in Java's AdminClient.
    ///
    /// # Errors
    /// When no node responds.
    pub(super) async fn metadata_of(
        &self,
        call: &str,
        request: &MetadataRequest,
    ) -> Result<MetadataResponse, KafkaError> {
        self.retry(call, async || self.try_metadata(request).await)
            .await
    }

    /// Lists the partitions of `topics`, with retries. `topics` must not contain duplicates.
    ///
    /// # Errors
    /// When there is no such topic, or no node responds.
    pub async fn partitions_of(
        &self,
        topics: &[&str],
    ) -> Result<BTreeSet<TopicPartition>, KafkaError> {
        partitions_of(topics, &self.metadata(Some(topics)).await?)
    }
}

pub(crate) fn partitions_of(
    topics: &[&str],
    response: &MetadataResponse,
) -> Result<BTreeSet<TopicPartition>, KafkaError> {
    if response.topics.len() < topics.len() {
        return Err(ResponseError::UnknownTopicOrPartition.into());
    }
    let mut partitions = BTreeSet::new();
    for topic in &response.topics {
        KafkaError::check(topic.error_code, None)?;
        let name = topic.name.as_ref().map_or("", |name| name.0.as_str());
        let indexes = topic.partitions.iter().map(|found| found.partition_index);
        partitions.extend(indexes.map(|index| TopicPartition::new(name, index)));
    }
    Ok(partitions)
}

#[cfg(test)]
mod tests {
    use highwater_wire::strings::topic_name;

    use kafka_protocol::messages::metadata_response::{
        MetadataResponsePartition, MetadataResponseTopic,
    };

    use super::*;

    #[test]
    fn the_partitions_of_topics_are_all_there_or_the_reason_why_not() {
        let topic = |name, error_code| {
            MetadataResponseTopic::default()
                .with_name(Some(topic_name(name)))
                .with_error_code(error_code)
                .with_partitions(vec![MetadataResponsePartition::default()])
        };
        let reported = |asked: &[&str], topics: &[MetadataResponseTopic]| {
            let response = MetadataResponse::default().with_topics(topics.to_vec());
            partitions_of(asked, &response).map_err(|error| error.code)
        };
        let both = ["a", "b"].map(|name| TopicPartition::new(name, 0));
        let asked = ["a", "b"];
        let found = reported(&asked, &[topic("b", 0), topic("a", 0)]);
        assert_eq!(found, Ok(BTreeSet::from(both)));
        assert_eq!(reported(&asked, &[topic("a", 0)]), Err(3));
        assert_eq!(reported(&asked, &[topic("a", 0), topic("b", 17)]), Err(17));
    }
}
