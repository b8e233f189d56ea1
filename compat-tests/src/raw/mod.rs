//! A small blocking client that speaks the wire protocol by hand: frames are encoded and decoded
//! with kafka-protocol (a codec that is independent of the broker under test), record batches are
//! built here byte by byte, and anything malformed is plain bytes.
//!
//! Used by the raw-frame tests and by the benchmark.

mod batch;
pub mod code;
mod connection;
mod group_script;
pub mod messages;
mod patch;
mod requests;
mod share_consumer;
mod streams_member;
mod topic_waits;
mod txn_producer;

pub use batch::{
    Batch, BatchHeader, Record, batch_headers, batch_ranges, crc32c_of_batch, decode_varint,
    set_crc,
};
pub use connection::{
    Connection, Frame, encode_frame, frame_of, read_frame, request_header_version,
};
pub use group_script::GroupScript;
pub use patch::replaced;
pub use requests::{
    create_topic_request, fetch_partition, fetch_request, group_id, list_offsets_request,
    produce_request, s, topic_name,
};
pub use share_consumer::{Acknowledgement, ShareMember, SharePartition, ShareSession, share_lags};
pub use streams_member::{StreamsMember, counting_topology};
pub use txn_producer::TxnProducer;
