//! The lines that tell how the partitions differ between two images.

use std::collections::BTreeSet;
use std::fmt;

use highwater_replication::cluster::topic_name::is_internal;
use highwater_replication::cluster::topic_rules::{ReplicationDefaults, TopicRules};
use highwater_replication::cluster::{ClusterImage, PartitionImage, TopicImage};
use highwater_storage::{BrokerId, TopicId};

/// A topic in which more partitions have changed gets one line.
const PARTITIONS_OF_TOPIC: usize = 10;
/// The topics that do not fit into so many lines share one more.
const MAX_LINES: usize = 20;

/// Tells of the partitions of `topics`, the users' topics first.
pub(super) fn between(
    before: &ClusterImage,
    after: &ClusterImage,
    topics: &BTreeSet<TopicId>,
    defaults: &ReplicationDefaults,
) -> Vec<String> {
    let mut topics = Vec::from_iter(topics.iter().filter_map(|id| after.topic_by_id(*id)));
    topics.sort_by_key(|topic| (is_internal(&topic.name), &topic.name));
    let (mut lines, mut rest, mut other_topics) = (Vec::new(), Summary::default(), 0);
    for topic in topics {
        let rules = TopicRules::of(after, topic, defaults);
        let old =
            (before.topic_by_id(topic.id)).map(|old| (old, TopicRules::of(before, old, defaults)));
        let mut old_states = old.iter().flat_map(|(old, rules)| states(old, rules));
        let steps = (0..).zip(states(topic, &rules)).map(|(index, is)| Step {
            index,
            was: old_states.next(),
            is,
        });
        let changes = Vec::from_iter(steps.filter(Step::is_news));
        if changes.is_empty() {
            continue;
        }
        let room = MAX_LINES - lines.len();
        if changes.len() <= PARTITIONS_OF_TOPIC.min(room) {
            lines.extend(
                (changes.iter()).map(|step| format!("{}-{}: {step}", topic.name, step.index)),
            );
        } else if room > 0 {
            let mut summary = Summary::default();
            summary.add(&changes, states(topic, &rules));
            lines.push(format!("{}: {summary}", topic.name));
        } else {
            rest.add(&changes, states(topic, &rules));
            other_topics += 1;
        }
    }
    if other_topics > 0 {
        lines.push(format!("other topics ({other_topics}): {rest}"));
    }
    lines
}

/// A partition, with what its topic's settings make of it.
#[derive(Clone, Copy)]
struct State<'a> {
    partition: &'a PartitionImage,
    rules: &'a TopicRules,
}

fn states<'a>(topic: &'a TopicImage, rules: &'a TopicRules) -> impl Iterator<Item = State<'a>> {
    (topic.partitions.iter()).map(move |partition| State { partition, rules })
}

impl State<'_> {
    fn is_offline(self) -> bool {
        self.partition.leader.is_none()
    }

    /// Whether its leader refuses writes with `acks=all`.
    fn is_below_min_isr(self) -> bool {
        !self.is_offline() && self.rules.is_under_min_isr(self.partition)
    }

    fn is_under_replicated(self) -> bool {
        self.rules.missing_replicas(self.partition).next().is_some()
    }
}

/// What has happened to one partition.
struct Step<'a> {
    index: i32,
    /// `None` for a new partition.
    was: Option<State<'a>>,
    is: State<'a>,
}

impl Step<'_> {
    /// A new partition is news if it lacks a replica, or has already changed its leader.
    fn is_news(&self) -> bool {
        let is = self.is.partition;
        let Some(was) = self.was else {
            return is.leader_epoch.0 > 0 || self.is.is_under_replicated();
        };
        let isr = &was.partition.isr;
        is.leader_epoch != was.partition.leader_epoch
            || self.replaced_leader().is_some()
            || is.isr.len() != isr.len()
            || is.isr.iter().any(|id| !isr.contains(id))
            || self.is.is_below_min_isr() != was.is_below_min_isr()
    }

    /// The state before, if it had another leader.
    fn replaced_leader(&self) -> Option<&PartitionImage> {
        let was = self.was?.partition;
        (was.leader != self.is.partition.leader).then_some(was)
    }
}

