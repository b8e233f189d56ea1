//! The records of the topic, in Confluent's format, and their replay. Replay parses no schema, and
//! checks neither rules nor references, because compaction removes causes and keeps effects.

use std::sync::Arc;

use crate::content::Content;
use crate::error::*;
use crate::json::{self, field, print};
use crate::routes::without_context;
use crate::settings::Setting;
use crate::state::{GLOBAL, Subjects, Version};

pub const TOPIC: &str = "_schemas";
/// Confluent's registry writes tombstones for its `NOOP` key. With the members in the other order,
/// it still skips our record, but its tombstones do not compact the record away.
pub(crate) const HIGHEST_ID_KEY: &[u8] = br#"{"magic":0,"keytype":"NOOP"}"#;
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

/// `members` are those of the value that its key does not have.
pub(crate) fn record(keytype: &str, name: &str, version: Option<i32>, members: &str) -> Record {
    let subject = (name != GLOBAL).then(|| format!(r#""subject":{},"#, print(name)));
    let number = version.map(|number| format!(r#""version":{number},"#));
    let place: String = subject.into_iter().chain(number).collect();
    let magic = if version.is_some() { 1 } else { 0 };
    let key = format!(r#""keytype":"{keytype}",{place}"magic":{magic}"#);
    (object(&key), Some(object(&(place + members))))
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
    pub(crate) fn record(&self, deleted: bool) -> Record {
        let content = self.content.members();
        let Self { id, unknown, .. } = self;
        let members = format!(r#""id":{id},{content},{unknown}"deleted":{deleted}"#);
        record("SCHEMA", &self.subject, Some(self.number), &members)
    }

    fn read(subject: &Arc<str>, number: i32, value: &serde_json::Value) -> Result<Self> {
        let (Some(id), Some(_), 1..) = (field(value, "id")?, value.get("schema"), number) else {
            refuse!(BAD_REQUEST, "the id, schema or version is missing");
        };
        let mut version = Self::new(subject, number, id, Content::read(value)?.into());
        version.is_deleted = value["deleted"] == true;
        let is_unknown = |key: &str| !VERSION_KEYS.contains(&key) && !CONTENT_KEYS.contains(&key);
        version.unknown = json::members(value, &is_unknown);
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
    HighestId(i32),
    Tombstone(Entry),
    Version(Version),
    DeleteUpTo(i32),
    Clear,
    Setting(Setting, Vec<u8>),
}

impl Change {
    /// An empty `value` is a tombstone. An error says why the record has to be skipped.
    pub fn read(key: &[u8], value: &[u8]) -> Result<Self> {
        let fields = &json::parse(key)?;
        let entry = match (fields["keytype"].as_str(), field(fields, "magic")?) {
            (None, _) | (_, Some(2_u8..)) => refuse!(BAD_REQUEST, "the key has an unknown format"),
            (Some("SCHEMA"), _) => Some(Entry::Version(field(fields, "version")?.unwrap_or(0))),
            (Some("DELETE_SUBJECT"), _) => Some(Entry::Delete),
            (Some("CLEAR_SUBJECT"), _) => Some(Entry::Clear),
            (Some("CONFIG"), _) => Some(Entry::Setting(Setting::Config)),
            (Some("MODE"), _) => Some(Entry::Setting(Setting::Mode)),
            _ => None,
        };
        let name = entry.and(fields["subject"].as_str()).unwrap_or(GLOBAL);
        let (key, name) = (key.to_vec(), without_context(name)?.into());
        let is_read = !value.is_empty() && (entry.is_some() || key == HIGHEST_ID_KEY);
        let effect = match (entry, &is_read.then(|| json::parse(value)).transpose()?) {
            (_, None) => entry.map_or(Effect::Skip, Effect::Tombstone),
            (None, Some(it)) => Effect::HighestId(field(it, "highestId")?.unwrap_or(0)),
            (Some(Entry::Version(n)), Some(it)) => Effect::Version(Version::read(&name, n, it)?),
            (Some(Entry::Delete), Some(it)) => {
                Effect::DeleteUpTo(field(it, "version")?.unwrap_or(i32::MAX))
            }
            (Some(Entry::Clear), _) => Effect::Clear,
            (Some(Entry::Setting(it)), _) => Effect::Setting(it, value.to_vec()),
        };
        Ok(Self { key, name, effect })
    }
}

impl Subjects {
    /// Applies the next record of the topic. An error says why the record was skipped.
    pub fn replay(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), String> {
        let change = Change::read(key, value.unwrap_or_default());
        change.map(|it| self.apply(it)).map_err(|it| it.message)
    }

    pub fn apply(&mut self, Change { key, name, effect }: Change) {
        let has_value = !matches!(effect, Effect::Tombstone(_));
        let entry = match effect {
            Effect::Skip => return,
            Effect::HighestId(id) => {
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
                let covered = subject.visible(false).take_while(|it| it.number <= last);
                for mut version in covered.cloned() {
                    version.is_deleted = true;
                    self.put(&name, version.number, Some(version));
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
