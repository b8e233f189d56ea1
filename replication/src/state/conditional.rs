//! Conditional appends, with which several brokers write to one log without a coordinator. The schema registry uses them.
//!
//! A writer reads the log up to some offset, decides what to add, and asks the leader to append exactly there. If
//! another writer came first, it reads on and decides again. That alone would starve a distant writer, because one on
//! the leader's own broker always arrives first. So a writer that keeps losing asks for a turn, and the leader refuses
//! the others until that writer has appended or has stopped trying.

use highwater_storage::{BrokerId, LeaderEpoch};

/// How many writers can wait for a turn.
const MAX_WAITING: usize = 64;

/// Where a batch has to enter the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Condition {
    pub offset: i64,
    /// The epoch in which the writer has read the log. After an unclean election, other records may end at `offset`.
    pub leader_epoch: LeaderEpoch,
    pub writer: BrokerId,
    /// If the batch is refused, for how long the leader keeps a turn for the writer's next attempt.
    pub turn_ms: u16,
}

/// The writers that wait for a turn, in order, each with the time at which it loses its place.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Turns(Vec<(BrokerId, i64)>);

impl Turns {
    /// Whether the batch may be appended now.
    pub(crate) fn admit(
        &mut self,
        condition: &Condition,
        log_end_offset: i64,
        now_ms: i64,
    ) -> bool {
        self.0.retain(|(_, until_ms)| now_ms < *until_ms);
        let place = self
            .0
            .iter()
            .position(|(writer, _)| *writer == condition.writer);
        let is_admitted =
            condition.offset == log_end_offset && (self.0.is_empty() || place == Some(0));
        let waiting = (condition.writer, now_ms + i64::from(condition.turn_ms));
        match place {
            Some(place) if is_admitted => _ = self.0.remove(place),
            Some(place) => self.0[place] = waiting,
            None if !is_admitted && self.0.len() < MAX_WAITING => self.0.push(waiting),
            None => {}
        }
        is_admitted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(offset: i64, writer: i32, turn_ms: u16) -> Condition {
        Condition {
            offset,
            leader_epoch: LeaderEpoch(0),
            writer: BrokerId(writer),
            turn_ms,
        }
    }

    #[test]
    fn a_batch_enters_only_at_the_log_end() {
        let mut turns = Turns::default();
        assert!(!turns.admit(&at(4, 1, 0), 5, 0));
        assert!(!turns.admit(&at(6, 1, 0), 5, 0));
        assert!(turns.admit(&at(5, 2, 0), 5, 0));
    }

    #[test]
    fn writers_get_their_turns_in_order_unless_they_stop_trying() {
        let mut turns = Turns::default();
        assert!(!turns.admit(&at(4, 2, 100), 5, 0));
        assert!(!turns.admit(&at(5, 3, 100), 5, 10));
        assert!(!turns.admit(&at(5, 1, 0), 5, 20));
        assert!(turns.admit(&at(5, 2, 100), 5, 30));
        assert!(!turns.admit(&at(6, 2, 0), 6, 109));
        assert!(turns.admit(&at(6, 1, 0), 6, 110));
    }
}
