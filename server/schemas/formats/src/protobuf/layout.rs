//! Indented text with a limit on its length. As in Confluent's texts, empty lines are indented too.

use std::fmt;

use crate::{Output, Result};

pub(super) struct Layout {
    output: Output,
    depth: usize,
    /// The depth of the line break that the current section begins with, while that section is empty.
    pending_break: Option<usize>,
}

impl Layout {
    pub(super) fn new(max_bytes: usize) -> Self {
        Self {
            output: Output::new(max_bytes),
            depth: 0,
            pending_break: None,
        }
    }

    pub(super) fn finish(self) -> String {
        self.output.finish()
    }

    pub(super) fn push(&mut self, text: &str) -> Result<()> {
        for line in text.split_inclusive('\n') {
            if let Some(depth) = self.pending_break.take() {
                self.push_at(depth, "\n")?;
            }
            self.push_at(self.depth, line)?;
        }
        Ok(())
    }

    fn push_at(&mut self, depth: usize, text: &str) -> Result<()> {
        if self.output.as_str().ends_with('\n') {
            (0..depth).try_for_each(|_| self.output.push("  "))?;
        }
        self.output.push(text)
    }

    pub(super) fn write_fmt(&mut self, text: fmt::Arguments<'_>) -> Result<()> {
        self.push(&text.to_string())
    }

    /// Puts a line break before the next text, if there is any.
    pub(super) fn separate(&mut self) {
        self.pending_break = Some(self.depth);
    }

    /// A line break and the indented `lines`, or nothing if there are none.
    pub(super) fn section(&mut self, lines: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        self.separate();
        self.depth += 1;
        lines(self)?;
        self.depth -= 1;
        self.pending_break = None;
        Ok(())
    }

    /// Items between brackets, each on a line of its own.
    pub(super) fn list<T>(
        &mut self,
        [open, close]: [&str; 2],
        items: impl IntoIterator<Item = T>,
        print: impl Fn(T, &mut Self) -> Result<()>,
    ) -> Result<()> {
        self.push(open)?;
        self.depth += 1;
        for (index, item) in items.into_iter().enumerate() {
            self.push(if index == 0 { "\n" } else { ",\n" })?;
            print(item, self)?;
        }
        self.depth -= 1;
        self.push("\n")?;
        self.push(close)
    }
}
