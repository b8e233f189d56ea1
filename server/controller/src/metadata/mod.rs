//! This node's copy of the cluster's metadata: the log `__cluster_metadata-0`, its snapshots, the image they make, and
//! those who follow the image. A controller writes the log after consensus; a broker without that role copies it from
//! the active controller. From there on both are the same.

mod batch;
mod error;
mod history;
mod log;
mod log_config;
mod permissions;
mod publisher;
mod replica;
pub mod snapshot;
mod snapshot_id;
mod survey;
mod unchecked_acls;

pub use batch::{batches_from, data_batch, leader_change_batch};
pub use error::MetadataError;
pub use history::{ControllerHistory, History, RECOVERY_HINT};
pub use log::{MetadataLog, SnapshotSlice};
pub use log_config::{metadata_log_config, metadata_topic_id, metadata_topic_partition};
pub use publisher::{MetadataPublisher, MetadataSubscriber};
pub use replica::MetadataReplica;
pub use snapshot_id::SnapshotId;
pub use survey::Survey;
pub use unchecked_acls::notice_unchecked_acls;
