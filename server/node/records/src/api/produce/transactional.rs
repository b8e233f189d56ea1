//! Verifies with the coordinator, before any append, that the partitions of transactional batches are part of their
//! transaction (KIP-890).

use highwater_controller::authorizer::Resource;
use highwater_coordinator::transactions::ProducerIdAndEpoch;
use highwater_network::RequestContext;
use highwater_peer::transactions::TxnWrite;
use highwater_storage::record_batch::BatchHeader;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ProduceRequest;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};

use super::admission::admit;
use super::authorization::denials;
use super::refusal::{Checks, Refusal};
use crate::api::pending::EntryIndex;
use crate::part::RecordsPart;

/// The first version whose clients know TRANSACTION_ABORTABLE.
const TRANSACTION_ABORTABLE_FROM: i16 = 11;
/// The first version in which a produce itself adds its partitions to the transaction.
const ADDS_PARTITIONS_FROM: i16 = 12;

/// Whether any batch of `request` is marked as transactional.
pub(super) fn is_transactional(request: &ProduceRequest) -> bool {
    entries(request).any(|(_, _, data)| transactional_header(data).is_some())
}

/// Authorizes `request` and verifies its transactional batches, with at most one request to their coordinator. Returns
/// the check to append with, or the refusal, for each entry that has one.
pub(super) async fn verify(
    part: &RecordsPart,
    ctx: &RequestContext,
    request: &ProduceRequest,
) -> Checks {
    let refuse_all = |error: ResponseError| -> Checks {
        entries(request)
            .map(|(index, ..)| (index, Err(error.into())))
            .collect()
    };
    let Some(transactional_id) = &request.transactional_id else {
        return refuse_all(ResponseError::TransactionalIdAuthorizationFailed);
    };
    let id = Resource::TransactionalId(transactional_id);
    if let Err(error) = part.authorizer.check(ctx, id) {
        return refuse_all(error);
    }
    let (mut checks, mut only_producer) = (denials(part, ctx, request), None);
    let (mut indexes, mut batches) = (Vec::new(), Vec::new());
    for (index, topic, data) in entries(request) {
        let header = transactional_header(data).filter(BatchHeader::has_producer_id);
        let Some(header) = header.filter(|_| !checks.contains_key(&index)) else {
            continue;
        };
        let producer = ProducerIdAndEpoch {
            id: header.producer_id,
            epoch: header.producer_epoch,
        };
        if *only_producer.get_or_insert(producer) != producer {
            return refuse_all(ResponseError::InvalidProducerIdMapping);
        }
        match admit(part, ctx, topic, data) {
            // It cannot reach the coordinator either, and that error would keep the producer here.
            Ok((partition, _)) if partition.check_not_cut_off().is_err() => {
                checks.insert(index, Err(ResponseError::NotLeaderOrFollower.into()));
            }
            Ok((partition, _)) => {
                indexes.push(index);
                batches.push((partition, header.base_sequence));
            }
            Err(refusal) => _ = checks.insert(index, Err(refusal)),
        }
    }
    let Some(producer) = only_producer else {
        return checks;
    };
    let write = TxnWrite {
        transactional_id,
        producer,
        adds_partitions: ctx.api_version >= ADDS_PARTITIONS_FROM,
    };
    let verifying = part.verifier.verify(write, &batches);
    let Some(verified) = part.stop.until_set(verifying).await else {
        return refuse_all(ResponseError::NotLeaderOrFollower);
    };
    for (index, check) in indexes.into_iter().zip(verified) {
        checks.insert(
            index,
            check.map_err(|error| refusal(error, ctx.api_version)),
        );
    }
    checks
}

/// Every entry of `request` in order, with its position and its topic.
fn entries(
    request: &ProduceRequest,
) -> impl Iterator<Item = (EntryIndex, &TopicProduceData, &PartitionProduceData)> {
    let topics = request.topic_data.iter().enumerate();
    topics.flat_map(|(topic, topic_data)| {
        let partitions = topic_data.partition_data.iter().enumerate();
        partitions.map(move |(partition, data)| (EntryIndex { topic, partition }, topic_data, data))
    })
}

/// The header of the entry's batch, if it parses and is transactional.
fn transactional_header(data: &PartitionProduceData) -> Option<BatchHeader> {
    let header = BatchHeader::parse(data.records.as_ref()?).ok();
    header.filter(BatchHeader::is_transactional)
}

/// Converts the `error` of a failed verification to one that clients of this Produce `version` understand.
fn refusal(error: ResponseError, version: i16) -> Refusal {
    use ResponseError::*;
    let (error, message) = match error {
        TransactionAbortable if version >= TRANSACTION_ABORTABLE_FROM => return error.into(),
        ConcurrentTransactions if version >= ADDS_PARTITIONS_FROM => return error.into(),
        TransactionAbortable | InvalidTxnState => (
            InvalidTxnState,
            "the partition is not part of the transaction".to_owned(),
        ),
        // Every client retries `NOT_ENOUGH_REPLICAS`, and without refreshing its metadata first.
        ConcurrentTransactions
        | NetworkException
        | CoordinatorLoadInProgress
        | CoordinatorNotAvailable
        | NotCoordinator => (
            NotEnoughReplicas,
            format!("the transaction cannot be verified now: {error}"),
        ),
        other => return other.into(),
    };
    Refusal {
        message: Some(message),
        ..error.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_version_gets_errors_that_its_clients_know() {
        use ResponseError::*;
        let unavailable = [
            NetworkException,
            CoordinatorLoadInProgress,
            CoordinatorNotAvailable,
            NotCoordinator,
        ];
        for (errors, expected) in [
            (&unavailable[..], [NotEnoughReplicas; 3]),
            (
                &[ConcurrentTransactions],
                [NotEnoughReplicas, NotEnoughReplicas, ConcurrentTransactions],
            ),
            (
                &[TransactionAbortable],
                [InvalidTxnState, TransactionAbortable, TransactionAbortable],
            ),
            (&[InvalidProducerEpoch], [InvalidProducerEpoch; 3]),
        ] {
            for &error in errors {
                let sent = [10, 11, 12].map(|version| refusal(error, version).error);
                assert_eq!(sent, expected, "{error}");
            }
        }
    }
}
