//! A client that gets metadata and never arrives at the address in it.
//!
//! No broker sees the failed connection, and a healthy client may want nothing but metadata. So the address must be in
//! doubt, and the client must behave like one that is stuck.

use std::net::IpAddr;

use super::evidence::{Evidence, Occurred};
use crate::times::LASTING_MS;
use crate::{Cause, Finding, Severity, Symptom};
use highwater_diagnosis::{Event, What};
use highwater_diagnosis::{ListenerState, Report};

/// A stuck client asks for metadata after each failed connection: at least so often, and at this interval.
const MIN_REQUESTS: u64 = 4;
const MAX_INTERVAL_MS: u64 = 4_000;
/// The time that a client gets to arrive.
const PATIENCE_MS: u64 = 8_000;
/// A producer tells its user of a failure only after `delivery.timeout.ms`, by default 2 minutes.
const SILENCE_MS: u64 = 180_000;

pub(super) fn never_arrives(evidence: &Evidence<'_>, event: &Event) -> Option<Finding> {
    let What::Directed {
        broker,
        listener,
        is_coordinator,
        ..
    } = &event.what
    else {
        return None;
    };
    let host = &event.client.as_ref()?.host;
    let is_reached = |report: &Report| {
        let mut listeners = report.listeners.iter();
        listeners.any(|state| state.name == *listener && is_reachable(state, host))
    };
    let reaches_some = evidence.reports.iter().any(is_reached);
    // A host that has reached other brokers may have nothing for this one, and ask because another restarts.
    let patience_ms = if reaches_some {
        LASTING_MS
    } else {
        PATIENCE_MS
    };
    let is_in_doubt = match evidence.reports.iter().find(|each| each.broker == *broker) {
        Some(report) => !is_reached(report) && report.uptime_ms >= patience_ms,
        None => !reaches_some,
    };
    let keeps_asking = event.is_current()
        && event.count >= MIN_REQUESTS
        && event.span_ms() >= patience_ms
        && event.span_ms() / (event.count - 1) <= MAX_INTERVAL_MS;
    // Some clients never return to the bootstrap server. One with topics and a coordinator is about to use them.
    let waits = || {
        !reaches_some
            && !is_coordinator
            && event.is_connected
            && event.first_age_ms >= patience_ms
            && (evidence.of_same_client(event)).any(|each| each.what == What::SoughtCoordinator)
    };
    (is_in_doubt && (keeps_asking || waits())).then(|| {
        let observed = format!(
            "It got metadata that sent it to broker {broker} at {}, and was not seen to arrive. It probably \
             cannot reach that address.",
            event.detail
        );
        let change = format!(
            "In advertised.listeners of broker {broker}, give {listener} a host and port that the client can reach. \
             Clients in different networks need a listener each."
        );
        (event.to_finding(Symptom::NoConnection, Cause::NeverArrives, observed, change)).with(Severity::Problem)
    })
}

/// Some clients ask once and then fail in silence, which looks the same as an idle one.
pub(super) fn only_bootstrapped(evidence: &Evidence<'_>, event: &Event) -> Option<Finding> {
    let (What::Bootstrapped { listener } | What::Directed { listener, .. }) = &event.what else {
        return None;
    };
    let host = &event.client.as_ref()?.host;
    let mut listeners = evidence.reports.iter().flat_map(|report| &report.listeners);
    let is_lost = event.age_ms <= SILENCE_MS
        && !listeners.any(|state| state.name == *listener && is_reachable(state, host));
    is_lost.then(|| {
        let observed = format!(
            "It was told to connect to {} ({listener} in advertised.listeners), and no producer or consumer from its host has arrived yet.",
            event.detail
        );
        event.to_finding(Symptom::NoConnection, Cause::NeverArrives, observed, String::new()).with(Severity::Fact)
    })
}

/// Whether some client at `host` has arrived, or the address is right for a client on the broker's own machine.
fn is_reachable(listener: &ListenerState, host: &str) -> bool {
    let is_local = host.parse().is_ok_and(|host: IpAddr| host.is_loopback());
    (is_local && listener.advertises_own_loopback)
        || (listener.arrived_from.as_ref()).is_none_or(|hosts| hosts.contains(host))
}
