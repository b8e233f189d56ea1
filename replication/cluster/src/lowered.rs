//! Topics that a broker has created with fewer replicas than it wanted, because the cluster had too few brokers. The
//! controller adds the missing replicas as brokers join, and then raises the topic's `min.insync.replicas`.
//!
//! The broker says what it wanted in a tagged field of CreateTopics. The controller stores that with the topic, as a
//! *note*: a setting of broker -3, which cannot exist. Earlier releases and Apache Kafka ignore both.
//!
//! # Invariants
//!
//! - Replicas are only appended, by an ordinary reassignment. No replica or leadership moves.
//! - A note says how many replicas the partitions were last given. If one has fewer, a user has taken them away, and
//!   that partition is left alone. So is a `min.insync.replicas` that a user has set.
//!
//! # Example
//!
//! | event | replicas | `min.insync.replicas` | note |
//! |---|---|---|---|
//! | broker 1 creates the topic | 1 | 1 | `1:3:2:set` |
//! | broker 2 joins | 1, 2 | 1 | `2:3:2:set` |
//! | broker 3 joins | 1, 2, 3 | 1 | `3:3:2:set` |
//! | both have caught up | 1, 2, 3 | 2 | |

use std::fmt;
use std::sync::Arc;

use highwater_types::{BrokerId, TopicId};

use super::configs::config_record;
use super::cordon::is_cordoned;
use super::create_topics::CreatedTopic;
use super::election_context::ElectionContext;
use super::image::{BrokerRegistration, ClusterImage, ConfigResource, PartitionImage, TopicImage};
use super::load::Loads;
use super::partition_change::PartitionChangeBuilder;
use super::records::MetadataRecord;
use super::topic_name::{GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC};
use super::topic_rules::{MIN_INSYNC_REPLICAS, ReplicationDefaults, TopicRules};

const KEY_PREFIX: &str = "lowered.topic.";
/// Ends the text of a [`Wanted`] that [is set](Wanted::is_set).
const SET: &str = ":set";

/// Each internal topic, with what precedes `.replication.factor` and `.min.isr` in the names of a broker's settings.
pub const INTERNAL_TOPICS: [(&str, &str); 4] = [
    (GROUP_METADATA_TOPIC, "offsets.topic"),
    (TRANSACTION_STATE_TOPIC, "transaction.state.log"),
    (SHARE_GROUP_STATE_TOPIC, "share.coordinator.state.topic"),
    ("_schemas", "offsets.topic"),
];

/// The prefix of an [internal topic](INTERNAL_TOPICS).
pub fn settings_prefix(topic: &str) -> Option<&'static str> {
    let found = INTERNAL_TOPICS.iter().find(|(name, _)| *name == topic);
    found.map(|(_, prefix)| *prefix)
}

/// What a topic would have been created with in a cluster of enough brokers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Wanted {
    pub replicas: usize,
    /// The topic's own `min.insync.replicas` is raised to this, so 1 leaves it as it is.
    pub min_isr: usize,
    /// Whether a setting of the broker asked for `replicas`. Releases 0.1.25 to 0.1.32 never said so.
    pub is_set: bool,
}

impl Wanted {
    /// Reads what `to_string` has written.
    pub fn parse(text: &str) -> Option<Self> {
        let (replicas, min_isr) = text.trim_end_matches(SET).split_once(':')?;
        Some(Self {
            replicas: replicas.parse().ok()?,
            min_isr: min_isr.parse().ok()?,
            is_set: text.ends_with(SET),
        })
    }

    /// The note that goes with the records of the `created` topic.
    pub fn note(self, created: &CreatedTopic) -> MetadataRecord {
        let note = Note {
            given: created.replication_factor.unsigned_abs().into(),
            wanted: self,
        };
        note_record(created.topic_id, Some(note))
    }
}

impl fmt::Display for Wanted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let suffix = if self.is_set { SET } else { "" };
        write!(f, "{}:{}{suffix}", self.replicas, self.min_isr)
    }
}

#[derive(Debug, Clone, Copy)]
struct Note {
    /// The replication factor that the topic was created with, or last raised to.
    given: usize,
    wanted: Wanted,
}

impl Note {
    fn parse(text: &str) -> Option<Self> {
        let (given, wanted) = text.split_once(':')?;
        Some(Self {
            given: given.parse().ok()?,
            wanted: Wanted::parse(wanted)?,
        })
    }

    fn of(image: &ClusterImage, topic: TopicId) -> Option<Self> {
        Self::parse(image.configs(&resource())?.get(&key(topic))?)
    }
}

fn resource() -> ConfigResource {
    ConfigResource::broker(BrokerId(-3))
}

fn key(topic: TopicId) -> String {
    format!("{KEY_PREFIX}{}", topic.0)
}

fn note_record(topic: TopicId, note: Option<Note>) -> MetadataRecord {
    let value = note.map(|Note { given, wanted }| format!("{given}:{wanted}"));
    config_record(&resource(), &key(topic), value)
}

/// Whether the controller still has something to raise in this topic.
pub fn is_lowered(image: &ClusterImage, topic: TopicId) -> bool {
    Note::of(image, topic).is_some()
}

/// The record that leaves the `min.insync.replicas` of a lowered topic to the user who is setting it.
pub(super) fn keep_min_isr(image: &ClusterImage, topic: &str) -> Option<MetadataRecord> {
    let id = image.topic(topic)?.id;
    let mut note = Note::of(image, id).filter(|note| note.wanted.min_isr > 1)?;
    note.wanted.min_isr = 1;
    Some(note_record(id, Some(note)))
}

