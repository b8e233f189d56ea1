//! Kafka's rules for how a request changes the metadata of a transactional id that has no transition in progress.

use std::collections::BTreeSet;

use highwater_storage::TopicPartition;
use kafka_protocol::ResponseError;

use crate::transactions::metadata::TransactionState::{
    CompleteAbort, CompleteCommit, Empty, Ongoing, PrepareAbort, PrepareCommit,
};
use crate::transactions::metadata::{
    EPOCH_PER_TRANSACTION, ProducerIdAndEpoch, TransactionMetadata,
};

/// A request that may change the metadata.
#[derive(Clone, Debug)]
pub(crate) enum Request {
    InitProducerId {
        timeout_ms: i32,
        /// The id and epoch of a producer that recovers from an error (KIP-360).
        known: Option<ProducerIdAndEpoch>,
        /// Producer ids below this one may [come from a backup](crate::transactions::restore).
        restored_ids_end: i64,
    },
    AddPartitions {
        producer: ProducerIdAndEpoch,
        partitions: Vec<TopicPartition>,
        transaction_version: i16,
    },
    EndTxn {
        producer: ProducerIdAndEpoch,
        is_commit: bool,
        transaction_version: i16,
    },
}

/// The producer id and epoch that the client uses next, or an error.
pub(crate) type Outcome = Result<ProducerIdAndEpoch, ResponseError>;

pub(super) enum Decision {
    /// Nothing changes.
    Answer(Outcome),
    /// The answer is due when the new metadata is committed.
    Write(TransactionMetadata, Outcome),
    /// The caller must allocate a producer id and decide again with [`Context::unused_producer_id`] set.
    NeedsProducerId,
}

/// What a decision depends on besides the request and the metadata.
#[derive(Clone, Copy)]
pub(super) struct Context {
    pub(super) now_ms: i64,
    /// The finalized `transaction.version`.
    pub(super) feature_level: i16,
    pub(super) unused_producer_id: Option<i64>,
}

pub(super) fn decide(
    current: Option<&TransactionMetadata>,
    request: &Request,
    context: Context,
) -> Decision {
    let decided = match (request, current) {
        (
            &Request::InitProducerId {
                timeout_ms,
                known,
                restored_ids_end,
            },
            _,
        ) => init_producer_id(current, timeout_ms, known, restored_ids_end, context),
        (_, None) => Err(ResponseError::InvalidProducerIdMapping),
        (
            Request::AddPartitions {
                producer,
                partitions,
                transaction_version,
            },
            Some(current),
        ) => check_producer(current, *producer)
            .map(|()| add_partitions(current, partitions, *transaction_version, context)),
        (
            &Request::EndTxn {
                producer,
                is_commit,
                transaction_version,
            },
            Some(current),
        ) => end_txn(current, producer, is_commit, transaction_version, context),
    };
    decided.unwrap_or_else(|error| Decision::Answer(Err(error)))
}

pub(super) fn check_producer(
    current: &TransactionMetadata,
    producer: ProducerIdAndEpoch,
) -> Result<(), ResponseError> {
    // The same error as after any other epoch. Kafka answers INVALID_PRODUCER_ID_MAPPING, after which a Java producer
    // whose transaction has timed out cannot abort and go on.
    if was_rotated(current, producer) {
        return Err(ResponseError::ProducerFenced);
    }
    if producer.id != current.producer.id {
        return Err(ResponseError::InvalidProducerIdMapping);
    }
    // No client is ever given the highest epoch, because no higher one could fence it.
    if producer.epoch != current.producer.epoch || producer.epoch == i16::MAX {
        return Err(ResponseError::ProducerFenced);
    }
    Ok(())
}

/// Whether the latest transition replaced `producer` by a new id.
fn was_rotated(current: &TransactionMetadata, producer: ProducerIdAndEpoch) -> bool {
    current.previous_producer_id == Some(producer.id) && producer.is_exhausted()
}

fn write(next: TransactionMetadata) -> Decision {
    let producer = next.next_producer();
    Decision::Write(next, Ok(producer))
}

fn init_producer_id(
    current: Option<&TransactionMetadata>,
    timeout_ms: i32,
    known: Option<ProducerIdAndEpoch>,
    restored_ids_end: i64,
    context: Context,
) -> Result<Decision, ResponseError> {
    let empty = |producer, previous_producer_id| {
        write(TransactionMetadata {
            producer,
            previous_producer_id,
            next_producer_id: None,
            // A new producer clears `last_epoch`, so that its predecessor cannot recover.
            last_epoch: current.and(known).map(|known| known.epoch),
            timeout_ms,
            state: Empty,
            partitions: BTreeSet::new(),
            last_update_ms: context.now_ms,
            start_ms: -1,
            transaction_version: 0,
        })
    };
    let with_new_id = |previous| match context.unused_producer_id {
        Some(id) => empty(ProducerIdAndEpoch { id, epoch: 0 }, previous),
        None => Decision::NeedsProducerId,
    };
    let Some(current) = current else {
        return Ok(with_new_id(None));
    };
    if let Some(known) = known.filter(|known| *known != current.producer) {
        let is_retry = was_rotated(current, known) || known.id == current.producer.id;
        if !is_retry || current.last_epoch != Some(known.epoch) {
            return Err(ResponseError::ProducerFenced);
        }
        return Ok(empty(current.producer, current.previous_producer_id));
    }
    Ok(match current.state {
        Ongoing => fence(current, context),
        _ if current.producer.is_exhausted() => with_new_id(Some(current.producer.id)),
        // Only for a new producer: one that recovers may be a zombie whose successor only the partitions know.
        _ if known.is_none() && current.producer.id < restored_ids_end => {
            empty(current.producer.with_last_client_epoch(), None)
        }
        _ => empty(current.producer.bumped(), None),
    })
}

