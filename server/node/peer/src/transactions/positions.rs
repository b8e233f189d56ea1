//! The tagged field in which a leader's AddPartitionsToTxn request has the [`TxnPosition`] of each partition of a topic.
//! Other coordinators pass over it.

use bytes::{Buf, BufMut};
use highwater_transactions::TxnPosition;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;

const POSITIONS_TAG: i32 = 0x4857;

/// Adds a position for each of the partitions of `topic`, in their order.
pub(super) fn with_positions(
    topic: AddPartitionsToTxnTopic,
    positions: &[TxnPosition],
) -> AddPartitionsToTxnTopic {
    let mut field = Vec::new();
    for position in positions {
        let (is_open, offset) = match *position {
            TxnPosition::BeginsFrom(offset) => (false, offset),
            TxnPosition::OpenSince(offset) => (true, offset),
        };
        field.put_u8(is_open.into());
        field.put_i64(offset);
    }
    topic.with_unknown_tagged_field(POSITIONS_TAG, field.into())
}

/// A position for each of the partitions of `topic`, which is unknown if the request has none.
#[doc(hidden)]
pub fn positions_of(topic: &AddPartitionsToTxnTopic) -> impl Iterator<Item = TxnPosition> {
    let field = topic.unknown_tagged_fields.get(&POSITIONS_TAG);
    let mut field = field.map_or(&[][..], |field| &field[..]);
    topic
        .partitions
        .iter()
        .map(move |_| match (field.try_get_u8(), field.try_get_i64()) {
            (Ok(0), Ok(offset)) => TxnPosition::BeginsFrom(offset),
            (Ok(1), Ok(offset)) => TxnPosition::OpenSince(offset),
            _ => TxnPosition::UNKNOWN,
        })
}
