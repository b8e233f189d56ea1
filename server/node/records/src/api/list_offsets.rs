//! ListOffsets: offsets by timestamp, and the special ones (first, last, largest timestamp).
//!
//! For its metrics, a group coordinator also asks in a tagged field what waits at some offsets.

use std::collections::HashSet;
use std::sync::Arc;

use highwater_controller::authorizer::Resource;
use highwater_diagnosis::About;
use highwater_diagnosis::lag::{decode_numbers, encode_numbers};
use highwater_error_code::ErrorCode;
use highwater_host::clock;
use highwater_network::RequestContext;
use highwater_replication::runtime::partition::Partition;
use highwater_replication::runtime::read::{OffsetQuery, ReadIsolation};
use highwater_wire::messages::list_offsets_request::ListOffsetsPartition;
use highwater_wire::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use highwater_wire::messages::{ListOffsetsRequest, ListOffsetsResponse, Opaque};
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use tokio::time::{Instant, timeout_at};

use super::partitions::{self, leader_epoch};
use super::pending::deadline_after;
use crate::part::RecordsPart;
use crate::readers::waiting::search_deadline;
use crate::readers::{Connection, Met};

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;

const CONSUMER_REPLICA_ID: i32 = -1;
/// The replica id of a debugging consumer, which may ask followers too.
const DEBUGGING_REPLICA_ID: i32 = -2;
const READ_COMMITTED: i8 = 1;

/// The first version whose clients know OFFSET_NOT_AVAILABLE; earlier ones look for the leader again.
const OFFSET_NOT_AVAILABLE_FROM: i16 = 5;

/// A search waits so long, or for the request's timeout if that is less. It is longer than finding out that no
/// replica has a copy takes, and shorter than clients wait for a response.
const MAX_WAIT_MS: i32 = 5000;

/// Why a partition has no answer.
enum Unanswered {
    Refused(ResponseError),
    /// The answer is [worth waiting for](Partition::is_worth_waiting).
    Pending(Arc<Partition>),
}

impl From<ResponseError> for Unanswered {
    fn from(error: ResponseError) -> Self {
        Self::Refused(error)
    }
}

/// Handles a ListOffsets request. The start and the end of a log are answered at once. A request with any other query
/// may read from disk, and so is answered on a blocking thread.
pub fn handle(part: &Arc<RecordsPart>, ctx: &RequestContext, request: ListOffsetsRequest) -> Reply {
    let partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
    let numbers = partitions
        .clone()
        .map(|partition| partition.partition_index);
    ctx.session.early_answers().on_positions_sought(numbers);
    // The ends of a log are in memory; any other look-up may have to read from disk.
    let known = |asked: &ListOffsetsPartition| {
        asked.waiting.is_none()
            && matches!(
                asked.timestamp,
                LATEST | EARLIEST | EARLIEST_LOCAL | LATEST_TIERED | EARLIEST_PENDING_UPLOAD
            )
    };
    if partitions.into_iter().all(known)
        && let (response, None) = answer(part, ctx, &request)
    {
        return Reply::Ready(ctx.encode(&response));
    }
    Reply::Parked(Box::pin(search(Arc::clone(part), ctx.clone(), request)))
}

/// Answers `request` on a blocking thread, and again whenever what it waits for has made progress.
async fn search(
    part: Arc<RecordsPart>,
    ctx: RequestContext,
    request: ListOffsetsRequest,
) -> ResponseBody {
    let deadline = deadline_after(match request.timeout_ms {
        timeout_ms @ 1..MAX_WAIT_MS => timeout_ms,
        _ => MAX_WAIT_MS,
    });
    let (request, mut is_last_try) = (Arc::new(request), false);
    loop {
        let (records, asker, request) = (Arc::clone(&part), ctx.clone(), Arc::clone(&request));
        let looked_up = part.lookups.run(move || {
            let (response, pending) = answer(&records, &asker, &request);
            (asker.encode(&response), pending)
        });
        let (response, partition) = match looked_up.await {
            Ok((response, Some(partition))) if !is_last_try => (response, partition),
            Ok((response, _)) => return response,
            Err(error) => {
                tracing::error!(%error, "the offset lookup for a ListOffsets request failed");
                return ResponseBody::unencodable();
            }
        };
        let waited = timeout_at(deadline, partition.wait_to_search());
        match part.stop.until_set(ctx.session.long_poll(waited)).await {
            Some(Some(Ok(has_waited))) => is_last_try = !has_waited,
            _ => return response,
        }
    }
}

/// Looks up every partition of `request`, and builds the response. A partition that is named twice gets
/// `INVALID_REQUEST`. A search by timestamp may block on the disk. Also returns a partition, if any, that may have an
/// answer soon.
fn answer(
    part: &RecordsPart,
    ctx: &RequestContext,
    request: &ListOffsetsRequest,
) -> (ListOffsetsResponse, Option<Arc<Partition>>) {
    let mut seen = HashSet::new();
    let names = request.topics.iter();
    let keys = names.flat_map(|topic| {
        topic
            .partitions
            .iter()
            .map(|p| (&topic.name, p.partition_index))
    });
    let duplicates: HashSet<_> = keys.filter(|key| !seen.insert(*key)).collect();
    let (deadline, mut pending) = (search_deadline(), None);
    let topics = request.topics.iter().map(|topic| {
        let allowed = part.authorizer.check(ctx, Resource::Topic(&topic.name));
        let partitions = topic.partitions.iter().map(|partition| {
            let result = if let Err(error) = allowed {
                Err(error.into())
            } else if duplicates.contains(&(&topic.name, partition.partition_index)) {
                Err(ResponseError::InvalidRequest.into())
            } else {
                look_up(part, ctx, request, &topic.name, partition, deadline)
            };
            result.unwrap_or_else(|unanswered| {
                let error = match unanswered {
                    Unanswered::Refused(error) => {
                        ctx.refuse(error, About::topic(&topic.name), "");
                        error
                    }
                    Unanswered::Pending(partition) => {
                        pending = Some(partition);
                        not_available(ctx.api_version)
                    }
                };
                ListOffsetsPartitionResponse {
                    error_code: error.code(),
                    ..not_found(partition.partition_index)
                }
            })
        });
        ListOffsetsTopicResponse {
            name: topic.name.clone(),
            partitions: partitions.collect(),
        }
    });
    let response = ListOffsetsResponse {
        topics: topics.collect(),
        ..Default::default()
    };
    (response, pending)
}

