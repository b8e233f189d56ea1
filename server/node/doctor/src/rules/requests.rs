//! The refusals that no other rule explains, so that every error that lasts or is logged reaches the user.

use highwater_cluster::topic_name::{
    GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC,
};
use highwater_diagnosis::text::{api_name, quoted};
use highwater_diagnosis::{About, Attention, Event, What};
use kafka_protocol::ResponseError as Error;
use kafka_protocol::messages::ApiKey;

use super::evidence::{Evidence, Occurred};
use crate::times::SETTLE_MS;
use crate::{Cause, Finding, Severity, Symptom, groups, outages};

/// Whether another rule tells of this refusal, or knows why it is no longer worth telling.
fn has_own_rule(event: &Event, api: Option<ApiKey>, error: Error) -> bool {
    match error {
        Error::TopicAuthorizationFailed
        | Error::GroupAuthorizationFailed
        | Error::ClusterAuthorizationFailed
        | Error::TransactionalIdAuthorizationFailed
        | Error::UnsupportedSaslMechanism
        | Error::IllegalSaslState
        | Error::SaslAuthenticationFailed => true,
        Error::OffsetOutOfRange => api == Some(ApiKey::Fetch),
        Error::InvalidTopicException | Error::UnknownTopicOrPartition
            if api == Some(ApiKey::Metadata) =>
        {
            true
        }
        Error::ProducerFenced | Error::InvalidProducerEpoch => {
            event.about.transactional_id.is_some()
        }
        _ if matches!(api, Some(ApiKey::Produce | ApiKey::InitProducerId)) => {
            super::writes::remedy(error).is_some()
        }
        _ => false,
    }
}

/// Whether the API changes the cluster at somebody's wish, so that a refusal means that a wish was not met.
fn is_change(api: ApiKey) -> bool {
    use ApiKey::*;
    matches!(
        api,
        CreateTopics
            | CreatePartitions
            | DeleteTopics
            | DeleteRecords
            | DeleteGroups
            | AlterConfigs
            | IncrementalAlterConfigs
            | AlterClientQuotas
            | CreateAcls
            | AlterUserScramCredentials
    )
}

/// Whether the error only answers a question, such as whether a topic must be created.
fn is_answer(error: Error) -> bool {
    matches!(
        error,
        Error::TopicAlreadyExists
            | Error::GroupIdNotFound
            | Error::ElectionNotNeeded
            | Error::NoReassignmentInProgress
    )
}

/// Whether the client only learns that something does not exist. It may wait for that, or clean up, as often as it likes.
fn is_probe(api: ApiKey, error: Error) -> bool {
    use ApiKey::*;
    matches!(
        api,
        DescribeConfigs
            | DescribeTopicPartitions
            | DescribeProducers
            | DescribeTransactions
            | DescribeUserScramCredentials
            | DeleteTopics
            | OffsetDelete
    ) && matches!(
        error,
        Error::UnknownTopicOrPartition
            | Error::UnknownTopicId
            | Error::ResourceNotFound
            | Error::TransactionalIdNotFound
    )
}

/// `None` if it is not worth telling.
fn severity(
    evidence: &Evidence<'_>,
    event: &Event,
    api_key: i16,
    error: Error,
) -> Option<Severity> {
    use ApiKey::{
        CreateTopics, EndTxn, OffsetCommit, Produce, ShareAcknowledge, ShareFetch, TxnOffsetCommit,
    };
    let (api, code) = (ApiKey::try_from(api_key).ok(), error.code());
    let twin = |what| {
        evidence
            .of_same_client(event)
            .find(|other| other.what == what && other.about == event.about)
    };
    let refused = twin(What::Refused { api_key, code });
    if has_own_rule(event, api, error)
        || refused.is_some_and(|refused| groups::explains_refusal(evidence.cluster, refused))
    {
        return None;
    }
    if is_answer(error) && !matches!(api, Some(OffsetCommit | TxnOffsetCommit)) {
        // A topic that was created automatically lacks the partitions and settings of the request.
        let mut events = evidence.events.iter();
        return events
            .any(|other| other.what == What::AutoCreated && other.about == event.about)
            .then_some(Severity::Fact);
    }
    // Each rebalance of a long deployment refuses some commits, while others succeed.
    let commit_age_ms = evidence
        .cluster
        .group_of(event)
        .and_then(|group| group.commit_age_ms);
    let is_of_rebalance = matches!(
        error,
        Error::RebalanceInProgress | Error::IllegalGeneration | Error::StaleMemberEpoch
    );
    if is_of_rebalance && commit_age_ms.is_some_and(|age_ms| age_ms < SETTLE_MS) {
        return None;
    }
    let if_lasting = if api.is_some_and(|api| is_probe(api, error)) {
        Severity::Fact
    } else {
        Severity::Problem
    };
    if let Some(streak) = twin(What::KeepsFailing { api_key, code }) {
        return (streak == event && !outages::explain(evidence.reports, event, error))
            .then_some(if_lasting);
    }
    // A person who mistypes a command has seen the error, and clients recover from many others by themselves.
    Some(match api {
        _ if Attention::of(api_key, error) != Attention::RecordAndLog => return None,
        // The request only validated, or did not reach the controller.
        Some(CreateTopics) if event.about.topic.is_none() => Severity::Fact,
        Some(CreateTopics) if event.count > 1 => Severity::Problem,
        Some(CreateTopics) => Severity::Note,
        // Clients send these all the time, so errors with pauses have successes between them.
        Some(Produce | OffsetCommit | TxnOffsetCommit | EndTxn | ShareFetch | ShareAcknowledge) => {
            Severity::Fact
        }
        _ if event.is_lasting() => if_lasting,
        Some(api) if is_change(api) && event.count > 1 => Severity::Note,
        _ => Severity::Fact,
    })
}

