//! A broker's bounded record of events.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;
use std::mem::discriminant;

use kafka_protocol::ResponseError;

use crate::event::{About, Client, Event, KEPT_MS, LASTING_MS, RECENT_MS, What};
use crate::text::clip;

/// Different events that are kept: so many problems, and so many of healthy clients. Each has at most 2 KiB of text.
const CAPACITY: usize = 1024;
/// The least time between two log lines about the same event.
const LOG_INTERVAL_MS: u64 = 10_000;
/// The streaks that are followed at once. One that goes on is never displaced, or in a large outage none would last.
const MAX_STREAKS: usize = 256;
/// A longer pause ends a streak. Clients back off for up to 10 s.
const STREAK_PAUSE_MS: u64 = 12_000;
/// The clients' default for `request.timeout.ms`.
const REQUEST_TIMEOUT_MS: u64 = 30_000;

type Key = (Client, About, What);

/// The pause that ends a streak of this error. A request that times out has waited before it fails.
fn streak_pause_ms((.., what): &Key) -> u64 {
    match what {
        What::KeepsFailing { code, .. } if *code == ResponseError::RequestTimedOut.code() => {
            STREAK_PAUSE_MS + REQUEST_TIMEOUT_MS
        }
        _ => STREAK_PAUSE_MS,
    }
}

#[derive(Debug, Default)]
struct Occurrences {
    detail: String,
    count: u64,
    first_ms: u64,
    last_ms: u64,
    connection_id: u64,
    next_log_ms: u64,
}

impl Occurrences {
    fn has_paused(&self, pause_ms: u64, now_ms: u64) -> bool {
        now_ms > self.last_ms + pause_ms
    }

    /// The count begins again after `pause_ms` without an occurrence.
    fn add(&mut self, detail: &str, connection_id: u64, pause_ms: u64, now_ms: u64) {
        if self.count == 0 || self.has_paused(pause_ms, now_ms) {
            (self.count, self.first_ms) = (0, now_ms);
        }
        self.count += 1;
        self.last_ms = now_ms;
        self.connection_id = connection_id;
        self.detail = clip(detail);
    }
}

/// Times are milliseconds of a monotonic clock.
#[derive(Debug, Default)]
pub struct Recent {
    problems: BTreeMap<Key, Occurrences>,
    /// Apart, so that no number of healthy clients displaces a problem.
    routine: BTreeMap<Key, Occurrences>,
    /// The errors that may become [`What::KeepsFailing`].
    streaks: BTreeMap<Key, Occurrences>,
}

impl Recent {
    pub const CAPACITY: usize = CAPACITY;

    /// Counts an occurrence. Returns [`Event::count`] if a log line about it is due.
    pub fn record(
        &mut self,
        key: (Client, About, What),
        detail: &str,
        connection_id: u64,
        now_ms: u64,
    ) -> Option<u64> {
        match key.2 {
            What::KeepsFailing { .. } => {
                self.extend_streak(key, detail, connection_id, now_ms);
                return None;
            }
            What::Refused { api_key, code } => {
                let streak = (
                    key.0.clone(),
                    key.1.clone(),
                    What::KeepsFailing { api_key, code },
                );
                self.extend_streak(streak, detail, connection_id, now_ms);
            }
            _ => {}
        }
        let events = if key.2.is_routine() {
            &mut self.routine
        } else {
            &mut self.problems
        };
        if events.len() >= CAPACITY && !events.contains_key(&key) {
            make_room(events, now_ms);
        }
        let seen = events.entry(key).or_default();
        seen.add(detail, connection_id, RECENT_MS, now_ms);
        (now_ms >= seen.next_log_ms).then(|| {
            seen.next_log_ms = now_ms + LOG_INTERVAL_MS;
            seen.count
        })
    }

    fn extend_streak(&mut self, key: Key, detail: &str, connection_id: u64, now_ms: u64) {
        if self.streaks.len() == MAX_STREAKS && !self.streaks.contains_key(&key) {
            self.streaks
                .retain(|key, seen| !seen.has_paused(streak_pause_ms(key), now_ms));
            if self.streaks.len() == MAX_STREAKS {
                return;
            }
        }
        // This error names no topic, so on another connection it may be about another, as when each test deletes its own.
        let unknown_id = ResponseError::UnknownTopicId.code();
        let is_of_connection =
            matches!(key.2, What::KeepsFailing { code, .. } if code == unknown_id);
        let pause_ms = streak_pause_ms(&key);
        let seen = self.streaks.entry(key).or_default();
        let goes_on = seen.count > 0 && !seen.has_paused(pause_ms, now_ms);
        if is_of_connection && goes_on && seen.connection_id != connection_id {
            return;
        }
        seen.add(detail, connection_id, pause_ms, now_ms);
    }

    /// `is_open` says whether the connection with an id is open.
    pub fn events(&self, now_ms: u64, is_open: &dyn Fn(u64) -> bool) -> Vec<Event> {
        let lasting = self.streaks.iter().filter(|(key, seen)| {
            seen.count > 2
                && seen.last_ms >= seen.first_ms + LASTING_MS
                && !seen.has_paused(streak_pause_ms(key), now_ms)
        });
        let all = self.problems.iter().chain(&self.routine).chain(lasting);
        let events = all.map(|((client, about, what), seen)| Event {
            client: Some(client.clone()),
            about: about.clone(),
            what: what.clone(),
            detail: seen.detail.clone(),
            count: seen.count,
            first_age_ms: now_ms.saturating_sub(seen.first_ms),
            age_ms: now_ms.saturating_sub(seen.last_ms),
            is_connected: is_open(seen.connection_id),
        });
        events.filter(|event| event.age_ms <= KEPT_MS).collect()
    }
}

/// Forgets half of the events: the oldest of the clients, resources, kinds and hosts that have the most. A flood thus
/// displaces itself, also if it changes its client id or its topic all the time.
fn make_room(events: &mut BTreeMap<Key, Occurrences>, now_ms: u64) {
    events.retain(|_, seen| now_ms <= seen.last_ms + KEPT_MS);
    let mut order = Vec::from_iter(events.iter().enumerate());
    order.sort_by_key(|(_, (_, seen))| Reverse(seen.last_ms));
    let mut order = Vec::from_iter(order.into_iter().map(|(place, (key, _))| (place, key)));
    take_turns(&mut order, |(client, ..)| client.family());
    take_turns(&mut order, |(_, about, _)| about);
    take_turns(&mut order, |(.., what)| discriminant(what));
    take_turns(&mut order, |(client, ..)| (&client.host, &client.user));
    let mut is_kept = vec![false; events.len()];
    for (place, _) in order.into_iter().take(CAPACITY / 2) {
        is_kept[place] = true;
    }
    let mut is_kept = is_kept.into_iter();
    events.retain(|_, _| is_kept.next() == Some(true));
}

/// Moves the first event of each party to the front, then the second of each, and so on.
fn take_turns<'a, Party: Eq + Hash>(order: &mut [(usize, &'a Key)], party: fn(&'a Key) -> Party) {
    let (mut taken, mut turns) = (HashMap::new(), vec![0; order.len()]);
    for (place, key) in order.iter() {
        let turn: &mut usize = taken.entry(party(key)).or_default();
        turns[*place] = *turn;
        *turn += 1;
    }
    order.sort_by_key(|(place, _)| turns[*place]);
}
