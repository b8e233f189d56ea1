//! Why topics were lately not made, for those who do not wait for the creation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

/// A reason may repeat the value of a setting.
const MAX_REASON_CHARS: usize = 400;

/// The last failure of each topic. Beyond `MAX_TOPICS`, the failures that would be forgotten first go at once.
#[derive(Debug, Default)]
pub(super) struct Failures<const MAX_TOPICS: usize> {
    by_name: BTreeMap<Arc<str>, Failure>,
    by_end: BTreeSet<(Instant, Arc<str>)>,
}

#[derive(Debug)]
struct Failure {
    reason: Arc<str>,
    retry_at: Instant,
    ends_at: Instant,
}

impl<const MAX_TOPICS: usize> Failures<MAX_TOPICS> {
    /// Notes how a creation ended. A failure holds the next try back for `rest`, and is told for twice as long, so
    /// that it is still told while that try runs.
    pub(super) fn note(&mut self, name: &str, reason: Option<&str>, now: Instant, rest: Duration) {
        if let Some((name, earlier)) = self.by_name.remove_entry(name) {
            self.by_end.remove(&(earlier.ends_at, name));
        }
        while let Some((ends_at, name)) = self.by_end.first()
            && (*ends_at <= now || self.by_end.len() >= MAX_TOPICS)
        {
            self.by_name.remove(name);
            self.by_end.pop_first();
        }
        if let Some(reason) = reason {
            let failure = Failure {
                reason: String::from_iter(reason.chars().take(MAX_REASON_CHARS)).into(),
                retry_at: now + rest,
                ends_at: now + 2 * rest,
            };
            let name = Arc::from(name);
            self.by_end.insert((failure.ends_at, Arc::clone(&name)));
            self.by_name.insert(name, failure);
        }
    }

    pub(super) fn holds_back(&self, name: &str, now: Instant) -> bool {
        self.by_name.get(name).is_some_and(|it| now < it.retry_at)
    }

    pub(super) fn reason(&self, name: &str, now: Instant) -> Option<Arc<str>> {
        let failure = self.by_name.get(name).filter(|it| now < it.ends_at)?;
        Some(Arc::clone(&failure.reason))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX_TOPICS: usize = 100;
    const REST: Duration = Duration::from_secs(5);

    #[test]
    fn a_failure_is_told_beyond_the_next_try_until_that_succeeds() {
        let (mut failures, start) = (Failures::<MAX_TOPICS>::default(), Instant::now());
        failures.note("a", Some("no"), start, REST);
        let after = |rests: u32| {
            let now = start + rests * REST;
            (failures.holds_back("a", now), failures.reason("a", now))
        };
        assert_eq!(after(0), (true, Some("no".into())));
        assert_eq!(after(1), (false, Some("no".into())));
        assert_eq!(after(2), (false, None));
        failures.note("a", None, start, REST);
        assert_eq!(failures.reason("a", start), None);
    }

    #[test]
    fn memory_is_bounded_and_given_back() {
        let (mut failures, start) = (Failures::<MAX_TOPICS>::default(), Instant::now());
        for name in 0..MAX_TOPICS + 5 {
            failures.note(&name.to_string(), Some("no"), start, REST);
        }
        assert_eq!(failures.by_name.len(), MAX_TOPICS);
        let later = start + 2 * REST;
        failures.note("a", Some(&"é".repeat(1_000)), later, REST);
        assert_eq!((failures.by_name.len(), failures.by_end.len()), (1, 1));
        assert_eq!(failures.reason("a", later), Some("é".repeat(400).into()));
    }
}
