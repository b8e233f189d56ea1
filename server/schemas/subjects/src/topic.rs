//! The records of the topic, in Confluent's format, and their replay. Replay parses no schema, and
//! checks neither rules nor references, because compaction removes causes and keeps effects.

use std::sync::Arc;

use serde_json::Value;

use crate::content::Content;
use crate::error::{Error, Result};
use crate::json::{self, field, print};
use crate::routes::without_context;
use crate::settings::Setting;
use crate::state::{GLOBAL, Subjects, Version};

pub const TOPIC: &str = "_schemas";
/// Confluent's registry writes tombstones for its `NOOP` key. With the members in the other order,
/// it still skips our record, but its tombstones do not compact the record away.
const HIGHEST_ID_KEY: &[u8] = br#"{"magic":0,"keytype":"NOOP"}"#;
/// The members of a `SCHEMA` record that [`Version`] and [`Content`] have fields for.
const VERSION_KEYS: [&str; 4] = ["subject", "version", "id", "deleted"];
const CONTENT_KEYS: [&str; 5] = ["schemaType", "references", "metadata", "ruleSet", "schema"];

/// Key and value.
pub type Record = (Vec<u8>, Option<Vec<u8>>);

/// What a key names within its subject.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Entry {
    Version(i32),
    Delete,
    Clear,
    Setting(Setting),
}

impl Entry {
    /// `None` for a type of key that does not change the subjects.
    fn of_key(key: &Value) -> Result<Option<Self>> {
        if field::<u8>(key, "magic")? > Some(1) {
            return Err(Error::InvalidValue("magic"));
        }
        let keytype = key["keytype"]
            .as_str()
            .ok_or(Error::InvalidValue("keytype"))?;
        Ok(Some(match keytype {
            "SCHEMA" => Self::Version(field(key, "version")?.unwrap_or(0)),
            "DELETE_SUBJECT" => Self::Delete,
            "CLEAR_SUBJECT" => Self::Clear,
            "CONFIG" => Self::Setting(Setting::Config),
            "MODE" => Self::Setting(Setting::Mode),
            _ => return Ok(None),
        }))
    }

    fn keytype(self) -> &'static str {
        match self {
            Self::Version(_) => "SCHEMA",
            Self::Delete => "DELETE_SUBJECT",
            Self::Clear => "CLEAR_SUBJECT",
            Self::Setting(Setting::Config) => "CONFIG",
            Self::Setting(Setting::Mode) => "MODE",
        }
    }
}

