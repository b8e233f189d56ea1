//! The epochs of a leader's log, which show whether a share group's state is about records that the log has lost.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use bytes::Bytes;
use highwater_coordinator::share::LogEpochs;
use highwater_replication::runtime::partition::Partition;
use highwater_storage::tags::LOG_EPOCHS_TAG;
use highwater_storage::{LeaderEpoch, TopicPartition};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_protocol::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse};
use kafka_protocol::protocol::StrBytes;

use super::latest_offsets::{CONSUMER, by_topic};
use crate::links::Call;

/// The epochs of the log of `partition`, if this broker leads it in `leader_epoch`.
pub fn epochs_of_leader(partition: &Partition, leader_epoch: LeaderEpoch) -> Option<LogEpochs> {
    let starts = partition.log().epoch_starts();
    // Looked at afterwards, since a replica that has become a follower meanwhile may have truncated its log.
    let view = partition.view();
    LogEpochs::new(&starts).filter(|_| view.is_leader() && view.leader_epoch == leader_epoch)
}

/// One partition, as part of an OffsetForLeaderEpoch request that asks for all epochs in a tagged field.
pub(super) struct EpochsCall(pub(super) TopicPartition);

impl Call for EpochsCall {
    type Request = OffsetForLeaderEpochRequest;
    type Key = TopicPartition;
    /// Apache Kafka answers without the epochs.
    type Outcome = Result<Option<LogEpochs>, ResponseError>;

    const VERSIONS: RangeInclusive<i16> = 4..=4;
    const NAME: &str = "OffsetForLeaderEpoch";
    const IS_RETRIED: bool = false;

    fn key(&self) -> TopicPartition {
        self.0.clone()
    }

    fn joins(&self, _: &Self) -> bool {
        true
    }

    fn request(calls: &[Self]) -> OffsetForLeaderEpochRequest {
        let topics = by_topic(calls.iter().map(|Self(asked)| asked));
        let topics = topics.into_iter().map(|(name, indexes)| {
            let partitions = (indexes.into_iter())
                .map(|index| OffsetForLeaderPartition::default().with_partition(index));
            OffsetForLeaderTopic::default()
                .with_topic(StrBytes::from_string(name.to_owned()).into())
                .with_partitions(partitions.collect())
        });
        OffsetForLeaderEpochRequest::default()
            .with_replica_id(CONSUMER.into())
            .with_topics(topics.collect())
            .with_unknown_tagged_field(LOG_EPOCHS_TAG, Bytes::new())
    }

    fn outcomes(calls: &[Self], response: &OffsetForLeaderEpochResponse) -> Vec<Self::Outcome> {
        let mut results = BTreeMap::new();
        for topic in &response.topics {
            let partitions = topic.partitions.iter();
            results.extend(partitions.map(|it| ((topic.topic.as_str(), it.partition), it)));
        }
        let outcomes = calls.iter().map(|Self(asked)| {
            let result = results.get(&(&*asked.topic, asked.partition));
            let result = result.ok_or(ResponseError::UnknownServerError)?;
            ResponseError::try_from_code(result.error_code).map_or(Ok(()), Err)?;
            let field = result.unknown_tagged_fields.get(&LOG_EPOCHS_TAG);
            let epochs =
                field.map(|it| LogEpochs::decode(it).ok_or(ResponseError::UnknownServerError));
            epochs.transpose()
        });
        outcomes.collect()
    }
}
