//! What a leader knows of one follower: how far it has fetched, and when it was last caught up.
//!
//! Lag is measured in time, not in records, so that a burst of writes does not shrink the ISR.
//! Under steady writes a healthy follower never fetches at the very end of the log, so it also
//! counts as caught up *as of its previous fetch* once it has what the leader had then:
//!
//! | time | fetch offset | leader's log end | last caught up |
//! |---|---|---|---|
//! | 1 s | 100 | 100 | 1 s |
//! | 2 s | 100 | 150 | 1 s |
//! | 3 s | 150 | 200 | 2 s |
//! | 4 s | 170 | 250 | 2 s |

use highwater_storage::{BrokerEpoch, BrokerId};

use super::leadership::{BrokerStanding, Moment};

/// `broker_epoch` of a fetch that names none (-1 on the wire), which skips the comparison.
pub const UNSPECIFIED_BROKER_EPOCH: BrokerEpoch = BrokerEpoch(-1);

/// A follower's fetch, as far as the leader learns from it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FollowerFetch {
    pub replica: BrokerId,
    /// The broker epoch of the sender (KIP-903).
    pub broker_epoch: BrokerEpoch,
    /// The offset asked for, which acknowledges everything before it unless there is a `synced_offset`.
    pub fetch_offset: i64,
    /// How far the follower's log is on disk, while it owes a flush.
    pub synced_offset: Option<i64>,
    pub log_start_offset: i64,
    /// False if the follower [says](highwater_storage::tags::ROOM_TAG) that its last append has failed.
    pub can_append: bool,
}

/// A fetch that its broker sent before it restarted. It acknowledges nothing, since the broker may
/// have lost records in the restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("broker epoch {requested} of the fetch is older than {current}")]
pub struct StaleBrokerEpoch {
    /// The broker epoch in the fetch.
    pub requested: BrokerEpoch,
    /// The broker epoch with which the sender is registered now.
    pub current: BrokerEpoch,
}

/// How far one follower is. Times are of [`Moment::now_ms`]; `None` is "never".
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaProgress {
    /// The follower's log end offset, as of its last fetch; -1 while it is not known.
    pub log_end_offset: i64,
    /// How far the follower counts for the high watermark and for joining the ISR: its log end
    /// offset, or less while it owes a flush.
    pub acknowledged_offset: i64,
    /// The follower's log start offset, as of its last fetch; -1 while it is not known.
    pub log_start_offset: i64,
    pub last_fetch_ms: Option<i64>,
    /// The leader's log end offset at that time; -1 while there was no fetch.
    pub last_fetch_leader_log_end_offset: i64,
    /// The last time by which it had everything that the leader had.
    pub last_caught_up_ms: Option<i64>,
    /// When it last lacked records and could not append them.
    pub last_blocked_ms: Option<i64>,
    /// Whether, as of its last fetch, the ISR is better off without its disk, which is slow or would soon be full again.
    pub is_kept_out: bool,
    /// The broker epoch in its last fetch.
    pub broker_epoch: Option<BrokerEpoch>,
}

impl ReplicaProgress {
    /// A follower of which nothing is known.
    pub const UNKNOWN: Self = Self {
        log_end_offset: -1,
        acknowledged_offset: -1,
        log_start_offset: -1,
        last_fetch_ms: None,
        last_fetch_leader_log_end_offset: -1,
        last_caught_up_ms: None,
        last_blocked_ms: None,
        is_kept_out: false,
        broker_epoch: None,
    };

    /// Resets the follower's progress for a new leader epoch, which begins at `epoch_start_offset`.
    ///
    /// A broker that led the previous epoch too (`was_leader`) keeps the follower's offsets, so
    /// that the high watermark can go on advancing. A new leader waits for the follower's first
    /// fetch. A follower outside the ISR counts as never caught up, so that it does not hold the
    /// high watermark back.
    pub(crate) fn on_new_leader_epoch(
        &mut self,
        was_leader: bool,
        in_isr: bool,
        epoch_start_offset: i64,
        now_ms: i64,
    ) {
        let caught_up = in_isr.then_some(now_ms);
        let known = if was_leader { *self } else { Self::UNKNOWN };
        *self = Self {
            last_fetch_ms: caught_up.filter(|_| was_leader),
            last_fetch_leader_log_end_offset: if was_leader { epoch_start_offset } else { -1 },
            last_caught_up_ms: caught_up,
            ..known
        };
    }

    /// For a follower outside the ISR whose broker goes away or has been away. If it still counted as caught up, the high
    /// watermark would wait while it copies all that it has missed.
    pub(super) fn forget_times(&mut self) {
        (self.last_fetch_ms, self.last_caught_up_ms) = (None, None);
    }

