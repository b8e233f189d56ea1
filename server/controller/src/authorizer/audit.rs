//! The audit log and the count of denials.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use highwater_cluster::acls::host_text;
use highwater_host::clock;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::authorizer::resource::{TYPES, type_name};
use crate::authorizer::rule::{Question, Rule};
use crate::authorizer::table::line;

const TARGET: &str = "kafka.authorizer.logger";
/// How long a denial is not logged again.
const QUIET: Duration = Duration::from_secs(60);
/// Different denials that are remembered, and so the most lines in a minute.
const CAPACITY: usize = 10_000;
/// How often a full memory is searched for what can be forgotten.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
/// Characters that are logged of a text that a client chose.
const MAX_CHARS: usize = 1000;

#[derive(Default)]
pub(crate) struct Audit {
    recent: Mutex<Recent>,
    /// In the order of [`TYPES`].
    denials: [AtomicU64; TYPES.len()],
}

impl Audit {
    pub(crate) fn record(&self, asked: &Question<'_>, rule: Rule<'_>) {
        if rule.allows() {
            tracing::debug!(target: TARGET, "{}", text(asked, rule))
        } else {
            self.deny(asked, rule)
        }
    }

    #[cold]
    fn deny(&self, asked: &Question<'_>, rule: Rule<'_>) {
        if let Some(place) = TYPES
            .iter()
            .position(|(each, _)| *each == asked.resource_type)
        {
            self.denials[place].fetch_add(1, Ordering::Relaxed);
        }
        let noted = self.recent.lock().note(asked, clock::now());
        match noted {
            Noted::Log { repeats } => {
                let repeats = (repeats > 0).then_some(repeats);
                tracing::info!(target: TARGET, repeats, "{}", text(asked, rule));
            }
            Noted::Overflow { unlogged } => tracing::warn!(
                target: TARGET,
                unlogged,
                "more than {CAPACITY} different authorization denials in a minute, so not all are logged; one \
                 example: {}",
                text(asked, rule)
            ),
            Noted::Quiet => {}
        }
    }

    pub(crate) fn denials(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let counts = self
            .denials
            .iter()
            .map(|count| count.load(Ordering::Relaxed));
        TYPES.iter().map(|(_, name)| *name).zip(counts)
    }
}

/// Kafka's line, which people search for and parse.
fn text(asked: &Question<'_>, rule: Rule<'_>) -> String {
    format!(
        "Principal = {} is {} operation = {} from host = {} on resource = {}:LITERAL:{} for request = {} with \
         resourceRefCount = 1 based on rule {}",
        escaped(asked.principal),
        if rule.allows() { "Allowed" } else { "Denied" },
        asked.operation,
        host_text(asked.host),
        type_name(asked.resource_type),
        escaped(asked.name),
        line(asked.api_key).map_or("Unknown", |line| line.api),
        escaped(&rule.to_string()),
    )
}

/// A client's text can neither begin a line nor steer a terminal.
fn escaped(text: &str) -> String {
    let mut escaped = String::new();
    let mut chars = text.chars();
    for each in chars.by_ref().take(MAX_CHARS) {
        match each {
            '"' | '\'' => escaped.push(each),
            _ => escaped.extend(each.escape_debug()),
        }
    }
    if chars.next().is_some() {
        escaped.push_str("...");
    }
    escaped
}

#[derive(Debug, PartialEq, Eq)]
enum Noted {
    /// With how often it was left out since its last line.
    Log {
        repeats: u64,
    },
    /// With how many denials found no room since the last such line.
    Overflow {
        unlogged: u64,
    },
    Quiet,
}

/// A line that is due at most once a minute.
#[derive(Default)]
struct Repeated {
    quiet_until: Option<Instant>,
    left_out: u64,
}

impl Repeated {
    fn is_quiet(&self, now: Instant) -> bool {
        self.quiet_until.is_some_and(|until| now < until)
    }

