//! The share session with one leader: its requests and responses. One request is in flight at a time.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use highwater_wire::client::Client;
use highwater_wire::messages::share_fetch_response::AcquiredRecords;
use highwater_wire::messages::{
    ShareAcknowledgeRequest, ShareFetchRequest, share_acknowledge_request as acknowledge,
    share_fetch_request as fetch,
};
use highwater_wire::strings::text;
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use super::PartitionId;
use super::acknowledgements::{Run, joined};
use super::config::ShareConsumerConfig;
use crate::admin::KafkaError;

/// The epoch that opens a session, in place of an earlier one.
const OPENING: i32 = 0;
/// The epoch that closes a session, which releases the records that the member still holds.
const CLOSING: i32 = -1;

type Runs = BTreeMap<PartitionId, Vec<Run>>;

/// The member's view of a share session. The default is a session that is not open.
#[derive(Debug, Default)]
pub(super) struct Session {
    /// The epoch of the next request.
    epoch: i32,
    partitions: BTreeSet<PartitionId>,
    unsent: Runs,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Request {
    epoch: i32,
    /// The partitions that are new in the session or have acknowledgements.
    partitions: Runs,
    /// For a ShareFetch the partitions that leave the session; a ShareAcknowledge has `None`.
    forgotten: Option<Vec<PartitionId>>,
}

/// The leader's response for one partition.
pub(super) struct Found {
    pub(super) partition: PartitionId,
    pub(super) acknowledged: Result<(), KafkaError>,
    pub(super) fetched: Result<(Bytes, Vec<AcquiredRecords>), KafkaError>,
}

impl Session {
    /// Keeps acknowledgements for the next request.
    pub(super) fn acknowledge(&mut self, partition: PartitionId, run: Run) {
        self.unsent.entry(partition).or_default().push(run);
    }

    /// The next request, after which the session has just the `wanted` partitions. The session is updated as if the
    /// request succeeds, so the caller must replace it after a failure.
    pub(super) fn next(&mut self, wanted: BTreeSet<PartitionId>) -> Option<Request> {
        let epoch = self.epoch;
        let mut partitions = Runs::new();
        if epoch != OPENING {
            let unsent = std::mem::take(&mut self.unsent).into_iter();
            partitions.extend(unsent.map(|(partition, runs)| (partition, joined(runs))));
        }
        if wanted.is_empty() {
            *self = Session::default();
            return (epoch != OPENING).then_some(Request {
                epoch: CLOSING,
                partitions,
                forgotten: None,
            });
        }
        self.epoch = epoch.checked_add(1).unwrap_or(1);
        // A ShareFetch also fetches from every partition that it acknowledges, so all of them must be wanted.
        let may_fetch = partitions.keys().all(|named| wanted.contains(named));
        let forgotten = may_fetch.then(|| {
            for added in wanted.difference(&self.partitions) {
                partitions.entry(*added).or_default();
            }
            let forgotten = self.partitions.difference(&wanted).copied().collect();
            self.partitions = wanted;
            forgotten
        });
        Some(Request {
            epoch,
            partitions,
            forgotten,
        })
    }
}

impl Request {
    /// The partitions for which this request carries acknowledgements.
    pub(super) fn acknowledged(&self) -> impl Iterator<Item = PartitionId> {
        let partitions = self.partitions.iter();
        partitions.filter_map(|(partition, runs)| (!runs.is_empty()).then_some(*partition))
    }

    /// Sends the request on behalf of the given member.
    pub(super) async fn send(
        &self,
        leader: &Client,
        member_id: StrBytes,
        config: &ShareConsumerConfig,
    ) -> Result<Vec<Found>, KafkaError> {
        let group_id = Some(text(&config.group));
        let check = |code, text: &Option<StrBytes>| KafkaError::check(code, text.as_deref());
        let mut found = Vec::new();
        let Some(forgotten) = &self.forgotten else {
            let request = ShareAcknowledgeRequest {
                group_id,
                member_id: Some(member_id),
                ..self.acknowledge_request()
            };
            let response = leader.call(&request).await?;
            leader.on_throttle(response.throttle_time_ms);
            check(response.error_code, &response.error_message)?;
            for topic in response.responses {
                found.extend(topic.partitions.into_iter().map(|data| Found {
                    partition: (topic.topic_id, data.partition_index),
                    acknowledged: check(data.error_code, &data.error_message),
                    fetched: Ok(Default::default()),
                }));
            }
            return Ok(found);
        };
        let request = |version| ShareFetchRequest {
            group_id,
            member_id: Some(member_id),
            max_wait_ms: config.fetch_max_wait_ms,
            min_bytes: config.fetch_min_bytes,
            max_bytes: config.fetch_max_bytes,
            max_records: config.max_records,
            batch_size: config.max_records,
            share_acquire_mode: i8::from(config.is_record_limit && version >= 2),
            ..self.fetch_request(forgotten)
        };
        let (_, response) = leader.call_within(1..=2, request).await?;
        leader.on_throttle(response.throttle_time_ms);
        check(response.error_code, &response.error_message)?;
        for topic in response.responses {
            found.extend(topic.partitions.into_iter().map(|data| {
                Found {
                    partition: (topic.topic_id, data.partition_index),
                    acknowledged: check(
                        data.acknowledge_error_code,
                        &data.acknowledge_error_message,
                    ),
                    fetched: check(data.error_code, &data.error_message)
                        .map(|()| (data.records, data.acquired_records)),
                }
            }));
        }
        Ok(found)
    }