    /// Records a fetch: the follower's offsets, and when it was last caught up.
    /// `leader_log_end_offset` is sampled before the leader reads for this fetch. Returns whether
    /// the acknowledged offset changed.
    ///
    /// # Errors
    /// [`StaleBrokerEpoch`] when the broker has registered again since it sent the fetch.
    pub fn on_fetch(
        &mut self,
        fetch: &FollowerFetch,
        leader_log_end_offset: i64,
        now_ms: i64,
        registration: Option<BrokerStanding>,
    ) -> Result<bool, StaleBrokerEpoch> {
        if let Some(BrokerStanding { broker_epoch, .. }) = registration
            && fetch.broker_epoch != UNSPECIFIED_BROKER_EPOCH
            && broker_epoch > fetch.broker_epoch
        {
            return Err(StaleBrokerEpoch {
                requested: fetch.broker_epoch,
                current: broker_epoch,
            });
        }
        if fetch.fetch_offset >= leader_log_end_offset {
            self.last_caught_up_ms = self.last_caught_up_ms.max(Some(now_ms));
        } else if fetch.fetch_offset >= self.last_fetch_leader_log_end_offset {
            // The follower now has what the leader had at the previous fetch, so it was caught up
            // as of then. This keeps a follower in sync that is always one batch behind a busy
            // leader.
            self.last_caught_up_ms = self.last_caught_up_ms.max(self.last_fetch_ms);
        }
        let acknowledged = fetch
            .fetch_offset
            .min(fetch.synced_offset.unwrap_or(i64::MAX));
        let moved = self.acknowledged_offset != acknowledged;
        self.acknowledged_offset = acknowledged;
        self.log_end_offset = fetch.fetch_offset;
        self.log_start_offset = fetch.log_start_offset;
        self.last_fetch_ms = Some(now_ms);
        self.last_fetch_leader_log_end_offset = self
            .last_fetch_leader_log_end_offset
            .max(leader_log_end_offset);
        self.broker_epoch = Some(fetch.broker_epoch);
        Ok(moved)
    }

    /// Whether the follower has all of the leader's records, or had them at most
    /// `replica.lag.time.max.ms` ago. How many records it lacks does not matter. Nor do its syncs:
    /// [slow ones](crate::cluster::slow_disks) are judged against those of the other replicas.
    #[must_use]
    pub fn is_caught_up(&self, leader_log_end_offset: i64, moment: &Moment<'_>) -> bool {
        let is_recent =
            |ms: i64| moment.now_ms.saturating_sub(ms) <= moment.replica_lag_time_max_ms;
        self.acknowledged_offset == leader_log_end_offset
            || self.last_caught_up_ms.is_some_and(is_recent)
    }

