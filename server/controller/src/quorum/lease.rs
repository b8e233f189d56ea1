//! The leader's lease: the time in which no other leader can have been elected, so that this one may decide requests.
//!
//! A follower that has heard from the leader votes for nobody else for the length of the lease. The leader counts that
//! time from when it *sent* the request, which is never later than the follower counts from.
//!
//! # Invariants
//! - Only answers of the newest term count, and only those of voters. A joint membership needs both majorities.
//! - Once a follower turns out to have lost an acknowledged entry, the lease is void for the rest of the term.
//!
//! # Example
//! The lease is 1,000 ms, and 1 leads the voters 1 to 5 in term 7. The latest heartbeats that 2, 3 and 4 answered were
//! sent 100, 400 and 900 ms ago, and 5 is silent. The freshest majority is 1, 2 and 3, so 600 ms are left.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::member::Ids;
use super::types::LogId;
use crate::raft_id::node_id;

/// The answers that the leader's lease is computed from.
#[derive(Debug)]
pub(super) struct Lease {
    limit: Duration,
    acks: Mutex<Acks>,
}

/// The followers' answers in the newest term, by Raft id.
#[derive(Debug, Default)]
struct Acks {
    term: u64,
    /// When the leader sent the latest request that each follower has answered.
    sent: BTreeMap<u64, Instant>,
    /// The last entry that each has acknowledged.
    matched: BTreeMap<u64, LogId>,
    /// Those that have refused the last request of openraft, as on a full disk.
    refusing: Ids,
    /// Whether a follower has lost an entry that it acknowledged, so that the leader's counts of this term are wrong.
    is_void: bool,
}

impl Lease {
    /// A leader's lease of length `limit`, which no follower has acknowledged yet.
    pub(super) fn new(limit: Duration) -> Self {
        let acks = Mutex::default();
        Self { limit, acks }
    }

    /// The full length of the leader's lease: how long a follower that has heard from the leader votes for nobody else.
    pub(super) fn limit(&self) -> Duration {
        self.limit
    }

    /// Records that the peer `other` accepted this node as the leader of `term`, in its answer to a request sent at
    /// `sent`.
    pub(super) fn on_ack(&self, other: u64, term: u64, sent: Instant) {
        self.on_term(term);
        let mut acks = self.acks.lock();
        if term == acks.term {
            let last = acks.sent.entry(other).or_insert(sent);
            *last = sent.max(*last);
        }
    }

    /// When the leader sent the latest request that the peer `other` has accepted.
    pub(super) fn last_ack(&self, other: u64) -> Option<Instant> {
        self.acks.lock().sent.get(&other).copied()
    }

    /// Records whether the peer `other` has refused a request. While it refuses entries, it must not renew the lease.
    pub(super) fn set_refused_by(&self, other: u64, has_refused: bool) {
        let refusing = &mut self.acks.lock().refusing;
        if has_refused {
            refusing.insert(other);
        } else {
            refusing.remove(&other);
        }
    }

    pub(super) fn is_refused_by(&self, other: u64) -> bool {
        self.acks.lock().refusing.contains(&other)
    }

    /// Records that the peer `other` has acknowledged the entries up to `last` in `term`.
    pub(super) fn on_match(&self, other: u64, term: u64, last: Option<LogId>) {
        let mut acks = self.acks.lock();
        if term == acks.term && last > acks.matched.get(&other).copied() {
            acks.matched.extend(last.map(|last| (other, last)));
        }
    }

    /// Handles the answer that the peer `other` lacks `entry`. Returns true, and voids the lease for the term, if the
    /// peer had acknowledged that entry: its disk was rolled back without its noticing.
    pub(super) fn on_conflict(&self, other: u64, term: u64, entry: Option<LogId>) -> bool {
        let mut acks = self.acks.lock();
        let has_lost = term == acks.term && entry <= acks.matched.get(&other).copied();
        if has_lost && !std::mem::replace(&mut acks.is_void, true) {
            drop(acks);
            tracing::warn!(
                controller = node_id(other),
                "a controller has lost metadata that it had acknowledged, for example after a restore from a backup"
            );
        }
        has_lost
    }

    /// Forgets all answers if `term` is newer than the term that they were given in.
    pub(super) fn on_term(&self, term: u64) {
        let mut acks = self.acks.lock();
        if term > acks.term {
            *acks = Acks::default();
            acks.term = term;
        }
    }