/// The error after which a client of this `version` asks again.
fn not_available(version: i16) -> ResponseError {
    if version < OFFSET_NOT_AVAILABLE_FROM {
        ResponseError::LeaderNotAvailable
    } else {
        ResponseError::OffsetNotAvailable
    }
}

/// The entry for a partition without a matching offset: timestamp, offset and leader epoch are -1.
fn not_found(partition_index: i32) -> ListOffsetsPartitionResponse {
    ListOffsetsPartitionResponse {
        partition_index,
        ..Default::default()
    }
}

/// Finds the offset that `asked` wants in one partition of `topic`, within what the requester's isolation level may
/// see. No search for what waits begins after `deadline`.
fn look_up(
    part: &RecordsPart,
    ctx: &RequestContext,
    request: &ListOffsetsRequest,
    topic: &str,
    asked: &ListOffsetsPartition,
    deadline: Instant,
) -> Result<ListOffsetsPartitionResponse, Unanswered> {
    let query = query(asked.timestamp, ctx.api_version)?;
    let partition = partitions::by_name(part, topic, asked.partition_index)?;
    let epoch = leader_epoch(asked.current_leader_epoch);
    let isolation = match (request.replica_id, request.isolation_level) {
        (CONSUMER_REPLICA_ID, READ_COMMITTED) => ReadIsolation::LastStable,
        (CONSUMER_REPLICA_ID, _) => ReadIsolation::HighWatermark,
        _ => ReadIsolation::LogEnd,
    };
    let leader_only = request.replica_id != DEBUGGING_REPLICA_ID;
    let found = match query {
        Some(query) => partition.list_offset(query, isolation, epoch, leader_only),
        None => partition.check_served(epoch, leader_only).map(|()| None),
    };
    if found
        .as_ref()
        .is_err_and(|error| partition.is_worth_waiting(error))
    {
        return Err(Unanswered::Pending(partition));
    }
    let found = found.inspect_err(|error| {
        let topic_partition = partition.topic_partition();
        let now_ms = clock::now_ms();
        let who = "who asks for an offset";
        part.refusals
            .on_partition_error(error, topic_partition, &who, now_ms);
    });
    let found = found.map_err(|error| match error.error_code() {
        ResponseError::OffsetNotAvailable => not_available(ctx.api_version),
        error => error,
    })?;
    let mut response = not_found(asked.partition_index);
    response.waiting = asked.waiting.as_ref().map(|Opaque(offsets)| {
        let waiting = |offset| {
            part.readers
                .waiting(&partition, offset, deadline)
                .to_number()
        };
        Opaque(encode_numbers(decode_numbers(offsets).map(waiting)).into())
    });
    let Some(found) = found else {
        return Ok(response);
    };
    if request.replica_id == CONSUMER_REPLICA_ID
        && let Some(connection) = Connection::of(ctx)
    {
        if let Some(cursor) = part.readers.cursor(connection, &partition) {
            cursor.on_listed(found.offset, asked.timestamp == LATEST);
        }
        match asked.timestamp {
            LATEST => part
                .readers
                .note(connection, &partition, found.offset, Met::End(isolation)),
            _ => connection.on_asked_for_other_offset(),
        }
    }
    Ok(ListOffsetsPartitionResponse {
        timestamp: found.timestamp,
        offset: found.offset,
        leader_epoch: found.leader_epoch.map_or(-1, |epoch| epoch.0),
        ..response
    })
}

/// Converts the `timestamp` of a request to a query. `None` means an offset of tiered storage, which Highwater does not
/// have. A special value fails in versions before the one that introduced it.
fn query(timestamp: i64, version: i16) -> Result<Option<OffsetQuery>, ResponseError> {
    Ok(Some(match timestamp {
        LATEST => OffsetQuery::Latest,
        EARLIEST => OffsetQuery::Earliest,
        MAX_TIMESTAMP if version >= 7 => OffsetQuery::MaxTimestamp,
        EARLIEST_LOCAL if version >= 8 => OffsetQuery::Earliest,
        LATEST_TIERED if version >= 9 => return Ok(None),
        EARLIEST_PENDING_UPLOAD if version >= 11 => return Ok(None),
        time if time >= 0 => OffsetQuery::AtTimestamp(time),
        _ => return Err(ResponseError::UnsupportedVersion),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_special_timestamp_needs_its_version() {
        for (timestamp, first) in [(-1, 1), (-2, 1), (-3, 7), (-4, 8), (-5, 9), (-6, 11)] {
            assert!(query(timestamp, first).is_ok(), "{timestamp} at {first}");
            let earlier = query(timestamp, first - 1);
            assert_eq!(
                earlier.is_ok(),
                timestamp >= -2,
                "{timestamp} before {first}"
            );
        }
        assert_eq!(query(-7, 11), Err(ResponseError::UnsupportedVersion));
        assert_eq!(query(0, 1), Ok(Some(OffsetQuery::AtTimestamp(0))));
    }
}
