//! DeleteRecords: raises the log start offset of partitions, and answers when every live replica has done the same.

use std::sync::Arc;

use highwater_controller::authorizer::Resource;
use highwater_diagnosis::About;
use highwater_error_code::ErrorCode;
use highwater_host::system::Threads;
use highwater_host::task;
use highwater_network::{Author, RequestContext};
use highwater_replication::cluster::topic_name;
use highwater_replication::runtime::low_watermark_wait::LowWatermarkWait;
use highwater_replication::runtime::partition::Partition;
use highwater_wire::{CloseReason, Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsTopicResult,
};
use kafka_protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use tokio::task::JoinError;
use tokio::time::Instant;

use super::partitions;
use super::pending::{EntryIndex, deadline_after, settle_each};
use crate::part::RecordsPart;

/// The most threads that begin the deletions of one request. Each deletion may sync a file, and a disk serves several
/// syncs at once.
const MAX_THREADS: usize = 8;
const MIN_PARTITIONS_PER_THREAD: usize = 8;

/// A partition and the offset before which its records are deleted, or the error for that entry.
type Deletion = Result<(Arc<Partition>, i64), ResponseError>;

/// Handles a DeleteRecords request. It moves each partition's log start offset durably, and answers once the live
/// followers have done so too, or at the request's timeout.
pub async fn handle(
    part: &Arc<RecordsPart>,
    ctx: RequestContext,
    request: DeleteRecordsRequest,
) -> Reply {
    let deadline = deadline_after(request.timeout_ms);
    // The new log start offsets are on disk before the response is sent.
    let deleted = async {
        let (begun, ctx) = (begin_all(part, &ctx, &request).await?, ctx.clone());
        task::spawn_blocking(move || finish_all(&ctx, request, begun)).await
    };
    match deleted.await {
        Ok((response, waits)) if waits.is_empty() => Reply::Ready(ctx.encode(&response)),
        Ok((response, waits)) => {
            Reply::Parked(Box::pin(answer_when_done(ctx, response, waits, deadline)))
        }
        Err(error) => {
            tracing::error!(%error, "deleting records failed");
            Reply::Close(CloseReason::Internal)
        }
    }
}

/// Checks each entry and begins its deletion, on a few blocking threads. Returns one result for each partition, in the
/// order of the request. All are begun before any is finished, so that they share one write of the checkpoint file.
async fn begin_all(
    part: &RecordsPart,
    ctx: &RequestContext,
    request: &DeleteRecordsRequest,
) -> Result<Vec<Deletion>, JoinError> {
    let mut asked = Vec::<Deletion>::new();
    for topic in &request.topics {
        let allowed = part.authorizer.check(ctx, Resource::Topic(&topic.name));
        asked.extend(topic.partitions.iter().map(|asked| {
            allowed?;
            if topic_name::is_internal(&topic.name) {
                return Err(ResponseError::InvalidTopicException);
            }
            let partition = partitions::by_name(part, &topic.name, asked.partition_index)?;
            Ok((partition, asked.offset))
        }));
    }
    let per_thread = asked
        .len()
        .div_ceil(Threads::share(MAX_THREADS))
        .max(MIN_PARTITIONS_PER_THREAD);
    let jobs = Vec::from_iter(asked.chunks(per_thread).map(|some| {
        let (some, author) = (some.to_vec(), Author::of(ctx));
        task::spawn_blocking(move || Vec::from_iter(some.into_iter().map(|it| begin(&author, it))))
    }));
    asked.clear();
    for job in jobs {
        asked.extend(job.await?);
    }
    Ok(asked)
}

fn begin(author: &Author, deletion: Deletion) -> Deletion {
    let (partition, offset) = deletion?;
    let start = partition.log().log_start_offset();
    let begun = partition.begin_deleting_records(offset);
    let offset = begun.map_err(|error| error.error_code())?;
    if offset > start {
        let name = partition.topic_partition();
        author.log(&format!(
            "deleted the records of {name} before offset {offset}"
        ));
    }
    Ok((partition, offset))
}

/// Finishes the deletions that [`begin_all`] has begun. Returns the response so far, and a wait for each partition
/// whose followers have yet to delete. Blocks on the disk.
fn finish_all(
    ctx: &RequestContext,
    request: DeleteRecordsRequest,
    begun: Vec<Deletion>,
) -> (DeleteRecordsResponse, Vec<(EntryIndex, LowWatermarkWait)>) {
    let mut begun = begun.into_iter();
    let mut waits = Vec::new();
    let mut topics = Vec::with_capacity(request.topics.len());
    for (topic_entry, topic) in request.topics.into_iter().enumerate() {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for (partition_entry, (asked, begun)) in topic.partitions.iter().zip(&mut begun).enumerate()
        {
            let answer =
                DeleteRecordsPartitionResult::default().with_partition_index(asked.partition_index);
            let deleted = begun.and_then(|(partition, offset)| {
                let deleted = partition.delete_records(offset);
                deleted.map_err(|error| error.error_code())
            });
            partitions.push(match deleted {
                Ok(deleted) => {
                    let entry_index = EntryIndex {
                        topic: topic_entry,
                        partition: partition_entry,
                    };
                    waits.extend(deleted.wait.map(|wait| (entry_index, wait)));
                    answer.with_low_watermark(deleted.low_watermark)
                }
                Err(error) => failed(ctx, &topic.name, answer, error),
            });
        }
        topics.push(
            DeleteRecordsTopicResult::default()
                .with_partitions(partitions)
                .with_name(topic.name),
        );
    }
    (DeleteRecordsResponse::default().with_topics(topics), waits)
}

/// Sets `error` on `answer`, and counts it in the metrics.
fn failed(
    ctx: &RequestContext,
    topic: &str,
    answer: DeleteRecordsPartitionResult,
    error: ResponseError,
) -> DeleteRecordsPartitionResult {
    ctx.refuse(error, About::topic(topic), "");
    answer.with_low_watermark(-1).with_error_code(error.code())
}

/// Waits until `deadline` for the followers of each partition in `waits`, then encodes `response` with the low
/// watermarks or errors that resulted.
async fn answer_when_done(
    ctx: RequestContext,
    mut response: DeleteRecordsResponse,
    waits: Vec<(EntryIndex, LowWatermarkWait)>,
    deadline: Instant,
) -> ResponseBody {
    let reached = |wait: LowWatermarkWait| async move { wait.reached().await };
    settle_each(waits, deadline, reached, |entry_index, outcome| {
        let topic = &mut response.topics[entry_index.topic];
        let answer = &mut topic.partitions[entry_index.partition];
        let index =
            DeleteRecordsPartitionResult::default().with_partition_index(answer.partition_index);
        *answer = match outcome {
            Some(Ok(low_watermark)) => index.with_low_watermark(low_watermark),
            Some(Err(error)) => failed(&ctx, &topic.name, index, error.error_code()),
            None => failed(&ctx, &topic.name, index, ResponseError::RequestTimedOut),
        };
    })
    .await;
    ctx.encode(&response)
}
