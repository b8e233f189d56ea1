//! What the readers and writers of a topic do, whether or not they have a group.

use std::ops::Range;

use highwater_diagnosis::text::{duration, quoted};
use highwater_diagnosis::traffic::Writer;
use highwater_diagnosis::{About, Client};

use crate::cluster::{Cluster, Topic};
use crate::times::MOMENT_MS;
use crate::words::{client_or, counted};
use crate::{Cause, Finding, Severity, Symptom};

/// The timestamps that are in 1970 as milliseconds, and in this century as seconds.
const SECONDS: Range<i64> = 1_000_000_000..4_000_000_000;
/// A wait of this length counts while there are records.
const LONG_WAIT_MS: u64 = 5000;

pub(super) fn findings(cluster: &Cluster<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (name, topic) in cluster.topics() {
        let subject = Subject { name, topic };
        findings.extend(
            topic
                .writers
                .iter()
                .filter_map(|it| subject.expired_timestamps(it)),
        );
        findings.extend(subject.waits_for_bytes());
    }
    findings
}

struct Subject<'a> {
    name: &'a str,
    topic: &'a Topic<'a>,
}

impl Subject<'_> {
    fn finding(
        &self,
        (cause, severity): (Cause, Severity),
        who: String,
        observed: String,
        change: &str,
    ) -> Finding {
        Finding {
            severity,
            symptom: Symptom::NoRecords,
            cause,
            about: About::topic(self.name),
            who,
            observed,
            change: change.to_owned(),
            age_ms: 0,
            parts: Default::default(),
        }
    }

    /// A copy of old records is written with their timestamps on purpose, but is deleted just the same.
    fn expired_timestamps(&self, writer: &Writer) -> Option<Finding> {
        let timestamp = writer.expired_timestamp?;
        let is_corrected = writer.closed_age_ms.is_some()
            && self.topic.writers.iter().any(|later| {
                later.age_ms < writer.age_ms
                    && later.client.as_ref().map(Client::family)
                        == writer.client.as_ref().map(Client::family)
            });
        let (severity, unit) = if SECONDS.contains(&timestamp) {
            (
                Severity::Problem,
                " It is a date in 1970, and probably counts seconds.",
            )
        } else {
            (Severity::Note, "")
        };
        let finding = self.finding(
            (Cause::ExpiredTimestamp, severity.until(writer.age_ms)),
            client_or(writer.client.as_ref(), "a producer"),
            format!(
                "It wrote a record to topic {} with the timestamp {timestamp}, which is older than the topic's \
                 retention.ms.{unit} The next retention check deletes a segment that has only such records.",
                quoted(self.name)
            ),
            "Send milliseconds since 1970. If the time is meant, raise the topic's retention.ms, or set its \
             message.timestamp.type=LogAppendTime.",
        );
        (!is_corrected).then_some(Finding {
            age_ms: writer.age_ms,
            ..finding
        })
    }

    /// A consumer that batches waits on purpose. So it counts only if it has got nothing yet, and no more is arriving.
    fn waits_for_bytes(&self) -> impl Iterator<Item = Finding> {
        let patient = self.topic.open_cursors();
        let patient = patient.filter(|it| it.min_bytes > 1 && it.max_wait_ms >= LONG_WAIT_MS);
        patient.filter_map(|cursor| {
            let log = self.topic.logs.get(&cursor.partition)?;
            let is_held = cursor.fetch_age_ms == 0 && cursor.position < log.stable_end;
            let is_filling = self.topic.writers.iter().any(|writer| writer.age_ms < MOMENT_MS);
            (is_held && cursor.delivered.is_empty() && !is_filling).then(|| self.finding(
                (Cause::WaitsForBytes, Severity::Note),
                client_or(cursor.client.as_ref(), "a consumer"),
                format!(
                    "Its fetches of topic {} ask for at least {}, and wait up to {} for them. While less arrives, \
                     records are that much late.",
                    quoted(self.name),
                    counted(cursor.min_bytes, "byte"),
                    duration(cursor.max_wait_ms)
                ),
                "For less delay, lower fetch.min.bytes or fetch.max.wait.ms (librdkafka: fetch.wait.max.ms; kafka-go: \
                 MinBytes and MaxWait).",
            ))
        })
    }
}
