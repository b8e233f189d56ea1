//! How long the drill waits. A wait is measured from the application's last progress, and grows with the times that the
//! runs without faults have shown.

use std::time::{Duration, SystemTime};

use tokio::time::{Instant, sleep};

use crate::verdict::Guarantee;

const TICK: Duration = Duration::from_millis(50);
/// The most that one tick counts for.
const LONGEST_TICK: Duration = Duration::from_millis(200);
/// More than the 5 s at which clients auto-commit by default, and the 3 s or 5 s at which they send heartbeats.
pub(crate) const CLIENT_INTERVAL: Duration = Duration::from_secs(6);
/// More than the 30 s at which Kafka Streams commits by default.
const STREAMS_INTERVAL: Duration = Duration::from_secs(35);
const MOMENT: Duration = Duration::from_millis(300);
const SECOND: Duration = Duration::from_secs(1);

/// The time in ms since 1970, as in the cluster's log of requests.
pub(crate) fn wall_ms() -> i64 {
    SystemTime::UNIX_EPOCH
        .elapsed()
        .unwrap_or_default()
        .as_millis() as i64
}

/// A clock that slows down when the drill itself is kept waiting, as on a machine that is overloaded or suspended.
pub(crate) struct Clock {
    now: Duration,
    last: Instant,
}

impl Clock {
    pub(crate) fn start() -> Self {
        Self {
            now: Duration::ZERO,
            last: Instant::now(),
        }
    }

    pub(crate) fn now(&self) -> Duration {
        self.now
    }

    pub(crate) async fn tick(&mut self) {
        sleep(TICK).await;
        self.now += self.last.elapsed().min(LONGEST_TICK);
        self.last = Instant::now();
    }
}

/// The times that a run has shown.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Timing {
    /// From the start to the first fetch.
    pub(crate) startup: Duration,
    /// From the start to the last progress.
    pub(crate) duration: Duration,
    /// The longest wait for any progress, and for more output.
    pub(crate) gap: Duration,
    pub(crate) output_gap: Duration,
    /// From the last input until `--check` passed.
    pub(crate) storing: Duration,
    /// Whether output came after the input was committed, as from an outbox.
    pub(crate) has_late_output: bool,
}

impl Timing {
    pub(crate) fn slowest(self, other: Self) -> Self {
        Self {
            startup: self.startup.max(other.startup),
            duration: self.duration.max(other.duration),
            gap: self.gap.max(other.gap),
            output_gap: self.output_gap.max(other.output_gap),
            storing: self.storing.max(other.storing),
            has_late_output: self.has_late_output || other.has_late_output,
        }
    }
}

/// Where the application stands with the input that it has been given so far.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Standing {
    /// The time since the last progress.
    pub(crate) quiet: Duration,
    pub(crate) is_fetched: bool,
    pub(crate) is_committed: bool,
}

/// How much a run without faults has produced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Yield {
    Nothing,
    /// Fewer records than the input has.
    Part,
    Plenty,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Pace {
    pub(crate) timeout: Duration,
    pub(crate) timing: Timing,
    /// Whether the application commits offsets, or may still turn out to.
    pub(crate) may_commit: bool,
    /// Whether the application has no output topic, and seconds between its commits. Its runs are usually made one at a
    /// time, so they wait for a commit only where the fault or the verdict needs one.
    pub(crate) commits_rarely: bool,
    /// Whether the application has no output topic, and its result has already stayed wrong for a whole
    /// [`grace`](Self::grace). Further waits then go by the time that it takes to start, and to store the input.
    pub(crate) has_had_grace: bool,
}

impl Pace {
    /// The time without progress that ends any wait. After a restart, an application may repeat all its work.
    pub(crate) fn patience(&self) -> Duration {
        self.timeout + 3 * self.timing.duration
    }

    /// The time after which an application that has fetched everything, and not committed it, counts as idle.
    fn idle(&self) -> Duration {
        let least = if self.may_commit {
            CLIENT_INTERVAL
        } else {
            SECOND
        };
        least.max(3 * self.timing.gap)
    }

