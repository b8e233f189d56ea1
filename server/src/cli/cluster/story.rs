//! Picks from the log lines of all nodes those that a person at the terminal needs. This module does no I/O.

use std::time::{Duration, Instant};

use super::plan::NodePlan;
use super::repeats::Repeats;
use super::teller::{Change, Teller};

/// The module that logs the changes of leaders and ISRs, and what ends each of its lines.
const STATE_CHANGE: &str = "highwater_broker::broker::state_change";
const OFFSET_FIELD: &str = " metadata_offset=";
const TRUNCATION: &str = "the leader's log diverges, truncating";

/// How the warnings begin that say no more than that another node is away.
const OF_OUTAGES: [&str; 10] = [
    "fenced a broker that is silent",
    "partitions have no leader",
    "a replica fetch got no answer",
    "another controller does not answer",
    "the active controller steps down",
    "the controller did not respond",
    "this broker is fenced, or no heartbeat",
    "this broker hears neither a controller",
    "this broker's registration or heartbeat request",
    "this controller is not registered yet",
];
/// How long such a warning is held back: the other nodes may notice an end before this process does.
const HOLD: Duration = Duration::from_millis(500);

/// Its methods return the lines to print.
#[derive(Default)]
pub(super) struct Story {
    /// Between the banner and the stop. Before and after, every partition changes, and that is no news.
    is_serving: bool,
    teller: Teller,
    repeats: Repeats,
    /// A warning that is held back, and all lines after it, so that they keep their order.
    held: Vec<Line>,
}

struct Line {
    text: String,
    /// For a warning that an outage would explain, when it was read.
    unexplained_since: Option<Instant>,
}

impl Story {
    pub(super) fn is_serving(&self) -> bool {
        self.is_serving
    }

    /// The start's own changes are those up to `metadata_offset`.
    pub(super) fn on_banner(&mut self, metadata_offset: Option<i64>) {
        self.is_serving = true;
        self.teller.skip_to(metadata_offset.unwrap_or(0));
    }

    pub(super) fn on_stopping(&mut self) {
        self.is_serving = false;
    }

    /// `has_outage` says that a node is known to be away.
    pub(super) fn on_line(
        &mut self,
        node: &NodePlan,
        line: &str,
        has_outage: bool,
        now: Instant,
    ) -> Vec<String> {
        // Other lines say why a node cannot start, or are a panic's.
        let (level, target, message) = parts(line).unwrap_or(("", "", line));
        let name = node.title();
        let text = match level {
            "INFO" if target == STATE_CHANGE => {
                let changes =
                    change(node, message, now).map(|change| self.teller.on_change(change));
                self.add_changes(changes.unwrap_or_default());
                None
            }
            "INFO" => truncation(node, message),
            "WARN" => Some(format!("{name}: warning: {message}")),
            "ERROR" => Some(format!("{name}: error: {message}")),
            "" => Some(format!("{name}: {message}")),
            _ => None,
        };
        let is_of_outage = OF_OUTAGES.iter().any(|start| message.starts_with(start));
        if let Some(text) = text
            && !(is_of_outage && has_outage)
            // The node's name is in the paths of its files.
            && self.repeats.admits(message.replace(&node.name, "NODE"), now)
        {
            let unexplained_since = is_of_outage.then_some(now);
            self.held.push(Line {
                text,
                unexplained_since,
            });
        }
        self.release(has_outage, now)
    }

    pub(super) fn on_ended(&mut self, node: &NodePlan, now: Instant) -> Vec<String> {
        let changes = self.teller.on_ended(node.id);
        self.add_changes(changes);
        self.release(true, now)
    }

    pub(super) fn on_tick(&mut self, has_outage: bool, now: Instant) -> Vec<String> {
        let changes = self.teller.on_tick(now);
        self.add_changes(changes);
        let mut lines = self.release(has_outage, now);
        lines.extend(self.repeats.on_tick(now));
        lines
    }

    fn add_changes(&mut self, changes: Vec<String>) {
        if self.is_serving {
            self.held.extend(changes.into_iter().map(|text| Line {
                text,
                unexplained_since: None,
            }));
        }
    }

    /// The lines up to the first that may yet be explained.
    fn release(&mut self, has_outage: bool, now: Instant) -> Vec<String> {
        if has_outage {
            self.held.retain(|line| line.unexplained_since.is_none());
        }
        let is_due = |line: &&Line| {
            line.unexplained_since
                .is_none_or(|since| now - since >= HOLD)
        };
        let due = self.held.iter().take_while(is_due).count();
        self.held.drain(..due).map(|line| line.text).collect()
    }
}

