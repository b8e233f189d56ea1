//! What a script shows: one line for each thing that happens.

/// The lines that have not been shown yet.
#[derive(Debug, Default)]
pub(crate) struct Notes {
    lines: Vec<String>,
}

impl Notes {
    /// Adds a line.
    pub(crate) fn add(&mut self, line: impl FnOnce() -> String) {
        self.lines.push(line());
    }

    /// The lines since the last time.
    pub(crate) fn take(&mut self) -> Vec<String> {
        std::mem::take(&mut self.lines)
    }
}
