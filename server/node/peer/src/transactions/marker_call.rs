//! One marker for one partition, as part of a WriteTxnMarkers request.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use highwater_coordinator::transactions::{
    EPOCH_PER_TRANSACTION, MarkerResult, MarkerTarget, TxnMarker,
};
use highwater_storage::TopicPartition;
use highwater_wire::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic,
};
use highwater_wire::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;

use super::marker_outcomes::{decode_ended, encode_earlier};
use super::marker_stamp::Stamp;
use crate::links::Call;

#[derive(Clone, Debug)]
pub(super) struct MarkerCall {
    pub(super) marker: TxnMarker,
    pub(super) target: MarkerTarget,
    /// Whether only the earlier outcomes count, so that the leader writes nothing unless it has lost a marker.
    pub(super) is_repeat: bool,
    pub(super) stamp: Option<Stamp>,
}

impl MarkerCall {
    /// Whether a leader could take this marker for the end of the producer's next transaction if it arrived late. That
    /// is so unless each transaction has its own epoch, or the marker is a repeat, which names its transaction.
    pub(super) fn may_end_next_transaction(&self) -> bool {
        !self.is_repeat && self.marker.transaction_version < EPOCH_PER_TRANSACTION
    }
}

impl Call for MarkerCall {
    type Request = WriteTxnMarkersRequest;
    type Key = (i64, TopicPartition);
    type Outcome = MarkerResult;

    const VERSIONS: RangeInclusive<i16> = 1..=2;
    const NAME: &str = "a WriteTxnMarkers request";

    fn lacks_cluster_action(outcome: &Self::Outcome) -> bool {
        matches!(outcome, Err(ResponseError::ClusterAuthorizationFailed))
    }

    fn key(&self) -> Self::Key {
        (self.marker.producer.id, self.target.partition.clone())
    }

    /// Repeats have a request of their own. They succeed at once, after which a leader gives up slow markers early.
    fn scope(&self) -> Option<Arc<str>> {
        self.is_repeat.then(|| "repeats".into())
    }

    fn request(calls: &[Self]) -> WriteTxnMarkersRequest {
        let mut grouped: BTreeMap<TxnMarker, BTreeMap<_, Vec<_>>> = BTreeMap::new();
        for call in calls {
            let topics = grouped.entry(call.marker).or_default();
            let repeated = call.is_repeat.then_some(call.target.partition.partition);
            let topic = topics.entry((&*call.target.partition.topic, call.stamp, repeated));
            topic.or_default().push(&call.target);
        }
        let markers = grouped.into_iter().map(|(marker, topics)| {
            let topics = topics
                .into_iter()
                .map(|((name, stamp, repeated), targets)| {
                    let indexes = targets.iter().map(|target| target.partition.partition);
                    let mut topic = WritableTxnMarkerTopic {
                        name: StrBytes::from_string(name.to_owned()),
                        partition_indexes: indexes.filter(|_| repeated.is_none()).collect(),
                        outcomes: Some(encode_earlier(&targets)),
                        stamp: None,
                    };
                    if let Some(stamp) = stamp {
                        stamp.put_on(&mut topic);
                    }
                    topic
                });
            WritableTxnMarker {
                producer_id: marker.producer.id,
                producer_epoch: marker.producer.epoch,
                transaction_result: marker.is_commit,
                topics: topics.collect(),
                coordinator_epoch: marker.coordinator_epoch,
                transaction_version: marker.transaction_version as i8,
            }
        });
        WriteTxnMarkersRequest {
            markers: markers.collect(),
        }
    }

