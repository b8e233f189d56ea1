//! Turns the controller's decisions, the nodes' log lines and views of the cluster into events. Each event is a line of
//! text with the replication rule that caused it. This module does no I/O.

mod log_lines;

use std::collections::BTreeSet;

use highwater_replication::cluster::topic_rules::{ReplicationDefaults, TopicRules};
use highwater_replication::cluster::{ClusterImage, PartitionImage};
use highwater_storage::BrokerId;

pub(crate) use self::log_lines::of_log;
use crate::view::View;

/// The category of an event, which the page shows as an icon and a label.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// An action of the user or of a lesson.
    Control,
    Leader,
    Follower,
    Isr,
    HighWatermark,
    Fenced,
    Truncated,
    Lost,
    Refused,
}

impl Kind {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Kind::Control => "control",
            Kind::Leader => "leader",
            Kind::Follower => "follower",
            Kind::Isr => "isr",
            Kind::HighWatermark => "high watermark",
            Kind::Fenced => "fenced",
            Kind::Truncated => "truncated",
            Kind::Lost => "lost",
            Kind::Refused => "refused",
        }
    }
}

/// One line of the narration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Event {
    pub(crate) kind: Kind,
    pub(crate) text: String,
    /// The replication rule that caused the event. Empty for a user's action.
    pub(crate) rule: &'static str,
    /// If the event is a move of the high watermark, the previous offset. Consecutive moves are merged into one event.
    pub(crate) moved_from: Option<i64>,
}

impl Event {
    pub(crate) fn new(kind: Kind, text: impl Into<String>, rule: &'static str) -> Self {
        Event {
            kind,
            text: text.into(),
            rule,
            moved_from: None,
        }
    }

    /// One event that combines `before` and this event, if both are moves of the high watermark.
    pub(crate) fn merged(&self, before: &Event) -> Option<Event> {
        let from = before.moved_from?;
        let own_from = self.moved_from?;
        let text = self
            .text
            .replacen(&own_from.to_string(), &from.to_string(), 1);
        Some(Event {
            text,
            moved_from: Some(from),
            ..self.clone()
        })
    }
}

/// The events for the changes that one controller commit made to the topic's partition. The metadata before and after a
/// single commit reveals the cause of a change. Polling the brokers would not, because any number of commits may happen
/// between two polls.
pub(crate) fn of_decision(before: &ClusterImage, after: &ClusterImage, topic: &str) -> Vec<Event> {
    let (Some(was), Some(is)) = (before.partition(topic, 0), after.partition(topic, 0)) else {
        return Vec::new();
    };
    let brokers = |is_so: &dyn Fn(BrokerId) -> bool| {
        was.replicas
            .iter()
            .copied()
            .filter(|id| is_so(*id))
            .collect()
    };
    let run = |image: &ClusterImage, id| image.broker(id).map(|broker| broker.epoch);
    let (old_rules, rules) = (rules_of(before, topic), rules_of(after, topic));
    let changed = old_rules.as_ref().zip(rules.as_ref());
    let mut events = changed.map_or_else(Vec::new, |(was, is)| of_settings(was, is));
    let circumstances = Circumstances {
        inactive: brokers(&|id| !after.is_active(id)),
        restarted: brokers(&|id| run(before, id) != run(after, id)),
        allows_unclean: rules.is_some_and(|rules| rules.unclean_leader_election),
    };
    events.extend(of_change(was, is, &circumstances));
    events
}

/// The topic's replication settings, whoever has set them.
pub(crate) fn rules_of(image: &ClusterImage, topic: &str) -> Option<TopicRules> {
    let topic = image.topic(topic)?;
    Some(TopicRules::of(
        image,
        topic,
        &ReplicationDefaults::default(),
    ))
}

fn of_settings(was: &TopicRules, is: &TopicRules) -> Vec<Event> {
    let told = |rules: &TopicRules| {
        let (min_isr, unclean) = (rules.min_insync_replicas, rules.unclean_leader_election);
        [
            format!("min.insync.replicas is {min_isr}."),
            format!("unclean.leader.election.enable is {unclean}."),
        ]
    };
    let texts = told(was).into_iter().zip(told(is));
    texts
        .filter(|(was, is)| was != is)
        .map(|(_, text)| Event::new(Kind::Control, text, ""))
        .collect()
}

