//! Config and mode. They are kept as JSON, so that other registries' keys survive a change.

use serde_json::{Value, json};

use crate::call::Request;
use crate::compatibility::{LEVELS, Level, STRICTEST};
use crate::error::*;
use crate::json::{field, members, parse, refuse_keys, text};
use crate::state::{GLOBAL, Subjects};
use crate::topic::{Entry, record};

const LEFT_OUT: [&str; 10] = [
    "alias",
    "aliasForDeks",
    "compatibilityGroup",
    "compatibilityPolicy",
    "defaultMetadata",
    "overrideMetadata",
    "defaultRuleSet",
    "overrideRuleSet",
    "validateFields",
    "validateRules",
];

pub(crate) const READWRITE: &str = "READWRITE";
pub(crate) const IMPORT: &str = "IMPORT";
const READONLY: &str = "READONLY";
const READONLY_OVERRIDE: &str = "READONLY_OVERRIDE";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Setting {
    Config,
    Mode,
}

impl Setting {
    /// Overwrites the keys of `base` with those that are stored for `name`.
    fn over(self, mut base: Value, subjects: &Subjects, name: &str) -> Value {
        if let Ok(Value::Object(stored)) = parse(&subjects.get(name).settings[self as usize]) {
            let stored = stored.into_iter().filter(|(key, _)| key != "subject");
            stored.for_each(|(key, value)| base[key] = value);
        }
        base
    }

    /// As in Confluent's registry, a subject with a config of its own inherits no key of the global one.
    pub(crate) fn in_effect(self, subjects: &Subjects, name: &str) -> Value {
        if self == Self::Config {
            let is_unset = subjects.get(name).settings[self as usize].is_empty();
            let source = if is_unset { GLOBAL } else { name };
            return self.over(json!({"compatibilityLevel": "BACKWARD"}), subjects, source);
        }
        let global = self.over(json!({"mode": READWRITE}), subjects, GLOBAL);
        let global_wins = global["mode"] == READONLY_OVERRIDE;
        self.over(global, subjects, if global_wins { GLOBAL } else { name })
    }

    pub(crate) fn get(self, request: &Request<'_>, code_if_unset: u32) -> Result<String> {
        let name = &*request.call.subject;
        let is_unset = request.subjects.get(name).settings[self as usize].is_empty();
        if is_unset && name != GLOBAL && !request.call.flag("defaultToGlobal") {
            refuse!(code_if_unset, "Subject '{name}' has no such setting");
        }
        Ok(self.in_effect(request.subjects, name).to_string())
    }

    pub(crate) fn delete(self, request: &mut Request<'_>) -> Result<String> {
        let old = self.get(request, NO_SUBJECT)?;
        if self == Self::Config {
            request.check_writable()?;
        }
        request.remove(&request.call.subject, &|it| it == Entry::Setting(self));
        Ok(old)
    }
}

fn level_named(value: &Value) -> Result<Level> {
    let wanted = text(value).to_uppercase();
    let found = LEVELS.into_iter().find(|(name, ..)| *name == wanted);
    found.ok_or_else(|| ApiError::new(BAD_CONFIG, format!("Invalid compatibility level {value}")))
}

fn mode_named(value: &Value) -> Result<&'static str> {
    let wanted = text(value).to_uppercase();
    let modes = [READWRITE, READONLY, READONLY_OVERRIDE, IMPORT];
    let found = modes.into_iter().find(|name| *name == wanted);
    found.ok_or_else(|| ApiError::new(BAD_MODE, format!("Mode {value} is not one of {modes:?}")))
}

pub(crate) fn put_config(request: &mut Request<'_>) -> Result<String> {
    let name = &request.call.subject;
    let body = request.body;
    let mut echo = json!({});
    refuse_keys(body, &LEFT_OUT, BAD_CONFIG)?;
    if body["validateNewSchemas"] == false {
        refuse!(BAD_CONFIG, "'validateNewSchemas' cannot be switched off");
    }
    let mut config = Setting::Config.over(json!({}), request.subjects, name);
    if let Some(level) = body.get("compatibility") {
        let (level_name, ..) = level_named(level)?;
        config["compatibilityLevel"] = level_name.into();
        echo["compatibility"] = level.clone();
    }
    if let Some(normalize) = field::<bool>(body, "normalize")? {
        config["normalize"] = normalize.into();
        echo["normalize"] = normalize.into();
    }
    request.check_writable()?;
    let first = members(&config, &|key| key == "normalize");
    let all = first + &members(&config, &|key| key != "normalize");
    request.records.push(record("CONFIG", name, None, &all));
    Ok(echo.to_string())
}

pub(crate) fn put_mode(request: &mut Request<'_>) -> Result<String> {
    let name = &request.call.subject;
    let sent = &request.body["mode"];
    let mode = mode_named(sent)?;
    if mode == IMPORT && request.subjects.mode(name) != mode && !request.call.flag("force") {
        request.purge_for_import()?;
    }
    let member = format!(r#""mode":"{mode}""#);
    request.records.push(record("MODE", name, None, &member));
    Ok(json!({"mode": sent}).to_string())
}

impl Subjects {
    /// The level in effect. A stored level that we do not know counts as the strictest.
    pub fn compatibility(&self, subject: &str) -> &'static str {
        let (name, ..) = self.level(subject);
        name
    }

    pub(crate) fn level(&self, subject: &str) -> Level {
        let config = Setting::Config.in_effect(self, subject);
        level_named(&config["compatibilityLevel"]).unwrap_or(STRICTEST)
    }

    /// The mode in effect. A stored mode that we do not know counts as `READONLY`.
    pub fn mode(&self, subject: &str) -> &'static str {
        let stored = Setting::Mode.in_effect(self, subject);
        mode_named(&stored["mode"]).unwrap_or(READONLY)
    }
}
