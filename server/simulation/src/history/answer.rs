//! What every check takes.

use std::fmt;

/// Whether the faults excuse the loss of what was committed at the given time.
pub(crate) type MayHaveLost<'a> = &'a dyn Fn(u64) -> bool;

/// Who answered a request, and when.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Answer {
    pub(crate) broker: i32,
    /// The epoch that the broker led in, if the request was fenced by it.
    pub(crate) leader_epoch: Option<i32>,
    /// When the broker last started.
    pub(crate) started_ms: u64,
    pub(crate) asked_ms: u64,
    pub(crate) answered_ms: u64,
    /// The latest time of day that any broker can have seen by then.
    pub(crate) max_wall_ms: i64,
}

impl Answer {
    pub(crate) fn in_epoch(self, leader_epoch: i32) -> Self {
        Answer {
            leader_epoch: Some(leader_epoch),
            ..self
        }
    }

    pub(super) fn is_after(&self, other: &Answer) -> bool {
        self.asked_ms > other.answered_ms
    }

    #[cfg(test)]
    pub(super) fn at(broker: i32, ms: u64) -> Self {
        Answer {
            broker,
            leader_epoch: None,
            started_ms: 0,
            asked_ms: ms,
            answered_ms: ms + 1,
            max_wall_ms: ms as i64,
        }
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "broker {} at {} ms", self.broker, self.answered_ms)?;
        match self.leader_epoch {
            Some(epoch) => write!(f, " in epoch {epoch}"),
            None => Ok(()),
        }
    }
}
