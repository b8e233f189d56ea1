//! The one rule that says which error codes are worth telling.

use kafka_protocol::ResponseError as Error;
use kafka_protocol::messages::ApiKey;

/// What a broker does about an error that it answers with, besides counting it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Attention {
    /// It is a step of the protocol, which healthy clients may take all the time.
    None,
    /// Healthy clients get it for a moment, so it is reported only if it lasts.
    RecordIfLasting,
    /// A retry may succeed, but the state of the topic tells at once whether it will.
    Record,
    /// No retry cures it.
    RecordAndLog,
}

impl Attention {
    /// Goes by whether Kafka calls the error retriable, except where clients treat it otherwise.
    pub fn of(api_key: i16, error: Error) -> Self {
        let api = ApiKey::try_from(api_key).ok();
        let is_commit = matches!(api, Some(ApiKey::OffsetCommit | ApiKey::TxnOffsetCommit));
        match error {
            Error::RebalanceInProgress if !is_commit => Self::None,
            Error::UnknownMemberId
            | Error::IllegalGeneration
            | Error::StaleMemberEpoch
            | Error::FencedMemberEpoch
                if !is_commit =>
            {
                Self::RecordIfLasting
            }
            Error::ConcurrentTransactions => Self::RecordIfLasting,
            Error::UnsupportedVersion if api == Some(ApiKey::ApiVersions) => Self::None,
            // Clients find out a group's protocol by asking for one after the other.
            Error::GroupIdNotFound if is_group_description(api_key) => Self::None,
            Error::MemberIdRequired | Error::OperationNotAttempted | Error::RebootstrapRequired => {
                Self::None
            }
            Error::UnknownTopicOrPartition
            | Error::NotEnoughReplicas
            | Error::NotEnoughReplicasAfterAppend => Self::Record,
            Error::CorruptMessage => Self::RecordAndLog,
            _ if error.is_retriable() => Self::RecordIfLasting,
            _ => Self::RecordAndLog,
        }
    }
}

fn is_group_description(api_key: i16) -> bool {
    [
        ApiKey::DescribeGroups as i16,
        ApiKey::ConsumerGroupDescribe as i16,
        ApiKey::ShareGroupDescribe as i16,
        ApiKey::StreamsGroupDescribe as i16,
    ]
    .contains(&api_key)
}
