//! What the readers and writers of a topic do, whether or not they have a group.

use std::collections::BTreeSet;
use std::ops::Range;

use highwater_diagnosis::text::{duration, quoted};
use highwater_diagnosis::traffic::{LogRange, Writer};
use highwater_diagnosis::{About, Client, What};

use crate::cluster::{Cluster, SKEW_MS, Topic, may_be_same};
use crate::words::{client_or, counted};
use crate::{Cause, Finding, Severity, Symptom};

/// The timestamps that are in 1970 as milliseconds, and in this century as seconds.
const SECONDS: Range<i64> = 1_000_000_000..4_000_000_000;
/// Twice the default of `fetch.max.wait.ms`. A fetch that may wait so long for its bytes is worth a remark.
const LONG_WAIT_MS: u64 = 1000;
/// A wait of this length counts while there are records.
const VERY_LONG_WAIT_MS: u64 = 5000;
/// So many records in one partition, and none in the others, are no accident of a round robin.
const MIN_LOPSIDED: i64 = 10;

pub(super) fn findings(cluster: &Cluster<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (name, topic) in cluster.topics() {
        let subject = Subject {
            cluster,
            name,
            topic,
        };
        findings.extend(
            topic
                .writers
                .iter()
                .filter_map(|it| subject.expired_timestamps(it)),
        );
        findings.extend(subject.waits_for_bytes());
        findings.extend(subject.no_records());
        findings.extend(subject.aborted_records());
        findings.extend(subject.lopsided());
    }
    findings.extend(never_wrote(cluster));
    findings
}

