//! Connections that a broker has rejected or closed.

use super::evidence::{Evidence, Occurred};
use crate::{Cause, Finding, Severity, Symptom};
use highwater_diagnosis::text::{OLD_CLIENT_REMEDY, api_name, quoted};
use highwater_diagnosis::{Client, Event, Rejection, What};

pub(super) fn rejected(evidence: &Evidence<'_>, event: &Event) -> Option<Finding> {
    let What::Rejected { listener, why } = &event.what else {
        return None;
    };
    if has_logged_in(evidence, event, why) {
        return None;
    }
    let detail = &event.detail;
    let protocol = |protocol: &str| {
        format!(
            "Set security.protocol={protocol} in the client, or use the port of another listener."
        )
    };
    let (cause, observed, change) = match why {
        Rejection::Plaintext { has_sasl } => (
            Cause::PlaintextToTls,
            "it sent plaintext, and the listener requires TLS".to_owned(),
            protocol(if *has_sasl { "SASL_SSL" } else { "SSL" }),
        ),
        Rejection::Tls { has_sasl } => (
            Cause::TlsToPlaintext,
            "it began a TLS handshake, and the listener is plaintext".to_owned(),
            protocol(if *has_sasl { "SASL_PLAINTEXT" } else { "PLAINTEXT" }),
        ),
        Rejection::Handshake => (
            Cause::TlsHandshake,
            format!("the TLS handshake failed, because {detail}"),
            "Check the client's ssl.truststore.location and ssl.keystore.location (librdkafka: ssl.ca.location and \
             ssl.certificate.location), and that the broker's certificate names the advertised host."
                .to_owned(),
        ),
        Rejection::NoLogin { has_tls } => (
            Cause::WrongMechanism,
            "it did not log in, and the listener requires SASL".to_owned(),
            format!(
                "Set security.protocol={} in the client, with a sasl.mechanism ({detail}) and credentials.",
                if *has_tls { "SASL_SSL" } else { "SASL_PLAINTEXT" }
            ),
        ),
        Rejection::NeedlessLogin => (
            Cause::WrongMechanism,
            "it tried to log in, and the listener has no SASL".to_owned(),
            "Remove SASL_ from the client's security.protocol, or use the port of another listener.".to_owned(),
        ),
        Rejection::Mechanism { enabled } => (
            Cause::WrongMechanism,
            detail.clone(),
            format!(
                "Set the client's sasl.mechanism to {enabled}, or add its mechanism to the broker's \
                 sasl.enabled.mechanisms."
            ),
        ),
        Rejection::Credentials { mechanism, user } => (
            Cause::WrongPassword,
            match user {
                Some(user) => format!("its {mechanism} login as {} failed ({detail})", quoted(user)),
                None => format!("its {mechanism} login failed ({detail})"),
            },
            "Correct the credentials in the client's sasl.jaas.config (librdkafka: sasl.username and sasl.password), \
             and check that they are for this sasl.mechanism."
                .to_owned(),
        ),
        Rejection::OldRequest { api_key, version, min_version } => (
            Cause::OldRequest,
            format!(
                "it sent {} version {version}, which is too old. As in Apache Kafka 4, the oldest is version \
                 {min_version}",
                api_name(*api_key)
            ),
            OLD_CLIENT_REMEDY.to_owned(),
        ),
        Rejection::Closed { reason } => return Some(closed(event, listener, reason)),
        Rejection::LargeRequest => (
            Cause::TooLarge,
            format!("its Produce request is too large ({detail})"),
            "Lower the producer's max.request.size (librdkafka: message.max.bytes), or raise the broker's \
             socket.request.max.bytes."
                .to_owned(),
        ),
    };
    let symptom = match cause {
        Cause::TooLarge => Symptom::WritesFail,
        _ => Symptom::NoConnection,
    };
    let observed = format!(
        "Listener {listener} rejected it {}: {observed}.",
        event.how_often()
    );
    Some(event.to_finding(symptom, cause, observed, change))
}

/// `reason` is the word in the broker's log. One that a later release has added gets the general advice.
fn closed(event: &Event, listener: &str, reason: &str) -> Finding {
    let is_client = event
        .client
        .as_ref()
        .is_some_and(|client| !client.id.is_empty());
    let (severity, change) = match reason {
        "too_many_connections_from_address"
        | "made_room"
        | "too_many_logins"
        | "connection_rate"
        | "no_descriptor_left" => (
            Severity::Problem,
            "Reuse clients, and close those that are no longer needed. If all connections are needed, raise the limit.",
        ),
        "unsupported_version" => (
            Severity::Problem,
            "Lower the Kafka version in the client's configuration.",
        ),
        // Port scanners and health probes do this as well as clients with a wrong address.
        "invalid_frame_length" | "malformed_header" | "malformed_request" | "unknown_api" => (
            if is_client && event.is_lasting() {
                Severity::Problem
            } else {
                Severity::Fact
            },
            "This port speaks Kafka's protocol. Check the client's address and security.protocol, or upgrade its library.",
        ),
        _ => (Severity::Fact, ""),
    };
    let observed = format!(
        "Listener {listener} closed its connection {} ({reason}): {}.",
        event.how_often(),
        event.detail.trim_end_matches('.')
    );
    let finding = event.to_finding(
        Symptom::NoConnection,
        Cause::ClosedConnection,
        observed,
        change.to_owned(),
    );
    finding.with(severity.until(event.age_ms))
}

/// Whether a client whose login failed has logged in since. A client that fails at TLS has no id to be known by.
fn has_logged_in(evidence: &Evidence<'_>, failure: &Event, why: &Rejection) -> bool {
    let user = match why {
        Rejection::Credentials { user, .. } => user.as_deref(),
        Rejection::Mechanism { .. } | Rejection::NoLogin { .. } => None,
        _ => return false,
    };
    let is_same = |(failed, other): (&Client, &Client)| {
        (&failed.host, &failed.id) == (&other.host, &other.id)
            && user.is_none_or(|user| other.user.strip_prefix("User:") == Some(user))
    };
    evidence.events.iter().any(|later| {
        later.what == What::LoggedIn
            && later.is_after(failure)
            && (failure.client.as_ref().zip(later.client.as_ref())).is_some_and(is_same)
    })
}
