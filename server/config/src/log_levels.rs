//! The log filter as Kafka's loggers (KIP-412): a tree of names, each with a level of its own or that of its parent.
//!
//! A logger is a module's path with dots in place of `::`, since `kafka-configs.sh` takes no colon in a key.

use std::collections::{BTreeMap, BTreeSet};

use tracing::level_filters::LevelFilter;

/// The logger above all others.
pub const ROOT: &str = "root";
/// The logger above all of Highwater's crates.
const PRODUCT: &str = "highwater";

/// A level by Kafka's name, and the lines that it lets through.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Level(pub &'static str, pub LevelFilter);

/// What only the filter of the start can give.
const OFF: Level = Level("OFF", LevelFilter::OFF);

impl Level {
    /// The levels that a client may set, by name. No line here is more severe than an error.
    pub const ALL: [Level; 6] = [
        Level("DEBUG", LevelFilter::DEBUG),
        Level("ERROR", LevelFilter::ERROR),
        Level("FATAL", LevelFilter::OFF),
        Level("INFO", LevelFilter::INFO),
        Level("TRACE", LevelFilter::TRACE),
        Level("WARN", LevelFilter::WARN),
    ];

    fn of(filter: LevelFilter) -> Self {
        let mut levels = [OFF].into_iter().chain(Self::ALL);
        levels.find(|level| level.1 == filter).unwrap_or(OFF)
    }
}

/// The loggers of a process and their levels.
#[derive(Debug)]
pub struct LogLevels {
    names: BTreeSet<String>,
    /// The filter of the start. Each entry holds for all names that begin with it; that of the root is empty.
    at_start: BTreeMap<String, Level>,
    /// The levels that were set or removed since the start.
    changed: BTreeMap<String, Option<Level>>,
}

impl LogLevels {
    /// The levels of a valid `filter`, such as `warn,highwater_peer=debug`. Its directives about spans and fields are
    /// no loggers.
    pub fn new(filter: &str) -> Self {
        let directives = filter.split(',').map(str::trim);
        let plain = directives.filter(|text| !text.is_empty() && !text.contains('['));
        let at_start = plain.filter_map(|text| {
            let (target, level) = match (text.split_once('='), text.parse()) {
                (Some((target, "")), _) => (target, LevelFilter::TRACE),
                (Some((target, level)), _) => (target, level.parse().ok()?),
                (None, Ok(level)) => ("", level),
                (None, Err(_)) => (text, LevelFilter::TRACE),
            };
            Some((name_of(target), Level::of(level)))
        });
        LogLevels {
            names: [ROOT, PRODUCT].map(str::to_owned).into(),
            at_start: at_start.collect(),
            changed: BTreeMap::new(),
        }
    }

    /// Makes loggers of the module `target` and of those that it is in.
    pub fn add(&mut self, target: &str) {
        let parents = target.match_indices("::").map(|(end, _)| &target[..end]);
        self.names.extend(parents.chain([target]).map(name_of));
    }

    pub fn exists(&self, name: &str) -> bool {
        self.names.contains(name)
    }

    /// Every logger with the level in effect, by name.
    pub fn all(&self) -> impl Iterator<Item = (&str, Level)> {
        let names = self.names.iter();
        names.map(|name| (name.as_str(), self.level(key(name), &self.changed)))
    }

    /// Gives a logger a level of its own, or with `None` that of its parent.
    pub fn set(&mut self, name: &str, level: Option<Level>) {
        self.changed.insert(key(name).to_owned(), level);
    }

    /// The level of the module `target`, if it is no longer that of the start.
    pub fn changed_level(&self, target: &str) -> Option<LevelFilter> {
        if self.changed.is_empty() {
            return None;
        }
        let name = name_of(target);
        let now = self.level(&name, &self.changed).1;
        (now != self.level(&name, &BTreeMap::new()).1).then_some(now)
    }