/// The metadata outside the partition that is needed to explain a change to it.
struct Circumstances {
    /// The brokers that are fenced or shutting down after the change.
    inactive: Vec<BrokerId>,
    /// The brokers that re-registered in this change.
    restarted: Vec<BrokerId>,
    allows_unclean: bool,
}

fn of_change(
    was: &PartitionImage,
    is: &PartitionImage,
    circumstances: &Circumstances,
) -> Vec<Event> {
    let Circumstances {
        inactive,
        restarted,
        allows_unclean,
    } = circumstances;
    let is_last_leader_back = was
        .last_known_elr
        .first()
        .is_some_and(|id| !inactive.contains(id));
    let mut events = Vec::new();
    let winner = is.leader.filter(|_| was.leader != is.leader);
    if was.leader != is.leader || was.leader_epoch != is.leader_epoch {
        let (from, to) = (who(was.leader), who(is.leader));
        let text = format!(
            "Leader: {from} → {to}. Leader epoch: {} → {}.",
            was.leader_epoch.0, is.leader_epoch.0
        );
        let rule = match winner {
            None if is.leader.is_some() => {
                "The leader stays. A new leader epoch fences the requests that are in flight."
            }
            None => {
                "No available replica is known to have all committed records, so there is no leader."
            }
            Some(winner) if was.isr.contains(&winner) => {
                "The controller elects from the in-sync replicas and adds one to the leader epoch."
            }
            Some(winner) if was.eligible_leader_replicas.contains(&winner) => {
                "No in-sync replica is left, so the controller elects an eligible leader replica. It has everything that is \
                 committed, and nothing is lost."
            }
            Some(_) if !was.crashed_elr.is_empty() && !is.recovering => {
                "A replica that has crashed had synced its log, and is a witness. The controller elects a log that has all \
                 of that, so no record written with acks=all is lost."
            }
            Some(_)
                if !allows_unclean
                    && was.eligible_leader_replicas.is_empty()
                    && is_last_leader_back =>
            {
                "All in-sync and eligible replicas have crashed, and the last leader is back. The controller compares the logs and \
                 elects the most complete one. Records that no replica kept are lost."
            }
            Some(_) => {
                "An unclean election: the new leader was neither in sync nor eligible, and what it lacks is lost."
            }
        };
        events.push(Event::new(Kind::Leader, text, rule));
    }
    if let Some(text) = changed_set("ISR", &was.isr, &is.isr) {
        let left = Vec::from_iter(was.isr.iter().filter(|id| !is.isr.contains(id)));
        let rule = if winner.is_some_and(|winner| !was.isr.contains(&winner)) {
            "The election makes the winner the whole ISR. The others join when they have copied its log."
        } else if left.is_empty() {
            "A replica joins when its fetch asks for the leader's high watermark or more, and for no less than where \
             the leader epoch begins."
        } else if left.iter().any(|id| !is.replicas.contains(id)) {
            "A reassignment has taken the replica off its broker."
        } else if left.iter().any(|id| inactive.contains(id)) {
            "The controller takes a broker that is fenced or shutting down out of every ISR."
        } else {
            "A replica of a running broker leaves when it does not keep up with the leader, which waits for \
             replica.lag.time.max.ms; how many records it lacks does not matter."
        };
        events.push(Event::new(Kind::Isr, text, rule));
    }
    let (was_eligible, is_eligible) = (&was.eligible_leader_replicas, &is.eligible_leader_replicas);
    if let Some(text) = changed_set("Eligible to lead", was_eligible, is_eligible) {
        let rule = match was_eligible.iter().find(|id| !is_eligible.contains(id)) {
            None => {
                "Below min.insync.replicas the high watermark stands still, so a replica that leaves the ISR then has \
                 everything that is committed."
            }
            Some(id) if is.isr.contains(id) => {
                "A replica that is back in the ISR no longer needs to be listed as eligible."
            }
            Some(_) if is.isr.len() > was.isr.len() => {
                "With the new ISR, the replicas outside it may miss committed records."
            }
            Some(id) if restarted.contains(id) => {
                "A broker that is back from a crash may have lost the end of its log."
            }
            Some(id) if !is.replicas.contains(id) => {
                "A reassignment has taken the replica off its broker."
            }
            Some(_) => {
                "After min.insync.replicas changes, the high watermark may advance, so the eligible set is cleared."
            }
        };
        events.push(Event::new(Kind::Isr, text, rule));
    }
    events
}

