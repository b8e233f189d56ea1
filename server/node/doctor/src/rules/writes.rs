//! Writes that are refused for what they contain. A broker reports only the limits that still hold.

use kafka_protocol::ResponseError as Error;
use kafka_protocol::messages::ApiKey;

use super::evidence::{Evidence, Occurred};
use crate::{Cause, Finding, Symptom};
use highwater_diagnosis::{Event, Limit, What};

pub(super) fn bad_batch(evidence: &Evidence<'_>, event: &Event) -> Option<Finding> {
    let What::BadBatch(limit) = event.what else {
        return None;
    };
    let (cause, fault, change) = match limit {
        Limit::Size { max_bytes } => (
            Cause::TooLarge,
            "as too large",
            format!(
                "Raise the topic's max.message.bytes, now {max_bytes}, or send smaller records, with a batch.size \
                 below that."
            ),
        ),
        Limit::Key => (
            Cause::NoKey,
            "for a record with no key",
            "Give every record a key, or remove compact from the topic's cleanup.policy.".to_owned(),
        ),
        Limit::Timestamp { .. } => (
            Cause::BadTimestamp,
            "for a record's timestamp",
            "Send milliseconds since 1970, not seconds or microseconds, and check the producer's clock. If the time \
             is meant, raise the topic's message.timestamp.after.max.ms or message.timestamp.before.max.ms."
                .to_owned(),
        ),
    };
    refused(evidence, event, cause, fault, change)
}

/// What a producer must change after this error of Produce or InitProducerId. It recovers from some others by itself.
pub(super) fn remedy(error: Error) -> Option<&'static str> {
    Some(match error {
        Error::MessageTooLarge => {
            "Send smaller batches, or raise the topic's max.decompressed.message.bytes."
        }
        Error::RecordListTooLarge => "Send smaller batches, or raise the topic's segment.bytes.",
        Error::InvalidRequiredAcks => "Set the producer's acks to all, 1 or 0.",
        Error::InvalidTopicException => "Write to another topic: this one is internal.",
        Error::UnsupportedCompressionType => {
            "Change the producer's compression.type, or upgrade its library."
        }
        Error::InvalidRecord | Error::CorruptMessage => {
            "The client library probably builds invalid batches, or those of a Kafka before 0.11. Upgrade it."
        }
        Error::InvalidTransactionTimeout => {
            "Lower the producer's transaction.timeout.ms, or raise the broker's transaction.max.timeout.ms."
        }
        _ => return None,
    })
}

pub(super) fn other_refusal(evidence: &Evidence<'_>, event: &Event) -> Option<Finding> {
    let (ApiKey::Produce | ApiKey::InitProducerId, error) = event.what.refusal()? else {
        return None;
    };
    let change = remedy(error)?;
    let cause = match error {
        Error::MessageTooLarge | Error::RecordListTooLarge => Cause::TooLarge,
        _ => Cause::RefusedWrite,
    };
    let fault = format!("({})", event.what.error()?);
    refused(evidence, event, cause, &fault, change.to_owned())
}

fn refused(
    evidence: &Evidence<'_>,
    event: &Event,
    cause: Cause,
    fault: &str,
    change: String,
) -> Option<Finding> {
    // A success on the same connection proves nothing: only some of a producer's records may be bad.
    let is_corrected = !event.is_connected
        && event.client.is_some()
        && evidence.of_same_client(event).any(|later| {
            later.what == What::Wrote
                && later.about.topic == event.about.topic
                && later.is_after(event)
        });
    (!is_corrected).then(|| {
        let refused = format!(
            "A write to {} was refused {} {fault}",
            event.about,
            event.how_often()
        );
        let observed = match event.detail.trim_end_matches('.') {
            "" => format!("{refused}."),
            detail => format!("{refused}: {detail}."),
        };
        event.to_finding(Symptom::WritesFail, cause, observed, change)
    })
}
