//! A limit on the work of one request.

use crate::{Limit, Result};

const STEPS_PER_RECORD_BYTE: usize = 100;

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

    /// The budget for encoding a record. It grows with the record, so that size alone is no reason for a refusal.
    pub(crate) fn for_record(json: &str) -> Self {
        Self(Self::default().0 + STEPS_PER_RECORD_BYTE * json.len())
    }

    /// The steps that a default budget has lost.
    pub(crate) fn spent(&self) -> usize {
        Self::default().0 - self.0
    }

    /// # Errors
    /// When fewer steps are left.
    pub fn spend(&mut self, steps: usize) -> Result<()> {
        Ok(self.take(steps)?)
    }

    /// [`spend`](Self::spend) for a caller with an error type of its own.
    pub(crate) fn take(&mut self, steps: usize) -> Result<(), Limit> {
        let left = self.0.checked_sub(steps);
        self.0 = left.unwrap_or(0);
        left.map(drop).ok_or(Limit::Work)
    }

    pub(crate) fn spend_on_names<'a>(
        &mut self,
        names: impl IntoIterator<Item = &'a String>,
    ) -> Result<()> {
        self.spend(Self::steps_for_names(names))
    }

    /// The cost of looking up each of `names` once.
    pub(crate) fn steps_for_names<'a>(names: impl IntoIterator<Item = &'a String>) -> usize {
        names.into_iter().map(|name| 1 + name.len() / 32).sum()
    }
}
