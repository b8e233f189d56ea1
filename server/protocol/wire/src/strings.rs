//! Copies of a `&str` in the string types of kafka-protocol's messages, which own their bytes.

use kafka_protocol::messages::{GroupId, TopicName, TransactionalId};
use kafka_protocol::protocol::StrBytes;

pub fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

pub fn topic_name(name: &str) -> TopicName {
    TopicName(text(name))
}

pub fn group_id(id: &str) -> GroupId {
    GroupId(text(id))
}

pub fn transactional_id(id: &str) -> TransactionalId {
    TransactionalId(text(id))
}
