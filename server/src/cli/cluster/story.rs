//! Picks from the log lines of all nodes those that a person at the terminal needs. This module does no I/O.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use super::plan::NodePlan;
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
/// A warning is not repeated for so long, whichever node logs it.
const REPEAT_AFTER: Duration = Duration::from_secs(10);

/// Its methods return the lines to print.
#[derive(Default)]
pub(super) struct Story {
    /// Between the banner and the stop. Before and after, every partition changes, and that is no news.
    is_serving: bool,
    teller: Teller,
    held: Vec<(Instant, String)>,
    recent_warnings: HashMap<String, Instant>,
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

    pub(super) fn on_line(&mut self, node: &NodePlan, line: &str, now: Instant) -> Vec<String> {
        let Some((level, target, message)) = parts(line) else {
            // Why a node cannot start, or a panic.
            return Vec::from_iter(self.warning(node, "", line, now));
        };
        let told = match level {
            "INFO" if target == STATE_CHANGE => {
                let lines = change(node, message, now).map(|change| self.teller.on_change(change));
                return self.if_serving(lines.unwrap_or_default());
            }
            "INFO" => truncation(node, message),
            "WARN" if OF_OUTAGES.iter().any(|start| message.starts_with(start)) => {
                let warning = self.warning(node, "warning: ", message, now);
                self.held.extend(warning.map(|warning| (now, warning)));
                None
            }
            "WARN" => self.warning(node, "warning: ", message, now),
            "ERROR" => self.warning(node, "error: ", message, now),
            _ => None,
        };
        Vec::from_iter(told)
    }

    pub(super) fn on_ended(&mut self, node: &NodePlan) -> Vec<String> {
        self.held.clear();
        let lines = self.teller.on_ended(node.id);
        self.if_serving(lines)
    }

    /// `has_outage` says that a node is known to be away, which explains the warnings that are held back.
    pub(super) fn on_tick(&mut self, has_outage: bool, now: Instant) -> Vec<String> {
        self.recent_warnings
            .retain(|_, at| now - *at < REPEAT_AFTER);
        if has_outage {
            self.held.clear();
        }
        let overdue = self.held.extract_if(.., |(at, _)| now - *at >= HOLD);
        let mut lines = Vec::from_iter(overdue.map(|(_, warning)| warning));
        let changes = self.teller.on_tick(now);
        lines.extend(self.if_serving(changes));
        lines
    }

    fn if_serving(&self, changes: Vec<String>) -> Vec<String> {
        if self.is_serving { changes } else { Vec::new() }
    }

    fn warning(&mut self, node: &NodePlan, kind: &str, text: &str, now: Instant) -> Option<String> {
        // The name is in the paths of the node's files.
        let alike = text.replace(&node.name, "");
        if (self.recent_warnings.get(&alike)).is_some_and(|at| now - *at < REPEAT_AFTER) {
            return None;
        }
        self.recent_warnings.insert(alike, now);
        Some(format!("{}: {kind}{text}", node.title()))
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
    fn the_warning_of_an_outage_is_shown_only_if_no_node_is_away() {
        let (nodes, now, mut story) = (plan(3).nodes().unwrap(), Instant::now(), Story::default());
        let fence = |story: &mut Story, id| {
            let line = log_line("WARN", "a::b", &format!("{} broker_id={id}", OF_OUTAGES[0]));
            assert!(story.on_line(&nodes[0], &line, now).is_empty());
            assert!(story.on_tick(false, now).is_empty());
        };
        fence(&mut story, 1);
        assert!(story.on_tick(true, now + HOLD).is_empty());
        fence(&mut story, 2);
        story.on_ended(&nodes[1]);
        fence(&mut story, 3);
        assert_eq!(
            story.on_tick(false, now + HOLD),
            ["broker 1: warning: fenced a broker that is silent broker_id=3"]
        );
    }

    #[test]
    fn what_all_nodes_complain_of_is_shown_once() {
        let (nodes, now, mut story) = (plan(3).nodes().unwrap(), Instant::now(), Story::default());
        for (line, told) in [
            (
                log_line("ERROR", "a::b", "no disk: full"),
                "broker 1: error: no disk: full",
            ),
            (
                "highwater: invalid key: x".to_owned(),
                "broker 1: highwater: invalid key: x",
            ),
        ] {
            assert_eq!(story.on_line(&nodes[0], &line, now), [told]);
            assert!(story.on_line(&nodes[1], &line, now).is_empty());
            assert_eq!(story.on_line(&nodes[0], &line, now + REPEAT_AFTER), [told]);
        }
    }
}
