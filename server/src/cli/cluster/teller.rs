//! Chooses the node whose lines about the partitions are printed. This module does no I/O.
//!
//! Every node logs each change, but they may sum up different steps, so the lines of several would not fit together.

use std::time::{Duration, Instant};

/// The teller is replaced when it is so far behind another node, as when it hangs or is cut off. That is longer than a
/// node's pause between two summaries.
const MAX_LAG: Duration = Duration::from_millis(1500);

/// A line of a node's log about a change.
pub(super) struct Change {
    pub(super) node: u16,
    pub(super) metadata_offset: i64,
    pub(super) text: String,
    pub(super) read_at: Instant,
}

#[derive(Default)]
pub(super) struct Teller {
    node: Option<u16>,
    /// The changes up to this offset were told before that node was chosen.
    since: i64,
    /// The offset of the last change that was told.
    told: i64,
    /// What other nodes have logged after that.
    untold: Vec<Change>,
}

impl Teller {
    /// Returns the lines to print, as do the other methods.
    pub(super) fn on_change(&mut self, change: Change) -> Vec<String> {
        if self.node == Some(change.node) && change.metadata_offset > self.since {
            self.advance(change.metadata_offset);
            return vec![change.text];
        }
        if change.metadata_offset > self.told {
            self.untold.push(change);
        }
        if self.node.is_none() {
            self.choose()
        } else {
            Vec::new()
        }
    }

    pub(super) fn on_ended(&mut self, node: u16) -> Vec<String> {
        self.untold.retain(|change| change.node != node);
        if self.node == Some(node) {
            self.choose()
        } else {
            Vec::new()
        }
    }

    pub(super) fn on_tick(&mut self, now: Instant) -> Vec<String> {
        let is_behind = (self.untold.first()).is_some_and(|change| now - change.read_at >= MAX_LAG);
        if is_behind { self.choose() } else { Vec::new() }
    }

    /// The changes up to this offset are no news.
    pub(super) fn skip_to(&mut self, metadata_offset: i64) {
        self.advance(metadata_offset);
        self.since = self.told;
    }

    fn advance(&mut self, metadata_offset: i64) {
        self.told = self.told.max(metadata_offset);
        self.untold
            .retain(|change| change.metadata_offset > self.told);
    }

    /// Goes on with the node that was first to log something new, if any has.
    fn choose(&mut self) -> Vec<String> {
        let node = self.untold.first().map(|change| change.node);
        (self.node, self.since) = (node, self.told);
        let own = Vec::from_iter(
            self.untold
                .extract_if(.., |change| Some(change.node) == node),
        );
        own.into_iter()
            .flat_map(|change| self.on_change(change))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is printed for the lines of nodes, each with its offset.
    fn log(teller: &mut Teller, read_at: Instant, lines: &[(u16, i64, &str)]) -> Vec<String> {
        let changes = lines.iter().map(|&(node, metadata_offset, text)| Change {
            node,
            metadata_offset,
            text: text.to_owned(),
            read_at,
        });
        changes
            .flat_map(|change| teller.on_change(change))
            .collect()
    }

    #[test]
    fn one_node_tells_all_although_others_are_sometimes_faster() {
        let (mut teller, now) = (Teller::default(), Instant::now());
        let lines = [
            (1, 10, "a"),
            (2, 12, "abc"),
            (1, 10, "b"),
            (1, 12, "c"),
            (3, 10, "a"),
        ];
        assert_eq!(log(&mut teller, now, &lines), ["a", "b", "c"]);
        assert!(teller.on_tick(now + MAX_LAG).is_empty());
    }

    #[test]
    fn another_goes_on_where_the_teller_has_ended_or_hangs() {
        let (mut teller, now) = (Teller::default(), Instant::now());
        let lines = [
            (1, 10, "a"),
            (2, 10, "a"),
            (2, 11, "b"),
            (3, 11, "b"),
            (2, 11, "c"),
        ];
        assert_eq!(log(&mut teller, now, &lines), ["a"]);
        assert!(teller.on_ended(3).is_empty());
        assert_eq!(teller.on_ended(1), ["b", "c"]);

        assert!(log(&mut teller, now, &[(4, 11, "b"), (4, 12, "d")]).is_empty());
        assert!(teller.on_tick(now).is_empty());
        assert_eq!(teller.on_tick(now + MAX_LAG), ["d"]);
        assert_eq!(log(&mut teller, now, &[(2, 12, "d"), (4, 13, "e")]), ["e"]);
    }

    #[test]
    fn what_is_skipped_is_not_told_when_its_line_comes_late() {
        let (mut teller, now) = (Teller::default(), Instant::now());
        log(&mut teller, now, &[(1, 5, "a"), (2, 9, "b")]);
        teller.skip_to(9);
        assert_eq!(log(&mut teller, now, &[(1, 9, "b"), (1, 10, "c")]), ["c"]);
    }
}