struct Subject<'a> {
    cluster: &'a Cluster<'a>,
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
        }
    }

    fn logs(&self) -> impl Iterator<Item = &LogRange> {
        self.topic.logs.values()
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

    fn waits_for_bytes(&self) -> impl Iterator<Item = Finding> {
        let patient = self.topic.open_cursors();
        let patient = patient.filter(|it| it.min_bytes > 1 && it.max_wait_ms >= LONG_WAIT_MS);
        patient.filter_map(|cursor| {
            let log = self.topic.logs.get(&cursor.partition)?;
            let is_held = cursor.fetch_age_ms == 0 && cursor.position < log.stable_end;
            let severity = match is_held {
                true if cursor.max_wait_ms >= VERY_LONG_WAIT_MS => Severity::Note,
                _ if is_held || cursor.max_wait_ms >= VERY_LONG_WAIT_MS => Severity::Doubtful,
                _ => Severity::Usual,
            };
            Some(self.finding(
                (Cause::WaitsForBytes, severity),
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

    fn no_records(&self) -> Option<Finding> {
        let reader = (self.topic.cursors.iter()).min_by_key(|it| it.closed_age_ms)?;
        if !reader.delivered.is_empty() || self.logs().any(|log| log.start < log.end) {
            return None;
        }
        let name = quoted(self.name);
        let is_created = self
            .cluster
            .events()
            .any(|it| it.what == What::AutoCreated && it.about.topic.as_deref() == Some(self.name));
        let (observed, change) = if self.logs().any(|log| log.end > 0) {
            (
                format!(
                    "All records of topic {name} have been deleted, by retention or by a request."
                ),
                "To keep records for longer, raise the topic's retention.ms or retention.bytes. Retention goes by the \
                 records' timestamps.",
            )
        } else {
            self.logs().next()?;
            let origin = if is_created {
                ", which was created automatically"
            } else {
                ""
            };
            (
                format!("No record has been written to topic {name}{origin}."),
                "Check that the producer uses this name and this cluster, and calls flush() before it ends.",
            )
        };
        let who = client_or(reader.client.as_ref(), "a consumer");
        Some(self.finding((Cause::EmptyTopic, Severity::Usual), who, observed, change))
    }

    fn aborted_records(&self) -> Option<Finding> {
        let readers = self.topic.cursors.iter().filter(|cursor| {
            let log = self.topic.logs.get(&cursor.partition);
            !cursor.delivered.is_empty() && log.is_some_and(|log| log.has_aborts)
        });
        let reader = readers.min_by_key(|it| (it.closed_age_ms, it.reads_committed))?;
        let (effect, change) = if reader.reads_committed {
            (
                "uses read_committed, so it skips their records",
                "If these records are missed, find out why the producer does not commit.",
            )
        } else {
            (
                "uses read_uncommitted, so it gets their records too",
                "To get only committed records, set isolation.level=read_committed.",
            )
        };
        let observed = format!(
            "Topic {} has aborted transactions. This consumer {effect}.",
            quoted(self.name)
        );
        let who = client_or(reader.client.as_ref(), "a consumer");
        Some(self.finding(
            (Cause::AbortedRecords, Severity::Usual),
            who,
            observed,
            change,
        ))
    }

    fn lopsided(&self) -> Option<Finding> {
        let used = Vec::from_iter(self.logs().filter(|log| log.end > 0));
        let [only] = used[..] else { return None };
        let writer = self.topic.writers.iter().min_by_key(|it| it.age_ms)?;
        (self.topic.logs.len() > 1 && only.end >= MIN_LOPSIDED).then(|| {
            self.finding(
                (Cause::OnePartition, Severity::Usual),
                client_or(writer.client.as_ref(), "a producer"),
                format!(
                    "All {} records of topic {} went to partition {}, so only one member of a group gets any. They \
                     have one key or name the partition, or they have no key and the partitioner sticks to one \
                     partition for each batch.",
                    only.end,
                    quoted(self.name),
                    only.partition
                ),
                "To spread the records, give them different keys.",
            )
        })
    }
}

/// A client that looks up a topic and leaves is a tool, or a producer whose records never left its buffer. It is named
/// only if its id says that it is a producer: some producers ask for all topics at once, which leaves no trace, so the
/// one client that is seen may be the tool with which the user looked for the records.
fn never_wrote(cluster: &Cluster<'_>) -> impl Iterator<Item = Finding> {
    // A consumer has nothing to write, and a client that was refused has tried.
    let excused = cluster.events().filter(|it| {
        it.what == What::SoughtCoordinator
            || it.what.error().is_some()
            || matches!(it.what, What::Rejected { .. })
    });
    let excused = BTreeSet::from_iter(excused.map(|it| &it.client));
    let gone = cluster
        .events()
        .filter(|it| it.what == What::SoughtTopic && !it.is_connected);
    gone.filter_map(move |event| {
        let name = event.about.topic.as_deref()?;
        let (topic, client) = (cluster.topic(name), event.client.as_ref());
        let is_empty = topic.logs.values().all(|log| log.end == 0);
        let is_used = !(is_empty || cluster.has_all_writers())
            || topic.writers.iter().any(|it| it.age_ms <= event.first_age_ms + SKEW_MS || may_be_same(it.client.as_ref(), client))
            || (topic.cursors.iter()).any(|it| may_be_same(it.client.as_ref(), client));
        if topic.logs.is_empty() || is_used || excused.contains(&event.client) {
            return None;
        }
        let name = quoted(name);
        let (severity, who, seen) = if client.is_some_and(|it| it.id.contains("producer")) {
            let seen = format!("It looked up topic {name} and disconnected, and no record has arrived since. If it had records, it");
            (Severity::Doubtful, event.who(), seen)
        } else if is_empty {
            let seen = format!("Topic {name} is empty. If a producer had records for it, it");
            (Severity::Usual, "an unknown producer".to_owned(), seen)
        } else {
            return None;
        };
        Some(Finding {
            severity,
            symptom: Symptom::WritesFail,
            cause: Cause::NeverWrote,
            about: event.about.clone(),
            who,
            observed: format!("{seen} ended before it had sent them, failed on them itself, or cannot reach the leader."),
            change: "Call flush() or close() before the program ends, and check the result of each send.".to_owned(),
            age_ms: event.age_ms,
        })
    })
}
