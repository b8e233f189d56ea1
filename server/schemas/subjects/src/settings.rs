//! Config and mode. They are kept as JSON, so that other registries' keys survive a change.
//!
//! A stored value that we do not know counts as the strictest one.

use std::fmt;
use std::str::FromStr;

use highwater_schema_formats::Policy;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::call::Request;
use crate::compatibility::Level;
use crate::error::{Error, Result};
use crate::json::{field, is_blank, members, parse, text, variant_named};
use crate::state::{GLOBAL, Subject, Subjects};
use crate::topic::{Entry, record};

/// A request calls the level by the first name, and records and other answers by the second.
const SENT_LEVEL: &str = "compatibility";
const LEVEL: &str = "compatibilityLevel";
const POLICY: &str = "compatibilityPolicy";
const NORMALIZE: &str = "normalize";
const VALIDATE_NEW_SCHEMAS: &str = "validateNewSchemas";
const MODE: &str = "mode";
const UNSUPPORTED_KEYS: [&str; 9] = [
    "alias",
    "aliasForDeks",
    "compatibilityGroup",
    "defaultMetadata",
    "overrideMetadata",
    "defaultRuleSet",
    "overrideRuleSet",
    "validateFields",
    "validateRules",
];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Setting {
    Config,
    Mode,
}

/// The keys of a config that decide how a schema is registered.
#[derive(Clone, Copy, Hash)]
pub(crate) struct Config {
    pub level: Level,
    pub policy: Policy,
    pub normalize: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Mode {
    ReadWrite,
    ReadOnly,
    /// As the global mode, it wins over those of the subjects.
    #[serde(rename = "READONLY_OVERRIDE")]
    ReadOnlyOverride,
    Import,
}

impl FromStr for Mode {
    type Err = Error;