    fn outcomes(calls: &[Self], response: &WriteTxnMarkersResponse) -> Vec<Self::Outcome> {
        let mut entries = BTreeMap::new();
        for marker in &response.markers {
            for topic in &marker.topics {
                for entry in &topic.partitions {
                    let key = (
                        marker.producer_id,
                        topic.name.as_str(),
                        entry.partition_index,
                    );
                    entries.insert(key, entry);
                }
            }
        }
        let outcomes = calls.iter().map(|call| {
            let TopicPartition { topic, partition } = &call.target.partition;
            match entries.get(&(call.marker.producer.id, &**topic, *partition)) {
                Some(entry) => match ResponseError::try_from_code(entry.error_code) {
                    Some(error) => Err(error),
                    None => Ok(entry.ended.as_ref().and_then(decode_ended)),
                },
                // The leader does not know repeats.
                None if call.is_repeat => Ok(None),
                None => Err(ResponseError::UnknownServerError),
            }
        });
        outcomes.collect()
    }
}

#[cfg(test)]
mod tests {
    use highwater_coordinator::transactions::{ProducerIdAndEpoch, TxnIdentity, TxnOutcome};
    use highwater_storage::LeaderEpoch;
    use highwater_wire::messages::write_txn_markers_response::*;

    use super::*;
    use crate::transactions::marker_outcomes::decode_earlier;

    fn calls() -> [MarkerCall; 3] {
        [(1, 0), (2, 0), (1, 1)].map(|(id, index)| MarkerCall {
            marker: TxnMarker {
                producer: ProducerIdAndEpoch { id, epoch: 0 },
                is_commit: true,
                coordinator_epoch: 0,
                transaction_version: id as i16,
            },
            target: MarkerTarget {
                partition: TopicPartition::new("t", index),
                earlier: Vec::new(),
            },
            is_repeat: false,
            stamp: None,
        })
    }

    #[test]
    fn the_partitions_of_a_transaction_share_one_entry() {
        let entries: Vec<_> = (MarkerCall::request(&calls()).markers.iter())
            .map(|marker| {
                (
                    marker.transaction_version,
                    marker.topics[0].partition_indexes.clone(),
                )
            })
            .collect();
        assert_eq!(entries, [(1, vec![0, 1]), (2, vec![0])]);
    }

    #[test]
    fn a_repeat_asks_nothing_of_a_leader_that_does_not_know_repeats() {
        let calls = calls().map(|call| MarkerCall {
            is_repeat: true,
            ..call
        });
        for marker in MarkerCall::request(&calls).markers {
            assert!(marker.topics[0].partition_indexes.is_empty());
        }
        let response = WriteTxnMarkersResponse::default();
        assert_eq!(MarkerCall::outcomes(&calls, &response), [Ok(None); 3]);
    }

    #[test]
    fn a_leader_reads_all_outcomes_of_a_coordinator_and_no_more() {
        let identity = TxnIdentity {
            topic_id: [1; 16],
            first_offset: 0,
            leader_epoch: LeaderEpoch(0),
        };
        let outcome = TxnOutcome {
            identity,
            is_commit: true,
        };
        for (is_repeat, count) in [(false, 2), (true, 2), (false, 100), (true, 100)] {
            let mut calls = calls();
            for call in &mut calls {
                call.is_repeat = is_repeat;
                call.target.earlier = vec![outcome; count];
            }
            let markers = MarkerCall::request(&calls).markers;
            let topics = markers.iter().flat_map(|marker| &marker.topics);
            let read = topics.flat_map(|topic| decode_earlier(topic).into_values());
            assert_eq!(read.flatten().count(), 2 * calls.len());
        }
    }

    #[test]
    fn a_marker_that_the_response_leaves_out_is_not_written() {
        let partitions = [(1, 6), (0, 0)].map(|(partition_index, error_code)| {
            WritableTxnMarkerPartitionResult {
                partition_index,
                error_code,
                ended: None,
            }
        });
        let topic = WritableTxnMarkerTopicResult {
            name: "t".into(),
            partitions: partitions.into(),
        };
        let markers = vec![WritableTxnMarkerResult {
            producer_id: 1,
            topics: vec![topic],
        }];
        assert_eq!(
            MarkerCall::outcomes(&calls(), &WriteTxnMarkersResponse { markers }),
            [
                Ok(None),
                Err(ResponseError::UnknownServerError),
                Err(ResponseError::NotLeaderOrFollower)
            ]
        );
    }
}
