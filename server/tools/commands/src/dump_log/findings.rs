//! The problems found in the dumped files.

use highwater_tool_basics::error::warn;

/// The problems found so far, each list under a heading. They are printed on stderr after all files are dumped.
#[derive(Debug, Default)]
pub(super) struct Findings(pub(super) Vec<(String, Vec<String>)>);

impl Findings {
    pub(super) fn add(&mut self, heading: &str, line: String) {
        match self.0.iter_mut().find(|(found, _)| found == heading) {
            Some((_, lines)) => lines.push(line),
            None => self.0.push((heading.to_owned(), vec![line])),
        }
    }

    pub(super) fn report(&self) {
        for (heading, lines) in &self.0 {
            warn(heading);
            lines.iter().for_each(|line| warn(line));
        }
    }
}
