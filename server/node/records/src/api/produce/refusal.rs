//! What a producer is told about a batch that was not appended.

use std::collections::BTreeMap;

use highwater_diagnosis::{About, Limit, What};
use highwater_error_code::ErrorCode;
use highwater_host::clock;
use highwater_network::RequestContext;
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::runtime::partition::Partition;
use highwater_storage::log_config::MessageTimestampType;
use highwater_storage::{
    AppendError, LogConfig, RecordError, RecordErrorKind, StorageError, TxnCheck,
};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::produce_response::TopicProduceResponse;

use crate::api::current_leader::means_another_leader;
use crate::api::partitions::about_id;
use crate::api::pending::EntryIndex;
use crate::part::RecordsPart;

/// What authorization and transaction verification found for the entries of a request: the [`TxnCheck`] to append with,
/// or a refusal. An entry that is not in the map needs no check.
pub(super) type Checks = BTreeMap<EntryIndex, Result<TxnCheck, Refusal>>;

/// Why an entry's batch is refused, as the client is told. For the errors that Apache Kafka has too, there is a message
/// only with errors of single records, after a failed verification, and for a full disk.
pub(super) struct Refusal {
    pub(super) error: ResponseError,
    pub(super) message: Option<String>,
    pub(super) record_errors: Vec<RecordError>,
    /// The partition's log start offset where Apache Kafka reports it with this error; otherwise -1.
    pub(super) log_start_offset: i64,
    pub(super) cause: Option<Box<Cause>>,
}

/// Why the log has refused a batch, which is more than the client is told.
pub(super) struct Cause {
    reason: String,
    limit: Option<Limit>,
}

impl Cause {
    fn of(error: &AppendError, config: &LogConfig) -> Self {
        let first_record = match error {
            AppendError::InvalidRecord { record_errors, .. }
            | AppendError::InvalidTimestamp { record_errors, .. } => record_errors.first(),
            _ => None,
        };
        let reason = first_record.map_or_else(|| error.to_string(), |first| first.message.clone());
        let limit = limits_of(config).find(|limit| match (limit, error) {
            (Limit::Size { max_bytes: set }, AppendError::MessageTooLarge { max_bytes, .. }) => {
                set == max_bytes
            }
            (Limit::Key, AppendError::InvalidRecord { .. }) => {
                first_record.is_some_and(|first| first.kind == RecordErrorKind::NoKey)
            }
            (Limit::Timestamp { .. }, AppendError::InvalidTimestamp { .. }) => true,
            _ => false,
        });
        Self { reason, limit }
    }
}

/// What a topic with `config` demands of batches.
pub fn limits_of(config: &LogConfig) -> impl Iterator<Item = Limit> + use<> {
    let timestamp = Limit::Timestamp {
        before_ms: config.message_timestamp_before_max_ms,
        after_ms: config.message_timestamp_after_max_ms,
    };
    let limits = [
        Some(Limit::Size {
            max_bytes: config.max_message_bytes,
        }),
        config.cleanup_policy.compact.then_some(Limit::Key),
        (config.message_timestamp_type == MessageTimestampType::CreateTime).then_some(timestamp),
    ];
    limits.into_iter().flatten()
}

/// The topic of a response's entry, which has either its name or its id.
pub(super) fn about_topic(part: &RecordsPart, topic: &TopicProduceResponse) -> About {
    if topic.topic_id.is_nil() {
        About::topic(&topic.name)
    } else {
        about_id(part, topic.topic_id)
    }
}

impl From<ResponseError> for Refusal {
    fn from(error: ResponseError) -> Self {
        Self {
            error,
            message: None,
            record_errors: Vec::new(),
            log_start_offset: -1,
            cause: None,
        }
    }
}

impl Refusal {
    /// Counts the error, and logs it if no retry cures it.
    pub(super) fn count(&self, ctx: &RequestContext, about: About) {
        match self.cause.as_deref() {
            Some(Cause {
                reason,
                limit: Some(limit),
            }) => ctx.refuse_as(What::BadBatch(*limit), self.error, about, reason),
            Some(Cause { reason, .. }) => ctx.refuse(self.error, about, reason),
            None => ctx.refuse(
                self.error,
                about,
                self.message.as_deref().unwrap_or_default(),
            ),
        }
    }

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
        let cause = match &error {
            PartitionError::Append(error) => {
                Some(Box::new(Cause::of(error, &partition.log().config())))
            }
            _ => None,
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
            // Without the path, which is not every producer's to know.
            PartitionError::Append(AppendError::Storage(StorageError::NoSpace {
                cause, ..
            })) => (Some(cause.to_string()), Vec::new()),
            PartitionError::Append(AppendError::Storage(
                ref error @ StorageError::Io { ref source, .. },
            )) if error.is_storage_full() => (Some(source.to_string()), Vec::new()),
            _ => (None, Vec::new()),
        };
        Self {
            error: code,
            message,
            record_errors,
            log_start_offset,
            cause,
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