    /// If it is due, how often it was left out.
    fn occur(&mut self, now: Instant) -> Option<u64> {
        if self.is_quiet(now) {
            self.left_out += 1;
            return None;
        }
        self.quiet_until = Some(now + QUIET);
        Some(std::mem::take(&mut self.left_out))
    }
}

/// Recent denials by their hashes: names may be long.
#[derive(Default)]
struct Recent {
    denials: HashMap<u64, Repeated>,
    overflow: Repeated,
    next_sweep: Option<Instant>,
}

impl Recent {
    fn note(&mut self, asked: &Question<'_>, now: Instant) -> Noted {
        let key = self.denials.hasher().hash_one(asked);
        let is_full = self.denials.len() >= CAPACITY;
        if is_full && !self.denials.contains_key(&key) && !self.make_room(now) {
            let due = self.overflow.occur(now);
            return due.map_or(Noted::Quiet, |left_out| Noted::Overflow {
                unlogged: left_out + 1,
            });
        }
        let due = self.denials.entry(key).or_default().occur(now);
        due.map_or(Noted::Quiet, |repeats| Noted::Log { repeats })
    }

    fn make_room(&mut self, now: Instant) -> bool {
        if self.next_sweep.is_none_or(|next| next <= now) {
            self.denials.retain(|_, denial| denial.is_quiet(now));
            self.next_sweep = Some(now + SWEEP_INTERVAL);
        }
        self.denials.len() < CAPACITY
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authorizer::{Operation, ResourceType};

    fn reading(name: &str) -> Question<'_> {
        Question {
            principal: "User:bob",
            host: "::ffff:10.0.0.7".parse().unwrap(),
            api_key: 1,
            operation: Operation::Read,
            resource_type: ResourceType::Topic,
            name,
        }
    }

    #[test]
    fn the_line_is_kafkas_and_stays_one_line() {
        assert_eq!(
            text(&reading("orders"), Rule::DefaultDeny),
            "Principal = User:bob is Denied operation = READ from host = 10.0.0.7 on resource = Topic:LITERAL:orders \
             for request = Fetch with resourceRefCount = 1 based on rule DefaultDeny"
        );
        let forged = text(&reading("é\r\nINFO\u{1b}[2J\u{2028}"), Rule::DefaultDeny);
        assert!(
            forged.contains(r":é\r\nINFO\u{1b}[2J\u{2028} for"),
            "{forged}"
        );
        assert!(text(&reading(&"x".repeat(30_000)), Rule::DefaultDeny).len() < 1300);
    }

    #[test]
    fn the_same_denial_is_logged_once_a_minute_with_a_count() {
        let (mut recent, start) = (Recent::default(), Instant::now());
        let mut note =
            |name, seconds| recent.note(&reading(name), start + Duration::from_secs(seconds));
        assert_eq!(note("a", 0), Noted::Log { repeats: 0 });
        assert_eq!(note("a", 1), Noted::Quiet);
        assert_eq!(note("b", 2), Noted::Log { repeats: 0 });
        assert_eq!(note("a", 59), Noted::Quiet);
        assert_eq!(note("a", 60), Noted::Log { repeats: 2 });
        assert_eq!(note("a", 500), Noted::Log { repeats: 0 });
    }

    #[test]
    fn a_flood_of_names_takes_bounded_memory_and_is_reported() {
        let (mut recent, start) = (Recent::default(), Instant::now());
        let noted = (0..2 * CAPACITY).map(|name| recent.note(&reading(&name.to_string()), start));
        let lines = Vec::from_iter(noted.filter(|noted| *noted != Noted::Quiet));
        assert_eq!(lines[CAPACITY..], [Noted::Overflow { unlogged: 1 }]);
        assert_eq!(recent.denials.len(), CAPACITY);
        assert_eq!(
            recent.note(&reading("later"), start + QUIET),
            Noted::Log { repeats: 0 }
        );
        assert_eq!(recent.denials.len(), 1);
    }
}