fn changed_set(name: &str, was: &[BrokerId], is: &[BrokerId]) -> Option<String> {
    let [was, is] = [was, is].map(|ids| set(&Vec::from_iter(ids.iter().map(|id| id.0))));
    (was != is).then(|| format!("{name}: {was} → {is}."))
}

/// The event for a move of the same leader's high watermark between two views.
pub(crate) fn of_views(before: &View, now: &View) -> Option<Event> {
    let (from, to) = (
        before.leader_high_watermark()?,
        now.leader_high_watermark()?,
    );
    let is_same_leader = before.topic == now.topic && before.leader()?.id == now.leader()?.id;
    let text = format!("High watermark: {from} → {to}. ISR {}.", set(now.isr()));
    let rule = "It is the smallest log end offset among the in-sync replicas, as far as their fetches have told the leader.";
    (is_same_leader && from != to).then(|| Event {
        moved_from: Some(from),
        ..Event::new(Kind::HighWatermark, text, rule)
    })
}

fn who(leader: Option<BrokerId>) -> String {
    leader.map_or_else(|| "nobody".to_owned(), |leader| format!("broker {leader}"))
}

/// Formats broker ids as a sorted set, such as `{1, 2}`.
pub(crate) fn set(ids: &[i32]) -> String {
    let ids = Vec::from_iter(BTreeSet::from_iter(ids).into_iter().map(i32::to_string));
    format!("{{{}}}", ids.join(", "))
}

#[cfg(test)]
mod tests {
    use highwater_storage::{LeaderEpoch, PartitionEpoch};

    use super::*;
    use crate::view::tests::healthy;

    fn partition(leader: Option<i32>, epoch: i32, isr: &[i32], eligible: &[i32]) -> PartitionImage {
        let ids = |ids: &[i32]| Vec::from_iter(ids.iter().copied().map(BrokerId));
        PartitionImage {
            replicas: ids(&[1, 2, 3]),
            isr: ids(isr),
            removing_replicas: Vec::new(),
            adding_replicas: Vec::new(),
            directories: Vec::new(),
            eligible_leader_replicas: ids(eligible),
            last_known_elr: Vec::new(),
            crashed_elr: Vec::new(),
            leader: leader.map(BrokerId),
            recovering: false,
            leader_epoch: LeaderEpoch(epoch),
            partition_epoch: PartitionEpoch(0),
        }
    }

    /// Broker 1 is fenced, and broker 2 has just restarted.
    #[track_caller]
    fn assert_told(was: &PartitionImage, is: &PartitionImage, expected: &[(&str, &str)]) {
        let circumstances = Circumstances {
            inactive: vec![BrokerId(1)],
            restarted: vec![BrokerId(2)],
            allows_unclean: false,
        };
        let events = of_change(was, is, &circumstances);
        assert_eq!(events.len(), expected.len(), "{events:?}");
        for (event, (text, words)) in events.iter().zip(expected) {
            assert!(
                event.text == *text && event.rule.contains(words),
                "{event:?}"
            );
        }
    }

