//! What a producer is told about a batch that was not appended.

use std::collections::BTreeMap;

use highwater_error_code::ErrorCode;
use highwater_host::clock;
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::runtime::partition::Partition;
use highwater_storage::{AppendError, RecordError, TxnCheck};
use kafka_protocol::ResponseError;

use crate::api::current_leader::means_another_leader;
use crate::api::pending::EntryIndex;
use crate::part::RecordsPart;

/// What authorization and transaction verification found for the entries of a request: the [`TxnCheck`] to append with,
/// or a refusal. An entry that is not in the map needs no check.
pub(super) type Checks = BTreeMap<EntryIndex, Result<TxnCheck, Refusal>>;

/// Why an entry's batch is refused, as the client is told. For the errors that Apache Kafka has too, there is a message
/// only with errors of single records, and after a failed verification.
pub(super) struct Refusal {
    pub(super) error: ResponseError,
    pub(super) message: Option<String>,
    pub(super) record_errors: Vec<RecordError>,
    /// The partition's log start offset where Apache Kafka reports it with this error; otherwise -1.
    pub(super) log_start_offset: i64,
}

impl From<ResponseError> for Refusal {
    fn from(error: ResponseError) -> Self {
        Self {
            error,
            message: None,
            record_errors: Vec::new(),
            log_start_offset: -1,
        }
    }
}

impl Refusal {
    /// Converts the `error` of an append to `partition` into what the Produce response says: error code, message,
    /// errors of single records and log start offset. Also logs the error and counts it in the metrics.
    pub(super) fn of_append(
        part: &RecordsPart,
        partition: &Partition,
        error: PartitionError,
    ) -> Self {
        let topic_partition = partition.topic_partition();
        tracing::debug!(%topic_partition, %error, "refused a batch");
        part.refusals
            .on_partition_error(&error, topic_partition, &"a producer", clock::now_ms());
        let code = error.error_code();
        count_failure(partition, code);
        let log_start_offset = if reports_log_start(&error) {
            partition.log().log_start_offset()
        } else {
            -1
        };
        let (message, record_errors) = match error {
            PartitionError::Append(
                AppendError::InvalidRecord {
                    message,
                    record_errors,
                }
                | AppendError::InvalidTimestamp {
                    message,
                    record_errors,
                },
            ) if !record_errors.is_empty() => (Some(message), record_errors),
            _ => (None, Vec::new()),
        };
        Self {
            error: code,
            message,
            record_errors,
            log_start_offset,
        }
    }

    /// The Produce error for a batch that was in flight behind a rejected batch of the same producer, and must be sent
    /// again after it. It is counted as a failed produce in the metrics of `partition`.
    pub(super) fn behind(partition: &Partition, error: ResponseError) -> Self {
        count_failure(partition, error);
        let message = "an earlier batch from this producer was rejected and must be retried first";
        Self {
            message: Some(message.to_owned()),
            ..error.into()
        }
    }
}

/// Counts a failed produce in the metrics of `partition`, unless `error` only sends the client to another leader.
fn count_failure(partition: &Partition, error: ResponseError) {
    if !means_another_leader(error.code()) {
        partition.traffic().produces.add(1);
        partition.traffic().failed_produces.add(1);
    }
}

/// Whether Apache Kafka reports the log start offset with `error`. It does not if the batch never reached the log, nor
/// for the failures that it expects, such as a corrupt or oversized batch.
fn reports_log_start(error: &PartitionError) -> bool {
    match error {
        PartitionError::NotEnoughReplicas { .. } => true,
        PartitionError::Append(error) => !matches!(
            error,
            AppendError::NotOneBatch(_)
                | AppendError::CorruptMessage(_)
                | AppendError::MessageTooLarge { .. }
                | AppendError::RecordListTooLarge { .. }
                | AppendError::Storage(_)
        ),
        _ => false,
    }
}
