//! Reads the JSON of an earlier version of a schema, as Avro's readers resolve its binary data.

use super::encode::MAX_JSON_DEPTH;
use super::{Id, Kind, Schema, unions};
use crate::json::{Json, Object};
use crate::{Adapted, Result};

impl Schema {
    pub(crate) fn adapt(&self, json: &str) -> Result<Option<Adapted>> {
        let (value, mut dropped) = (Json::parse_nested(json, MAX_JSON_DEPTH)?, None);
        let adapted = self.adapted(self.root, &value, &mut dropped);
        Ok(Adapted::new(&value, &adapted, dropped))
    }

    /// `dropped` gets the name of the first field that is left out.
    fn adapted<'a>(&self, id: Id, value: &'a Json, dropped: &mut Option<&'a str>) -> Json {
        let node = &self.nodes[id];
        let object = |members: Object| Json::Object(members.into());
        match (&node.kind, value) {
            (Kind::Union(branches), _) => {
                let Some(&likeliest) = unions::readings(&self.nodes, branches, value).first()
                else {
                    return value.clone();
                };
                let branch = branches[likeliest.index];
                let inner = self.adapted(branch, likeliest.value, dropped);
                if std::ptr::eq(likeliest.value, value) {
                    inner
                } else {
                    object([(self.nodes[branch].to_string(), inner)].into())
                }
            }
            (Kind::Record { fields, .. }, Json::Object(members)) => {
                let mut kept = Object::new();
                for (key, member) in members.iter() {
                    let renamed = || {
                        let mut absent = fields.iter().filter(|it| !members.contains_key(it.0));
                        absent.find(|(_, field)| field.aliases.contains(key))
                    };
                    if let Some((name, field)) = fields.get_key_value(key).or_else(renamed) {
                        kept.insert(name.clone(), self.adapted(field.id, member, dropped));
                    } else {
                        dropped.get_or_insert(key);
                    }
                }
                object(kept)
            }
            (Kind::Array(id), Json::Array(items)) => {
                let items = items.iter().map(|it| self.adapted(*id, it, dropped));
                Json::Array(items.collect())
            }
            (Kind::Map(id), Json::Object(entries)) => {
                let entry = |(key, it): (&String, _)| (key.clone(), self.adapted(*id, it, dropped));
                object(entries.iter().map(entry).collect())
            }
            (Kind::Enum(symbols), Json::String(symbol)) if !symbols.contains(symbol) => {
                node.properties.get("default").unwrap_or(value).clone()
            }
            _ => value.clone(),
        }
    }
}
