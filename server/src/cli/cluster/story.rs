//! Picks from the log lines of all nodes those that a person at the terminal needs. This module does no I/O.

use std::time::{Duration, Instant};

use highwater_replication::runtime::log_names::{OUTAGE, STATE_CHANGE, TRUNCATION};

use super::plan::NodePlan;
use super::repeats::Repeats;
use super::teller::{Change, Teller};
use crate::cli::log_events::{LogEvent, Severity};

/// How long the warning of an outage is held back: the other nodes may notice an end before this process does.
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
    pub(super) fn on_logged(
        &mut self,
        node: &NodePlan,
        event: &LogEvent,
        has_outage: bool,
        now: Instant,
    ) -> Vec<String> {
        let (name, message) = (node.title(), &event.text);
        let text = match event.severity {
            Severity::Info if event.name == STATE_CHANGE => {
                let changes = change(node, event, now).map(|change| self.teller.on_change(change));
                self.add_changes(changes.unwrap_or_default());
                None
            }
            Severity::Info if event.name == TRUNCATION => truncation(node, event),
            Severity::Info | Severity::Detail => None,
            Severity::Warning => Some(format!("{name}: warning: {message}")),
            Severity::Error => Some(format!("{name}: error: {message}")),
            Severity::Printed => Some(format!("{name}: {message}")),
        };
        let is_of_outage = event.name == OUTAGE;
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

fn change(node: &NodePlan, event: &LogEvent, read_at: Instant) -> Option<Change> {
    Some(Change {
        node: node.id,
        metadata_offset: event.fields.get("metadata_offset")?.parse().ok()?,
        text: event.fields.get("message")?.clone(),
        read_at,
    })
}

fn truncation(node: &NodePlan, event: &LogEvent) -> Option<String> {
    let field = |name: &str| event.fields.get(name);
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

    fn logged(severity: Severity, name: &str, text: &str) -> LogEvent {
        LogEvent {
            severity,
            name: name.to_owned(),
            text: text.to_owned(),
            ..LogEvent::default()
        }
    }

    #[test]
    fn the_warning_of_an_outage_is_shown_in_its_place_unless_a_node_is_away() {
        let (nodes, now, mut story) = (plan(3).nodes().unwrap(), Instant::now(), Story::default());
        story.on_banner(None);
        let fence = |story: &mut Story, id, has_outage| {
            let warning = format!("fenced a broker that is silent broker_id={id}");
            let fields = [
                ("message", format!("t-0: without {id}")),
                ("metadata_offset", format!("{id}")),
            ];
            let change = LogEvent {
                fields: fields.map(|(name, value)| (name.to_owned(), value)).into(),
                ..logged(Severity::Info, STATE_CHANGE, "")
            };
            [logged(Severity::Warning, OUTAGE, &warning), change]
                .map(|event| story.on_logged(&nodes[0], &event, has_outage, now))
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
        let mut all = |severity, text: &str| {
            let of_node = |node: &NodePlan| {
                let event = logged(severity, "", &text.replace('@', &node.name));
                story.on_logged(node, &event, false, now)
            };
            Vec::from_iter(nodes.iter().flat_map(of_node))
        };
        assert_eq!(
            all(Severity::Error, "no disk: full"),
            ["broker 1: error: no disk: full"]
        );
        assert_eq!(
            all(Severity::Printed, "highwater: @.properties is wrong"),
            ["broker 1: highwater: broker-1.properties is wrong"]
        );
    }
}