    /// What is left of the lease of the leader `node`; zero once it has expired, and `Duration::MAX` for a sole voter.
    /// `voters` has two sets during a change.
    pub(super) fn remaining(&self, node: u64, voters: &[Ids]) -> Duration {
        let acks = self.acks.lock();
        if acks.is_void {
            return Duration::ZERO;
        }
        let of_voter = |id: &u64| match acks.sent.get(id) {
            _ if *id == node => Duration::MAX,
            Some(sent) => self.limit.saturating_sub(sent.elapsed()),
            None => Duration::ZERO,
        };
        let of_majority = |set: &Ids| {
            let mut left: Vec<Duration> = set.iter().map(of_voter).collect();
            left.sort_unstable_by(|a, b| b.cmp(a));
            left.get(set.len() / 2).copied().unwrap_or_default()
        };
        voters.iter().map(of_majority).min().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(500);

    /// The lease of node 1 among these voters.
    struct Leader(Lease, Vec<Ids>);

    impl std::ops::Deref for Leader {
        type Target = Lease;

        fn deref(&self) -> &Lease {
            &self.0
        }
    }

    impl Leader {
        fn remaining(&self) -> Duration {
            self.0.remaining(1, &self.1)
        }

        fn is_valid(&self) -> bool {
            !self.remaining().is_zero()
        }
    }

    fn first_of(voters: u64) -> Leader {
        Leader(Lease::new(LIMIT), vec![(1..=voters).collect()])
    }

    fn ago(seconds: u64) -> Instant {
        Instant::now() - Duration::from_secs(seconds)
    }

    #[tokio::test(start_paused = true)]
    async fn a_lease_ends_when_the_majority_is_silent_for_too_long() {
        let lease = first_of(3);
        assert!(!lease.is_valid(), "nobody was heard from yet");
        lease.on_ack(2, 5, ago(0));
        assert!(lease.is_valid());
        let lease = first_of(3);
        lease.on_ack(2, 5, ago(499));
        assert!(lease.is_valid() && lease.remaining() <= Duration::from_secs(1));
        lease.on_ack(2, 5, ago(500));
        assert!(lease.is_valid(), "an older answer that comes later");
        let lease = first_of(3);
        lease.on_ack(2, 5, ago(500));
        assert!(!lease.is_valid());
        assert!(first_of(1).is_valid(), "a quorum of one");
    }

    #[test]
    fn as_many_answers_count_as_make_a_majority() {
        let lease = first_of(5);
        lease.on_ack(2, 5, ago(0));
        assert!(!lease.is_valid(), "two of five");
        lease.on_ack(3, 5, ago(400));
        assert!(lease.is_valid());
        assert!(lease.remaining() <= Duration::from_secs(100));
        lease.on_ack(4, 5, ago(300));
        assert!(lease.remaining() > Duration::from_secs(100));
    }

    #[test]
    fn during_a_change_both_majorities_count_and_learners_never() {
        let lease = Leader(Lease::new(LIMIT), vec![[1].into(), [2, 3, 4].into()]);
        lease.on_ack(2, 5, ago(0));
        lease.on_ack(9, 5, ago(0));
        assert!(!lease.is_valid());
        lease.on_ack(3, 5, ago(0));
        assert!(lease.is_valid());
    }

    #[test]
    fn a_follower_that_lost_what_it_acknowledged_ends_the_lease_for_the_term() {
        let entry = |index| Some(LogId::new(openraft::CommittedLeaderId::new(5, 0), index));
        let lease = first_of(3);
        lease.on_ack(2, 5, ago(0));
        lease.on_match(2, 5, entry(7));
        assert!(!lease.on_conflict(2, 5, entry(8)) && !lease.on_conflict(3, 5, entry(7)));
        assert!(lease.is_valid());
        assert!(lease.on_conflict(2, 5, entry(7)));
        lease.on_ack(3, 5, ago(0));
        assert!(!lease.is_valid());
        lease.on_ack(2, 6, ago(0));
        assert!(lease.is_valid() && !lease.on_conflict(2, 6, entry(7)));
    }

    #[test]
    fn answers_of_an_older_term_count_no_more() {
        let lease = first_of(3);
        lease.on_ack(2, 5, ago(0));
        lease.on_term(5);
        assert!(lease.is_valid());
        lease.on_term(6);
        assert!(!lease.is_valid());
        lease.on_ack(2, 5, ago(0));
        assert!(!lease.is_valid(), "it comes too late");
        lease.on_ack(3, 7, ago(0));
        assert!(lease.is_valid());
    }
}
