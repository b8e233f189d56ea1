//! What a leader learns from the fetches of its followers.

use highwater_storage::BrokerId;

use super::{FetchRead, FollowerFetchRefusal, LeaderEffects, LeaderState};
use crate::cluster::slow_disks::can_do_without_replica;
use crate::state::leadership::{LogOffsets, Moment};
use crate::state::replica_progress::{FollowerFetch, ReplicaProgress};

impl LeaderState {
    /// Records a follower's fetch as an acknowledgement of everything below its fetch offset, unless
    /// its log diverges or the fetch was read before. That may advance the high watermark, or
    /// propose the follower for the ISR.
    ///
    /// A follower that lacks records and cannot append them is proposed for removal now, and not
    /// after `replica.lag.time.max.ms`. While another proposal is pending, that is left to its next
    /// fetch. So is a member that has begun to copy its log anew, if the ISR can do without it.
    ///
    /// # Errors
    /// When the leader epoch has changed since the read, when the fetcher is not a replica, or when
    /// it would acknowledge records with a stale broker epoch. Nothing has changed then.
    pub fn on_fetch(
        &mut self,
        fetch: &FollowerFetch,
        read: FetchRead,
        log: LogOffsets,
        moment: &Moment<'_>,
    ) -> Result<LeaderEffects, FollowerFetchRefusal> {
        if read.checked_in != self.leader_epoch {
            return Err(FollowerFetchRefusal::AnotherLeaderEpoch {
                checked: read.checked_in,
                current: self.leader_epoch,
            });
        }
        let (replica, is_blocked) = (fetch.replica, read.is_blocked(fetch));
        if !read.acknowledges() && !is_blocked {
            return Ok(LeaderEffects::default());
        }
        let registration = moment.brokers.standing(replica);
        let is_member = self.isr.is_maximal_member(replica);
        let is_spare = can_do_without_replica(self.isr.committed().len(), self.effective_min_isr());
        let known = self
            .follower_mut(replica)
            .ok_or(FollowerFetchRefusal::NotAReplica(replica))?;
        // Outside the ISR, neither an earlier run of the broker counts as caught up, nor one that is fenced or stopping.
        let forget_if_ineligible = |progress: &mut ReplicaProgress| {
            if !is_member && !progress.is_isr_eligible(registration) {
                progress.forget_times();
            }
        };
        let (mut progress, mut moved) = (*known, false);
        if read.acknowledges() {
            forget_if_ineligible(&mut progress);
            moved = progress.on_fetch(fetch, read.log_end_offset, moment.now_ms, registration)?;
            forget_if_ineligible(&mut progress);
        }
        // A full disk that has stopped the follower lately would soon stop it again.
        let was_blocked =
            progress.last_blocked_ms > Some(moment.now_ms - moment.replica_lag_time_max_ms);
        progress.is_kept_out = read.is_slow || (read.is_short_of_room && was_blocked && is_spare);
        moved |= progress.is_kept_out != known.is_kept_out;
        *known = progress;
        if is_blocked {
            (known.last_caught_up_ms, known.last_blocked_ms) = (None, Some(moment.now_ms));
            return Ok(self.shrink_isr(|_, broker| broker == replica, log, moment));
        }
        let isr = self.isr.committed();
        if fetch.fetch_offset < log.high_watermark
            && isr.contains(&replica)
            && can_do_without_replica(isr.len() - 1, self.effective_min_isr())
        {
            return Ok(self.shrink_isr(|_, broker| broker == replica, log, moment));
        }
        let proposal = self.maybe_expand_isr(replica, log, moment);
        let isr_changed = proposal.is_some();
        let high_watermark = if moved || isr_changed {
            self.next_high_watermark(log, moment)
        } else {
            None
        };
        Ok(LeaderEffects {
            high_watermark,
            proposal,
            isr_changed,
            ..LeaderEffects::default()
        })
    }

    /// Counts an ISR member as caught up at `fetched_ms`, when it sent an incremental fetch that
    /// left this partition out because it had all records. Without this, a follower of an idle
    /// partition would look as if it had stopped fetching.
    pub(crate) fn on_idle_fetch(&mut self, follower: BrokerId, fetched_ms: i64) {
        if self.isr.committed().contains(&follower)
            && let Some(progress) = self.follower_mut(follower)
        {
            progress.last_fetch_ms = progress.last_fetch_ms.max(Some(fetched_ms));
            progress.last_caught_up_ms = progress.last_caught_up_ms.max(Some(fetched_ms));
        }
    }
}
