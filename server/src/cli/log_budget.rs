//! One budget for the log lines of which clients decide how many there are.
//!
//! It goes by the module that a line comes from, so a new line is covered without knowing of it. Lines about changes
//! of stored state, such as a new topic or leader, are not covered: each of them costs its cause far more than the line.

use std::collections::HashMap;
use std::fmt::{self, Write as _};
use std::hash::Hash;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use highwater_broker::metrics::LINES_LEFT_OUT;
use parking_lot::Mutex;
use tracing::callsite::Identifier;
use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

const LINES_PER_SECOND: u64 = 20;
/// A line counts once more for every so many bytes: a client chooses names of up to 32 KiB.
const BYTES_PER_LINE: usize = 1024;
/// A line of a kind that was not logged for so long is never left out, so that no flood hides another matter.
const RARE: Duration = Duration::from_secs(10);

/// Lines a second that each kind of refusal has whatever the others use.
const REFUSAL_SHARE: u64 = 10;
/// Lines a second that are reserved for errors: enough for one about each partition of a coordinator.
const ERROR_SHARE: u64 = 60;
/// What is carried into the following seconds at most.
const MAX_DEBT: u64 = 10 * LINES_PER_SECOND;

/// How the lines of a module count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Class {
    /// The lines do not count against the budget.
    Free,
    /// Refused connections, logins and rights. Each kind has a share that no flood of others takes.
    Refusal,
    Other,
}

/// By the beginning of the target; the first that fits counts, and all others are free.
const CLASSES: &[(&str, Class)] = &[
    // The requests of other nodes: registrations and changes of in-sync replicas.
    ("highwater_broker::api::controller", Class::Free),
    ("highwater_broker::api::dispatch", Class::Refusal),
    ("highwater_broker::api", Class::Other),
    ("highwater_coordinator::share_coordinator", Class::Free),
    ("highwater_coordinator", Class::Other),
    ("highwater_groups", Class::Other),
    ("highwater_network", Class::Refusal),
    ("highwater_peer::auto_topics", Class::Other),
    ("highwater_records::api", Class::Other),
    ("highwater_security::sasl", Class::Other),
    ("highwater_web", Class::Refusal),
    ("highwater_wire::client", Class::Free),
    ("highwater_wire", Class::Other),
    ("kafka.authorizer.logger", Class::Refusal),
];

/// What one kind of line has used in the current second.
struct Kind {
    used: u64,
    last_logged: Instant,
}

/// What is used of the budget. `K` tells kinds of lines apart.
struct Budget<K> {
    second_began: Instant,
    /// What exceeds the budget of one second is carried into the next.
    used: u64,
    left_out: u64,
    /// Whether the count of those left out may still be logged in this second.
    may_tell: bool,
    kinds: HashMap<K, Kind>,
}

impl<K: Hash + Eq> Budget<K> {
    fn new(now: Instant) -> Self {
        Budget {
            second_began: now,
            used: 0,
            left_out: 0,
            may_tell: true,
            kinds: HashMap::new(),
        }
    }

    /// `None` if this line is to be left out, else the number of left-out lines that is to be logged before it, or 0.
    fn take(
        &mut self,
        kind: K,
        share: u64,
        cost: impl FnOnce() -> u64,
        now: Instant,
    ) -> Option<u64> {
        let seconds = now.duration_since(self.second_began).as_secs();
        if seconds > 0 {
            self.used = self
                .used
                .min(MAX_DEBT)
                .saturating_sub(seconds * LINES_PER_SECOND);
            self.kinds.values_mut().for_each(|kind| kind.used = 0);
            (self.second_began, self.may_tell) = (now, true);
        }
        let has_had_its_share = |kind: &Kind| kind.used >= share && now - kind.last_logged < RARE;
        if self.used >= LINES_PER_SECOND && self.kinds.get(&kind).is_some_and(has_had_its_share) {
            self.left_out += 1;
            return None;
        }
        let tells = self.left_out > 0 && std::mem::take(&mut self.may_tell);
        let cost = cost();
        self.used += cost + u64::from(tells);
        let used = self.kinds.get(&kind).map_or(0, |kind| kind.used) + cost;
        self.kinds.insert(
            kind,
            Kind {
                used,
                last_logged: now,
            },
        );
        Some(if tells {
            std::mem::take(&mut self.left_out)
        } else {
            0
        })
    }
}

