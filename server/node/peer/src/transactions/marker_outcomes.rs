//! The tagged fields in which WriteTxnMarkers carries [outcomes](TxnOutcome).
//!
//! A topic of the request has those of the producer's earlier transactions, by partition. If it has that field, each
//! partition of the response has the outcome of the transaction that the marker has ended.
//!
//! A topic without partition indexes only repeats the earlier outcomes of one partition. Other brokers find nothing to
//! write in it.

use std::collections::BTreeMap;

use highwater_coordinator::transactions::{MarkerTarget, TxnOutcome};
use highwater_replication::primitives::Reader;
use highwater_wire::messages::Opaque;
use highwater_wire::messages::write_txn_markers_request::WritableTxnMarkerTopic;

/// The last commit and the last abort. No more are read, since the weight of a request goes by its topics and partitions.
const OUTCOMES_PER_PARTITION: usize = 2;

pub(super) fn encode_earlier(targets: &[&MarkerTarget]) -> Opaque {
    let mut field = Vec::new();
    for target in targets {
        for outcome in &target.earlier {
            field.extend(target.partition.partition.to_be_bytes());
            outcome.write(&mut field);
        }
    }
    Opaque(field.into())
}

pub(super) fn decode_earlier(topic: &WritableTxnMarkerTopic) -> BTreeMap<i32, Vec<TxnOutcome>> {
    let mut reader = Reader::new(
        topic
            .outcomes
            .as_ref()
            .map_or(&[][..], |field| &field.0[..]),
    );
    let mut earlier = BTreeMap::<_, Vec<_>>::new();
    let entries =
        std::iter::from_fn(|| reader.int32().ok().zip(TxnOutcome::read(&mut reader).ok()));
    let partitions = topic.partition_indexes.len().max(1);
    for (index, outcome) in entries.take(OUTCOMES_PER_PARTITION * partitions) {
        earlier.entry(index).or_default().push(outcome);
    }
    earlier
}

pub fn encode_ended(outcome: TxnOutcome) -> Opaque {
    let mut field = Vec::new();
    outcome.write(&mut field);
    Opaque(field.into())
}

pub(super) fn decode_ended(field: &Opaque) -> Option<TxnOutcome> {
    TxnOutcome::read(&mut Reader::new(&field.0)).ok()
}
