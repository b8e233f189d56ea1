//! The tagged fields in which a topic of a leader's AddPartitionsToTxn request has the [`TxnPosition`] of each partition,
//! and the open transactions that the leader has inherited. Other coordinators pass over them.

use bytes::{Buf, BufMut};
use highwater_coordinator::transactions::{TxnIdentity, TxnPosition};
use highwater_replication::primitives::Reader;
use highwater_storage::TopicPartition;
use highwater_storage::tags::{INHERITED_TAG, POSITIONS_TAG};
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;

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

/// Adds those of the `inherited` transactions that are in `topic`.
pub(super) fn with_inherited(
    topic: AddPartitionsToTxnTopic,
    inherited: &[(TopicPartition, TxnIdentity)],
) -> AddPartitionsToTxnTopic {
    let mut field = Vec::new();
    for (partition, identity) in inherited {
        if *partition.topic == *topic.name.as_str() {
            field.put_i32(partition.partition);
            identity.write(&mut field);
        }
    }
    if field.is_empty() {
        return topic;
    }
    topic.with_unknown_tagged_field(INHERITED_TAG, field.into())
}

/// The transactions that the leader has inherited in `topic`, at most one for each of its partitions.
pub fn inherited_of(
    topic: &AddPartitionsToTxnTopic,
) -> impl Iterator<Item = (TopicPartition, TxnIdentity)> {
    let field = topic.unknown_tagged_fields.get(&INHERITED_TAG);
    let mut reader = Reader::new(field.map_or(&[][..], |field| &field[..]));
    topic.partitions.iter().map_while(move |_| {
        let partition = TopicPartition::new(topic.name.as_str(), reader.int32().ok()?);
        Some((partition, TxnIdentity::read(&mut reader).ok()?))
    })
}