    #[test]
    fn each_election_is_told_with_its_own_rule_and_is_credited_to_no_fetch() {
        let leader = "Leader: broker 1 → broker 2. Leader epoch: 0 → 1.";
        let (whole, offline) = (
            partition(Some(1), 0, &[1, 2, 3], &[]),
            partition(None, 1, &[], &[1, 2]),
        );
        let elected = [
            (leader, "from the in-sync replicas"),
            ("ISR: {1, 2, 3} → {2, 3}.", "fenced"),
        ];
        assert_told(&whole, &partition(Some(2), 1, &[2, 3], &[]), &elected);
        let eligible = [
            (
                "Leader: nobody → broker 2. Leader epoch: 1 → 2.",
                "an eligible leader replica",
            ),
            ("ISR: {} → {2}.", "The election makes"),
            ("Eligible to lead: {1, 2} → {1}.", "back in the ISR"),
        ];
        assert_told(&offline, &partition(Some(2), 2, &[2], &[1]), &eligible);
        let unclean = [
            (
                "Leader: nobody → broker 3. Leader epoch: 1 → 2.",
                "An unclean election",
            ),
            ("ISR: {} → {3}.", "The election makes"),
            ("Eligible to lead: {1, 2} → {}.", "the new ISR"),
        ];
        assert_told(&offline, &partition(Some(3), 2, &[3], &[]), &unclean);
    }

    #[test]
    fn a_change_of_the_isr_alone_is_told_by_who_has_made_it() {
        let (two, one) = (
            partition(Some(2), 0, &[2, 3], &[]),
            partition(Some(2), 0, &[2], &[3]),
        );
        let left = [
            ("ISR: {2, 3} → {2}.", "does not keep up"),
            ("Eligible to lead: {} → {3}.", "stands still"),
        ];
        assert_told(&two, &one, &left);
        let joined = [
            ("ISR: {2} → {2, 3}.", "its fetch"),
            ("Eligible to lead: {3} → {}.", "back in the ISR"),
        ];
        assert_told(&one, &two, &joined);
        assert_told(&two, &two, &[]);
        let mut reassigned = partition(Some(2), 0, &[2], &[]);
        reassigned.replicas.pop();
        assert_told(&two, &reassigned, &[("ISR: {2, 3} → {2}.", "reassignment")]);
    }

    #[test]
    fn the_end_of_a_claim_to_lead_and_the_recovery_from_crashes_are_told_apart() {
        let eligible = |ids| partition(None, 1, &[], ids);
        assert_told(
            &eligible(&[2, 3]),
            &eligible(&[3]),
            &[("Eligible to lead: {2, 3} → {3}.", "crash")],
        );
        assert_told(
            &eligible(&[3]),
            &eligible(&[]),
            &[("Eligible to lead: {3} → {}.", "min.insync.replicas")],
        );
        for (last_leader, words) in [(2, "the last leader is back"), (1, "An unclean election")] {
            let mut crashed = eligible(&[]);
            crashed.last_known_elr.push(BrokerId(last_leader));
            let told = [
                ("Leader: nobody → broker 3. Leader epoch: 1 → 2.", words),
                ("ISR: {} → {3}.", "The election"),
            ];
            assert_told(&crashed, &partition(Some(3), 2, &[3], &[]), &told);
        }
        let mut synced = eligible(&[]);
        synced.crashed_elr.push(BrokerId(3));
        let told = [
            (
                "Leader: nobody → broker 3. Leader epoch: 1 → 2.",
                "a witness",
            ),
            ("ISR: {} → {3}.", "The election"),
        ];
        assert_told(&synced, &partition(Some(3), 2, &[3], &[]), &told);
    }

    #[test]
    fn moves_of_the_high_watermark_in_a_row_are_one_line() {
        let (first, second, third) = (
            healthy([2, 2, 2], 0),
            healthy([2, 2, 2], 2),
            healthy([7, 7, 7], 7),
        );
        let one = of_views(&first, &second).unwrap();
        assert_eq!(one.text, "High watermark: 0 → 2. ISR {1, 2, 3}.");
        let other = of_views(&second, &third).unwrap();
        let merged = other.merged(&one).expect("two moves");
        assert_eq!(merged.text, "High watermark: 0 → 7. ISR {1, 2, 3}.");
        assert_eq!(of_views(&third, &third), None);
    }
}
