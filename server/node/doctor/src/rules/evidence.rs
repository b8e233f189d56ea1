//! The events of all brokers as one list.

use std::collections::BTreeMap;

use highwater_diagnosis::text::{duration, times};
use highwater_diagnosis::{Client, Event, LASTING_MS, RECENT_MS, Report};

use crate::cluster::Cluster;
use crate::{Cause, Finding, Severity, Symptom};

/// Brokers are not asked at the same instant, so ages that differ by less say nothing about order.
const SKEW_MS: u64 = 500;

pub(super) struct Evidence<'a> {
    pub(super) cluster: &'a Cluster<'a>,
    pub(super) reports: &'a [Report],
    /// Ordered by client. What the clients of one [family](Client::family) did at several brokers is one event.
    pub(super) events: Vec<Event>,
}

impl<'a> Evidence<'a> {
    pub(super) fn of(cluster: &'a Cluster<'a>) -> Self {
        let reports = cluster.reports;
        let mut all = Vec::from_iter(reports.iter().flat_map(|report| &report.events));
        all.sort_by_key(|event| event.age_ms);
        let mut merged = BTreeMap::new();
        for event in all {
            let add = |latest: &mut Event| {
                if event.age_ms <= latest.first_age_ms.saturating_add(RECENT_MS) {
                    latest.count = latest.count.saturating_add(event.count);
                    latest.first_age_ms = latest.first_age_ms.max(event.first_age_ms);
                    latest.is_connected |= event.is_connected;
                }
            };
            let key = (family(event), &event.about, &event.what);
            (merged.entry(key).and_modify(add)).or_insert_with(|| event.clone());
        }
        let events = merged.into_values().collect();
        Self {
            cluster,
            reports,
            events,
        }
    }

    /// All events of the client of `event`.
    pub(super) fn of_same_client(&self, event: &Event) -> std::slice::Iter<'_, Event> {
        let start = (self.events).partition_point(|each| family(each) < family(event));
        let end = (self.events).partition_point(|each| family(each) <= family(event));
        self.events[start..end].iter()
    }
}

fn family(event: &Event) -> Option<[&str; 3]> {
    event.client.as_ref().map(Client::family)
}

/// What the rules ask of an event.
pub(super) trait Occurred {
    fn is_current(&self) -> bool;
    /// Whether it has recurred for longer than anything that passes by itself.
    fn is_lasting(&self) -> bool;

    fn is_after(&self, other: &Self) -> bool;

    /// The time from the first occurrence to the last.
    fn span_ms(&self) -> u64;

    /// Such as `3 times in 9 s`.
    fn how_often(&self) -> String;

    /// A problem while the event is current, and afterwards a thing of the past.
    fn to_finding(
        &self,
        symptom: Symptom,
        cause: Cause,
        observed: String,
        change: String,
    ) -> Finding;
}

impl Occurred for Event {
    fn is_lasting(&self) -> bool {
        self.count > 2 && self.span_ms() >= LASTING_MS
    }

    fn is_current(&self) -> bool {
        self.age_ms <= RECENT_MS
    }

    fn is_after(&self, other: &Self) -> bool {
        self.age_ms < other.age_ms.saturating_sub(SKEW_MS)
    }

    fn span_ms(&self) -> u64 {
        self.first_age_ms.saturating_sub(self.age_ms)
    }

    fn how_often(&self) -> String {
        match self.span_ms() {
            0..1000 => times(self.count),
            span_ms => format!("{} in {}", times(self.count), duration(span_ms)),
        }
    }

    fn to_finding(
        &self,
        symptom: Symptom,
        cause: Cause,
        observed: String,
        change: String,
    ) -> Finding {
        Finding {
            severity: Severity::Problem.until(self.age_ms),
            symptom,
            cause,
            about: self.about.clone(),
            who: self.who(),
            observed,
            change,
            age_ms: self.age_ms,
            parts: Default::default(),
        }
    }
}
