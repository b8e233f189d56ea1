//! What a script shows: one line for each thing that happens.

/// The lines that have not been shown yet.
#[derive(Debug, Clone, Default)]
pub(crate) struct Notes {
    lines: Vec<String>,
    /// Whether lines are dropped, because nobody will read them.
    pub(crate) is_muted: bool,
}

impl Notes {
    /// Adds a line.
    pub(crate) fn add(&mut self, line: impl FnOnce() -> String) {
        if !self.is_muted {
            self.lines.push(line());
        }
    }

    /// The lines since the last time.
    pub(crate) fn take(&mut self) -> Vec<String> {
        std::mem::take(&mut self.lines)
    }
}
