//! One marker for one partition, as part of a WriteTxnMarkers request.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use highwater_storage::TopicPartition;
use highwater_transactions::{EPOCH_PER_TRANSACTION, TxnMarker};
use highwater_wire::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic,
};
use highwater_wire::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;

use super::marker_stamp::Stamp;
use crate::links::Call;

#[derive(Clone, Debug)]
pub(super) struct MarkerCall {
    pub(super) marker: TxnMarker,
    pub(super) partition: TopicPartition,
    pub(super) stamp: Option<Stamp>,
}

impl MarkerCall {
    /// Whether a leader could take this marker for the end of the producer's next transaction if it arrived late. That
    /// is so unless each transaction has its own epoch.
    pub(super) fn may_end_next_transaction(&self) -> bool {
        self.marker.transaction_version < EPOCH_PER_TRANSACTION
    }
}

impl Call for MarkerCall {
    type Request = WriteTxnMarkersRequest;
    type Key = (i64, TopicPartition);
    type Outcome = Result<(), ResponseError>;

    const VERSIONS: RangeInclusive<i16> = 1..=2;
    const NAME: &str = "a WriteTxnMarkers request";

    fn lacks_cluster_action(outcome: &Self::Outcome) -> bool {
        matches!(outcome, Err(ResponseError::ClusterAuthorizationFailed))
    }

    fn key(&self) -> Self::Key {
        (self.marker.producer.id, self.partition.clone())
    }

    fn request(calls: &[Self]) -> WriteTxnMarkersRequest {
        let mut grouped: BTreeMap<TxnMarker, BTreeMap<_, Vec<i32>>> = BTreeMap::new();
        for call in calls {
            let topics = grouped.entry(call.marker).or_default();
            let topic = topics.entry((&*call.partition.topic, call.stamp));
            topic.or_default().push(call.partition.partition);
        }
        let markers = grouped.into_iter().map(|(marker, topics)| {
            let topics = topics.into_iter().map(|((name, stamp), indexes)| {
                let mut topic = WritableTxnMarkerTopic {
                    name: StrBytes::from_string(name.to_owned()),
                    partition_indexes: indexes,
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
        let mut codes = BTreeMap::new();
        for marker in &response.markers {
            for topic in &marker.topics {
                for entry in &topic.partitions {
                    let key = (
                        marker.producer_id,
                        topic.name.as_str(),
                        entry.partition_index,
                    );
                    codes.insert(key, entry.error_code);
                }
            }
        }
        let outcomes = calls.iter().map(
            |Self {
                 marker, partition, ..
             }| {
                let code = codes.get(&(marker.producer.id, &*partition.topic, partition.partition));
                let code = code.ok_or(ResponseError::UnknownServerError)?;
                ResponseError::try_from_code(*code).map_or(Ok(()), Err)
            },
        );
        outcomes.collect()
    }
}

#[cfg(test)]
mod tests {
    use highwater_transactions::ProducerIdAndEpoch;
    use highwater_wire::messages::write_txn_markers_response::*;

    use super::*;

    fn calls() -> [MarkerCall; 3] {
        [(1, 0), (2, 0), (1, 1)].map(|(id, index)| MarkerCall {
            marker: TxnMarker {
                producer: ProducerIdAndEpoch { id, epoch: 0 },
                is_commit: true,
                coordinator_epoch: 0,
                transaction_version: id as i16,
            },
            partition: TopicPartition::new("t", index),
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
    fn a_marker_that_the_response_leaves_out_is_not_written() {
        let partitions = [(1, 6), (0, 0)].map(|(partition_index, error_code)| {
            WritableTxnMarkerPartitionResult {
                partition_index,
                error_code,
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
                Ok(()),
                Err(ResponseError::UnknownServerError),
                Err(ResponseError::NotLeaderOrFollower)
            ]
        );
    }
}
