//! Keeps readers of committed records from the transactions [whose outcome damage may hide](super::defects::undecided).

use std::ops::Range;

use super::Log;
use crate::errors::ReadError;

impl Log {
    /// How far a reader of committed records may get from `offset`, before damage may hide the end of a transaction.
    /// `i64::MAX` in a sound log.
    ///
    /// # Errors
    /// [`ReadError::CorruptMessage`] if it may not read `offset` itself.
    pub fn decided_until(&self, offset: i64) -> Result<i64, ReadError> {
        let undecided = self.defects.undecided.load();
        match undecided.as_ref().and_then(|it| it.next_from(offset)) {
            Some(range) if range.start <= offset => {
                let mut damage = self.damage().into_iter();
                let cause = damage.find(|it| it.offsets.end > offset);
                Err(ReadError::CorruptMessage(format!(
                    "the outcome of the transactions at offset {offset} is not known: {}",
                    cause.map_or("a repair is under way".to_owned(), |it| it.to_string())
                )))
            }
            range => Ok(range.map_or(i64::MAX, |it| it.start)),
        }
    }

    /// Fails unless all `offsets` are [decided](Self::decided_until).
    pub(super) fn check_decided(&self, offsets: Range<i64>) -> Result<(), ReadError> {
        match self.decided_until(offsets.start)? {
            until if until < offsets.end => self.decided_until(until).map(drop),
            _ => Ok(()),
        }
    }

    /// Whether the transaction indexes have every abort among `offsets`.
    pub(super) fn knows_aborts_in(&self, offsets: &Range<i64>) -> bool {
        let undecided = self.defects.undecided.load();
        (undecided.as_ref()).is_none_or(|it| offsets.end <= it.due.known_aborts_end)
    }
}
