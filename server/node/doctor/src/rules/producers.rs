//! Producers that are started too often, or whose transactions are taken from them.

use std::collections::{BTreeMap, BTreeSet};

use kafka_protocol::ResponseError::{InvalidProducerEpoch, ProducerFenced};

use super::evidence::{Evidence, Occurred};
use crate::cluster::SKEW_MS;
use crate::times::MOMENT_MS;
use crate::words::counted;
use crate::{Cause, Finding, Severity, Symptom};
use highwater_diagnosis::About;
use highwater_diagnosis::groups::TimedOutTransaction;
use highwater_diagnosis::text::{quoted, times};
use highwater_diagnosis::{Event, What};

/// So many connections that each wrote one record and closed are a habit.
const MIN_CLOSED: u64 = 15;
/// The same if they stay open, as those of many quiet producers also do.
const MIN_OPEN: u64 = 100;

pub(super) fn fenced(evidence: &Evidence<'_>) -> Vec<Finding> {
    let mut by_id: BTreeMap<&str, Vec<&Event>> = BTreeMap::new();
    for event in &evidence.events {
        if let Some(id) = &event.about.transactional_id {
            by_id.entry(id).or_default().push(event);
        }
    }
    (by_id
        .iter()
        .filter_map(|(id, events)| fenced_id(evidence, id, events)))
    .collect()
}

fn fenced_id(evidence: &Evidence<'_>, id: &str, events: &[&Event]) -> Option<Finding> {
    let refusals = events.iter().filter(|event| {
        matches!(
            event.what.refusal(),
            Some((_, ProducerFenced | InvalidProducerEpoch))
        )
    });
    let starts = (events.iter()).filter(|event| event.what == What::TookTransactionalId);
    let last = refusals.clone().min_by_key(|event| event.age_ms)?;
    let refusals = refusals.filter(|event| event.is_current() == last.is_current());
    let first_age_ms = refusals.clone().map(|event| event.first_age_ms).max()?;
    let started: u64 = starts.clone().map(|start| start.count).sum();
    // A producer is also fenced by its own timeout, and then starts again. Only the last timeout has an age.
    if all_timed_out(evidence).any(|it| {
        it.id == id
            && it.count.saturating_add(1) >= started
            && (it.count > 1 || is_effect_of(evidence, it, last))
    }) {
        return None;
    }
    // In a deployment the old instance is fenced, and ends. It neither stays nor takes the id back.
    let is_taken_back = starts.clone().any(|start| start.age_ms < first_age_ms);
    let severity = if is_taken_back || last.is_connected {
        Severity::Problem
    } else {
        Severity::Fact
    };
    let id = quoted(id);
    let own_id = "Give each running producer a transactional.id of its own.";
    let (observed, change) = if is_taken_back && started > 2 {
        (
            format!(
                "A producer with transactional id {id} was started {}, and earlier ones were fenced. Two producers \
                 probably share the id and fence each other.",
                times(started)
            ),
            format!("{own_id} If there is only one, raise its transaction.timeout.ms."),
        )
    } else if severity == Severity::Fact {
        (
            format!("A producer with transactional id {id} was fenced, and has disconnected."),
            String::new(),
        )
    } else {
        (
            format!(
                "A producer with transactional id {id} was fenced, probably because another has started with the same \
                 id, or because its transaction timed out."
            ),
            format!("{own_id} End each transaction within transaction.timeout.ms."),
        )
    };
    let involved = refusals.chain(starts.filter(|start| start.is_current()));
    let names = BTreeSet::from_iter(involved.map(|event| event.who()));
    let mut finding = last.to_finding(
        Symptom::WritesFail,
        Cause::FencedProducers,
        observed,
        change,
    );
    finding.who = Vec::from_iter(names.into_iter().take(3)).join(" and ");
    finding.about.topic = events.iter().find_map(|event| event.about.topic.clone());
    Some(finding.with(severity.until(last.age_ms)))
}

fn all_timed_out<'a>(
    evidence: &Evidence<'a>,
) -> impl Iterator<Item = &'a TimedOutTransaction> + use<'a> {
    evidence.reports.iter().flat_map(|it| &it.groups.timed_out)
}

