//! A client for a whole cluster, like Kafka's AdminClient. It discovers nodes, partition leaders and group
//! coordinators, and retries requests that fail with retriable errors.

mod advertised;
mod bootstrap;
mod cluster;
mod configs;
mod coordinators;
mod direct;
mod error;
mod exceptions;
mod leaders;
mod librdkafka;
mod log_dirs;
mod metadata;
mod missing_security;
mod offsets;
mod other_clients;
mod producers;
mod properties;
mod reachable;
mod security;
mod topic_partition;
mod topics;
mod transactions;

pub use advertised::warn_of_unreached_nodes;
pub use cluster::{Cluster, Endpoint, NodeInfo};
pub use configs::{ConfigChanges, DEFAULT_SOURCE, ResourceType};
pub use direct::Direct;
pub use error::KafkaError;
pub use highwater_wire::client::requests::{self, EARLIEST, LATEST};
pub(crate) use leaders::UNKNOWN_TOPIC_TIMEOUT;
pub use log_dirs::replicas_in;
pub(crate) use metadata::partitions_of;
pub(crate) use offsets::offsets_of;
pub use offsets::{Committed, Committer};
pub(crate) use other_clients::ClientKind;
pub use producers::AbortSpec;
pub use properties::{ClientProperties, read_properties};
pub use topic_partition::{Results, TopicPartition, by_topic, flatten, offset_parts};
pub use topics::{PartitionInfo, TopicDescription, TopicListing};
pub use transactions::TransactionDescription;

/// The default `request.timeout.ms` of Kafka's AdminClient. Sent in requests as the time that the node may take.
pub const REQUEST_TIMEOUT_MS: i32 = 30_000;