impl fmt::Display for Step<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { was, is, .. } = *self;
        let (leader, epoch) = (ids(is.partition.leader), is.partition.leader_epoch);
        if let Some(was) = self.replaced_leader() {
            write!(f, "leader {} -> {leader}, epoch {epoch}, ", ids(was.leader))?;
        } else if was.is_none_or(|was| was.partition.leader_epoch != epoch) {
            write!(f, "leader {leader}, epoch {epoch}, ")?;
        }
        write!(f, "ISR {}", ids(is.partition.isr.iter().copied()))?;
        if is.is_offline() {
            write!(
                f,
                ": offline until a replica with all committed records returns"
            )
        } else if is.is_below_min_isr() {
            let minimum = is.rules.min_insync_replicas;
            write!(
                f,
                ", below min.insync.replicas={minimum}: writes with acks=all are refused"
            )
        } else if was.is_some_and(State::is_below_min_isr) {
            write!(f, ": writes with acks=all are accepted again")
        } else {
            Ok(())
        }
    }
}

fn ids(brokers: impl IntoIterator<Item = BrokerId>) -> String {
    let ids = Vec::from_iter(brokers.into_iter().map(|id| id.to_string()));
    if ids.is_empty() {
        "none".to_owned()
    } else {
        ids.join(",")
    }
}

/// Numbers of partitions: those that have changed, and the present state of all in their topics.
#[derive(Default)]
struct Summary {
    changed: usize,
    other_leader: usize,
    all: usize,
    under_replicated: usize,
    below_min_isr: usize,
    offline: usize,
}

impl Summary {
    fn add<'a>(&mut self, changes: &[Step<'_>], all: impl Iterator<Item = State<'a>>) {
        self.changed += changes.len();
        self.other_leader += changes.iter().filter_map(Step::replaced_leader).count();
        for state in all {
            self.all += 1;
            self.under_replicated += usize::from(state.is_under_replicated());
            self.below_min_isr += usize::from(state.is_below_min_isr());
            self.offline += usize::from(state.is_offline());
        }
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} partitions changed", self.changed, self.all)?;
        if self.other_leader > 0 {
            write!(f, ", {} of them their leader", self.other_leader)?;
        }
        let troubles = [
            (self.under_replicated, "under-replicated"),
            (self.below_min_isr, "below min.insync.replicas"),
            (self.offline, "offline"),
        ];
        let present = troubles.iter().filter(|(count, _)| *count > 0);
        let present = Vec::from_iter(present.map(|(count, trouble)| format!("{count} {trouble}")));
        if present.is_empty() {
            write!(f, "; now all in sync")
        } else {
            write!(f, "; now {}", present.join(", "))
        }
    }
}

#[cfg(test)]
mod tests {
    use highwater_replication::cluster::MetadataRecord;
    use highwater_replication::cluster::records::{PartitionRecord, TopicRecord};
    use uuid::Uuid;

    use super::*;

    const DEFAULTS: ReplicationDefaults = ReplicationDefaults {
        min_insync_replicas: 2,
        unclean_leader_election_enable: false,
    };

