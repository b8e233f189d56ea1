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

/// What to append an entry of a request with, or why not to. Entries that are left out need no check.
pub(super) type Checks = BTreeMap<EntryIndex, Result<TxnCheck, Refusal>>;

/// Why one partition's records are refused, with what the client is sent. Of the refusals that Apache Kafka has too,
/// there is a text only beside single records that are at fault, and after a failed verification.
pub(super) struct Refusal {
    pub(super) error: ResponseError,
    pub(super) message: Option<String>,
    pub(super) record_errors: Vec<RecordError>,
    /// Where the log begins, if it was asked; else -1.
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

    /// Of a batch that was in flight behind a refused one.
    pub(super) fn behind(partition: &Partition, error: ResponseError) -> Self {
        count_failure(partition, error);
        let message =
            "an earlier batch of this producer was refused, and has to be sent again first";
        Self {
            message: Some(message.to_owned()),
            ..error.into()
        }
    }
}

fn count_failure(partition: &Partition, error: ResponseError) {
    // A client that is sent to the next leader has not failed.
    if !means_another_leader(error.code()) {
        partition.traffic().produces.add(1);
        partition.traffic().failed_produces.add(1);
    }
}

/// Whether Apache Kafka reports where the log begins beside this error: not when it has not come to the log, and not for
/// what it expects to go wrong.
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
