//! One transaction, as its producer keeps it.

use std::collections::{BTreeMap, BTreeSet};

use kafka_protocol::messages::ProduceRequest;

use super::requests::{Call, Destination, Identity};
use crate::history::{Record, RecordId, Sequence, TransactionId};
use crate::load::batch;
use crate::load::client::Client;
use crate::load::topics::{Partition, PartitionId};

#[derive(Clone)]
pub(super) enum Target {
    Records(Partition),
    Offset,
}

impl Target {
    pub(super) fn destination(&self) -> Destination {
        match self {
            Target::Records(partition) => Destination::Leader(partition.id()),
            Target::Offset => Destination::GroupCoordinator,
        }
    }
}

pub(super) struct Transaction {
    pub(super) id: TransactionId,
    pub(super) identity: Identity,
    pub(super) sequences: BTreeMap<PartitionId, i32>,
    pub(super) added: BTreeSet<Destination>,
    /// Whether an earlier one had the same epoch.
    pub(super) shares_epoch: bool,
}

impl Transaction {
    /// The request for its next record, and the words for the story.
    pub(super) fn new_record(
        &mut self,
        client: &mut Client,
        partition: &Partition,
        id: RecordId,
    ) -> (Call<ProduceRequest>, String) {
        let identity = self.identity;
        let next = self.sequences.entry(partition.id()).or_default();
        let sequence = Sequence {
            producer_id: identity.producer_id,
            epoch: identity.epoch,
            number: *next,
        };
        *next += 1;
        let key = id.0 / 60 + client.rng.u64(..3);
        let record = Record {
            id,
            key,
            is_tombstone: false,
            timestamp: highwater_host::clock::now_ms(),
        };
        client
            .context
            .transactions
            .lock()
            .on_sent(self.id, &partition.to_string(), id, key);
        let details = format!(
            "{} {identity} {partition} k{key}={id} sequence {}",
            self.id, sequence.number
        );
        (
            identity.produce(partition, batch::encode_transactional(record, sequence)),
            details,
        )
    }
}
