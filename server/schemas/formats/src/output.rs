//! Text with a limit on its length. A name is sent once but may be printed at each use, so the length of the input
//! does not bound that of the output.

use std::fmt::{self, Display};

use crate::{Limit, Result};

/// Never holds or allocates more than its limit. `write!` on it fails with [`Limit::Output`].
pub(crate) struct Output {
    text: String,
    max_bytes: usize,
}

impl Output {
    pub(crate) fn new(max_bytes: usize) -> Self {
        Self {
            text: String::new(),
            max_bytes,
        }
    }

    /// `value.to_string()` within a limit.
    pub(crate) fn print(value: impl Display, max_bytes: usize) -> Result<String> {
        let mut output = Self::new(max_bytes);
        write!(output, "{value}")?;
        Ok(output.finish())
    }

    pub(crate) fn push(&mut self, text: &str) -> Result<()> {
        let length = self.text.len() + text.len();
        if length > self.max_bytes {
            return Err(Limit::Output(self.max_bytes).into());
        }
        if length > self.text.capacity() {
            let capacity = (2 * self.text.capacity()).clamp(length, self.max_bytes);
            self.text.reserve_exact(capacity - self.text.len());
        }
        self.text.push_str(text);
        Ok(())
    }

    pub(crate) fn write_fmt(&mut self, text: fmt::Arguments<'_>) -> Result<()> {
        fmt::write(self, text).map_err(|fmt::Error| Limit::Output(self.max_bytes).into())
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.text
    }

    pub(crate) fn finish(self) -> String {
        self.text
    }
}

impl fmt::Write for Output {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.push(text).map_err(|_| fmt::Error)
    }
}