    fn from_str(name: &str) -> Result<Self> {
        variant_named(name).ok_or_else(|| Error::InvalidMode(name.to_owned()))
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

fn policy_named(name: &str) -> Result<Policy> {
    match &*name.to_uppercase() {
        "STRICT" => Ok(Policy::Strict),
        "LENIENT" => Ok(Policy::Lenient),
        _ => Err(Error::InvalidPolicy(name.to_owned())),
    }
}

impl Subject {
    fn stored(&self, setting: Setting) -> Option<Map<String, Value>> {
        let Ok(Value::Object(mut members)) = parse(&self.settings[setting as usize]) else {
            return None;
        };
        members.remove("subject");
        Some(members)
    }

    pub(crate) fn is_alias(&self) -> bool {
        let config = self.stored(Setting::Config).unwrap_or_default();
        config.get("alias").is_some_and(|it| !is_blank(it))
    }
}

impl Subjects {
    /// The level in effect.
    pub fn compatibility(&self, subject: &str, default: Level) -> Level {
        self.config(subject, default).level
    }

    /// The mode in effect.
    pub fn mode(&self, subject: &str) -> Mode {
        let name = text(&self.mode_as_json(subject)[MODE]);
        name.parse().unwrap_or(Mode::ReadOnly)
    }

    fn config(&self, subject: &str, default: Level) -> Config {
        let config = self.config_as_json(subject, default);
        Config {
            level: text(&config[LEVEL])
                .parse()
                .unwrap_or(Level::FullTransitive),
            policy: policy_named(&text(&config[POLICY])).unwrap_or(Policy::Strict),
            normalize: config[NORMALIZE] == true,
        }
    }

    /// A subject inherits each key that it does not set. In Confluent's registry, setting any key drops the global level.
    fn config_as_json(&self, subject: &str, default: Level) -> Value {
        let stored = |name| self.get(name).stored(Setting::Config);
        let mut config = stored(GLOBAL).unwrap_or_default();
        config.extend(stored(subject).unwrap_or_default());
        config.entry(LEVEL).or_insert(json!(default));
        config.into()
    }

    fn mode_as_json(&self, subject: &str) -> Value {
        let stored = |name| self.get(name).stored(Setting::Mode).unwrap_or_default();
        let mut members = stored(GLOBAL);
        let global = members.entry(MODE).or_insert(json!(Mode::ReadWrite));
        if *global != json!(Mode::ReadOnlyOverride) {
            members.extend(stored(subject));
        }
        members.into()
    }
}

impl Request<'_> {
    pub(crate) fn config(&self) -> Config {
        self.subjects
            .config(&self.call.subject, self.context.default_level)
    }

    pub(crate) fn check_writable(&self) -> Result<()> {
        match self.subjects.mode(&self.call.subject) {
            Mode::ReadWrite | Mode::Import => Ok(()),
            mode @ (Mode::ReadOnly | Mode::ReadOnlyOverride) => Err(Error::ReadOnly(mode)),
        }
    }

    /// The setting in effect, unless the call asks for a subject's own and there is none.
    fn shown(&self, setting: Setting) -> Option<String> {
        let name = &*self.call.subject;
        let is_set = self.subjects.get(name).stored(setting).is_some();
        let value = match setting {
            Setting::Config => self
                .subjects
                .config_as_json(name, self.context.default_level),
            Setting::Mode => self.subjects.mode_as_json(name),
        };
        (is_set || name == GLOBAL || self.call.query.default_to_global).then(|| value.to_string())
    }

    /// Returns the old value.
    fn delete_setting(&mut self, setting: Setting) -> Result<String> {
        let name = &self.call.subject;
        self.remove(name, |entry| entry == Entry::Setting(setting));
        self.shown(setting)
            .ok_or_else(|| Error::NoSettingToDelete(name.clone()))
    }
}

pub(crate) fn get_config(request: &mut Request<'_>) -> Result<String> {
    let config = request.shown(Setting::Config);
    config.ok_or_else(|| Error::NoConfig(request.call.subject.clone()))
}

pub(crate) fn get_mode(request: &mut Request<'_>) -> Result<String> {
    let mode = request.shown(Setting::Mode);
    mode.ok_or_else(|| Error::NoMode(request.call.subject.clone()))
}

pub(crate) fn delete_config(request: &mut Request<'_>) -> Result<String> {
    let old = request.delete_setting(Setting::Config)?;
    request.check_writable()?;
    Ok(old)
}

pub(crate) fn delete_mode(request: &mut Request<'_>) -> Result<String> {
    let Request { call, subjects, .. } = *request;
    if call.query.recursive && &*call.subject == GLOBAL {
        request.parser.budget.visit(subjects.subjects.size())?;
        for name in subjects
            .subjects
            .keys()
            .filter(|name| **name != call.subject)
        {
            request.remove(name, |entry| entry == Entry::Setting(Setting::Mode));
        }
    }
    request.delete_setting(Setting::Mode)
}

/// A key that the body lacks keeps its value, and one that is null loses it.
pub(crate) fn put_config(request: &mut Request<'_>) -> Result<String> {
    let (name, body) = (&request.call.subject, &request.body);
    let stored = request.subjects.get(name).stored(Setting::Config);
    let mut config = stored.unwrap_or_default();
    for key in request.null_keys.iter().filter(|key| *key != LEVEL) {
        config.remove(if key == SENT_LEVEL { LEVEL } else { key });
    }
    for key in UNSUPPORTED_KEYS {
        match body.get(key) {
            Some(value) if is_blank(value) => _ = config.remove(key),
            Some(_) => return Err(Error::UnsupportedConfig(key)),
            None => {}
        }
    }
    let mut echo = json!({});
    if let Some(sent) = body.get(SENT_LEVEL) {
        config.insert(LEVEL.into(), json!(text(sent).parse::<Level>()?));
        echo[SENT_LEVEL] = sent.clone();
    }
    if let Some(sent) = body.get(POLICY).filter(|it| !is_blank(it)) {
        policy_named(&text(sent))?;
        config.insert(POLICY.into(), text(sent).to_uppercase().into());
        echo[POLICY] = sent.clone();
    }
    for key in [NORMALIZE, VALIDATE_NEW_SCHEMAS] {
        if let Some(is_on) = field::<bool>(body, key)? {
            config.insert(key.into(), is_on.into());
            echo[key] = is_on.into();
        }
    }
    if echo[VALIDATE_NEW_SCHEMAS] == false {
        return Err(Error::UnsupportedConfig(VALIDATE_NEW_SCHEMAS));
    }
    request.check_writable()?;
    // In the order in which Confluent's registry writes them.
    let config = Value::from(config);
    let all = members(&config, |key| key == NORMALIZE) + &members(&config, |key| key != NORMALIZE);
    request
        .records
        .push(record(name, Entry::Setting(Setting::Config), &all));
    Ok(echo.to_string())
}

pub(crate) fn put_mode(request: &mut Request<'_>) -> Result<String> {
    let Request { call, subjects, .. } = *request;
    let entry = Entry::Setting(Setting::Mode);
    if request.null_keys.iter().any(|key| key == MODE) {
        request.remove(&call.subject, |it| it == entry);
        return Ok("{}".to_owned());
    }
    let sent = text(&request.body[MODE]);
    let mode: Mode = sent.parse()?;
    if mode == Mode::Import && subjects.mode(&call.subject) != mode && !call.query.force {
        request.purge_for_import()?;
    }
    let member = format!(r#""{MODE}":"{mode}""#);
    request.records.push(record(&call.subject, entry, &member));
    Ok(json!({MODE: sent}).to_string())
}
