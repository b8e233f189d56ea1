//! A scope: where a search starts, and what may happen from there on. The README explains the format.

use highwater_storage::BrokerId;

use crate::event::{Event, LEAP_MS};
use crate::model::rules::Rule;
use crate::model::setup::{Setup, ids, number};
use crate::playback::Playback;
use crate::state::State;

/// With more states than this, a search fails rather than exhaust the memory.
const MAX_STATES: usize = 500_000;

/// Events of which at most `limit` happen in one history.
pub(crate) struct Budget {
    pub(crate) limit: u8,
    pub(crate) events: Vec<Event>,
}

pub(crate) struct Scope {
    /// The script that leads to `start`, without comments.
    pub(crate) script: String,
    pub(crate) start: State,
    pub(crate) budgets: Vec<Budget>,
    /// Brokers that receive metadata at any later time. The others receive it at once.
    pub(crate) slow: Vec<BrokerId>,
    /// Brokers that neither start nor send heartbeats until the faults stop.
    pub(crate) away: Vec<BrokerId>,
    /// Brokers that never do, and that the controller does not fence by itself.
    pub(crate) gone: Vec<BrokerId>,
    /// Brokers that never do, and that it fences.
    pub(crate) dead: Vec<BrokerId>,
    /// Whether a leader has to admit `acks=all` in every state.
    pub(crate) is_always_writable: bool,
    pub(crate) max_states: usize,
}

impl Scope {
    pub(crate) fn parse(text: &str, off: Option<Rule>) -> Result<Self, String> {
        let mut lines = text
            .lines()
            .filter(|line| !line.is_empty() && !line.starts_with('#'));
        // A follower may fetch at any later time, which covers every back-off.
        let mut script = "cluster back-off=0\n".to_owned();
        for line in lines.by_ref().take_while(|line| *line != "search") {
            if line.starts_with("advance") && line != format!("advance {LEAP_MS}") {
                return Err(format!("in a scope, time advances only by {LEAP_MS} ms"));
            }
            script.extend([line, "\n"]);
        }
        let played = Playback::of(&format!("{script}show"), off).finish()?;
        let mut world = played.world.expect("`show` is an event");
        check_time_limits(&world.setup)?;
        world.notes.is_muted = true;
        let mut scope = Self {
            script,
            start: State::new(world, played.invariants),
            budgets: Vec::new(),
            slow: Vec::new(),
            away: Vec::new(),
            gone: Vec::new(),
            dead: Vec::new(),
            is_always_writable: false,
            max_states: MAX_STATES,
        };
        lines.try_for_each(|line| scope.read(line))?;
        if scope.budgets.is_empty() {
            return Err("a scope needs the line `search`, and then `at-most`".to_owned());
        }
        Ok(scope)
    }

    fn read(&mut self, line: &str) -> Result<(), String> {
        match line.split_once(' ') {
            Some(("slow", brokers)) => self.slow = ids(brokers)?,
            Some(("away", brokers)) => self.away = ids(brokers)?,
            Some(("gone", brokers)) => self.gone = ids(brokers)?,
            Some(("dead", brokers)) => self.dead = ids(brokers)?,
            Some(("always", "writable")) => self.is_always_writable = true,
            Some(("at-most", budget)) => self.budgets.push(self.budget(budget)?),
            _ => return Err(format!("`{line}` is not a line of a scope")),
        }
        Ok(())
    }

    /// Reads `2: fence * | elect-preferred`.
    fn budget(&self, text: &str) -> Result<Budget, String> {
        let (limit, choices) = text
            .split_once(": ")
            .ok_or_else(|| format!("`{text}` is not NUMBER: EVENTS"))?;
        let mut texts = Vec::new();
        for choice in choices.split(" | ") {
            let brokers = self.start.world.brokers.keys();
            texts.extend(brokers.map(|id| choice.replace('*', &id.to_string())));
        }
        texts.dedup();
        let events = texts.iter().map(|text| Event::parse(text));
        Ok(Budget {
            limit: number(limit)?,
            events: events.collect::<Result<_, _>>()?,
        })
    }
}

/// States are merged on the assumption that one leap outlasts every time limit.
fn check_time_limits(setup: &Setup) -> Result<(), String> {
    let limits_ms = [
        setup.replica_lag_time_max_ms,
        setup.session_timeout_ms,
        setup.back_off_ms,
        setup.produce_timeout_ms,
    ];
    if limits_ms.iter().any(|limit_ms| *limit_ms >= LEAP_MS) {
        return Err(format!("in a scope, time limits are below {LEAP_MS} ms"));
    }
    Ok(())
}
