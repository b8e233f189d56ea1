//! Converts a record, which is the path of its message and the payload, to and from JSON.
//!
//! Whatever `decode` prints, `encode` turns back into the same value. prost-reflect's own JSON does not do that: it
//! loses unknown fields and the sign of zero, rounds numbers twice, and fails on values that [`well_known`] covers.

mod decode;
mod encode;
mod example;
mod path;
mod scalars;
mod well_known;

use prost_reflect::MessageDescriptor;

use super::{Error, Schema, link, model, pool};
use crate::json::Json;
use crate::{Adapted, Result};

/// The key for the bytes of the fields that a message's type lacks.
const UNKNOWN_FIELDS: &str = "[unknown_fields]";

impl Schema {
    pub(crate) fn decode(&self, data: &[u8], max_bytes: usize) -> Result<String> {
        Ok(self.decode_named(data, max_bytes)?.0)
    }

    /// If the path can mean several messages, the likeliest one is shown unless only another has all the fields.
    pub(crate) fn decode_named(
        &self,
        data: &[u8],
        max_bytes: usize,
    ) -> Result<(String, Option<String>)> {
        let (names, payload) = path::read(&self.files[0], data).ok_or(Error::UnknownPath)?;
        let decode_as = |name| decode::record(&self.message(name)?, payload, max_bytes);
        let likeliest = decode_as(&names[0]);
        let is_doubtful = match &likeliest {
            Ok(record) => record.has_unknown_fields,
            Err(error) => decode::is_misfit(error),
        };
        if is_doubtful {
            for name in &names[1..] {
                match decode_as(name) {
                    Ok(record) if !record.has_unknown_fields => {
                        return Ok((record.json, self.unless_first(name)));
                    }
                    Err(error) if !decode::is_misfit(&error) => return Err(error),
                    _ => {}
                }
            }
        }
        Ok((likeliest?.json, self.unless_first(&names[0])))
    }

    /// The name of a message within its package, or `None` for the first message.
    fn unless_first(&self, full_name: &str) -> Option<String> {
        let file = &self.files[0];
        let name = full_name
            .strip_prefix(&model::package(file))?
            .strip_prefix('.')?;
        (name != file.message_type.first()?.name()).then(|| name.to_owned())
    }

    pub(crate) fn message_name(&self, name: Option<&str>) -> Option<String> {
        let kind = self.message_or_first(name).ok()?;
        let (name, package) = (kind.full_name(), self.files[0].package());
        let within = name
            .strip_prefix(package)
            .and_then(|it| it.strip_prefix('.'));
        Some(within.unwrap_or(name).to_owned())
    }

    pub(crate) fn encode(&self, json: &str, name: Option<&str>) -> Result<Vec<u8>> {
        let file = &self.files[0];
        let kind = self.message_or_first(name)?;
        let path = path::write(file, kind.full_name());
        let mut data = path.ok_or_else(|| Error::ImportedMessage(kind.full_name().into()))?;
        data.extend(encode::message(&kind, &Json::parse(json)?, 0)?);
        Ok(data)
    }

    pub(crate) fn adapt(&self, json: &str, name: Option<&str>) -> Result<Option<Adapted>> {
        // A record that names no message was of the first one, and another may have been put before that since.
        let mut others = self.files[0].message_type.iter().skip(1);
        if name.is_none() && others.any(|it| self.encode(json, Some(it.name())).is_ok()) {
            return Ok(None);
        }
        let (value, mut notes) = (Json::parse(json)?, Adapted::default());
        let adapted = encode::pruned(&self.message_or_first(name)?, &value, "", &mut notes);
        Ok(notes.finish(&value, &adapted))
    }

    pub(crate) fn example(&self, name: Option<&str>) -> Result<Option<Json>> {
        Ok(example::record(&self.message_or_first(name)?))
    }

    fn message_or_first(&self, name: Option<&str>) -> Result<MessageDescriptor> {
        let first = self.files[0].message_type.first().map(|it| it.name());
        self.message(name.or(first).ok_or(Error::NoMessages)?)
    }

    /// A message by its name with or without the package.
    fn message(&self, name: &str) -> Result<MessageDescriptor> {
        let pool = self.pool.get_or_init(|| pool::for_records(&self.files));
        let pool = pool.as_ref().map_err(Clone::clone)?;
        link::candidates(&model::package(&self.files[0]), name)
            .find_map(|full_name| pool.get_message_by_name(&full_name))
            .ok_or_else(|| Error::UnknownMessage(name.into()).into())
    }
}
