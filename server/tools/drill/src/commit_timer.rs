//! Predicts an application's next commit, and decides whether a commit has arrived with work in hand. Times are in ms.
//!
//! A commit by a timer loses records only if the application is busy just then. A few dozen records keep it busy for a
//! moment, so they have to arrive at the right one.

use std::collections::BTreeMap;

use crate::requests::Commit;

/// Commits that are further apart are worth neither waiting for nor missing.
const RARE: i64 = 1500;
/// How far a busy machine may move a commit. Timers are usually set to whole seconds.
const JITTER: i64 = 50;
/// Time for a record to reach a consumer that waits for it.
const DELIVERY: i64 = 10;
/// A record that is committed this soon after its arrival counts as being in hand.
const FRESH: i64 = 30;
/// How long before a commit the input begins to flow. It varies, so that the commits do not all fall between two records.
const LEADS: [i64; 5] = [30, 65, 25, 115, 40];
const PORTIONS_PER_FLOW: i64 = 5;
pub(crate) const LEAST_SPACING: i64 = 15;

#[derive(Debug, Clone, Default)]
pub(crate) struct CommitTimer {
    interval: Option<i64>,
    /// The API at whose first request the timer starts, and the time from there to the first commit. Some clients start
    /// it when they are created, and others when they have joined.
    start: Option<(String, i64)>,
}

impl CommitTimer {
    /// Takes the commits of one process, and the time of its first request of each API.
    pub(crate) fn learn(&mut self, commits: &[Commit], first_times: &BTreeMap<String, i64>) {
        if let [.., previous, last] = commits {
            let interval = last.time - previous.time;
            let whole = (interval + JITTER) / 1000 * 1000;
            self.interval = Some(if interval - whole <= JITTER {
                whole
            } else {
                interval
            });
        }
        if let (Some(first), Some(interval)) = (commits.first(), self.interval) {
            let delays = first_times
                .iter()
                .map(|(api, time)| (api.clone(), first.time - time));
            let earlier = delays.filter(|(_, delay)| *delay > 0);
            self.start = earlier.min_by_key(|(_, delay)| (delay - interval).abs());
        }
    }

    pub(crate) fn is_slow(&self) -> bool {
        self.interval >= Some(RARE)
    }

    /// When the process with these commits and first requests will commit next.
    pub(crate) fn due(
        &self,
        commits: &[Commit],
        first_times: &BTreeMap<String, i64>,
    ) -> Option<i64> {
        if let Some(last) = commits.last() {
            return Some(last.time + self.interval?);
        }
        let (api, delay) = self.start.as_ref()?;
        Some(first_times.get(api)? + delay)
    }

    /// The first time from `earliest` on at which the timer fires, if it does so at `due`. It may have fired unseen,
    /// because there was nothing to commit.
    pub(crate) fn not_before(&self, due: i64, earliest: i64) -> i64 {
        match self.interval {
            Some(interval @ 1..) if due < earliest => {
                earliest + (due - earliest).rem_euclid(interval)
            }
            _ => due,
        }
    }
}

/// The times at which input should arrive around a commit that is `due`. `spread` multiplies their distance from it.
pub(crate) fn flow_times(due: i64, round: usize, spread: u8) -> impl Iterator<Item = i64> {
    let lead = LEADS[round % LEADS.len()];
    let spacing = LEAST_SPACING.max(lead / 2);
    (0..PORTIONS_PER_FLOW).map(move |index| due + (index * spacing - lead) * i64::from(spread))
}

/// A write of a few input records.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Portion {
    /// How many records the input had before.
    pub(crate) start: i64,
    pub(crate) end: i64,
    /// When the write was acknowledged. `None` while it is under way.
    pub(crate) time: Option<i64>,
}

/// Whether the commit leaves out records that were waiting, or covers some that had only just arrived. If a write
/// takes `latency`, so may a fetch, and until then no record waits for the application.
pub(crate) fn meets_work(commit: Commit, portions: &[Portion], latency: i64) -> bool {
    portions.iter().any(|portion| {
        let age = portion.time.map_or(0, |time| commit.time - time);
        if commit.covered >= portion.end {
            age <= FRESH
        } else {
            commit.covered > portion.start || age >= DELIVERY.max(latency)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit(time: i64, covered: i64) -> Commit {
        Commit {
            id: 0,
            time,
            covered,
        }
    }

    fn started(connected: i64, joined: i64) -> BTreeMap<String, i64> {
        [
            ("ApiVersions".into(), connected),
            ("SyncGroup".into(), joined),
        ]
        .into()
    }

    #[test]
    fn the_timer_starts_again_with_the_client_or_with_its_membership() {
        for (first, after_restart) in [(5000, 25_000), (5300, 25_900)] {
            let mut timer = CommitTimer::default();
            let commits = [commit(first, 1), commit(first + 5020, 2)];
            assert_eq!(timer.due(&commits, &started(0, 300)), None);
            timer.learn(&commits, &started(0, 300));
            assert!(timer.is_slow());
            assert_eq!(timer.due(&commits, &started(0, 300)), Some(first + 10_020));
            assert_eq!(
                timer.due(&[], &started(20_000, 20_900)),
                Some(after_restart)
            );
        }
    }

    #[test]
    fn a_commit_of_an_idle_application_meets_no_work() {
        let portions = [Portion {
            start: 4,
            end: 6,
            time: Some(1000),
        }];
        let meets = |time, covered| meets_work(commit(time, covered), &portions, 0);
        assert!(!meets(5000, 6) && !meets(1001, 4));
        assert!(meets(1020, 6) && meets(5000, 5) && meets(1020, 4));
        assert!(!meets_work(commit(1020, 4), &portions, 100));
    }

    #[test]
    fn a_missed_commit_is_expected_a_whole_interval_later() {
        for (interval, next) in [(1000, 5000), (0, 2000)] {
            let mut timer = CommitTimer::default();
            timer.learn(&[commit(0, 1), commit(interval, 2)], &started(0, 0));
            assert_eq!(timer.not_before(2000, 500), 2000);
            assert_eq!(timer.not_before(2000, 4100), next);
        }
    }
}