/// Whether `refusal` came after the timeout, with no start of a producer in between.
fn is_effect_of(evidence: &Evidence<'_>, timed_out: &TimedOutTransaction, refusal: &Event) -> bool {
    let is_between = |start: &Event| {
        start.what == What::TookTransactionalId
            && start.about.transactional_id.as_ref() == Some(&timed_out.id)
            && start.age_ms < timed_out.age_ms
            && refusal.is_after(start)
    };
    refusal.age_ms <= timed_out.age_ms + SKEW_MS && !evidence.events.iter().any(is_between)
}

/// The transaction of a producer that has crashed times out as well, so it takes a sign of life to be sure.
pub(super) fn timed_out(evidence: &Evidence<'_>) -> Vec<Finding> {
    let findings = all_timed_out(evidence).map(|it| {
        let events = evidence.events.iter();
        let events = events.filter(|event| event.about.transactional_id.as_ref() == Some(&it.id));
        let refusal = (events.clone())
            .filter(|event| event.what.refusal().is_some() && is_effect_of(evidence, it, event))
            .min_by_key(|event| event.age_ms);
        let starts = events.filter(|event| event.what == What::TookTransactionalId);
        let start = starts.min_by_key(|event| event.age_ms);
        let still_runs = start.is_some_and(|start| start.is_connected && start.age_ms > it.age_ms);
        let (severity, why) = match refusal {
            Some(_) => (Severity::Problem, "The producer went on too late, and was refused"),
            None if still_runs => (Severity::Problem, "The producer is connected, and has neither committed nor aborted"),
            None => (
                if it.count > 1 { Severity::Note } else { Severity::Fact },
                "Its producer has not been heard since",
            ),
        };
        let age_ms = refusal.map_or(it.age_ms, |event| event.age_ms.min(it.age_ms));
        Finding {
            severity: severity.until(age_ms),
            symptom: Symptom::WritesFail,
            cause: Cause::TransactionTimeout,
            about: About { topic: it.topic.clone(), ..About::transactional_id(&it.id) },
            who: refusal.or(start).map_or_else(|| "a producer".to_owned(), Event::who),
            observed: format!(
                "The broker aborted {} of transactional id {} for outlasting transaction.timeout.ms ({}). {why}. \
                 Consumers with read_committed never get these records.",
                counted(it.count, "transaction"),
                quoted(&it.id),
                it.timeout_ms
            ),
            change: "Commit each transaction sooner, or raise the producer's transaction.timeout.ms.".to_owned(),
            age_ms,
            parts: Default::default(),
        }
    });
    findings.collect()
}

pub(super) fn one_for_each_record(evidence: &Evidence<'_>) -> Vec<Finding> {
    let firsts = (evidence.events.iter())
        .filter(|event| event.what == What::Wrote && event.client.is_some());
    let findings = firsts.filter_map(|first| {
        let find = |what: What| {
            (evidence.of_same_client(first)).find(|each| each.what == what && each.about == first.about)
        };
        let is_habit = |event: &Event, least| {
            event.is_current() && event.count >= least && event.span_ms() / event.count <= MOMENT_MS
        };
        let more = find(What::WroteMore);
        let event = match find(What::ClosedAfterOneRecord) {
            Some(closed) if is_habit(closed, MIN_CLOSED) => closed,
            _ if more.is_none() && is_habit(first, MIN_OPEN) => first,
            _ => return None,
        };
        if more.is_some_and(|more| more.is_after(event) || more.count >= event.count) {
            return None;
        }
        let observed = format!(
            "It connected {} to write a single record to {}. It probably creates a new producer for every record.",
            event.how_often(),
            event.about
        );
        let change = "Create one producer and reuse it for all records, so that it keeps its connections and can \
                      batch (linger.ms).";
        Some(event.to_finding(Symptom::WritesFail, Cause::ProducerPerRecord, observed, change.to_owned()).with(Severity::Note))
    });
    findings.collect()
}