/// Leaves out the covered lines that exceed the budget. Those at `debug` and below are there on request, and stay.
pub(super) struct LogBudget(Mutex<Budget<(Identifier, String)>>);

impl LogBudget {
    pub(super) fn new() -> Self {
        LogBudget(Mutex::new(Budget::new(Instant::now())))
    }
}

impl<S: Subscriber> Layer<S> for LogBudget {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let line = event.metadata();
        let found = CLASSES
            .iter()
            .find(|(start, _)| line.target().starts_with(start));
        let class = found.map_or(Class::Free, |(_, class)| *class);
        if class == Class::Free || *line.level() > Level::INFO {
            return true;
        }
        let share = match class {
            _ if *line.level() == Level::ERROR => ERROR_SHARE,
            Class::Refusal => REFUSAL_SHARE,
            Class::Free | Class::Other => 0,
        };
        // Why a connection is closed is one of a few words. Why a login failed may quote the client.
        let has_kinds = class == Class::Refusal && line.fields().field("mechanism").is_none();
        let reason = text(event, |field| has_kinds && field == "reason");
        let cost = || 1 + (text(event, |_| true).len() / BYTES_PER_LINE) as u64;
        let taken = self
            .0
            .lock()
            .take((line.callsite(), reason), share, cost, Instant::now());
        match taken {
            None => _ = LINES_LEFT_OUT.fetch_add(1, Relaxed),
            Some(0) => {}
            Some(left_out) => tracing::warn!(
                left_out,
                "clients cause more lines than are logged, so the lines above the rate limit were suppressed"
            ),
        }
        taken.is_some()
    }
}

/// The values of those fields of a line whose names are `wanted`.
fn text(event: &Event<'_>, wanted: impl Fn(&str) -> bool) -> String {
    let mut text = String::new();
    event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
        if wanted(field.name()) {
            // Writing to a string does not fail.
            let _ = write!(text, "{value:?}");
        }
    });
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn kinds_share_the_budget_but_a_rare_one_gets_through() {
        let now = Instant::now();
        let mut budget = Budget::new(now);
        let flood = (0..100).filter_map(|line| budget.take(line % 4, 0, || 1, now));
        assert_eq!(flood.count(), 20);
        assert_eq!(budget.take(9, 0, || 1, now), Some(80));
        assert_eq!(budget.take(9, 0, || 1, now), None);
        assert_eq!(budget.take(0, 0, || 1, now + SECOND), Some(1));
    }

    #[test]
    fn a_flood_of_one_refusal_leaves_another_its_share() {
        let began = Instant::now();
        let mut budget = Budget::new(began);
        for now in (0..5).map(|second| began + second * SECOND) {
            let mut logged = |kind, lines| {
                let taken = (0..lines).filter_map(|_| budget.take(kind, REFUSAL_SHARE, || 1, now));
                taken.count()
            };
            assert!(logged("junk", 1000) <= 20);
            assert_eq!(logged("failed login", 10), 10);
        }
    }

    #[test]
    fn a_long_line_uses_up_the_following_seconds() {
        let now = Instant::now();
        let mut budget = Budget::new(now);
        assert_eq!(budget.take((), 0, || 50, now), Some(0));
        assert_eq!(budget.take((), 0, || 1, now + SECOND), None);
        assert_eq!(budget.take((), 0, || 1, now + 2 * SECOND), Some(1));
    }
}