    /// Whether the follower's broker may be in the ISR: it is neither fenced nor shutting down, and
    /// has not restarted since its last fetch (KIP-841, KIP-903).
    #[must_use]
    pub(crate) fn is_isr_eligible(&self, registration: Option<BrokerStanding>) -> bool {
        match (self.broker_epoch, registration) {
            (Some(fetched_as), Some(registration)) => {
                registration.is_active
                    && (fetched_as == UNSPECIFIED_BROKER_EPOCH
                        || fetched_as == registration.broker_epoch)
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RUN: BrokerEpoch = BrokerEpoch(20);
    const ACTIVE: BrokerStanding = BrokerStanding {
        broker_epoch: RUN,
        is_active: true,
    };

    fn fetch(fetch_offset: i64) -> FollowerFetch {
        FollowerFetch {
            replica: BrokerId(2),
            broker_epoch: RUN,
            fetch_offset,
            log_start_offset: 0,
            can_append: true,
            synced_offset: None,
        }
    }

    fn moment(now_ms: i64) -> Moment<'static> {
        Moment {
            now_ms,
            replica_lag_time_max_ms: 10,
            brokers: &|_: BrokerId| -> Option<BrokerStanding> { None },
        }
    }

    fn fetched(progress: &mut ReplicaProgress, offset: i64, leader_end: i64, now_ms: i64) -> bool {
        progress
            .on_fetch(&fetch(offset), leader_end, now_ms, Some(ACTIVE))
            .expect("the present run")
    }

    #[test]
    fn a_fetch_at_the_leaders_end_catches_up_now() {
        let mut progress = ReplicaProgress::UNKNOWN;
        assert!(fetched(&mut progress, 5, 5, 100));
        assert_eq!(progress.last_caught_up_ms, Some(100));
        assert_eq!(progress.log_end_offset, 5);
        assert!(!fetched(&mut progress, 5, 5, 101), "the offset is the same");
    }

    #[test]
    fn a_fetch_at_the_leaders_end_of_the_fetch_before_was_caught_up_then() {
        let mut progress = ReplicaProgress::UNKNOWN;
        fetched(&mut progress, 0, 5, 100);
        assert_eq!(progress.last_caught_up_ms, None);
        fetched(&mut progress, 5, 9, 110);
        assert_eq!(progress.last_caught_up_ms, Some(100));
        fetched(&mut progress, 8, 12, 120);
        assert_eq!(progress.last_caught_up_ms, Some(100), "9 was not reached");
    }

    #[test]
    fn being_caught_up_is_a_matter_of_time_not_of_records() {
        let mut progress = ReplicaProgress::UNKNOWN;
        fetched(&mut progress, 5, 5, 100);
        assert!(progress.is_caught_up(1_000_000, &moment(110)));
        assert!(!progress.is_caught_up(6, &moment(111)));
        assert!(
            progress.is_caught_up(5, &moment(1_000_000)),
            "nothing is missing"
        );
    }

    #[test]
    fn an_unknown_follower_is_never_caught_up_even_with_an_empty_log() {
        assert!(!ReplicaProgress::UNKNOWN.is_caught_up(0, &moment(0)));
    }

    #[test]
    fn a_fetch_of_an_older_run_changes_nothing() {
        let mut progress = ReplicaProgress::UNKNOWN;
        fetched(&mut progress, 5, 5, 100);
        let before = progress;
        let newer = BrokerStanding {
            broker_epoch: BrokerEpoch(35),
            ..ACTIVE
        };
        let refused = progress.on_fetch(&fetch(9), 9, 110, Some(newer));
        assert_eq!(
            refused,
            Err(StaleBrokerEpoch {
                requested: RUN,
                current: BrokerEpoch(35)
            })
        );
        assert_eq!(progress, before);
    }

    #[test]
    fn a_run_that_the_metadata_has_not_heard_of_yet_is_taken() {
        let mut progress = ReplicaProgress::UNKNOWN;
        let older = BrokerStanding {
            broker_epoch: BrokerEpoch(3),
            ..ACTIVE
        };
        assert!(progress.on_fetch(&fetch(1), 1, 0, Some(older)).is_ok());
        assert!(progress.on_fetch(&fetch(1), 1, 0, None).is_ok());
        assert!(!progress.is_isr_eligible(Some(older)), "but may not join");
    }

    #[test]
    fn only_the_present_active_run_is_eligible() {
        let mut progress = ReplicaProgress::UNKNOWN;
        assert!(!progress.is_isr_eligible(Some(ACTIVE)), "it never fetched");
        fetched(&mut progress, 5, 5, 100);
        assert!(progress.is_isr_eligible(Some(ACTIVE)));
        assert!(!progress.is_isr_eligible(None));
        assert!(!progress.is_isr_eligible(Some(BrokerStanding {
            is_active: false,
            ..ACTIVE
        })));
        assert!(!progress.is_isr_eligible(Some(BrokerStanding {
            broker_epoch: BrokerEpoch(21),
            ..ACTIVE
        })));
        progress.broker_epoch = Some(UNSPECIFIED_BROKER_EPOCH);
        assert!(progress.is_isr_eligible(Some(ACTIVE)), "no epoch was named");
    }

    #[test]
    fn a_new_leader_knows_nothing_and_gives_in_sync_followers_time() {
        let mut progress = ReplicaProgress::UNKNOWN;
        fetched(&mut progress, 5, 5, 100);
        let mut out = progress;
        progress.on_new_leader_epoch(false, true, 7, 200);
        assert_eq!(
            progress,
            ReplicaProgress {
                last_caught_up_ms: Some(200),
                ..ReplicaProgress::UNKNOWN
            }
        );
        out.on_new_leader_epoch(false, false, 7, 200);
        assert_eq!(out, ReplicaProgress::UNKNOWN);
    }

    #[test]
    fn a_leader_that_is_elected_again_keeps_how_far_its_followers_got() {
        let mut progress = ReplicaProgress::UNKNOWN;
        fetched(&mut progress, 5, 5, 100);
        let mut out = progress;
        progress.on_new_leader_epoch(true, true, 7, 200);
        assert_eq!(
            progress,
            ReplicaProgress {
                log_end_offset: 5,
                acknowledged_offset: 5,
                log_start_offset: 0,
                last_fetch_ms: Some(200),
                last_fetch_leader_log_end_offset: 7,
                last_caught_up_ms: Some(200),
                last_blocked_ms: None,
                is_kept_out: false,
                broker_epoch: Some(RUN),
            }
        );
        out.on_new_leader_epoch(true, false, 7, 200);
        assert_eq!(out.last_fetch_ms, None);
        assert_eq!(out.last_caught_up_ms, None);
        assert_eq!(out.log_end_offset, 5);
    }
}
