//! Which bytes of a segment were [checked](super::check) so recently that another read from memory need not do it again.

use std::ops::Range;

use parking_lot::Mutex;

use crate::log::FRESH_MS;

/// So many readers at different places are followed.
const MAX_STRETCHES: usize = 8;

#[derive(Debug, Default)]
pub(crate) struct RecentlyChecked(Mutex<Vec<Stretch>>);

/// Sound batches in a row, all checked at `began_ms` or later.
#[derive(Debug)]
struct Stretch {
    positions: Range<usize>,
    began_ms: i64,
}

impl Stretch {
    fn reaches(&self, position: usize, now_ms: i64) -> bool {
        (self.positions.start..=self.positions.end).contains(&position)
            && (0..FRESH_MS).contains(&now_ms.saturating_sub(self.began_ms))
    }
}

impl RecentlyChecked {
    /// Notes that the batches at `positions` have passed a check that began at `now_ms`.
    pub(crate) fn add(&self, positions: Range<usize>, now_ms: i64) {
        let mut all = self.0.lock();
        if let Some(known) = all
            .iter_mut()
            .find(|it| it.reaches(positions.start, now_ms))
        {
            known.positions.end = known.positions.end.max(positions.end);
            return;
        }
        all.truncate(MAX_STRETCHES - 1);
        let began_ms = now_ms;
        all.insert(
            0,
            Stretch {
                positions,
                began_ms,
            },
        );
    }

    pub(crate) fn covers(&self, positions: &Range<usize>, now_ms: i64) -> bool {
        let all = self.0.lock();
        (all.iter())
            .any(|it| it.reaches(positions.start, now_ms) && positions.end <= it.positions.end)
    }

    /// Lets nothing count as checked, since bytes may come from the disk now.
    pub(crate) fn clear(&self) {
        self.0.lock().clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adjacent_checks_count_together_for_ten_seconds_from_the_first() {
        let checked = RecentlyChecked::default();
        checked.add(10..20, 0);
        checked.add(40..50, 5000);
        checked.add(20..30, 9000);
        assert!(checked.covers(&(15..30), 9999) && checked.covers(&(40..50), 10_000));
        for (positions, now_ms) in [
            (9..20, 0),
            (20..31, 9000),
            (20..50, 9000),
            (20..30, 10_000),
            (40..50, 4999),
        ] {
            assert!(
                !checked.covers(&positions, now_ms),
                "{positions:?} at {now_ms}"
            );
        }
        checked.clear();
        assert!(!checked.covers(&(40..50), 5000));
    }
}
