//! How long an unclean recovery waits for a replica that may have more records than the best one so far.

use std::collections::BTreeMap;

use highwater_types::{BrokerEpoch, BrokerId, LeaderEpoch};

use super::image::ClusterImage;
use super::liveness::BrokerLiveness;

/// The wait of one partition in which a replica could be elected, but others may have more records.
#[derive(Debug, Clone)]
pub(super) struct Wait {
    pub(super) leader_epoch: LeaderEpoch,
    since_ms: i64,
    /// Since when each awaited broker, in this broker epoch, has been seen without a session.
    absent_since_ms: BTreeMap<(BrokerId, BrokerEpoch), i64>,
    /// The wait has outlasted the timeout, and that was reported.
    is_overdue: bool,
}

/// Which brokers are alive at the time of one pass over the partitions.
#[derive(Clone, Copy)]
pub(super) struct Presence<'a> {
    pub(super) image: &'a ClusterImage,
    pub(super) liveness: &'a BrokerLiveness,
    pub(super) now_ms: i64,
}

impl Wait {
    pub(super) fn new(leader_epoch: LeaderEpoch, now_ms: i64) -> Self {
        Self {
            leader_epoch,
            since_ms: now_ms,
            absent_since_ms: BTreeMap::new(),
            is_overdue: false,
        }
    }

    /// Updates which of the awaited brokers are `absent`, and returns the next time at which
    /// the wait for one of them runs out; `None` if it has run out for all of those.
    ///
    /// A broker's timeout starts with the first pass that finds it without a session, not with its
    /// last heartbeat, because a controller that was paused has heard from no broker. It starts
    /// again after each new session or registration.
    pub(super) fn next_time_out(
        &mut self,
        presence: Presence<'_>,
        absent: &[BrokerId],
        timeout_ms: i64,
    ) -> Option<i64> {
        let now_ms = presence.now_ms;
        let known = std::mem::take(&mut self.absent_since_ms);
        for broker in absent.iter().filter_map(|id| presence.image.broker(*id)) {
            let run = (broker.id, broker.epoch);
            let since_ms = known.get(&run).copied().unwrap_or(now_ms);
            self.absent_since_ms.insert(run, since_ms);
        }
        let ends = self.absent_since_ms.iter().map(|((id, _), since_ms)| {
            let unheard_until_ms = presence.unheard_until_ms(*id);
            unheard_until_ms.unwrap_or(since_ms.saturating_add(timeout_ms))
        });
        ends.filter(|end_ms| now_ms < *end_ms).min()
    }

    /// Returns true the first time that it is called after the wait has lasted for `timeout_ms`, so
    /// that this is reported once.
    pub(super) fn becomes_overdue(&mut self, timeout_ms: i64, now_ms: i64) -> bool {
        now_ms.saturating_sub(self.since_ms) >= timeout_ms
            && !std::mem::replace(&mut self.is_overdue, true)
    }
}

impl Presence<'_> {
    /// Whether broker `id` has a live session with this controller.
    pub(super) fn has_session(self, id: BrokerId) -> bool {
        let broker = self.image.broker(id);
        broker.is_some_and(|it| self.liveness.has_live_session(id, it.epoch, self.now_ms))
    }

    /// Until when a fenced broker may be alive without this new controller having heard from it.
    fn unheard_until_ms(self, id: BrokerId) -> Option<i64> {
        self.liveness.unheard_until_ms(id, self.now_ms)
    }

    /// Whether broker `id` is fenced but may be starting up: it sends heartbeats, or this
    /// controller is too new to know.
    pub(super) fn may_be_starting(self, id: BrokerId) -> bool {
        let broker = self.image.broker(id);
        broker.is_some_and(|broker| broker.fenced && !broker.in_controlled_shutdown)
            && (self.has_session(id) || self.unheard_until_ms(id).is_some())
    }
}
