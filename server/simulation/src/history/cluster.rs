//! What the controller has promised: producer ids, and changes to topics.
//!
//! A change counts as possible from when it is sent until it is refused. One that times out stays possible for good.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::answer::Answer;
use super::register::Register;
use crate::verdict::{Verdict, Violation, ensure};

const CHANGES_STAY: &str = "acknowledged admin changes stay";
const REFUSALS_CHANGE_NOTHING: &str = "a refused admin change has no effect";

/// A topic as a broker describes it.
#[derive(Debug)]
pub(crate) struct TopicState {
    pub(crate) id: Uuid,
    pub(crate) partitions: usize,
    /// Settings, replica lists and whatever else can be overwritten, by name.
    pub(crate) properties: BTreeMap<String, String>,
}

#[derive(Debug, Default)]
struct Incarnation {
    name: String,
    /// The largest partition count that a broker has confirmed.
    partitions: Option<(usize, Answer)>,
    /// The deletions that were sent and not refused.
    deletions: usize,
    deleted: Option<Answer>,
    /// A write of `None` has a result that the client cannot predict.
    properties: BTreeMap<String, Register<Option<String>>>,
}

/// A change of a topic, as the history knows it.
#[derive(Debug, Clone)]
pub(crate) enum Change {
    Create {
        name: &'static str,
        partitions: usize,
    },
    Extend {
        name: &'static str,
        partitions: usize,
    },
    Delete(Uuid),
    /// A new value for a property of the topic.
    Overwrite(Uuid, String, Option<String>),
}

/// The requests for one topic name that were sent and not refused.
#[derive(Debug, Default)]
struct Requested {
    creations: usize,
    partition_counts: Vec<usize>,
}

#[derive(Debug, Default)]
pub(crate) struct ClusterHistory {
    producer_ids: BTreeMap<i64, Answer>,
    topics: BTreeMap<Uuid, Incarnation>,
    requested: BTreeMap<&'static str, Requested>,
}

impl ClusterHistory {
    pub(crate) fn on_producer_id(&mut self, id: i64, answer: Answer) -> Verdict {
        match self.producer_ids.insert(id, answer) {
            None => Ok(()),
            Some(earlier) => Err(Violation {
                invariant: "no producer id is given twice",
                message: format!("{id} was given by {earlier} and by {answer}"),
            }),
        }
    }

    /// A broker has created, extended or listed a topic.
    pub(crate) fn on_topic(&mut self, id: Uuid, name: &str, partitions: usize, answer: Answer) {
        let topic = self.topics.entry(id).or_default();
        if topic.partitions.is_none_or(|(known, _)| partitions > known) {
            topic.name = name.to_owned();
            topic.partitions = Some((partitions, answer));
        }
    }

    pub(crate) fn on_sent(&mut self, change: &Change, sent_ms: u64) {
        match change {
            Change::Create { name, partitions } | Change::Extend { name, partitions } => {
                let requested = self.requested.entry(name).or_default();
                requested.creations += usize::from(matches!(change, Change::Create { .. }));
                requested.partition_counts.push(*partitions);
            }
            Change::Delete(id) => self.topics.entry(*id).or_default().deletions += 1,
            Change::Overwrite(id, name, value) => {
                self.property(*id, name).on_sent(value.clone(), sent_ms)
            }
        }
    }

    /// Takes back `change`, which was the last one to be sent.
    pub(crate) fn on_refused(&mut self, change: &Change) {
        match change {
            Change::Create { name, .. } | Change::Extend { name, .. } => {
                let requested = self.requested.entry(name).or_default();
                requested.creations -= usize::from(matches!(change, Change::Create { .. }));
                requested.partition_counts.pop();
            }
            Change::Delete(id) => self.topics.entry(*id).or_default().deletions -= 1,
            Change::Overwrite(id, name, _) => self.property(*id, name).on_last_refused(),
        }
    }

    pub(crate) fn on_deleted(&mut self, id: Uuid, answer: Answer) {
        self.topics.entry(id).or_default().deleted = Some(answer);
    }

    fn property(&mut self, id: Uuid, name: &str) -> &mut Register<Option<String>> {
        let topic = self.topics.entry(id).or_default();
        topic.properties.entry(name.to_owned()).or_default()
    }

    pub(crate) fn on_changed(
        &mut self,
        id: Uuid,
        property: &str,
        value: Option<String>,
        answer: Answer,
    ) {
        self.property(id, property).on_acknowledged(&value, answer);
    }