    /// The most verbose level that any logger was given, at the start or since.
    pub fn max_level(&self) -> LevelFilter {
        let levels = self
            .changed
            .values()
            .flatten()
            .chain(self.at_start.values());
        levels.map(|level| level.1).max().unwrap_or(OFF.1)
    }

    /// The level of the longest name that covers `name`.
    fn level(&self, name: &str, changed: &BTreeMap<String, Option<Level>>) -> Level {
        let at_start = (self.at_start.iter())
            .filter(|(start, _)| name.starts_with(*start) && !changed.contains_key(*start));
        let since = (changed.iter())
            .filter(|(parent, _)| is_within(name, parent))
            .filter_map(|(parent, level)| Some((parent, level.as_ref()?)));
        let closest = at_start.chain(since).max_by_key(|(key, _)| key.len());
        closest.map_or(OFF, |(_, level)| *level)
    }
}

fn name_of(target: &str) -> String {
    target.replace("::", ".")
}

fn key(name: &str) -> &str {
    if name == ROOT { "" } else { name }
}

fn is_within(name: &str, parent: &str) -> bool {
    name.strip_prefix(parent).is_some_and(|rest| {
        parent.is_empty()
            || rest.is_empty()
            || rest.starts_with('.')
            || (parent == PRODUCT && rest.starts_with('_'))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: &str = "highwater_storage.log";

    fn started_with(filter: &str) -> LogLevels {
        let mut levels = LogLevels::new(filter);
        levels.add("highwater_storage::log::roll");
        levels.add("highwater_storage::log_dir");
        levels.add("openraft");
        levels
    }

    fn level(name: &str) -> Option<Level> {
        Level::ALL.into_iter().find(|level| level.0 == name)
    }

    /// The levels of: highwater, storage, log, log.roll, log_dir, openraft, root.
    fn described(levels: &LogLevels) -> String {
        Vec::from_iter(levels.all().map(|(_, level)| level.0)).join(" ")
    }

    #[test]
    fn the_filter_of_the_start_is_described() {
        for (filter, expected) in [
            ("info,openraft=off", "INFO INFO INFO INFO INFO OFF INFO"),
            (
                "highwater_storage::log=DEBUG,2,[span]=trace",
                "WARN WARN DEBUG DEBUG DEBUG WARN WARN",
            ),
            ("highwater", "TRACE TRACE TRACE TRACE TRACE OFF OFF"),
        ] {
            assert_eq!(described(&started_with(filter)), expected, "{filter}");
        }
        let levels = started_with("info");
        assert!(levels.exists(LOG) && !levels.exists("highwater_storage::log"));
    }

    #[test]
    fn a_level_holds_for_the_loggers_below_that_have_none_of_their_own() {
        let mut levels = started_with("info,openraft=off");
        for (name, to, expected) in [
            (LOG, "DEBUG", "INFO INFO DEBUG DEBUG INFO OFF INFO"),
            (ROOT, "ERROR", "ERROR ERROR DEBUG DEBUG ERROR OFF ERROR"),
            (PRODUCT, "FATAL", "FATAL FATAL DEBUG DEBUG FATAL OFF ERROR"),
            (LOG, "", "FATAL FATAL FATAL FATAL FATAL OFF ERROR"),
            ("openraft", "", "FATAL FATAL FATAL FATAL FATAL ERROR ERROR"),
        ] {
            levels.set(name, level(to));
            assert_eq!(described(&levels), expected, "{name}={to}");
        }
    }

    #[test]
    fn the_filter_of_the_start_decides_where_nothing_has_changed() {
        let mut levels = started_with("info");
        levels.set(LOG, level("TRACE"));
        let roll = "highwater_storage::log::roll";
        assert_eq!(levels.changed_level(roll), Some(LevelFilter::TRACE));
        assert_eq!(levels.changed_level("highwater_storage::log_dir"), None);
        assert_eq!(levels.max_level(), LevelFilter::TRACE);
        levels.set(LOG, None);
        assert_eq!(levels.changed_level(roll), None);
        assert_eq!(levels.max_level(), LevelFilter::INFO);
    }
}
