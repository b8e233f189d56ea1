//! A limit on the work of one request.

use crate::{Limit, Result};

/// The steps that are left. A step is about one comparison of two fields, or the parsing of a few bytes.
#[derive(Debug)]
pub struct Work(usize);

impl Default for Work {
    /// A few seconds of CPU time.
    fn default() -> Self {
        Self(20_000_000)
    }
}

impl Work {
    pub fn new(steps: usize) -> Self {
        Self(steps)
    }

    /// The steps that a default budget has lost.
    pub(crate) fn spent(&self) -> usize {
        Self::default().0 - self.0
    }

    /// # Errors
    /// When fewer steps are left.
    pub fn spend(&mut self, steps: usize) -> Result<()> {
        let left = self.0.checked_sub(steps);
        self.0 = left.unwrap_or(0);
        left.map(drop).ok_or_else(|| Limit::Work.into())
    }
}
