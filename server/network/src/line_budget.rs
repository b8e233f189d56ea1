//! A bound on log lines of which strangers decide how many there are.

use tokio::time::Instant;

/// Lines in a second, for each reason.
const MAX_LINES: u32 = 20;

/// The lines of one reason in the current second.
#[derive(Debug, Default)]
pub(crate) struct LineBudget {
    since: Option<Instant>,
    lines: u32,
    left_out: u64,
}

impl LineBudget {
    /// `None` if this line is to be left out, else how many were since the last.
    pub(crate) fn take(&mut self, now: Instant) -> Option<u64> {
        if self.since.is_none_or(|since| (now - since).as_secs() >= 1) {
            (self.since, self.lines) = (Some(now), 0);
        }
        if self.lines == MAX_LINES {
            self.left_out += 1;
            return None;
        }
        self.lines += 1;
        Some(std::mem::take(&mut self.left_out))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use highwater_host::clock;

    use super::*;

    #[test]
    fn a_flood_is_cut_and_the_next_line_says_by_how_much() {
        let (mut budget, now) = (LineBudget::default(), clock::now());
        assert_eq!((0..100).filter_map(|_| budget.take(now)).count(), 20);
        assert_eq!(budget.take(now + Duration::from_secs(1)), Some(80));
        assert_eq!(budget.take(now + Duration::from_secs(1)), Some(0));
    }
}