    fn fetch_request(&self, forgotten: &[PartitionId]) -> ShareFetchRequest {
        let batch = |run: &Run| fetch::AcknowledgementBatch {
            first_offset: run.first,
            last_offset: run.last,
            acknowledge_types: vec![run.type_],
        };
        let partitions = self.partitions.iter().map(|(&(id, index), runs)| {
            let partition = fetch::FetchPartition {
                partition_index: index,
                acknowledgement_batches: runs.iter().map(batch).collect(),
            };
            (id, partition)
        });
        ShareFetchRequest {
            share_session_epoch: self.epoch,
            topics: by_id(partitions, |topic_id, partitions| fetch::FetchTopic {
                topic_id,
                partitions,
            }),
            forgotten_topics_data: by_id(forgotten.iter().copied(), |topic_id, partitions| {
                fetch::ForgottenTopic {
                    topic_id,
                    partitions,
                }
            }),
            ..Default::default()
        }
    }

    fn acknowledge_request(&self) -> ShareAcknowledgeRequest {
        let batch = |run: &Run| acknowledge::AcknowledgementBatch {
            first_offset: run.first,
            last_offset: run.last,
            acknowledge_types: vec![run.type_],
        };
        let partitions = self.partitions.iter().map(|(&(id, index), runs)| {
            let partition = acknowledge::AcknowledgePartition {
                partition_index: index,
                acknowledgement_batches: runs.iter().map(batch).collect(),
            };
            (id, partition)
        });
        ShareAcknowledgeRequest {
            share_session_epoch: self.epoch,
            topics: by_id(partitions, |topic_id, partitions| {
                acknowledge::AcknowledgeTopic {
                    topic_id,
                    partitions,
                }
            }),
            ..Default::default()
        }
    }
}

/// Groups partitions by topic id, and calls `topic` to build the entry for each id.
fn by_id<P, T>(
    partitions: impl Iterator<Item = (Uuid, P)>,
    topic: impl Fn(Uuid, Vec<P>) -> T,
) -> Vec<T> {
    let mut topics: BTreeMap<Uuid, Vec<P>> = BTreeMap::new();
    for (id, partition) in partitions {
        topics.entry(id).or_default().push(partition);
    }
    topics.into_iter().map(|(id, all)| topic(id, all)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACCEPTED: Run = Run {
        first: 4,
        last: 4,
        type_: 1,
    };

    /// The epoch, the partitions that are named, and those that a fetch forgets.
    fn next(session: &mut Session, wanted: &[i32]) -> Option<(i32, Vec<i32>, Option<Vec<i32>>)> {
        let request = session.next(wanted.iter().map(|index| (Uuid::nil(), *index)).collect())?;
        let named = request.partitions.keys().map(|(_, index)| *index).collect();
        let indexes = |all: Vec<PartitionId>| all.iter().map(|(_, index)| *index).collect();
        Some((request.epoch, named, request.forgotten.map(indexes)))
    }

    #[test]
    fn a_partition_is_acknowledged_before_it_is_forgotten_and_the_last_one_closes() {
        let session = &mut Session::default();
        assert_eq!(next(session, &[]), None);
        assert_eq!(next(session, &[0, 1]), Some((0, vec![0, 1], Some(vec![]))));
        session.acknowledge((Uuid::nil(), 1), ACCEPTED);
        assert_eq!(next(session, &[0, 1]), Some((1, vec![1], Some(vec![]))));
        session.acknowledge((Uuid::nil(), 1), ACCEPTED);
        assert_eq!(next(session, &[0, 2]), Some((2, vec![1], None)));
        assert_eq!(next(session, &[0, 2]), Some((3, vec![2], Some(vec![1]))));
        session.acknowledge((Uuid::nil(), 2), ACCEPTED);
        assert_eq!(next(session, &[]), Some((CLOSING, vec![2], None)));
        assert_eq!(next(session, &[]), None);
        assert_eq!(next(session, &[0]), Some((0, vec![0], Some(vec![]))));
    }

    #[test]
    fn after_the_last_epoch_comes_1() {
        let session = &mut Session {
            epoch: i32::MAX,
            ..Session::default()
        };
        let epochs = [(); 2].map(|()| next(session, &[0]).unwrap().0);
        assert_eq!(epochs, [i32::MAX, 1]);
    }
}
