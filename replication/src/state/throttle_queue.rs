//! The replicas that a replication throttle holds back, in the order in which they began to wait.
//!
//! A throttle is open only until the next fetch has used up the rate. That is nearly always the
//! busiest fetcher's, and a batch above the fetch limits needs several fetches to reach the front
//! of its session. So each time the throttle opens, the replica that has waited longest gets a
//! *pass*: it is not held back until it has got records, even if the throttle has closed again.
//! Those records count against the rate like any others.
//!
//! A replica that has been served goes to the back of the queue, which bounds every replica's wait.
//! Rotating the starting point, or choosing by need, can fall into a cycle that skips one partition
//! for ever.
//!
//! # Invariants
//! - An opening gives out at most one pass, and the replicas of one peer hold at most one, so
//!   passes cannot pile up into a burst.
//! - A replica waits for at most one pass of each replica that began to wait before it.

use std::collections::BTreeMap;

use highwater_storage::{BrokerId, TopicId};

/// A pass lapses after this long, and so does the place of a replica that has stopped asking, as
/// after the deletion of its topic.
const LAPSE_MS: i64 = 30_000;

/// A throttled partition, and the broker at the other end of its replication.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ThrottledReplica {
    pub(crate) peer: BrokerId,
    pub(crate) topic_id: TopicId,
    pub(crate) partition: i32,
}

#[derive(Debug, Default)]
pub(crate) struct ThrottleQueue {
    waiting: BTreeMap<ThrottledReplica, Waiting>,
    next_place: u64,
    was_exceeded: bool,
}

#[derive(Debug)]
struct Waiting {
    /// The lowest has waited longest.
    place: u64,
    /// Another fetch offset shows that the replica has got records.
    fetch_offset: i64,
    asked_ms: i64,
    /// When it got its pass.
    passed_ms: Option<i64>,
}

impl ThrottleQueue {
    /// Notes whether the rate is exceeded now, and gives out a pass if the throttle has opened.
    pub(crate) fn on_rate(&mut self, is_exceeded: bool, now_ms: i64) {
        let was_exceeded = std::mem::replace(&mut self.was_exceeded, is_exceeded);
        if is_exceeded || !was_exceeded {
            return;
        }
        (self.waiting).retain(|_, it| now_ms - it.passed_ms.unwrap_or(it.asked_ms) < LAPSE_MS);
        let holders = self.waiting.iter().filter(|(_, it)| it.passed_ms.is_some());
        let peers_with_pass = Vec::from_iter(holders.map(|(replica, _)| replica.peer));
        let next = (self.waiting.iter_mut())
            .filter(|(replica, _)| !peers_with_pass.contains(&replica.peer))
            .min_by_key(|(_, it)| it.place);
        if let Some((_, next)) = next {
            next.passed_ms = Some(now_ms);
        }
    }

    /// Whether `replica`, which wants records from `fetch_offset` on while the rate is exceeded,
    /// has to wait. It joins the back of the queue if it is new or has got records meanwhile.
    pub(crate) fn holds_back(
        &mut self,
        replica: ThrottledReplica,
        fetch_offset: i64,
        now_ms: i64,
    ) -> bool {
        if let Some(waiting) = self.waiting.get_mut(&replica)
            && waiting.fetch_offset == fetch_offset
        {
            waiting.asked_ms = now_ms;
            return waiting.passed_ms.is_none();
        }
        let waiting = Waiting {
            place: self.next_place,
            fetch_offset,
            asked_ms: now_ms,
            passed_ms: None,
        };
        self.next_place += 1;
        self.waiting.insert(replica, waiting);
        true
    }

    /// Takes a replica that has caught up out of the queue.
    pub(crate) fn leave(&mut self, replica: &ThrottledReplica) {
        self.waiting.remove(replica);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Partitions 0 and 1 of peer 1, and partition 0 of peer 2.
    const REPLICAS: [(i32, i32); 3] = [(1, 0), (1, 1), (2, 0)];

    fn replica((peer, partition): (i32, i32)) -> ThrottledReplica {
        ThrottledReplica {
            peer: BrokerId(peer),
            topic_id: TopicId(uuid::Uuid::nil()),
            partition,
        }
    }

    /// Opens and closes the throttle, and says which replicas may then fetch from these offsets.
    fn passes(queue: &mut ThrottleQueue, offsets: [i64; 3], now_ms: i64) -> [bool; 3] {
        queue.on_rate(false, now_ms);
        queue.on_rate(true, now_ms);
        [0, 1, 2].map(|at| !queue.holds_back(replica(REPLICAS[at]), offsets[at], now_ms))
    }

    #[test]
    fn passes_go_round_and_a_peer_has_one_at_a_time() {
        let queue = &mut ThrottleQueue::default();
        assert_eq!(passes(queue, [0, 0, 0], 0), [false, false, false]);
        assert_eq!(passes(queue, [0, 0, 0], 1), [true, false, false]);
        assert_eq!(passes(queue, [0, 0, 0], 2), [true, false, true]);
        assert_eq!(passes(queue, [5, 0, 5], 3), [false, false, false]);
        assert_eq!(passes(queue, [5, 0, 5], 4), [false, true, false]);
    }

    #[test]
    fn a_replica_that_uses_no_pass_holds_up_the_others_only_for_a_while() {
        let queue = &mut ThrottleQueue::default();
        for now_ms in [0, 0, LAPSE_MS - 1] {
            passes(queue, [0, 0, 0], now_ms);
        }
        assert_eq!(passes(queue, [0, 0, 0], LAPSE_MS), [false, true, true]);
        queue.leave(&replica(REPLICAS[1]));
        assert_eq!(passes(queue, [0, 0, 0], LAPSE_MS), [true, false, true]);
    }
}
