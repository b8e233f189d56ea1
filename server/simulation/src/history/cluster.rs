//! What the controller has promised: producer ids, and changes to topics.
//!
//! A broker may forward a change twice, so an error never proves that it had no effect.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::answer::Answer;
use super::register::Register;
use crate::verdict::{Verdict, Violation, ensure};

const CHANGES_STAY: &str = "acknowledged admin changes stay";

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
    is_deletion_sent: bool,
    deleted: Option<Answer>,
    /// A write of `None` has a result that the client cannot predict.
    properties: BTreeMap<String, Register<Option<String>>>,
}

#[derive(Debug, Default)]
pub(crate) struct ClusterHistory {
    producer_ids: BTreeMap<i64, Answer>,
    topics: BTreeMap<Uuid, Incarnation>,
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

    pub(crate) fn on_deletion_sent(&mut self, id: Uuid) {
        self.topics.entry(id).or_default().is_deletion_sent = true;
    }

    pub(crate) fn on_deleted(&mut self, id: Uuid, answer: Answer) {
        self.topics.entry(id).or_default().deleted = Some(answer);
    }

    fn property(&mut self, id: Uuid, name: &str) -> &mut Register<Option<String>> {
        let topic = self.topics.entry(id).or_default();
        topic.properties.entry(name.to_owned()).or_default()
    }

    pub(crate) fn on_change_sent(
        &mut self,
        id: Uuid,
        property: &str,
        value: Option<String>,
        sent_ms: u64,
    ) {
        self.property(id, property).on_sent(value, sent_ms);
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
            if found.is_none() && topic.is_deletion_sent {
                continue;
            }
            if let Some((expected, answer)) = topic.partitions {
                let count = found.map_or(0, |found| found.partitions);
                ensure!(
                    count >= expected,
                    CHANGES_STAY,
                    "{name} ({id}) has {count} partitions, but {answer} confirmed {expected}"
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
    fn a_topic_keeps_its_changes_until_it_is_deleted() {
        let mut cluster = ClusterHistory::default();
        cluster.on_topic(ID, "t", 2, Answer::at(1, 0));
        cluster.on_change_sent(ID, "key", Some("new".into()), 10);
        assert_eq!(cluster.check_topics(&state(2, "old")), Ok(()));
        cluster.on_changed(ID, "key", Some("new".into()), Answer::at(1, 10));
        assert!(cluster.check_topics(&state(2, "old")).is_err());
        assert!(cluster.check_topics(&state(1, "new")).is_err());
        assert!(cluster.check_topics(&[]).is_err());
        cluster.on_deletion_sent(ID);
        assert_eq!(cluster.check_topics(&[]), Ok(()));
        assert_eq!(cluster.check_topics(&state(2, "new")), Ok(()));
        cluster.on_deleted(ID, Answer::at(1, 20));
        assert!(cluster.check_topics(&state(2, "new")).is_err());
    }
}
