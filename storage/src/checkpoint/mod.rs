//! Kafka's small files beside the logs. Each is written whole to a temporary file that then takes the old one's
//! place, so that a crash leaves the old or the new one and never half of it.

mod clean_shutdown;
pub mod file;
mod leader_epochs;
mod log_starts;
mod meta_properties;
mod offset_checkpoint;
mod partition_metadata;
mod seal;
mod synced_segments;

pub(crate) use clean_shutdown::CleanShutdownMark;
pub(crate) use file::{Durability, read_text, write_atomically};
pub(crate) use leader_epochs::{
    LEADER_EPOCH_CHECKPOINT, LeaderEpochs, read_leader_epochs, sync_leader_epochs,
    write_leader_epochs,
};
pub(crate) use log_starts::{
    OLD_LOG_START_BACKUP, START_SUFFIX, open_log_starts, unrecorded_deletion,
};
pub(crate) use meta_properties::META_PROPERTIES;
pub use meta_properties::MetaProperties;
pub(crate) use offset_checkpoint::{
    CLEANER_OFFSET_CHECKPOINT, OffsetCheckpoint, RECOVERY_POINT_CHECKPOINT,
    REPLICATION_OFFSET_CHECKPOINT,
};
pub(crate) use partition_metadata::{
    PARTITION_METADATA, read_partition_metadata, write_partition_metadata,
};
pub use seal::{check_seal, seal};
pub(crate) use seal::{read_sealed, write_sealed};
pub(crate) use synced_segments::{SyncedPath, SyncedSegments};
