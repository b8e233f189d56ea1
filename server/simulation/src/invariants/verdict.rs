//! The outcome of a check.

use std::fmt::Display;

/// A broken invariant.
#[derive(Debug)]
pub(crate) struct Violation {
    pub(super) invariant: &'static str,
    pub(super) message: String,
}

pub(super) type Verdict<T = ()> = Result<T, Violation>;

impl Violation {
    /// Adds where it was found.
    pub(super) fn at(mut self, place: impl Display) -> Self {
        self.message = format!("{place}: {}", self.message);
        self
    }
}

/// Returns a [`Violation`] of the named invariant.
macro_rules! violated {
    ($invariant:expr, $($message:tt)+) => {
        return Err($crate::invariants::verdict::Violation {
            invariant: $invariant,
            message: format!($($message)+),
        })
    };
}

/// Returns a [`Violation`] of the named invariant unless the condition holds.
macro_rules! ensure {
    ($condition:expr, $($violation:tt)+) => {
        match $condition {
            true => {}
            false => $crate::invariants::verdict::violated!($($violation)+),
        }
    };
}

pub(super) use {ensure, violated};
