//! Keeps the lines that many nodes or many partitions cause alike from filling the terminal. This module does no I/O.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// For so long after the first line of a kind, none is shown twice, and at most [`SHOWN`] at all.
const PERIOD: Duration = Duration::from_secs(3);
const SHOWN: usize = 3;

struct Kind {
    since: Instant,
    shown: Vec<String>,
    left_out: usize,
}

/// By the words of a log line that precede its fields.
#[derive(Default)]
pub(super) struct Repeats(BTreeMap<String, Kind>);

impl Repeats {
    /// Whether a log line with this `message` is to be shown.
    pub(super) fn admits(&mut self, message: String, now: Instant) -> bool {
        let words = message.split(' ').take_while(|word| !word.contains('='));
        let kind = self
            .0
            .entry(Vec::from_iter(words).join(" "))
            .or_insert(Kind {
                since: now,
                shown: Vec::new(),
                left_out: 0,
            });
        if kind.shown.contains(&message) {
            return false;
        }
        let has_room = kind.shown.len() < SHOWN;
        if has_room {
            kind.shown.push(message);
        } else {
            kind.left_out += 1;
        }
        has_room
    }

    /// Ends the periods that are over, with a line for each in which some were left out.
    pub(super) fn on_tick(&mut self, now: Instant) -> Vec<String> {
        let over = self.0.extract_if(.., |_, kind| now - kind.since >= PERIOD);
        let counted = over.filter(|(_, kind)| kind.left_out > 0);
        let line = |(words, kind): (String, Kind)| {
            format!("the nodes' logs have {} more of: {words}", kind.left_out)
        };
        counted.map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_gets_a_few_different_lines_and_a_count() {
        let (mut repeats, now) = (Repeats::default(), Instant::now());
        let lines =
            [0, 0, 1, 2, 3, 1, 4].map(|index| format!("a log is cut partition=t-{index} to=5"));
        let admitted = lines.clone().map(|line| repeats.admits(line, now));
        assert_eq!(admitted, [true, false, true, true, false, false, false]);
        assert!(repeats.admits("a disk is full".to_owned(), now));
        assert!(repeats.on_tick(now).is_empty());
        assert_eq!(
            repeats.on_tick(now + PERIOD),
            ["the nodes' logs have 2 more of: a log is cut"]
        );
        assert!(repeats.admits(lines[0].clone(), now + PERIOD));
    }
}