/// `members` are those of the value that its key does not have.
pub(crate) fn record(subject: &str, entry: Entry, members: &str) -> Record {
    let subject = match subject {
        GLOBAL => String::new(),
        name => format!(r#""subject":{},"#, print(name)),
    };
    let (place, magic) = match entry {
        Entry::Version(number) => (format!(r#"{subject}"version":{number},"#), 1),
        _ => (subject, 0),
    };
    let key = format!(r#""keytype":"{}",{place}"magic":{magic}"#, entry.keytype());
    (object(&key), Some(object(&(place + members))))
}

pub(crate) fn highest_id_record(id: i32, rebuilds: u32) -> Record {
    let value = match rebuilds {
        0 => object(&format!(r#""highestId":{id}"#)),
        _ => object(&format!(r#""highestId":{id},"rebuilds":{rebuilds}"#)),
    };
    (HIGHEST_ID_KEY.into(), Some(value))
}

/// Escapes surrogate pairs as Confluent's registry does, because compaction compares keys' bytes.
fn object(members: &str) -> Vec<u8> {
    let mut out = "{".to_owned();
    for unit in members.trim_end_matches(',').encode_utf16() {
        match char::from_u32(unit.into()) {
            Some(character) => out.push(character),
            None => out += &format!("\\u{unit:04X}"),
        }
    }
    (out + "}").into()
}

impl Version {
    pub(crate) fn record(&self) -> Record {
        let deleted = self.is_deleted;
        let content = self.content.members();
        let Self { id, unknown, .. } = self;
        let members = format!(r#""id":{id},{content},{unknown}"deleted":{deleted}"#);
        record(&self.subject, Entry::Version(self.number), &members)
    }

    fn read(subject: &Arc<str>, number: i32, value: &Value) -> Result<Self> {
        let id = field(value, "id")?.ok_or(Error::InvalidValue("id"))?;
        if value.get("schema").is_none() {
            return Err(Error::InvalidValue("schema"));
        }
        if number < 1 {
            return Err(Error::InvalidValue("version"));
        }
        let mut version = Self::new(subject, number, id, Content::read(value)?.into());
        version.is_deleted = value["deleted"] == true;
        let is_unknown = |key: &str| !VERSION_KEYS.contains(&key) && !CONTENT_KEYS.contains(&key);
        version.unknown = json::members(value, is_unknown);
        Ok(version)
    }
}

/// What a record does. Reading it takes most of a replay's time, and needs no state, so another thread can do that.
pub struct Change {
    key: Vec<u8>,
    name: Arc<str>,
    effect: Effect,
}

enum Effect {
    Skip,
    HighestId { id: i32, rebuilds: u32 },
    Tombstone(Entry),
    Version(Version),
    DeleteUpTo(i32),
    Clear,
    Setting(Setting, Vec<u8>),
}

impl Effect {
    fn read(subject: &Arc<str>, entry: Entry, value: &[u8]) -> Result<Self> {
        if value.is_empty() {
            return Ok(Self::Tombstone(entry));
        }
        let fields = json::parse(value)?;
        Ok(match entry {
            Entry::Version(number) => Self::Version(Version::read(subject, number, &fields)?),
            Entry::Delete => Self::DeleteUpTo(field(&fields, "version")?.unwrap_or(i32::MAX)),
            Entry::Clear => Self::Clear,
            Entry::Setting(setting) => Self::Setting(setting, value.to_vec()),
        })
    }
}

impl Change {
    /// An empty `value` is a tombstone. An error says why the record has to be skipped.
    pub fn read(key: &[u8], value: &[u8]) -> Result<Self> {
        let fields = json::parse(key)?;
        let entry = Entry::of_key(&fields)?;
        let name = entry.and(fields["subject"].as_str()).unwrap_or(GLOBAL);
        let name = without_context(name)?.into();
        let effect = match entry {
            Some(entry) => Effect::read(&name, entry, value)?,
            None if key == HIGHEST_ID_KEY && !value.is_empty() => {
                let saved = json::parse(value)?;
                Effect::HighestId {
                    id: field(&saved, "highestId")?.unwrap_or(0),
                    rebuilds: field(&saved, "rebuilds")?.unwrap_or(0),
                }
            }
            None => Effect::Skip,
        };
        Ok(Self {
            key: key.to_vec(),
            name,
            effect,
        })
    }

    /// Whether it stores a version or a setting.
    pub fn is_addition(&self) -> bool {
        matches!(self.effect, Effect::Version(_) | Effect::Setting(..))
    }
}

impl Subjects {
    /// Applies the next record of the topic. An error says why the record was skipped.
    pub fn replay(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<()> {
        self.apply(Change::read(key, value.unwrap_or_default())?);
        Ok(())
    }

    pub fn apply(&mut self, Change { key, name, effect }: Change) {
        let has_value = !matches!(effect, Effect::Tombstone(_));
        let entry = match effect {
            Effect::Skip => return,
            Effect::HighestId { id, rebuilds } => {
                self.rebuilds = rebuilds;
                (self.saved_id, self.highest_id) = (id, self.highest_id.max(id));
                return;
            }
            Effect::Version(version) => self.set_version(&name, version.number, Some(version)),
            Effect::Tombstone(Entry::Version(number)) => self.set_version(&name, number, None),
            Effect::Setting(setting, value) => self.set(&name, setting, value),
            Effect::Tombstone(Entry::Setting(setting)) => self.set(&name, setting, Vec::new()),
            Effect::Tombstone(entry) => entry,
            Effect::DeleteUpTo(last) => {
                let subject = self.get(&name).clone();
                for version in subject.live().take_while(|it| it.number <= last) {
                    self.put(&name, version.number, Some(version.soft_deleted()));
                }
                Entry::Delete
            }
            Effect::Clear => {
                for version in self.clone().in_scope(&name).filter(|it| it.is_deleted) {
                    self.put(&version.subject, version.number, None);
                }
                Entry::Clear
            }
        };
        self.track_key(&name, (entry, key), has_value);
    }

    fn set_version(&mut self, name: &Arc<str>, number: i32, version: Option<Version>) -> Entry {
        self.put(name, number, version);
        Entry::Version(number)
    }

    fn set(&mut self, name: &Arc<str>, setting: Setting, value: Vec<u8>) -> Entry {
        self.bytes = self.bytes + value.len() - self.get(name).settings[setting as usize].len();
        self.edit(name).settings[setting as usize] = value;
        Entry::Setting(setting)
    }

    /// Remembers which keys will need a tombstone. A subject ends with its last key.
    fn track_key(&mut self, name: &Arc<str>, key: (Entry, Vec<u8>), has_value: bool) {
        let bytes = 300 + 2 * key.1.len();
        let keys = &mut self.edit(name).keys;
        let freed = if keys.remove_mut(&key) { bytes } else { 0 };
        if has_value {
            keys.insert_mut(key);
            self.bytes += bytes;
        } else if keys.is_empty() {
            self.subjects.remove_mut(name);
        }
        self.bytes -= freed;
    }
}
