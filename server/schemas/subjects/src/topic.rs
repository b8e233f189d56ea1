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

impl Subjects {
    /// Applies the next record of the topic. An error says why the record was skipped.
    pub fn replay(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), String> {
        self.apply(key, value.unwrap_or_default())
            .map_err(|error| error.message)
    }

    /// An empty `value` is a tombstone. Nothing changes unless the whole record is readable.
    pub(crate) fn apply(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        if key == HIGHEST_ID_KEY && !value.is_empty() {
            self.saved_id = field(&json::parse(value)?, "highestId")?.unwrap_or(0);
            self.highest_id = self.highest_id.max(self.saved_id);
        }
        let fields = &json::parse(key)?;
        let entry = match (fields["keytype"].as_str(), field(fields, "magic")?) {
            (None, _) | (_, Some(2_u8..)) => refuse!(BAD_REQUEST, "the key has an unknown format"),
            (Some("SCHEMA"), _) => Entry::Version(field(fields, "version")?.unwrap_or(0)),
            (Some("DELETE_SUBJECT"), _) => Entry::Delete,
            (Some("CLEAR_SUBJECT"), _) => Entry::Clear,
            (Some("CONFIG"), _) => Entry::Setting(Setting::Config),
            (Some("MODE"), _) => Entry::Setting(Setting::Mode),
            _ => return Ok(()),
        };
        let name = without_context(fields["subject"].as_str().unwrap_or(GLOBAL))?.into();
        self.change(&name, entry, value)?;
        self.track_key(&name, entry, key, !value.is_empty());
        Ok(())
    }

    /// Remembers which keys will need a tombstone. A subject ends with its last key.
    fn track_key(&mut self, name: &Arc<str>, entry: Entry, key: &[u8], has_value: bool) {
        let bytes = 300 + 2 * key.len();
        let key = (entry, key.to_vec());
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

    fn change(&mut self, name: &Arc<str>, entry: Entry, value: &[u8]) -> Result<()> {
        let fields = (!value.is_empty()).then(|| json::parse(value));
        match (entry, &fields.transpose()?) {
            (Entry::Version(n), Some(it)) => self.put(name, n, Some(Version::read(name, n, it)?)),
            (Entry::Version(n), None) => self.put(name, n, None),
            (Entry::Delete, Some(it)) => {
                let last = field(it, "version")?.unwrap_or(i32::MAX);
                for mut version in self.get(name).clone().visible(false).cloned() {
                    version.is_deleted = version.number <= last;
                    self.edit(name).versions.insert_mut(version.number, version);
                }
            }
            (Entry::Clear, Some(_)) => {
                for version in self.clone().in_scope(name).filter(|it| it.is_deleted) {
                    self.put(&version.subject, version.number, None);
                }
            }
            (Entry::Delete | Entry::Clear, None) => {}
            (Entry::Setting(it), _) => {
                self.bytes = self.bytes + value.len() - self.get(name).settings[it as usize].len();
                self.edit(name).settings[it as usize] = value.to_vec();
            }
        }
        Ok(())
    }
}
