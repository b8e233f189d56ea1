//! One delivery of one offset, and what its consumer did with it.

use std::fmt;

use crate::history::answer::Answer;
use crate::history::partition::RecordId;

/// An answer about a share partition. The requests name no leader epoch, so the epochs are those that the broker's
/// replica had at the two ends of the call.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LeaderAnswer {
    pub(crate) answer: Answer,
    pub(crate) epoch_when_asked: Option<i32>,
    pub(crate) epoch_when_answered: Option<i32>,
    /// Since when the request's session is known to have been open. A share partition may leave memory with the last
    /// session of its group.
    pub(crate) session_since_ms: Option<u64>,
    /// When the consumer took its member id.
    pub(crate) member_since_ms: u64,
}

impl LeaderAnswer {
    /// Whether this answer must reflect what `earlier` has stored. A deposed leader need not.
    pub(super) fn must_know(&self, earlier: &Self) -> bool {
        let epochs = self.epoch_when_asked.zip(earlier.epoch_when_answered);
        self.answer.is_after(&earlier.answer)
            && (self.answer.broker == earlier.answer.broker
                || epochs.is_some_and(|(now, then)| now >= then))
    }

    /// Whether one process gave both answers in one leader epoch, and so from the same memory if a session lasted.
    pub(super) fn shares_memory_with(&self, other: &Self) -> bool {
        let memory = |of: &Self| {
            let epoch = of.epoch_when_asked?;
            let is_one_run = of.answer.started_ms <= of.answer.asked_ms;
            (is_one_run && of.epoch_when_answered == Some(epoch)).then_some((
                of.answer.broker,
                of.answer.started_ms,
                epoch,
            ))
        };
        memory(self).is_some_and(|own| memory(other) == Some(own))
    }
}

impl fmt::Display for LeaderAnswer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let answer = Answer {
            leader_epoch: self.epoch_when_asked,
            ..self.answer
        };
        answer.fmt(f)
    }
}

/// With the numbers of the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Acknowledge {
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    Renew = 4,
}

/// An offset that a fetch has acquired.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Acquired {
    pub(crate) offset: i64,
    /// `None` for a marker, and for what compaction has removed.
    pub(crate) record: Option<RecordId>,
    pub(crate) delivery_count: i16,
}

/// An offset, and the number of its deliveries before this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DeliveryId(pub(super) i64, pub(super) usize);

#[derive(Debug, Clone, Copy)]
pub(super) struct Delivery {
    pub(super) acquired: Acquired,
    pub(super) by: LeaderAnswer,
    /// The lock cannot run out before this time.
    pub(super) locked_until_ms: u64,
    /// Until this time the session was open and the consumer had not let go of the record.
    pub(super) held_until_ms: u64,
    /// The last acknowledgement, other than a renewal, that may have had an effect.
    pub(super) acknowledged: Option<Acknowledge>,
    /// Its success. For an offset below the start offset that says nothing of who owned it.
    pub(super) confirmed: Option<LeaderAnswer>,
}

impl Delivery {
    /// The consumer was the owner from the fetch's answer until just before this time.
    fn owned_until_ms(&self) -> u64 {
        self.held_until_ms.min(self.locked_until_ms)
    }

    /// Whether the consumer was the owner when the broker worked on a request.
    pub(super) fn was_owner_at(&self, request: &LeaderAnswer) -> bool {
        self.by.shares_memory_with(request)
            && self.held_until_ms >= request.answer.asked_ms
            && request.answer.answered_ms < self.locked_until_ms
    }

    /// Whether the broker must have made the delivery `other` while this consumer was the owner, or the reverse.
    pub(super) fn overlaps(&self, other: &Self) -> bool {
        let (own, theirs) = (self.by.answer, other.by.answer);
        let is_inside = theirs.is_after(&own) && theirs.answered_ms < self.owned_until_ms();
        let both_own = own.answered_ms.max(theirs.answered_ms)
            < self.owned_until_ms().min(other.owned_until_ms());
        self.by.shares_memory_with(&other.by) && (is_inside || both_own)
    }

    /// The answer that confirmed one of `kinds` to the owner, so that it was stored.
    pub(super) fn stored(&self, kinds: &[Acknowledge]) -> Option<LeaderAnswer> {
        self.confirmed
            .filter(|answer| self.is_one_of(kinds) && self.was_owner_at(answer))
    }

    pub(super) fn is_one_of(&self, kinds: &[Acknowledge]) -> bool {
        self.acknowledged.is_some_and(|kind| kinds.contains(&kind))
    }
}

impl fmt::Display for Delivery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (offset, count) = (self.acquired.offset, self.acquired.delivery_count);
        write!(f, "delivery {count} of offset {offset} by {}", self.by)?;
        match self.acknowledged.zip(self.confirmed) {
            Some((kind, answer)) => write!(f, " ({kind:?} confirmed by {answer})"),
            None => Ok(()),
        }
    }
}
