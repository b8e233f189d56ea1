//! `cordoned.log.dirs` (KIP-1066): the log directories that get no new replicas.

use std::path::{Path, PathBuf, absolute};

use crate::broker_config::BrokerConfig;
use crate::error::ConfigError;
use crate::layers::Entries;
use crate::static_config::StaticConfig;

pub const CORDONED_LOG_DIRS: &str = "cordoned.log.dirs";
/// The entry that stands for all directories.
const ALL: &str = "*";

/// The value of `cordoned.log.dirs` in one source of settings.
pub(crate) fn value(source: &Entries) -> Option<&str> {
    source.get(CORDONED_LOG_DIRS).map(String::as_str)
}

fn entries(value: Option<&str>) -> impl Iterator<Item = &str> {
    let entries = value.unwrap_or_default().split(',').map(str::trim);
    entries.filter(|entry| !entry.is_empty())
}

/// An entry is written as in `log.dirs`, or as DescribeLogDirs reports the directory.
fn names(entry: &str, dir: &Path) -> bool {
    let entry = Path::new(entry);
    entry == Path::new(ALL) || entry == dir || absolute(dir).is_ok_and(|dir| dir == entry)
}

/// Those of `log_dirs` that `value` cordons.
pub(crate) fn cordoned(value: Option<&str>, log_dirs: &[PathBuf]) -> Vec<PathBuf> {
    let is_named = |dir: &&PathBuf| entries(value).any(|entry| names(entry, dir));
    log_dirs.iter().filter(is_named).cloned().collect()
}

/// Refuses a value in the file that the broker cannot follow.
pub(crate) fn check_at_start(
    base: &StaticConfig,
    config: &BrokerConfig,
) -> Result<(), ConfigError> {
    let value = value(base.entries());
    if check(value, None, config).is_err() {
        // Not the reason of `check`, which quotes parts of what a config provider may have given.
        let expected = "either * or a list of directories from log.dirs is expected";
        let error = ConfigError::invalid(CORDONED_LOG_DIRS, value.unwrap_or_default(), expected);
        return Err(base.explain(error));
    }
    Ok(())
}

/// Refuses a `value` that a broker cannot follow. Entries that `stored` has already pass: their directory may have
/// left `log.dirs` since, which must not block other changes.
pub(crate) fn check(
    value: Option<&str>,
    stored: Option<&str>,
    config: &BrokerConfig,
) -> Result<(), String> {
    if !config.quorum.roles.broker || value == stored {
        return Ok(());
    }
    if entries(value).any(|entry| entry == ALL) && entries(value).count() > 1 {
        return Err(format!(
            "When {CORDONED_LOG_DIRS} is set to {ALL}, it must not contain other values"
        ));
    }
    let is_known = |entry: &str| {
        config.log_dirs.iter().any(|dir| names(entry, dir))
            || entries(stored).any(|stored| stored == entry)
    };
    let missing = Vec::from_iter(entries(value).filter(|entry| !is_known(entry)));
    if missing.is_empty() {
        Ok(())
    } else {
        Err(format!(
            "All entries in {CORDONED_LOG_DIRS} must be present in log.dirs or log.dir. Missing entries : {}",
            missing.join(", ")
        ))
    }
}

/// Whether `value` has no entry that `stored` lacks: all that can be judged without knowing the broker's directories.
pub fn only_uncordons(value: Option<&str>, stored: Option<&str>) -> bool {
    entries(value).all(|entry| entries(stored).any(|stored| stored == entry))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::{DynamicConfig, DynamicScope};

    fn start(cordoned: &str) -> Result<DynamicConfig, String> {
        let entries = [("log.dirs", "/a,/b,c"), (CORDONED_LOG_DIRS, cordoned)];
        let base = StaticConfig::from_entries(entries).map_err(|error| error.to_string())?;
        DynamicConfig::new(base).map_err(|error| error.to_string())
    }

    fn set(value: &str) -> BTreeMap<String, String> {
        [(CORDONED_LOG_DIRS.to_owned(), value.to_owned())].into()
    }

    fn in_effect(config: &DynamicConfig) -> String {
        let dirs = &config.current().cordoned_log_dirs;
        Vec::from_iter(dirs.iter().map(|dir| dir.display().to_string())).join(",")
    }

    #[test]
    fn entries_name_log_directories() {
        let reported = absolute("c").expect("a path").display().to_string();
        for (value, dirs) in [
            ("", ""),
            ("*", "/a,/b,c"),
            ("/b/ , c", "/b,c"),
            (&reported, "c"),
        ] {
            assert_eq!(in_effect(&start(value).expect("starts")), dirs);
        }
        for value in ["*,/a", "/a,/x", "/a/b", "/a,/a"] {
            let refusal = start(value).expect_err("refused");
            assert!(refusal.starts_with(&format!("invalid value '{value}' for cordoned.log.dirs")));
        }
    }

    #[test]
    fn a_value_of_the_broker_replaces_that_of_the_file() {
        let (config, none) = (start("/a").expect("starts"), BTreeMap::new());
        for (own, dirs) in [(set("/b"), "/b"), (set(""), ""), (none.clone(), "/a")] {
            config.apply(&set("*"), &own);
            assert_eq!(in_effect(&config), dirs);
        }
    }

    #[test]
    fn a_stored_directory_that_is_gone_blocks_nothing() {
        let (config, none) = (start("").expect("starts"), BTreeMap::new());
        let stored = set("/gone,/b");
        config.apply(&none, &stored);
        assert_eq!(in_effect(&config), "/b");
        let change = |value| {
            config
                .after_change(DynamicScope::Broker, &set(value), &none, &stored)
                .map(drop)
        };
        assert_eq!(change("/gone,/b"), Ok(()));
        assert_eq!(change("/gone,/a"), Ok(()));
        assert!(change("/gone,/x").is_err_and(|error| error.ends_with(": /x")));
    }

    #[test]
    fn uncordoning_is_told_from_the_text_alone() {
        assert!(only_uncordons(None, None));
        assert!(only_uncordons(Some(" "), None));
        assert!(only_uncordons(Some("/b"), Some("/a, /b")));
        assert!(!only_uncordons(Some("/a,/c"), Some("/a,/b")));
        assert!(!only_uncordons(Some("*"), Some("/a")));
    }
}