    /// A leader, its epoch and the ISR.
    type Row = (i32, i32, &'static [i32]);
    const WHOLE: Row = (2, 0, &[2, 1, 3]);
    const FAILED_OVER: Row = (1, 1, &[1, 3]);
    const ALONE: Row = (1, 1, &[1]);

    /// Topics with their numbers of partitions, which are all in the same state.
    fn image(topics: &[(String, i32)], (leader, leader_epoch, isr): Row) -> ClusterImage {
        let mut records: Vec<MetadataRecord> = Vec::new();
        for (id, (name, partitions)) in (100..).zip(topics) {
            let (name, topic_id) = (name.clone(), Uuid::from_u128(id));
            records.push(TopicRecord { name, topic_id }.into());
            records.extend((0..*partitions).map(|partition_id| {
                MetadataRecord::from(PartitionRecord {
                    partition_id,
                    topic_id,
                    replicas: vec![2, 1, 3],
                    isr: isr.to_vec(),
                    leader,
                    leader_epoch,
                    ..PartitionRecord::default()
                })
            }));
        }
        ClusterImage::empty("c").apply(&records, 0, 1).unwrap().0
    }

    fn lines(topics: &[(String, i32)], was: Row, is: Row) -> Vec<String> {
        let (before, after) = (image(topics, was), image(topics, is));
        let ids = after.topics().map(|topic| topic.id).collect();
        between(&before, &after, &ids, &DEFAULTS)
    }

    #[test]
    fn a_line_says_what_has_changed_and_what_follows_from_that() {
        for (was, is, line) in [
            (WHOLE, FAILED_OVER, "leader 2 -> 1, epoch 1, ISR 1,3"),
            (
                FAILED_OVER,
                ALONE,
                "ISR 1, below min.insync.replicas=2: writes with acks=all are refused",
            ),
            (
                ALONE,
                FAILED_OVER,
                "ISR 1,3: writes with acks=all are accepted again",
            ),
            (FAILED_OVER, (1, 2, &[1, 3]), "leader 1, epoch 2, ISR 1,3"),
            (
                ALONE,
                (-1, 2, &[]),
                "leader 1 -> none, epoch 2, ISR none: offline until a replica with all committed records returns",
            ),
        ] {
            assert_eq!(lines(&[("t".into(), 1)], was, is), [format!("t-0: {line}")]);
        }
        assert!(lines(&[("t".into(), 1)], WHOLE, (2, 0, &[1, 2, 3])).is_empty());
    }

    #[test]
    fn a_new_partition_is_told_only_if_it_has_not_stayed_whole() {
        for (state, expected) in [
            (WHOLE, &[][..]),
            (FAILED_OVER, &["t-0: leader 1, epoch 1, ISR 1,3"]),
        ] {
            let after = image(&[("t".into(), 1)], state);
            let ids = after.topics().map(|topic| topic.id).collect();
            assert_eq!(
                between(&image(&[], state), &after, &ids, &DEFAULTS),
                expected
            );
        }
    }

    #[test]
    fn a_large_topic_is_summed_up_and_hides_no_small_one() {
        let topics = [("__consumer_offsets".into(), 50), ("payments".into(), 1)];
        assert_eq!(
            lines(&topics, WHOLE, FAILED_OVER),
            [
                "payments-0: leader 2 -> 1, epoch 1, ISR 1,3",
                "__consumer_offsets: 50 of 50 partitions changed, 50 of them their leader; now 50 under-replicated"
            ]
        );
    }

    #[test]
    fn a_replica_that_is_being_added_makes_no_partition_under_replicated() {
        let image = image(&[("t".into(), 1)], FAILED_OVER);
        let topic = image.topic("t").unwrap();
        let rules = &TopicRules::of(&image, topic, &DEFAULTS);
        let mut moving = PartitionImage::clone(&topic.partitions[0]);
        moving.adding_replicas = vec![BrokerId(2)];
        let partitions = [&*topic.partitions[0], &moving];
        let found = partitions.map(|partition| State { partition, rules }.is_under_replicated());
        assert_eq!(found, [true, false]);
    }

    #[test]
    fn many_topics_share_a_line() {
        let topics = Vec::from_iter((0..100).map(|index| (format!("t{index:02}"), 3)));
        let lines = lines(&topics, FAILED_OVER, ALONE);
        assert_eq!(lines.len(), MAX_LINES + 1);
        assert_eq!(
            lines[MAX_LINES],
            "other topics (92): 276 of 276 partitions changed; now 276 under-replicated, 276 below min.insync.replicas"
        );
    }
}
