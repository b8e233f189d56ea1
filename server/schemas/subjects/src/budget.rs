//! The time and the memory that one decision may take.

use highwater_schema_formats::{self as formats, Limit, Work};

use crate::error::{Error, Result};

/// The longest text that is printed for a schema. With its references written out, it can exceed a record.
const MAX_TEXT_BYTES: usize = 8 << 20;
const BYTES_PER_STEP: usize = 8;
/// Visiting a version or a reference takes about as long as copying and hashing so many bytes.
const BYTES_PER_VISIT: usize = 32;

/// How long a decision may take. What a call costs shows only while it is decided, so each is first tried lightly.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effort {
    /// Milliseconds.
    Light,
    /// Tenths of a second.
    Medium,
    /// Seconds. A call that needs more is refused.
    Full,
}

#[derive(Debug, Clone, Copy)]
pub struct Allowance {
    pub effort: Effort,
    max_bytes: usize,
    is_repeat: bool,
}

impl Allowance {
    /// `max_bytes` is the memory for parsed schemas and the answer.
    pub fn new(effort: Effort, max_bytes: usize) -> Self {
        Self {
            effort,
            max_bytes,
            is_repeat: false,
        }
    }

    /// For a call that has been decided before. It is enough however large the call is, as long as the cache has the
    /// results of parsing and comparing.
    pub fn for_repeat(max_bytes: usize) -> Self {
        Self {
            is_repeat: true,
            ..Self::new(Effort::Light, max_bytes)
        }
    }
}

/// What is left of an [`Allowance`].
pub(crate) struct Budget {
    allowance: Allowance,
    pub work: Work,
    bytes_to_parse: usize,
    bytes_to_scan: usize,
    pub free_bytes: usize,
}

impl Budget {
    /// A subject with many `versions` gets more work, because a call may compare them all.
    pub(crate) fn new(allowance: Allowance, versions: usize) -> Self {
        let (steps, bytes_to_parse) = match allowance.effort {
            Effort::Light => (100_000, 128 << 10),
            Effort::Medium => (2_000_000, 1 << 20),
            Effort::Full => (20_000_000 + 40_000 * versions.min(1000), usize::MAX),
        };
        Self {
            allowance,
            work: Work::new(steps),
            bytes_to_parse,
            bytes_to_scan: bytes_to_parse.saturating_mul(16),
            free_bytes: allowance.max_bytes,
        }
    }

    pub(crate) fn effort(&self) -> Effort {
        self.allowance.effort
    }

    /// The error for a limit that was reached: `refusal`, unless a greater effort can follow.
    pub(crate) fn exceeded(&self, refusal: Error) -> Error {
        match self.effort() {
            Effort::Full => refusal,
            Effort::Light | Effort::Medium => Error::NeedsMoreEffort,
        }
    }

    pub(crate) fn explain(&self, error: formats::Error) -> Error {
        match error.limit() {
            Some(Limit::Work) => self.exceeded(Error::TooComplex),
            Some(Limit::Output(limit)) => Error::TextTooLarge(limit),
            _ => Error::InvalidSchema(error),
        }
    }

    pub(crate) fn spend(&mut self, steps: usize) -> Result<()> {
        self.work.spend(steps).map_err(|it| self.explain(it))
    }

    pub(crate) fn parse(&mut self, bytes: usize) -> Result<()> {
        let left = self.bytes_to_parse.checked_sub(bytes);
        self.bytes_to_parse = left.ok_or(Error::NeedsMoreEffort)?;
        self.spend(bytes / BYTES_PER_STEP)
    }

    /// Pays for one pass over a text, which the cache cannot save.
    pub(crate) fn scan(&mut self, bytes: usize) -> Result<()> {
        if !self.allowance.is_repeat {
            let left = self.bytes_to_scan.checked_sub(bytes);
            self.bytes_to_scan = left.ok_or(Error::NeedsMoreEffort)?;
        }
        Ok(())
    }

    pub(crate) fn visit(&mut self, entries: usize) -> Result<()> {
        self.scan(entries * BYTES_PER_VISIT)
    }

    /// Unlike other visits, this has a limit at full effort too, because references can multiply.
    pub(crate) fn follow_reference(&mut self, name: &str) -> Result<()> {
        let steps = 4 + name.len() / 64;
        match self.effort() {
            Effort::Full => self.spend(steps),
            Effort::Light | Effort::Medium => self.visit(steps),
        }
    }

    /// Pays for parsing a request's body, and for the copies of the schema in it.
    pub(crate) fn read_body(&mut self, bytes: usize, values: usize) -> Result<()> {
        let memory = 4 * bytes + 300 * values;
        if !self.allowance.is_repeat {
            self.check_memory(memory)?;
        }
        self.scan(memory)
    }

    pub(crate) fn check_memory(&self, needed: usize) -> Result<()> {
        let free = self.free_bytes;
        if needed > free {
            return Err(self.exceeded(Error::OutOfMemory { needed, free }));
        }
        Ok(())
    }

    /// Calls `print` with the length that a text may have beside its parsed schema, which takes `schema_bytes`.
    pub(crate) fn print<T>(
        &self,
        schema_bytes: usize,
        print: impl FnOnce(usize) -> formats::Result<T>,
    ) -> Result<T> {
        // The estimate of a schema includes a text of the usual length. A longer one is copied a few times.
        let free = self.free_bytes;
        let fitting = schema_bytes / 8 + free.saturating_sub(schema_bytes) / 4;
        print(fitting.min(MAX_TEXT_BYTES)).map_err(|error| match error.limit() {
            Some(Limit::Output(_)) if fitting < MAX_TEXT_BYTES => {
                self.exceeded(Error::OutOfMemory {
                    needed: free + 1,
                    free,
                })
            }
            _ => self.explain(error),
        })
    }
}
