//! Compares what commands have printed with what a page shows of it.

use std::fmt;

use regex::Regex;

/// On a line of its own it stands for any lines, and within a line for any text.
const ELLIPSIS: &str = "…";

/// The lines that commands have printed, in order. Empty lines and the width of columns do not count.
#[derive(Default)]
pub(crate) struct Printed(Vec<Line>);

struct Line {
    text: String,
    /// A page may leave it out without an ellipsis, since a busy machine adds such lines.
    is_diagnostic: bool,
}

impl Printed {
    /// From standard output, and from standard error or a node's log.
    pub(crate) fn new(results: &str, diagnostics: &str) -> Self {
        let mut printed = Self::default();
        for (text, is_diagnostic) in [(results, false), (diagnostics, true)] {
            let lines = lines(text).into_iter();
            printed.0.extend(lines.map(|text| Line {
                text,
                is_diagnostic,
            }));
        }
        printed
    }

    pub(crate) fn append(&mut self, later: Self) {
        self.0.extend(later.0);
    }

    pub(crate) fn is_as_shown(&self, shown: &str) -> bool {
        // For each beginning of the printed lines, by its length: whether the shown lines so far account for it.
        let mut accounted = vec![false; self.0.len() + 1];
        accounted[0] = true;
        self.pass_over(&mut accounted, |line| line.is_diagnostic);
        for shown in lines(shown) {
            if shown == ELLIPSIS {
                self.pass_over(&mut accounted, |_| true);
                continue;
            }
            let pattern = pattern(&shown);
            let next = self.0.iter().zip(&accounted);
            let next = next.map(|(line, &is_reached)| is_reached && pattern.is_match(&line.text));
            accounted = std::iter::once(false).chain(next).collect();
            self.pass_over(&mut accounted, |line| line.is_diagnostic);
        }
        accounted[self.0.len()]
    }

    fn pass_over(&self, accounted: &mut [bool], may_be_left_out: impl Fn(&Line) -> bool) {
        for (index, line) in self.0.iter().enumerate() {
            accounted[index + 1] |= accounted[index] && may_be_left_out(line);
        }
    }
}

impl fmt::Display for Printed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut lines = self.0.iter();
        lines.try_for_each(|line| writeln!(f, "{}", line.text))
    }
}

fn lines(text: &str) -> Vec<String> {
    let rows = compat_tests::java_tools::rows(text);
    rows.iter().map(|words| words.join(" ")).collect()
}

fn pattern(shown: &str) -> Regex {
    let parts = Vec::from_iter(shown.split(ELLIPSIS).map(regex::escape));
    Regex::new(&format!("^{}$", parts.join(".*"))).unwrap()
}

#[test]
fn a_page_marks_the_results_that_it_leaves_out() {
    let printed = Printed::new("a  1\n\nb 2\nc 3\n", "slow\ndone\n");
    for shown in ["a 1\nb 2\nc 3", "a …\n…\nc 3\ndone", "…\nb 2\n…"] {
        assert!(printed.is_as_shown(shown), "{shown}");
    }
    for shown in ["", "a 1\nc 3", "a\n…", "…\nc 3\nb 2\n…", "…\nfailed"] {
        assert!(!printed.is_as_shown(shown), "{shown}");
    }
}
