//! Refusals that the present state of a topic explains.

use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;

use super::evidence::{Evidence, Occurred};
use crate::cluster::may_be_same;
use crate::finding::Part;
use crate::outages::reasons_and_remedies;
use crate::times::SETTLE_MS;
use crate::{Cause, Finding, Severity, Symptom};
use highwater_diagnosis::TopicProblem;
use highwater_diagnosis::outages::Trouble;
use highwater_diagnosis::text::{is_slip, quoted, shell_word};
use highwater_diagnosis::{Event, What};

/// A client that asks less often, or for a shorter time, may only want to know whether the topic exists.
const MIN_REQUESTS: u64 = 3;
const MIN_SPAN_MS: u64 = 1000;
/// A client that still waits for a topic asks again within `metadata.max.age.ms`, by default 5 minutes.
const REFRESH_MS: u64 = 330_000;
/// A consumer that has a topic joins its group within this time after it first sought the coordinator.
const JOIN_MS: u64 = 8000;
/// The endings of the topics that Kafka Streams creates for itself, after it has subscribed to them.
const OF_STREAMS: [&str; 4] = [
    "-repartition",
    "-changelog",
    "-subscription-registration-topic",
    "-subscription-response-topic",
];

fn problem<'a>(evidence: &Evidence<'a>, topic: &str) -> Option<&'a TopicProblem> {
    (evidence.reports.iter()).find_map(|report| report.topics.get(topic))
}

pub(super) fn unknown_topic(evidence: &Evidence<'_>, event: &Event) -> Option<Finding> {
    use ResponseError::{InvalidTopicException, UnknownTopicOrPartition};
    let (ApiKey::Metadata, error @ (UnknownTopicOrPartition | InvalidTopicException)) =
        event.what.refusal()?
    else {
        return None;
    };
    let topic = event.about.topic.as_deref()?;
    // The names of the topics of a foreign-key join may have a number.
    let unnumbered = topic
        .to_lowercase()
        .replace(char::is_numeric, "")
        .replace("--", "-");
    let may_be_streams = (event.client.as_ref()).is_none_or(|it| {
        it.is_masked() || it.id.contains("-StreamThread-") || it.id.ends_with("-admin")
    });
    if may_be_streams && OF_STREAMS.iter().any(|end| unnumbered.ends_with(end)) {
        return None;
    }
    let TopicProblem::Missing { nearest } = problem(evidence, topic)? else {
        return None;
    };
    let mut groups = evidence.reports.iter().flat_map(|it| &it.groups.groups);
    if groups.any(|group| group.missing_topic == event.about.topic)
        || evidence
            .reports
            .iter()
            .any(|it| it.uncreatable.contains_key(topic))
    {
        // Another finding says more.
        return None;
    }
    // A test may delete its topic just before it closes its clients.
    let is_write = |other: &Event| other.what == What::Wrote && other.about == event.about;
    if !event.is_connected && event.span_ms() < SETTLE_MS && evidence.events.iter().any(is_write) {
        return None;
    }
    let is_illegal = error == InvalidTopicException;
    let is_misspelt = nearest
        .as_ref()
        .is_some_and(|nearest| is_slip(topic, nearest));
    let keeps_asking = event.count >= MIN_REQUESTS && event.span_ms() >= MIN_SPAN_MS;
    // librdkafka asks rarely, and joins no group without a topic. But so does another client with the same id ask once
    // whether an optional topic exists.
    let sought = (evidence.of_same_client(event)).find(|each| each.what == What::SoughtCoordinator);
    let waits_as_consumer = sought.is_some_and(|sought| {
        (event.is_current() || (event.is_connected && event.age_ms <= REFRESH_MS))
            && (is_misspelt
                || keeps_asking
                || (sought.first_age_ms >= JOIN_MS && !has_settled(evidence, event)))
    });
    let severity = if waits_as_consumer {
        Severity::Problem
    } else if is_illegal || is_misspelt || keeps_asking {
        Severity::Problem.until(event.age_ms)
    } else {
        Severity::Fact
    };
    let mut observed = format!(
        "It asked for topic {}, which does not exist.",
        quoted(topic)
    );
    if let Some(nearest) = nearest.as_ref().filter(|_| severity != Severity::Fact) {
        observed += &format!(" It probably means {}.", quoted(nearest));
    }
    let change = if is_illegal {
        "Correct the name in the client. A topic's name has up to 249 letters, digits, dots, underscores and hyphens."
            .to_owned()
    } else {
        format!(
            "Correct the name in the client, or create the topic: highwater topics create {}",
            shell_word(topic)
        )
    };
    Some(
        event
            .to_finding(Symptom::NoRecords, Cause::UnknownTopic, observed, change)
            .with(severity),
    )
}

/// Whether some consumer with the client id of `event` has a group or a partition.
fn has_settled(evidence: &Evidence<'_>, event: &Event) -> bool {
    let is_its = |client| may_be_same(client, event.client.as_ref());
    let cluster = evidence.cluster;
    let is_member = cluster.groups().any(|group| {
        group.clients.iter().map(Some).any(is_its)
            || (group.rebalances.iter()).any(|it| {
                it.age_ms <= event.first_age_ms && it.client.is_some() && is_its(it.client.as_ref())
            })
    });
    is_member
        || cluster
            .topics()
            .any(|(_, topic)| topic.open_cursors().any(|it| is_its(it.client.as_ref())))
}

pub(super) fn too_few_replicas(evidence: &Evidence<'_>, event: &Event) -> Option<Finding> {
    use ResponseError::{NotEnoughReplicas, NotEnoughReplicasAfterAppend};
    let (ApiKey::Produce, NotEnoughReplicas | NotEnoughReplicasAfterAppend) =
        event.what.refusal()?
    else {
        return None;
    };
    let topic = event.about.topic.as_deref()?;
    let TopicProblem::UnderMinIsr {
        partitions,
        min_isr,
        missing,
    } = problem(evidence, topic)?
    else {
        return None;
    };
    let subject = format!(
        "Writes with acks=all were refused: topic {} has fewer than {min_isr} in-sync replicas in {partitions} of \
         its partitions.",
        quoted(topic)
    );
    let mut finding = event.to_finding(
        Symptom::WritesFail,
        Cause::TooFewReplicas,
        String::new(),
        String::new(),
    );
    finding.add_parts(vec![(Part::Subject, subject)]);
    finding.add_parts(reasons_and_remedies(
        evidence.cluster,
        topic,
        Trouble::UnderMinIsr,
        missing,
    ));
    Some(if event.is_connected {
        finding.with(Severity::Problem)
    } else {
        finding
    })
}