fn remedy(error: Error) -> &'static str {
    match error {
        Error::InvalidReplicationFactor => {
            "Ask for a replication factor of at most the number of brokers, or for -1, which is the cluster's default."
        }
        Error::OutOfOrderSequenceNumber | Error::UnknownProducerId => {
            "Check the producer's log for a batch that failed earlier, and restart it."
        }
        Error::UnknownTopicOrPartition => {
            "Correct the topic or the partition in the application, or create it."
        }
        Error::NotLeaderOrFollower
        | Error::NotCoordinator
        | Error::FencedLeaderEpoch
        | Error::UnknownLeaderEpoch
        | Error::UnknownTopicId => {
            "Restart the client, whose metadata may be stale. Check that each address in advertised.listeners leads \
             to its own broker, and not to a load balancer."
        }
        _ if error.is_retriable() => {
            "Retries do not help. Check the broker's log, its disks and its memory."
        }
        _ => {
            "Correct the request. The broker's log may say more, in a line with \"request refused\"."
        }
    }
}

pub(super) fn refusal(evidence: &Evidence<'_>, event: &Event) -> Option<Finding> {
    let (What::Refused { api_key, code } | What::KeepsFailing { api_key, code }) = event.what
    else {
        return None;
    };
    let error = Error::try_from_code(code)?;
    let severity = severity(evidence, event, api_key, error)?;
    let (api, name) = (api_name(api_key), event.what.error()?);
    let (_, name) = name.split_once(": ")?;
    let subject = match event.about.resources().next() {
        Some(_) => format!("Its {api} request for {}", event.about),
        None => format!("Its {api} request"),
    };
    let refused = format!("{subject} was refused {} with {name}", event.how_often());
    let observed = match event.detail.trim_end_matches('.') {
        "" => format!("{refused}."),
        detail => format!("{refused}: {detail}."),
    };
    let (symptom, cause) = match ApiKey::try_from(api_key) {
        Ok(ApiKey::CreateTopics) if severity.counts() => {
            (Symptom::RequestsFail, Cause::TopicNotCreated)
        }
        Ok(ApiKey::Produce) => (Symptom::WritesFail, Cause::RefusedWrite),
        Ok(ApiKey::Fetch | ApiKey::ListOffsets) => (Symptom::NoRecords, Cause::RefusedRequest),
        _ => (Symptom::RequestsFail, Cause::RefusedRequest),
    };
    let finding = event.to_finding(symptom, cause, observed, remedy(error).to_owned());
    Some(finding.with(severity.until(event.age_ms)))
}

/// Topics that brokers create on demand. Clients are only told to try again, and do so for ever.
pub(super) fn not_created(evidence: &Evidence<'_>) -> Vec<Finding> {
    let refused = evidence.reports.iter().flat_map(|it| &it.uncreatable);
    let findings = refused.map(|(topic, reason)| {
        let (who, setting) = match topic.as_str() {
            GROUP_METADATA_TOPIC => (
                "consumers with a group.id",
                "offsets.topic.replication.factor",
            ),
            TRANSACTION_STATE_TOPIC => (
                "transactional producers",
                "transaction.state.log.replication.factor",
            ),
            SHARE_GROUP_STATE_TOPIC => (
                "share consumers",
                "share.coordinator.state.topic.replication.factor",
            ),
            _ => ("the clients that ask for it", "default.replication.factor"),
        };
        Finding {
            severity: Severity::Problem,
            symptom: Symptom::NoRecords,
            cause: Cause::TopicNotCreated,
            about: About::topic(topic),
            who: who.to_owned(),
            observed: format!(
                "They wait for topic {}, which the brokers cannot create: {}.",
                quoted(topic),
                reason.trim_end_matches('.')
            ),
            change: format!("If brokers are lacking, start them, or lower the brokers' {setting}."),
            age_ms: 0,
            parts: Default::default(),
        }
    });
    findings.collect()
}
