//! One module per API. The table that dispatches to them is in `api/records` of `highwater-broker`.

pub mod delete_records;
pub mod describe_producers;
pub mod fetch;
pub mod list_offsets;
pub mod offset_for_leader_epoch;
pub mod produce;
pub mod share;
pub mod write_txn_markers;

mod current_leader;
mod partitions;
mod pending;
