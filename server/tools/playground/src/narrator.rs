//! Turns the controller's decisions, the nodes' log lines and views of the cluster into events. Each event is a line of
//! text with the replication rule that caused it. This module does no I/O.

use std::collections::BTreeSet;

use highwater_replication::cluster::topic_rules::{ReplicationDefaults, TopicRules};
use highwater_replication::cluster::{ClusterImage, PartitionImage};
use highwater_storage::BrokerId;
use serde_json::Value;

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
    let rules = after
        .topic(topic)
        .map(|topic| TopicRules::of(after, topic, &ReplicationDefaults::default()));
    let circumstances = Circumstances {
        inactive: brokers(&|id| !after.is_active(id)),
        restarted: brokers(&|id| run(before, id) != run(after, id)),
        allows_unclean: rules.is_some_and(|rules| rules.unclean_leader_election),
    };
    of_change(was, is, &circumstances)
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

/// The event for one JSON line of a node's log; `None` if the line is not relevant to the topic.
pub(crate) fn of_log(node: &str, line: &str, topic: &str) -> Option<Event> {
    let line: Value = serde_json::from_str(line).ok()?;
    let field = |name: &str| match line.get(name) {
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
        None => "?".to_owned(),
    };
    let message = line.get("message")?.as_str()?;
    if message == "fenced a broker that is silent" {
        let text = format!("The controller fences broker {}.", field("broker_id"));
        let rule = "Its heartbeats have stopped for broker.session.timeout.ms, or its connection to the controller \
                    has closed. A fenced broker leads nothing and is in no ISR.";
        return Some(Event::new(Kind::Fenced, text, rule));
    }
    let partition = format!("{topic}-0");
    let is_ours = ["topic_partition", "what"].iter().any(|name| {
        line.get(*name)
            .and_then(Value::as_str)
            .is_some_and(|what| what.contains(&partition))
    });
    if !is_ours {
        return None;
    }
    let epoch = field("leader_epoch");
    Some(match message {
        "leading" => Event::new(
            Kind::Leader,
            format!(
                "{node} leads in leader epoch {epoch}, from its log end offset {} on.",
                field("log_end_offset")
            ),
            "A new leader's log is the truth: it keeps what it has, and notes where its epoch begins.",
        ),
        "following" => Event::new(
            Kind::Follower,
            format!(
                "{node} follows broker {} in leader epoch {epoch}, its own log ends at {}.",
                field("leader"),
                field("log_end_offset")
            ),
            "A follower asks from its log end on and names the epoch of its last record; the leader says where they \
             diverge.",
        ),
        "shrinking the in-sync replicas" => Event::new(
            Kind::Isr,
            format!(
                "{node} asks the controller to take {} out of the ISR (leader epoch {epoch}).",
                set(&numbers(&field("leaving")))
            ),
            "A follower that has not caught up for replica.lag.time.max.ms is out of sync.",
        ),
        "expanding the in-sync replicas" => Event::new(
            Kind::Isr,
            format!(
                "{node} asks the controller to add broker {} to the ISR (leader epoch {epoch}).",
                field("candidate")
            ),
            "It has fetched up to the high watermark, and everything from before the leader epoch.",
        ),
        "the leader's log diverges, truncating" => {
            let (from, to) = (field("log_end_offset"), field("offset"));
            let text = if from == to {
                format!(
                    "{node} has nothing to truncate: its log matches the leader of epoch {epoch} up to its end, {to}."
                )
            } else {
                format!(
                    "{node} truncates its log from {from} to {to}, where it diverges from the leader of epoch {epoch}."
                )
            };
            Event::new(
                Kind::Truncated,
                text,
                "Followers truncate where the leader epochs diverge, never at their high watermark.",
            )
        }
        // Skip the playground's own requests: the director reports rejected produces, and offset lookups are of no
        // interest.
        "refused"
            if matches!(
                field("who").as_str(),
                "a producer" | "who asks for an offset"
            ) =>
        {
            return None;
        }
        "refused" => Event::new(
            Kind::Fenced,
            format!("{node} refuses {}: {}.", field("who"), field("error")),
            refusal_rule(&field("reason")),
        ),
        _ => return None,
    })
}

fn refusal_rule(reason: &str) -> &'static str {
    match reason {
        "stale_leader_epoch" => {
            "A request with an older leader epoch is fenced: its sender has not heard of the new leader yet."
        }
        "future_leader_epoch" => {
            "The request has a newer leader epoch, so this broker's metadata is stale."
        }
        "stale_broker_epoch" => {
            "A request with a stale broker epoch, from before a restart, is rejected."
        }
        "not_leader" => {
            "Only the leader serves this. A leader that hears neither the controller nor its followers may have been \
             replaced."
        }
        "not_enough_replicas_after_append" => {
            "The ISR shrank below min.insync.replicas after the append: the record is written, but has too few copies."
        }
        "stale_partition_epoch" => {
            "An ISR change that is based on a stale partition epoch is rejected."
        }
        _ => "",
    }
}

/// The numbers in a text such as `[BrokerId(2), BrokerId(3)]`.
fn numbers(text: &str) -> Vec<i32> {
    let parts = text.split(|letter: char| !letter.is_ascii_digit());
    parts.filter_map(|digits| digits.parse().ok()).collect()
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

    #[test]
    fn lines_of_the_log_that_matter_become_events() {
        let line = r#"{"level":"INFO","message":"refused","reason":"stale_leader_epoch","what":"lesson-1-0","who":"replica 1","error":"leader epoch 0 is older than the current epoch 1"}"#;
        let event = of_log("Broker 2", line, "lesson-1").expect("an event");
        assert_eq!(event.kind, Kind::Fenced);
        assert_eq!(
            event.text,
            "Broker 2 refuses replica 1: leader epoch 0 is older than the current epoch 1."
        );
        assert_eq!(
            of_log("Broker 2", line, "lesson-2"),
            None,
            "of another topic"
        );
        let line = r#"{"message":"shrinking the in-sync replicas","topic_partition":"lesson-1-0","leaving":"[BrokerId(3)]","leader_epoch":"0"}"#;
        let event = of_log("Broker 1", line, "lesson-1").expect("an event");
        assert_eq!(
            event.text,
            "Broker 1 asks the controller to take {3} out of the ISR (leader epoch 0)."
        );
        let line = r#"{"message":"the leader's log diverges, truncating","topic_partition":"lesson-1-0","offset":5,"log_end_offset":7,"leader_epoch":"1"}"#;
        let event = of_log("Broker 1", line, "lesson-1").expect("an event");
        assert!(event.text.contains("from 7 to 5"), "{}", event.text);
        assert_eq!(of_log("Broker 1", "no JSON", "lesson-1"), None);
        assert_eq!(
            of_log("Broker 1", r#"{"message":"flushed"}"#, "lesson-1"),
            None
        );
    }
}
