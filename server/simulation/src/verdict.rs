//! The outcome of a check.

use std::fmt::Display;

/// A broken invariant.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Violation {
    pub(crate) invariant: &'static str,
    pub(crate) message: String,
}

pub(crate) type Verdict<T = ()> = Result<T, Violation>;

impl Violation {
    /// Adds where it was found.
    pub(crate) fn at(mut self, place: impl Display) -> Self {
        self.message = format!("{place}: {}", self.message);
        self
    }
}

/// Returns a [`Violation`] of the named invariant.
macro_rules! violated {
    ($invariant:expr, $($message:tt)+) => {
        return Err($crate::verdict::Violation {
            invariant: $invariant,
            message: format!($($message)+),
        })
    };
}

/// Returns a [`Violation`] of the named invariant unless the condition holds.
macro_rules! ensure {
    ($condition:expr, $($violation:tt)+) => {{
        let holds: bool = $condition;
        if !holds {
            $crate::verdict::violated!($($violation)+)
        }
    }};
}

pub(crate) use {ensure, violated};