/// What a [`Step`] raises, and to which value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Raised {
    Replicas {
        topic: Arc<str>,
        replicas: usize,
    },
    MinIsr {
        topic: Arc<str>,
        min_isr: usize,
    },
    /// The topic has got or lost an [automatic minimum](super::automatic_min_isr) of its own.
    AutomaticMinIsr {
        topic: Arc<str>,
        has_own: bool,
    },
}

/// One change of one topic.
#[derive(Debug, Default)]
pub struct Step {
    pub records: Vec<MetadataRecord>,
    /// `None` if only the note changes.
    pub raised: Option<Raised>,
}

impl Step {
    fn removing_note(topic: TopicId) -> Self {
        Self {
            records: vec![note_record(topic, None)],
            raised: None,
        }
    }
}

/// The next change that is due, if any. `limited` gets a topic's name and what was wanted for it, and returns what is
/// still wanted.
pub fn next_step(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    limited: &dyn Fn(&str, Wanted) -> Wanted,
) -> Option<Step> {
    image.configs(&resource())?.iter().find_map(|(key, value)| {
        let id = TopicId(key.strip_prefix(KEY_PREFIX)?.parse().ok()?);
        let Some(topic) = image.topic_by_id(id) else {
            return Some(Step::removing_note(id));
        };
        let mut note = Note::parse(value)?;
        note.wanted = limited(&topic.name, note.wanted);
        let rules = TopicRules::of(image, topic, defaults);
        if note.given >= note.wanted.replicas {
            raise_min_isr(topic, &rules, note.wanted.min_isr)
        } else {
            add_replicas(
                ElectionContext::without_reports(image, defaults),
                topic,
                &rules,
                note,
            )
        }
    })
}

/// Gives the partitions as many of the wanted replicas as the running brokers allow.
fn add_replicas(
    context: ElectionContext<'_>,
    topic: &TopicImage,
    rules: &TopicRules,
    note: Note,
) -> Option<Step> {
    let image = context.image;
    let short = (0..).zip(&topic.partitions).filter(|(_, partition)| {
        (note.given..note.wanted.replicas).contains(&partition.staying_replicas().count())
    });
    let mut given = note.wanted.replicas;
    for (_, partition) in short.clone() {
        // Without a leader, an empty replica could win an unclean election. And a user's move ends first.
        if partition.leader.is_none() || !partition.removing_replicas.is_empty() {
            return None;
        }
        let free = free_brokers(image, rules, &partition.replicas).count();
        given = given.min(partition.replicas.len() + free);
        if given == note.given {
            return None;
        }
    }
    let mut loads = Loads::default();
    for partition in &topic.partitions {
        loads.add(partition.staying_replicas());
    }
    let mut records = Vec::new();
    for (index, partition) in short {
        let mut replicas = partition.replicas.clone();
        let mut adding = partition.adding_replicas.clone();
        while replicas.len() < given {
            let broker = best_broker(image, rules, &replicas, &loads)?;
            loads.add([broker]);
            replicas.push(broker);
            adding.push(broker);
        }
        let change = PartitionChangeBuilder::new(context, rules, index, partition)
            .target_replicas(replicas)
            .target_adding(adding);
        records.extend(change.build().map(MetadataRecord::from));
    }
    let raised = (!records.is_empty()).then(|| Raised::Replicas {
        topic: Arc::clone(&topic.name),
        replicas: given,
    });
    records.push(note_record(topic.id, Some(Note { given, ..note })));
    Some(Step { records, raised })
}

/// The brokers that could join `replicas` and their ISR.
fn free_brokers<'a>(
    image: &'a ClusterImage,
    rules: &TopicRules,
    replicas: &[BrokerId],
) -> impl Iterator<Item = &'a Arc<BrokerRegistration>> {
    image.brokers().values().filter(move |broker| {
        let is_open = broker.is_active() && !is_cordoned(broker);
        is_open && !rules.is_observer(broker.id) && !replicas.contains(&broker.id)
    })
}

/// The free broker whose rack has the fewest of `replicas`, and then the one with the fewest replicas.
fn best_broker(
    image: &ClusterImage,
    rules: &TopicRules,
    replicas: &[BrokerId],
    of_topic: &Loads,
) -> Option<BrokerId> {
    let best = free_brokers(image, rules, replicas).min_by_key(|broker| {
        let others = replicas.iter().filter_map(|id| image.broker(*id));
        (
            others.filter(|other| other.rack == broker.rack).count(),
            of_topic.of(broker.id).replicas,
            image.loads.of(broker.id).replicas,
        )
    });
    best.map(|broker| broker.id)
}

/// The last step. It raises `min.insync.replicas` once that blocks no write, and only if each partition can then still
/// lose a replica. No partition has eligible leader replicas at that point, so there are none to clear.
fn raise_min_isr(topic: &TopicImage, rules: &TopicRules, min_isr: usize) -> Option<Step> {
    let has_spare = |partition: &Arc<PartitionImage>| {
        let staying = partition.staying_replicas();
        staying.filter(|id| !rules.is_observer(*id)).count() > min_isr
    };
    let is_ready = |partition: &Arc<PartitionImage>| {
        !partition.is_reassigning() && partition.isr.len() > min_isr
    };
    let mut step = Step::removing_note(topic.id);
    if rules.min_insync_replicas >= min_isr || !topic.partitions.iter().all(has_spare) {
        return Some(step);
    }
    if !topic.partitions.iter().all(is_ready) {
        return None;
    }
    let topic = Arc::clone(&topic.name);
    let resource = ConfigResource::topic(Arc::clone(&topic));
    let setting = config_record(&resource, MIN_INSYNC_REPLICAS, Some(min_isr.to_string()));
    step.records.push(setting);
    step.raised = Some(Raised::MinIsr { topic, min_isr });
    Some(step)
}
