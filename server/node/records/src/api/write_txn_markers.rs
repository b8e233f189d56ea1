//! WriteTxnMarkers: a coordinator or an administrator ends transactions in partitions that this broker leads.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use highwater_coordinator::transactions::{Answer, MarkerResult, ProducerIdAndEpoch, TxnMarker};
use highwater_diagnosis::text::quoted;
use highwater_host::clock;
use highwater_network::{Author, RequestContext};
use highwater_peer::transactions::encode_ended;
use highwater_wire::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use highwater_wire::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;
use tokio::time::{Instant, timeout_at};

use crate::part::RecordsPart;

/// How long markers may take to be committed: a little less than senders wait by default.
const TIMEOUT: Duration = Duration::from_secs(25);
/// Once one marker of a request has its result, how long the response waits for the next. The rest time out and are
/// sent again, so that a stuck partition does not hold up other transactions.
const STRAGGLER_TIMEOUT: Duration = Duration::from_secs(1);

/// A producer id, a topic and a partition.
type Target = (i64, StrBytes, i32);

/// Handles a WriteTxnMarkers request. It appends each commit or abort marker to its partitions, and answers once they
/// are replicated or the wait times out.
pub fn handle(
    part: &Arc<RecordsPart>,
    ctx: &RequestContext,
    request: WriteTxnMarkersRequest,
) -> Reply {
    let (mut targets, mut results) = (Vec::new(), Vec::new());
    let commits = FuturesUnordered::new();
    for entry in request.markers {
        let marker = TxnMarker {
            producer: ProducerIdAndEpoch {
                id: entry.producer_id,
                epoch: entry.producer_epoch,
            },
            is_commit: entry.transaction_result,
            coordinator_epoch: entry.coordinator_epoch,
            transaction_version: entry.transaction_version.into(),
        };
        for topic in entry.topics {
            // A coordinator's marker has a stamp, or is of transaction version 2.
            if topic.stamp.is_none() && entry.transaction_version < 2 && !marker.is_commit {
                let (id, name, partitions) = (
                    entry.producer_id,
                    quoted(&topic.name),
                    &topic.partition_indexes,
                );
                Author::of(ctx).log(&format!(
                    "aborts the transaction of producer {id} in topic {name}: {partitions:?}"
                ));
            }
            for (index, answer) in part.marker_writer.write_requested(marker, &topic) {
                let position = targets.len();
                targets.push((entry.producer_id, topic.name.clone(), index));
                results.push(match answer {
                    Answer::Ready(written) => written,
                    Answer::Parked(commit) => {
                        commits.push(commit.map(move |written| (position, written)));
                        Err(ResponseError::RequestTimedOut)
                    }
                });
            }
        }
    }
    if commits.is_empty() {
        return Reply::Ready(encode(ctx, targets, results));
    }
    let (part, ctx, deadline) = (Arc::clone(part), ctx.clone(), clock::now() + TIMEOUT);
    Reply::Parked(Box::pin(async move {
        part.stop
            .until_set(settle(commits, &mut results, deadline))
            .await;
        encode(&ctx, targets, results)
    }))
}

/// Waits for `commits`, and stores each outcome at its position in `results`. Gives up at `deadline`, or
/// [`STRAGGLER_TIMEOUT`] after the first result.
async fn settle(
    mut commits: FuturesUnordered<impl Future<Output = (usize, MarkerResult)>>,
    results: &mut [MarkerResult],
    mut deadline: Instant,
) {
    let mut has_result = results.iter().any(Result::is_ok);
    loop {
        if has_result {
            deadline = deadline.min(clock::now() + STRAGGLER_TIMEOUT);
        }
        let Ok(Some((position, written))) = timeout_at(deadline, commits.next()).await else {
            return;
        };
        results[position] = written;
        has_result = true;
    }
}

/// The response that refuses every partition of `request` with `error`.
pub fn refused(
    request: &WriteTxnMarkersRequest,
    error: ResponseError,
    _version: i16,
) -> WriteTxnMarkersResponse {
    let mut targets = Vec::new();
    for entry in &request.markers {
        for topic in &entry.topics {
            let indexes = topic.partition_indexes.iter();
            targets.extend(indexes.map(|index| (entry.producer_id, topic.name.clone(), *index)));
        }
    }
    let results = vec![Err(error); targets.len()];
    response(targets, results)
}

/// Counts the errors in `results`, and encodes the response that pairs them with `targets`.
fn encode(ctx: &RequestContext, targets: Vec<Target>, results: Vec<MarkerResult>) -> ResponseBody {
    for error in results.iter().filter_map(|written| written.err()) {
        ctx.count_quietly(error);
    }
    ctx.encode(&response(targets, results))
}

/// Pairs `targets` with `results`, grouped into one entry for each producer id, as Kafka's clients expect.
fn response(targets: Vec<Target>, results: Vec<MarkerResult>) -> WriteTxnMarkersResponse {
    debug_assert_eq!(targets.len(), results.len(), "every marker has one result");
    let mut grouped: BTreeMap<i64, BTreeMap<StrBytes, Vec<_>>> = BTreeMap::new();
    for ((producer_id, topic, index), written) in targets.into_iter().zip(results) {
        let result = WritableTxnMarkerPartitionResult {
            partition_index: index,
            error_code: written.err().map_or(0, |error| error.code()),
            ended: written.ok().flatten().map(encode_ended),
        };
        let topics = grouped.entry(producer_id).or_default();
        topics.entry(topic).or_default().push(result);
    }
    let markers = grouped.into_iter().map(|(producer_id, topics)| {
        let topics = topics
            .into_iter()
            .map(|(name, partitions)| WritableTxnMarkerTopicResult { name, partitions });
        WritableTxnMarkerResult {
            producer_id,
            topics: topics.collect(),
        }
    });
    WriteTxnMarkersResponse {
        markers: markers.collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_marker_is_given_up_only_for_the_sake_of_others() {
        let (late, slow) = (Err(ResponseError::RequestTimedOut), 5 * STRAGGLER_TIMEOUT);
        for (delays, expected) in [
            ([Duration::ZERO, slow], [Ok(None), late]),
            ([slow, slow + STRAGGLER_TIMEOUT / 2], [Ok(None), Ok(None)]),
            ([2 * TIMEOUT; 2], [late, late]),
        ] {
            let commits = (delays.into_iter().enumerate()).map(|(position, delay)| {
                tokio::time::sleep(delay).map(move |()| (position, Ok(None)))
            });
            let mut results = [late; 2];
            settle(commits.collect(), &mut results, Instant::now() + TIMEOUT).await;
            assert_eq!(results, expected);
        }
    }
}