    /// Judges all topics of a cluster that has come to rest.
    pub(crate) fn check_topics(&self, found: &[TopicState]) -> Verdict {
        for (id, topic) in &self.topics {
            let name = &topic.name;
            let found = found.iter().find(|found| found.id == *id);
            if let Some(deleted) = topic.deleted {
                ensure!(
                    found.is_none(),
                    CHANGES_STAY,
                    "{name} ({id}) is back, deleted by {deleted}"
                );
            }
            if found.is_none() && topic.deletions > 0 {
                continue;
            }
            if let Some((expected, answer)) = topic.partitions {
                let count = found.map_or(0, |found| found.partitions);
                ensure!(
                    count >= expected,
                    CHANGES_STAY,
                    "{name} ({id}) has {count} partitions, but {answer} confirmed {expected}, and no deletion was accepted"
                );
            }
            for (property, register) in &topic.properties {
                let value = found.and_then(|found| found.properties.get(property));
                let explains = |sent: &Option<String>| sent.is_none() || sent.as_ref() == value;
                if let Some((expected, answer)) = register.missed_write(|_, _| true, explains) {
                    return Err(Violation {
                        invariant: CHANGES_STAY,
                        message: format!(
                            "{name}: {property} is {value:?}, but {answer} acknowledged {expected:?}"
                        ),
                    });
                }
            }
        }
        self.check_requested()
    }

    /// No broker has shown a topic or a partition that only a refused request asked for.
    fn check_requested(&self) -> Verdict {
        for (name, requested) in &self.requested {
            let named = self.topics.values().filter(|topic| topic.name == *name);
            let shown = Vec::from_iter(named.filter_map(|topic| topic.partitions));
            ensure!(
                shown.len() <= requested.creations,
                REFUSALS_CHANGE_NOTHING,
                "{name} was created {} times, but all except {} requests were refused",
                shown.len(),
                requested.creations
            );
            for (count, answer) in shown {
                ensure!(
                    requested.partition_counts.contains(&count),
                    REFUSALS_CHANGE_NOTHING,
                    "{answer} showed {count} partitions of {name}, but each request for that many was refused"
                );
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: Uuid = Uuid::from_u128(7);

    fn state(partitions: usize, value: &str) -> [TopicState; 1] {
        [TopicState {
            id: ID,
            partitions,
            properties: [("key".to_owned(), value.to_owned())].into(),
        }]
    }

    #[test]
    fn a_producer_id_is_given_once() {
        let mut cluster = ClusterHistory::default();
        let accepted = [1, 2, 1].map(|id| cluster.on_producer_id(id, Answer::at(1, 0)).is_ok());
        assert_eq!(accepted, [true, true, false]);
    }

    #[test]
    fn a_change_that_shows_may_have_timed_out_but_was_not_refused() {
        let (name, value) = ("t", Some("new".to_owned()));
        for (change, shown, found) in [
            (
                Change::Create {
                    name,
                    partitions: 2,
                },
                (Uuid::max(), 2),
                &state(2, "old")[..],
            ),
            (
                Change::Extend {
                    name,
                    partitions: 3,
                },
                (ID, 3),
                &state(3, "old"),
            ),
            (Change::Delete(ID), (ID, 2), &[]),
            (
                Change::Overwrite(ID, "key".into(), value),
                (ID, 2),
                &state(2, "new"),
            ),
        ] {
            let mut cluster = ClusterHistory::default();
            cluster.on_sent(
                &Change::Create {
                    name,
                    partitions: 2,
                },
                0,
            );
            cluster.on_topic(ID, name, 2, Answer::at(1, 0));
            cluster.on_sent(&Change::Overwrite(ID, "key".into(), Some("old".into())), 0);
            cluster.on_changed(ID, "key", Some("old".into()), Answer::at(1, 0));
            // The second topic of that name is gone again.
            cluster.on_sent(&Change::Delete(Uuid::max()), 5);
            cluster.on_sent(&change, 10);
            cluster.on_topic(shown.0, name, shown.1, Answer::at(1, 20));
            assert_eq!(cluster.check_topics(found), Ok(()), "{change:?}");
            cluster.on_refused(&change);
            assert!(cluster.check_topics(found).is_err(), "{change:?}");
        }
    }

    #[test]
    fn a_topic_keeps_its_changes_until_it_is_deleted() {
        let mut cluster = ClusterHistory::default();
        cluster.on_topic(ID, "t", 2, Answer::at(1, 0));
        cluster.on_sent(&Change::Overwrite(ID, "key".into(), Some("new".into())), 10);
        assert_eq!(cluster.check_topics(&state(2, "old")), Ok(()));
        cluster.on_changed(ID, "key", Some("new".into()), Answer::at(1, 10));
        assert!(cluster.check_topics(&state(2, "old")).is_err());
        assert!(cluster.check_topics(&state(1, "new")).is_err());
        assert!(cluster.check_topics(&[]).is_err());
        cluster.on_sent(&Change::Delete(ID), 20);
        assert_eq!(cluster.check_topics(&[]), Ok(()));
        assert_eq!(cluster.check_topics(&state(2, "new")), Ok(()));
        cluster.on_deleted(ID, Answer::at(1, 20));
        assert!(cluster.check_topics(&state(2, "new")).is_err());
    }
}