    /// How long a commit may take to run ahead of a held write.
    pub(crate) fn commit_interval(&self) -> Duration {
        (self.timing.gap + SECOND).clamp(CLIENT_INTERVAL, STREAMS_INTERVAL)
    }

    /// How long the application may take to write what it has been fed. An earlier write is held meanwhile, and some
    /// clients give up on it after 10 s.
    pub(crate) fn time_to_write(&self) -> Duration {
        SECOND + 3 * self.timing.output_gap.min(SECOND)
    }

    /// Whether the application is ready for more input. Being wrong only moves the fault, so this does not wait for
    /// several rounds of a commit timer.
    pub(crate) fn is_ready(&self, now: Standing) -> bool {
        let timing = &self.timing;
        let pause = CLIENT_INTERVAL.max(timing.gap + SECOND.max(2 * timing.output_gap));
        self.has_digested(now) || (now.is_fetched && now.quiet >= pause)
    }

    /// Whether an application that commits rarely has had the time for a part of the input.
    pub(crate) fn has_stored_part(&self, now: Standing) -> bool {
        self.commits_rarely && now.is_fetched && now.quiet >= MOMENT.max(self.timing.storing / 3)
    }

    /// Whether the application has done all that it will do with its input so far.
    pub(crate) fn has_digested(&self, now: Standing) -> bool {
        (now.is_committed && now.quiet >= MOMENT) || (now.is_fetched && now.quiet >= self.idle())
    }

    /// Whether to stop waiting for the request that a fault needs.
    pub(crate) fn has_missed(&self, now: Standing, awaits_commit: bool) -> bool {
        let least = if awaits_commit && !now.is_committed {
            STREAMS_INTERVAL.min(self.timeout / 2 + CLIENT_INTERVAL)
        } else {
            SECOND.max(3 * self.timing.output_gap)
        };
        self.has_digested(now) && now.quiet >= least
    }

    /// Whether a run without faults, which has nothing to be compared with, has all its output.
    pub(crate) fn is_reference_over(&self, now: Standing, result: Yield) -> bool {
        let least = match (now.is_committed, result) {
            (true, Yield::Plenty) => SECOND,
            (true, Yield::Part) => 3 * SECOND,
            (true, Yield::Nothing) => 2 * CLIENT_INTERVAL,
            (false, _) if !now.is_fetched => self.patience(),
            (false, Yield::Plenty) => self.idle().max(CLIENT_INTERVAL),
            (false, Yield::Part) if !self.may_commit => self.idle().max(CLIENT_INTERVAL),
            (false, Yield::Part | Yield::Nothing) => self.patience(),
        };
        now.quiet >= least.max(3 * self.timing.output_gap)
    }

    /// How long records may still come after the application has committed their input.
    pub(crate) fn grace(&self) -> Duration {
        if self.has_had_grace {
            return (3 * SECOND)
                .max(self.timeout / 20)
                .max(2 * self.timing.storing)
                .max(3 * self.timing.startup);
        }
        let least = if self.timing.has_late_output { 15 } else { 3 } * SECOND;
        least.max(self.timeout / 20) + 3 * (self.timing.startup + self.timing.output_gap)
    }

    /// Like [`is_scenario_over`](Self::is_scenario_over), for an application without input. Nothing shows that it has
    /// given up on a record, and an outbox may take a row up again only when its claim on it has expired.
    pub(crate) fn is_writing_over(
        &self,
        quiet: Duration,
        guarantee: Guarantee,
        is_complete: bool,
    ) -> bool {
        match (is_complete, guarantee) {
            (true, Guarantee::AtLeastOnce) => true,
            (true, Guarantee::ExactlyOnce) => quiet >= self.grace(),
            (false, _) => quiet >= self.timeout / 2 + self.grace(),
        }
    }

