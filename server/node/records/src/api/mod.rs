//! One module per API. Their table is in the broker's `api/records`.

pub mod delete_records;
pub mod describe_producers;
pub mod fetch;
pub mod list_offsets;
pub mod offset_for_leader_epoch;
pub mod produce;
#[doc(hidden)]
pub mod share;
pub mod write_txn_markers;

mod current_leader;
mod partitions;
mod pending;
