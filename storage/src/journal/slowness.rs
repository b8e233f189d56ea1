//! Decides whether a disk's syncs are slow enough to tell the operator.

use std::time::Duration;

/// A sync that takes longer than this is slow.
const LIMIT: Duration = Duration::from_millis(5);
/// So many slow syncs in a row are no passing stall.
const IN_A_ROW: u32 = 8;

#[derive(Debug, Default)]
pub(super) struct Slowness {
    /// How many of the latest syncs were slow, and the time of the fastest of them.
    slow: Option<(u32, Duration)>,
    is_reported: bool,
}

impl Slowness {
    /// Notes the `time` of a sync. Returns what [`Self::sync_time`] does, but only once.
    pub(super) fn on_sync(&mut self, time: Duration) -> Option<Duration> {
        let (count, fastest) = self.slow.unwrap_or((0, time));
        self.slow = (time > LIMIT).then_some((count.saturating_add(1), fastest.min(time)));
        (self.sync_time()).filter(|_| !std::mem::replace(&mut self.is_reported, true))
    }

    /// How long a sync takes at least, if that is slow.
    pub(super) fn sync_time(&self) -> Option<Duration> {
        let (count, fastest) = self.slow?;
        (count >= IN_A_ROW).then_some(fastest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_series_of_slow_syncs_is_reported_and_only_once() {
        let mut slowness = Slowness::default();
        let mut reports = |times: &[u64]| {
            let times = times.iter().map(|ms| Duration::from_millis(*ms));
            let reports = Vec::from_iter(times.filter_map(|time| slowness.on_sync(time)));
            (reports.len(), slowness.sync_time().map(|it| it.as_millis()))
        };
        assert_eq!(reports(&[900; 7]), (0, None));
        assert_eq!(reports(&[5, 20, 20, 9, 20, 20, 20, 20]), (0, None));
        assert_eq!(reports(&[20]), (1, Some(9)));
        assert_eq!(reports(&[1]), (0, None));
        assert_eq!(reports(&[20; 8]), (0, Some(20)));
    }
}
