//! Topics: describing, creating and deleting them.

mod authorization;
mod create_partitions;
mod create_topics;
mod delete_topics;
mod describe_topic_partitions;
mod metadata;
pub(super) mod mutation_quota;

use kafka_protocol::messages::*;

use super::table::{ApiEntry, api_table};

pub(super) const APIS: &[ApiEntry] = api_table! {
    on Broker {
        sync Metadata(MetadataRequest) => metadata::handle;
        sync DescribeTopicPartitions(DescribeTopicPartitionsRequest) => describe_topic_partitions::handle;
    }
    on Both {
        forwarded CreateTopics(CreateTopicsRequest) => create_topics::handle;
        forwarded DeleteTopics(DeleteTopicsRequest) => delete_topics::handle;
        forwarded CreatePartitions(CreatePartitionsRequest) => create_partitions::handle;
    }
};