fn add_partitions(
    current: &TransactionMetadata,
    partitions: &[TopicPartition],
    transaction_version: i16,
    context: Context,
) -> Decision {
    let is_ongoing = current.state == Ongoing;
    if is_ongoing
        && partitions
            .iter()
            .all(|partition| current.partitions.contains(partition))
    {
        return Decision::Answer(Ok(current.producer));
    }
    let mut next = TransactionMetadata {
        previous_producer_id: None,
        // The producer uses its new epoch, so it has got the answer to its InitProducerId. A request with the previous
        // epoch is from a zombie now.
        last_epoch: None,
        state: Ongoing,
        last_update_ms: context.now_ms,
        transaction_version,
        ..current.clone()
    };
    if !is_ongoing {
        next.start_ms = context.now_ms;
        next.partitions.clear();
    }
    next.partitions.extend(partitions.iter().cloned());
    write(next)
}

fn end_txn(
    current: &TransactionMetadata,
    producer: ProducerIdAndEpoch,
    is_commit: bool,
    transaction_version: i16,
    context: Context,
) -> Result<Decision, ResponseError> {
    let bumps = transaction_version >= EPOCH_PER_TRANSACTION;
    let is_retry = if bumps {
        // Only version 2 bumps the epoch in EndTxn. With an older version, the next epoch belongs to a newer producer.
        current.transaction_version >= EPOCH_PER_TRANSACTION
            && (producer.bumped() == current.producer || was_rotated(current, producer))
    } else {
        producer == current.producer
    };
    if is_retry && current.producer.epoch != i16::MAX && current.state.is_complete() {
        return if is_commit == (current.state == CompleteCommit) {
            Ok(Decision::Answer(Ok(current.producer)))
        } else {
            Err(ResponseError::InvalidTxnState)
        };
    }
    check_producer(current, producer)?;
    // A client that adds partitions by producing cannot know whether it has a transaction to abort.
    let may_end = current.state == Ongoing || (bumps && !is_commit);
    if !may_end {
        return Err(ResponseError::InvalidTxnState);
    }
    let next = prepare(current, is_commit, transaction_version, context);
    Ok(next.map_or(Decision::NeedsProducerId, write))
}

/// Builds the PrepareCommit or PrepareAbort state. Returns `None` if that needs a new producer id and none is
/// allocated.
fn prepare(
    current: &TransactionMetadata,
    is_commit: bool,
    transaction_version: i16,
    context: Context,
) -> Option<TransactionMetadata> {
    let mut next = TransactionMetadata {
        previous_producer_id: None,
        state: if is_commit {
            PrepareCommit
        } else {
            PrepareAbort
        },
        last_update_ms: context.now_ms,
        transaction_version,
        ..current.clone()
    };
    if current.state != Ongoing {
        next.start_ms = context.now_ms;
    }
    if transaction_version >= EPOCH_PER_TRANSACTION {
        if current.producer.is_exhausted() {
            next.next_producer_id = Some(context.unused_producer_id?);
        }
        next.producer = current.producer.bumped();
        next.last_epoch = Some(current.producer.epoch);
    }
    Some(next)
}

/// Aborts the ongoing transaction with a bumped epoch, which fences its producer.
pub(super) fn fence(current: &TransactionMetadata, context: Context) -> Decision {
    let Some(mut next) = prepare(current, false, context.feature_level, context) else {
        return Decision::NeedsProducerId;
    };
    if context.feature_level < EPOCH_PER_TRANSACTION {
        next.producer = current.producer.bumped();
        next.last_epoch = None;
    }
    Decision::Write(next, Err(ResponseError::ConcurrentTransactions))
}

/// Ends a prepared transaction whose markers are all written.
pub(super) fn complete(metadata: &mut TransactionMetadata, now_ms: i64) {
    metadata.state = match metadata.state {
        PrepareCommit => CompleteCommit,
        _ => CompleteAbort,
    };
    let old_id = metadata.producer.id;
    metadata.producer = metadata.next_producer();
    metadata.previous_producer_id = metadata.next_producer_id.take().map(|_| old_id);
    metadata.last_update_ms = now_ms;
}
