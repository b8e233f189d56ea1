//! The messages and versions of Kafka 4.4 that kafka-protocol lacks, for [`Connection::call`](super::Connection::call).
//!
//! They are written out here, so that no test reads an answer with the code that wrote it.

mod codec;
pub mod latest;
pub mod streams;

use kafka_protocol::protocol::Request;

/// The keys that kafka-protocol's `ApiKey` lacks. Their messages are flexible in every version.
pub const NEW_KEYS: [i16; 4] = [
    streams::HeartbeatRequest::KEY,
    streams::DescribeRequest::KEY,
    streams::DescriptionUpdateRequest::KEY,
    latest::UnregisterControllerRequest::KEY,
];
