//! A misspelt name that nothing refuses, because the broker creates the topic.

use super::evidence::{Evidence, Occurred};
use crate::{Cause, Finding, Severity, Symptom};
use highwater_diagnosis::groups::Fetched;
use highwater_diagnosis::text::quoted;
use highwater_diagnosis::{Event, What};

/// Similar names may be meant, so it takes a consumer that waits at one of them while none reads the other.
pub(super) fn created_topic(evidence: &Evidence<'_>, event: &Event) -> Option<Finding> {
    let (What::AutoCreated, Some(topic)) = (&event.what, &event.about.topic) else {
        return None;
    };
    let other = evidence
        .reports
        .iter()
        .find_map(|it| it.lookalikes.get(topic))?;
    let has_since = |what: What, name: &String| {
        evidence.events.iter().any(|it| {
            it.what == what
                && it.about.topic.as_ref() == Some(name)
                && it.age_ms <= event.first_age_ms
        })
    };
    // Of two new topics, the later one stands for both.
    if has_since(What::AutoCreated, other) {
        return None;
    }
    let groups = evidence.reports.iter().flat_map(|it| &it.groups.groups);
    let readers = evidence.reports.iter().flat_map(|it| &it.groups.readers);
    let is_read = |name: &String| {
        groups
            .clone()
            .any(|it| it.members > 0 && it.topics.contains(name))
            || evidence.cluster.topic(name).open_cursors().next().is_some()
            || readers.clone().any(|it| {
                it.topic == *name && it.closed_age_ms.is_none() && it.fetched != Fetched::Never
            })
    };
    let mut cursors = evidence.cluster.topic(topic).cursors.iter();
    let has_delivered = cursors.any(|it| !it.delivered.is_empty())
        || readers
            .clone()
            .any(|it| it.topic == *topic && it.fetched == Fetched::Records);
    let is_written = has_since(What::Wrote, topic);
    if has_delivered || (is_written && is_read(topic)) {
        return None;
    }
    let is_active = event.is_current() || event.is_connected;
    let waits = if is_read(other) {
        is_written && is_active && !has_since(What::Wrote, other)
    } else {
        is_read(topic)
    };
    let severity = if waits {
        Severity::Problem
    } else {
        Severity::Fact
    };
    let observed = format!(
        "It asked for topic {}, which was then created automatically. Topic {} also exists.",
        quoted(topic),
        quoted(other)
    );
    let change = "Give producers and consumers the same name. With auto.create.topics.enable=false, brokers refuse \
                      a misspelt one.";
    let finding = event.to_finding(
        Symptom::NoRecords,
        Cause::MisspeltTopic,
        observed,
        change.to_owned(),
    );
    Some(
        finding
            .with(severity)
            .because("One of the names is probably misspelt."),
    )
}