    /// Whether a scenario can be judged. `is_complete` says that nothing is missing.
    pub(crate) fn is_scenario_over(
        &self,
        now: Standing,
        guarantee: Guarantee,
        is_complete: bool,
    ) -> bool {
        let has_finished = match guarantee {
            Guarantee::AtLeastOnce => now.is_committed || now.is_fetched,
            // Duplicates may still be on their way.
            Guarantee::ExactlyOnce if self.commits_rarely && !now.is_committed => {
                now.is_fetched && now.quiet >= SECOND + self.timing.storing
            }
            Guarantee::ExactlyOnce => self.has_digested(now) && now.quiet >= SECOND,
        };
        (is_complete && has_finished)
            || (now.is_committed && now.quiet >= self.grace())
            || now.quiet >= self.patience()
    }
}

#[cfg(test)]
mod tests {
    use super::Guarantee::{AtLeastOnce, ExactlyOnce};
    use super::*;

    fn pace(slowness: u32) -> Pace {
        let time = slowness * SECOND;
        Pace {
            timeout: 60 * SECOND,
            timing: Timing {
                startup: time,
                duration: 60 * time,
                gap: time,
                output_gap: time,
                storing: time,
                has_late_output: false,
            },
            may_commit: true,
            commits_rarely: false,
            has_had_grace: false,
        }
    }

    fn after(seconds: u32, is_committed: bool) -> Standing {
        Standing {
            quiet: seconds * SECOND,
            is_fetched: true,
            is_committed,
        }
    }

    #[test]
    fn missing_records_are_awaited_longer_from_a_slow_application() {
        for (seconds, is_committed) in [(60, false), (3, true)] {
            let is_over = |slowness, seconds| {
                pace(slowness).is_scenario_over(after(seconds, is_committed), AtLeastOnce, false)
            };
            assert!(!is_over(0, seconds - 1) && is_over(0, seconds));
            assert!(!is_over(5, 10 * seconds));
        }
    }

    #[test]
    fn an_outbox_may_claim_a_row_for_half_of_the_timeout() {
        let is_over = |seconds| pace(0).is_writing_over(seconds * SECOND, AtLeastOnce, false);
        assert!(!is_over(32_u32) && is_over(33));
    }

    #[test]
    fn a_later_wait_for_a_result_is_shorter_but_grows_with_the_application() {
        for (slowness, first, later) in [(0, 15, 3), (10, 75, 30)] {
            let mut pace = pace(slowness);
            pace.timing.has_late_output = true;
            assert_eq!(pace.grace().as_secs(), first);
            pace.has_had_grace = true;
            assert_eq!(pace.grace().as_secs(), later);
        }
    }

    #[test]
    fn the_timeout_extends_the_wait_for_committed_records() {
        let patient = Pace {
            timeout: 1200 * SECOND,
            ..pace(0)
        };
        assert!(!patient.is_scenario_over(after(59, true), AtLeastOnce, false));
    }

    #[test]
    fn a_slow_application_gets_longer_to_write_but_not_until_its_requests_time_out() {
        let seconds = [0, 1, 30].map(|slowness| pace(slowness).time_to_write().as_secs());
        assert_eq!(seconds, [1, 4, 4]);
    }

    #[test]
    fn exactly_once_waits_for_late_duplicates() {
        assert!(pace(0).is_scenario_over(after(0, false), AtLeastOnce, true));
        assert!(!pace(0).is_scenario_over(after(2, false), ExactlyOnce, true));
        assert!(pace(0).is_scenario_over(after(2, true), ExactlyOnce, true));
    }

    #[test]
    fn a_commit_timer_delays_the_verdict_more_than_the_input() {
        let mut timed = pace(0);
        timed.timing.gap = 5 * SECOND;
        assert!(!timed.is_ready(after(5, false)) && timed.is_ready(after(6, false)));
        assert!(!timed.is_scenario_over(after(14, false), ExactlyOnce, true));
        assert!(!pace(5).is_ready(after(14, false)));
    }

    #[test]
    fn a_pause_before_the_commit_does_not_cut_the_reference_short() {
        assert!(!pace(0).is_reference_over(after(59, false), Yield::Part));
        assert!(pace(0).is_reference_over(after(3, true), Yield::Part));
        assert!(!pace(2).is_reference_over(after(3, true), Yield::Part));
    }
}
