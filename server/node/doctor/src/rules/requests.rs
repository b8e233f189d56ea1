//! The refusals that no other rule explains, so that whatever a broker logs as refused reaches the user.

use highwater_diagnosis::text::{api_name, quoted};
use highwater_diagnosis::{About, Attention, Event, What};
use kafka_protocol::ResponseError as Error;
use kafka_protocol::messages::ApiKey;

use super::evidence::{Evidence, Occurred};
use crate::{Cause, Finding, Severity, Symptom, groups};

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
        Error::InvalidTopicException if api == Some(ApiKey::Metadata) => true,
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

pub(super) fn other_refusal(evidence: &Evidence<'_>, event: &Event) -> Option<Finding> {
    let What::Refused { api_key, code } = event.what else {
        return None;
    };
    let (api, error) = (ApiKey::try_from(api_key).ok(), Error::try_from_code(code)?);
    if Attention::of(api_key, error) != Attention::RecordAndLog
        || has_own_rule(event, api, error)
        || groups::explains_refusal(evidence.cluster, event)
    {
        return None;
    }
    let is_creation = api == Some(ApiKey::CreateTopics);
    // A person who mistypes a command has seen the error, and clients recover from many others by themselves.
    let severity = match error {
        Error::TopicAlreadyExists | Error::GroupIdNotFound => Severity::Usual,
        // The request only validated, or did not reach the controller.
        _ if is_creation && event.about.topic.is_none() => Severity::Doubtful,
        _ if is_creation && event.count > 1 => Severity::Problem,
        _ if is_creation || (api.is_some_and(is_change) && event.count > 1) => Severity::Note,
        _ => Severity::Doubtful,
    };
    let change = match error {
        Error::InvalidReplicationFactor => {
            "Ask for a replication factor of at most the number of brokers, or for -1, which is the cluster's default."
        }
        Error::TopicAlreadyExists => {
            "The existing topic keeps its partitions and settings. If a client had it created automatically, create \
             it before that client starts."
        }
        Error::OutOfOrderSequenceNumber | Error::UnknownProducerId => {
            "A producer usually recovers from this by itself. If not, check its log for a batch that failed earlier."
        }
        _ if event.detail.is_empty() => {
            "The client got this error too. The broker's log has the line \"request refused\", with the reason if \
             there is one."
        }
        _ => "Correct the request.",
    };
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
    let cause = if is_creation && severity.counts() {
        Cause::TopicNotCreated
    } else {
        Cause::RefusedRequest
    };
    let finding = event.to_finding(Symptom::RequestsFail, cause, observed, change.to_owned());
    Some(finding.with(severity.until(event.age_ms)))
}

/// Topics that brokers create on demand. Clients are only told to try again, and do so for ever.
pub(super) fn not_created(evidence: &Evidence<'_>) -> Vec<Finding> {
    let refused = evidence.reports.iter().flat_map(|it| &it.uncreatable);
    let findings = refused.map(|(topic, reason)| {
        let (who, setting) = match topic.as_str() {
            "__consumer_offsets" => (
                "consumers with a group.id",
                "offsets.topic.replication.factor",
            ),
            "__transaction_state" => (
                "transactional producers",
                "transaction.state.log.replication.factor",
            ),
            "__share_group_state" => (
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
        }
    });
    findings.collect()
}
