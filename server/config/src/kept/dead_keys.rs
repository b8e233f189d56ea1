//! Keys that no broker has, and that were meant as a setting of what it keeps.

use strsim::levenshtein;

use super::{OFFSETS_RETENTION, RETENTION_MS, SETTINGS, Setting};
use crate::broker_config::BrokerConfig;
use crate::error::ConfigError;
use crate::keys;
use crate::layers::Entries;

const SECOND: i64 = 1000;
const MINUTE: i64 = 60 * SECOND;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;
/// The units that a name or a value may end in, with their milliseconds.
const UNITS: [(&[&str], i64); 8] = [
    (&["ms", "millis", "milliseconds", "time", "period", ""], 1),
    (&["s", "secs", "seconds"], SECOND),
    (&["m", "min", "mins", "minutes"], MINUTE),
    (&["h", "hrs", "hour", "hours"], HOUR),
    (&["d", "day", "days"], DAY),
    (&["w", "week", "weeks"], 7 * DAY),
    (&["month", "months"], 30 * DAY),
    (&["y", "year", "years"], 365 * DAY),
];
/// The settings that are times, each with its own unit and with what its name may begin with.
const TIMES: [(&str, i64, &[&str]); 2] = [
    (RETENTION_MS, 1, &["log", "topic", "default", ""]),
    (OFFSETS_RETENTION, MINUTE, &["offsets"]),
];
/// A name is taken for another that is at most so many letters away.
const MAX_SLIPS: usize = 2;

/// Refuses each entry with an unknown key that asks to keep more than `config` does.
pub(crate) fn check_dead_keys(entries: &Entries, config: &BrokerConfig) -> Result<(), ConfigError> {
    let dead = (entries.iter()).filter(|(name, _)| keys::find_with_any_prefix(name).is_none());
    let refusals = Vec::from_iter(dead.filter_map(|(name, text)| {
        let without_comment = text.split('#').next()?;
        let (setting, asked) = meant(name, without_comment.trim())?;
        let (key, in_force) = (setting.key, setting.value(config));
        setting.keeps_more(&asked, &in_force).then(|| {
            format!(
                "{name} is no key of a broker, so {key}={in_force} would apply, which keeps less: write \
                 {key}={asked} instead, or remove the setting"
            )
        })
    }));
    if refusals.is_empty() {
        Ok(())
    } else {
        Err(ConfigError::Conflict(refusals.join("\n  also: ")))
    }
}

/// The setting whose name is nearest to `name`, and the value that `text` asks of it.
fn meant(name: &str, text: &str) -> Option<(Setting, String)> {
    let name = letters(name);
    let name = name.strip_prefix("kafka").unwrap_or(&name);
    let mut spellings = Vec::new();
    for setting in SETTINGS {
        if let Some((_, own_unit, beginnings)) = TIMES.iter().find(|it| it.0 == setting.key) {
            for (endings, unit) in UNITS {
                let value = time(text, unit, *own_unit);
                for beginning in *beginnings {
                    let names = endings
                        .iter()
                        .map(|end| format!("{beginning}retention{end}"));
                    spellings.extend(names.map(|name| (name, setting, value.clone())));
                }
            }
        } else {
            let as_size = setting.key.replace("bytes", "size");
            let names = [setting.key, &as_size]
                .into_iter()
                .chain(setting.of_topics().map(|it| it.name));
            // An empty variable is one that was not set.
            let value = Some(text.to_owned()).filter(|text| !text.is_empty());
            spellings.extend(names.map(|name| (letters(name), setting, value.clone())));
        }
    }
    let distances = spellings
        .into_iter()
        .map(|it| (levenshtein(name, &it.0), it));
    let (distance, (_, setting, value)) = distances.min_by_key(|(distance, _)| *distance)?;
    Some((setting, value.filter(|_| distance <= MAX_SLIPS)?))
}

/// A time such as `365` or `30d` in `wanted_unit`. A bare number has the `unit` of its key.
fn time(text: &str, unit: i64, wanted_unit: i64) -> Option<String> {
    let number = text.trim_end_matches(|it: char| it.is_ascii_alphabetic());
    let unit = match text[number.len()..].to_ascii_lowercase().as_str() {
        "" => unit,
        own => UNITS.iter().find(|(names, _)| names.contains(&own))?.1,
    };
    let time = match number.trim().parse::<i64>().ok()? {
        ..0 => -1,
        number => number.saturating_mul(unit) / wanted_unit,
    };
    Some(time.to_string())
}

fn letters(name: &str) -> String {
    let letters = name.chars().filter(char::is_ascii_alphanumeric);
    letters.map(|it| it.to_ascii_lowercase()).collect()
}
