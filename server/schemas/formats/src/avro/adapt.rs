//! Reads the JSON of an earlier version of a schema, as Avro's readers resolve its binary data.

use super::encode::MAX_JSON_DEPTH;
use super::{Id, Kind, Schema, unions};
use crate::json::{Found, Json, Object};
use crate::{Adapted, Result};

impl Schema {
    pub(crate) fn adapt(&self, json: &str) -> Result<Option<Adapted>> {
        let (value, mut notes) = (
            Json::parse_nested(json, MAX_JSON_DEPTH)?,
            Adapted::default(),
        );
        let adapted = self.adapted(self.root, &value, "", &mut notes);
        Ok(notes.finish(&value, &adapted))
    }

    fn adapted(&self, id: Id, value: &Json, path: &str, notes: &mut Adapted) -> Json {
        let node = &self.nodes[id];
        let object = |members: Object| Json::Object(members.into());
        match (&node.kind, value) {
            (Kind::Union(branches), _) => {
                let Some(&likeliest) = unions::readings(&self.nodes, branches, value).first()
                else {
                    return value.clone();
                };
                let branch = branches[likeliest.index];
                let inner = self.adapted(branch, likeliest.value, path, notes);
                if std::ptr::eq(likeliest.value, value) {
                    inner
                } else {
                    object([(self.nodes[branch].to_string(), inner)].into())
                }
            }
            (Kind::Record { fields, .. }, Json::Object(members)) => {
                let (mut kept, mut unknown) = (Object::new(), Vec::new());
                for (key, member) in members.iter() {
                    let renamed = || {
                        let mut absent = fields.iter().filter(|it| !members.contains_key(it.0));
                        absent.find(|(_, field)| field.aliases.contains(key))
                    };
                    if let Some((name, field)) = fields.get_key_value(key).or_else(renamed) {
                        let path = format!("{path}.{name}");
                        kept.insert(name.clone(), self.adapted(field.id, member, &path, notes));
                    } else {
                        unknown.push((key, member));
                    }
                }
                let is_complete = !kept.is_empty() && kept.len() == fields.len();
                for (key, member) in unknown {
                    if is_complete {
                        notes.leave_out(&format!("{path}.{key}"));
                    } else {
                        kept.insert(key.clone(), member.clone());
                    }
                }
                object(kept)
            }
            (Kind::Array(id), Json::Array(items)) => {
                let items = items.iter().map(|it| self.adapted(*id, it, path, notes));
                Json::Array(items.collect())
            }
            (Kind::Map(id), Json::Object(entries)) => {
                let entry =
                    |(key, it): (&String, &Json)| (key.clone(), self.adapted(*id, it, path, notes));
                object(entries.iter().map(entry).collect())
            }
            (Kind::Enum(symbols), Json::String(symbol)) if !symbols.contains(symbol) => {
                let Some(default) = node.properties.get("default") else {
                    return value.clone();
                };
                notes.lose(
                    path,
                    &format!("gets {default} in place of {}", Found::from(value)),
                );
                default.clone()
            }
            _ => value.clone(),
        }
    }
}