/// The level, the module and the rest of a line of the log.
fn parts(line: &str) -> Option<(&str, &str, &str)> {
    let (time, rest) = line.split_once(' ')?;
    let (level, rest) = rest.trim_start().split_once(' ')?;
    let (target, message) = rest.split_once(": ")?;
    let is_time = time.starts_with(|first: char| first.is_ascii_digit()) && time.ends_with('Z');
    is_time.then_some((level, target, message))
}

fn change(node: &NodePlan, message: &str, read_at: Instant) -> Option<Change> {
    let (text, offset) = message.rsplit_once(OFFSET_FIELD)?;
    Some(Change {
        node: node.id,
        metadata_offset: offset.parse().ok()?,
        text: text.to_owned(),
        read_at,
    })
}

fn truncation(node: &NodePlan, message: &str) -> Option<String> {
    let fields = message.strip_prefix(TRUNCATION)?;
    let field = |name: &str| {
        let mut fields = fields.split(' ');
        fields.find_map(|field| field.strip_prefix(name)?.strip_prefix('='))
    };
    Some(format!(
        "{}: {} truncates its log from offset {} to {}, where it diverges from the leader's",
        field("topic_partition")?,
        node.title(),
        field("log_end_offset")?,
        field("offset")?
    ))
}

#[cfg(test)]
mod tests {
    use super::super::plan::tests::plan;
    use super::*;

    fn log_line(level: &str, target: &str, message: &str) -> String {
        format!("2027-01-04T10:00:00.000000Z {level:>5} {target}: {message}")
    }

    #[test]
    fn the_warning_of_an_outage_is_shown_in_its_place_unless_a_node_is_away() {
        let (nodes, now, mut story) = (plan(3).nodes().unwrap(), Instant::now(), Story::default());
        story.on_banner(None);
        let fence = |story: &mut Story, id, has_outage| {
            let warning = log_line("WARN", "a::b", &format!("{} broker_id={id}", OF_OUTAGES[0]));
            let change = log_line(
                "INFO",
                STATE_CHANGE,
                &format!("t-0: without {id}{OFFSET_FIELD}{id}"),
            );
            [warning, change]
                .map(|line| story.on_line(&nodes[0], &line, has_outage, now))
                .concat()
        };
        assert_eq!(fence(&mut story, 1, true), ["t-0: without 1"]);
        assert!(fence(&mut story, 2, false).is_empty());
        assert_eq!(story.on_ended(&nodes[1], now), ["t-0: without 2"]);
        assert!(fence(&mut story, 3, false).is_empty());
        assert!(story.on_tick(false, now).is_empty());
        assert_eq!(
            story.on_tick(false, now + HOLD),
            [
                "broker 1: warning: fenced a broker that is silent broker_id=3",
                "t-0: without 3"
            ]
        );
    }

    #[test]
    fn what_all_nodes_complain_of_is_shown_once() {
        let (nodes, now, mut story) = (plan(3).nodes().unwrap(), Instant::now(), Story::default());
        let mut all = |line: &str| {
            let of_node =
                |node: &NodePlan| story.on_line(node, &line.replace('@', &node.name), false, now);
            Vec::from_iter(nodes.iter().flat_map(of_node))
        };
        assert_eq!(
            all(&log_line("ERROR", "a::b", "no disk: full")),
            ["broker 1: error: no disk: full"]
        );
        assert_eq!(
            all("highwater: @.properties is wrong"),
            ["broker 1: highwater: broker-1.properties is wrong"]
        );
    }

    #[test]
    fn the_nodes_still_log_these_words() {
        let sources = [
            include_str!("../../../control-plane/controller/src/background.rs"),
            include_str!("../../../control-plane/controller/src/quorum/leading.rs"),
            include_str!("../../../control-plane/controller/src/quorum/reachable.rs"),
            include_str!("../../../node/broker/src/broker/leadership_log.rs"),
            include_str!("../../../node/broker/src/broker/session.rs"),
            include_str!("../../../node/peer/src/controller_registration.rs"),
            include_str!("../../../node/peer/src/lifecycle/task.rs"),
            include_str!("../../../../replication/src/runtime/alter_partition.rs"),
            include_str!("../../../../replication/src/runtime/fetcher/task.rs"),
        ];
        for start in OF_OUTAGES {
            let literal = format!("\"{start}");
            assert!(
                sources.iter().any(|source| source.contains(&literal)),
                "{start}"
            );
        }
    }
}
