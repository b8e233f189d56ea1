//! Decides which schema a key or a value gets, and puts its bytes into the record.

use anyhow::{Context as _, Result, bail, ensure};

use crate::json_lines::line::{Content, Field, FieldSchema, Original, from_base64};
use crate::json_lines::{Choice, Entry, Part, SchemaName, Target};

impl Target {
    pub(super) fn fill(
        &mut self,
        entry: &mut Entry,
        part: Part,
        field: Field<'_>,
        is_of_rpk: bool,
    ) -> Result<()> {
        if let Some((choice, json)) = self.quoted_json(entry, part, &field, is_of_rpk) {
            return self.encode_from(field.origin, entry, part, &choice, &json);
        }
        let Some(mut choice) = self.choice(part, &field)? else {
            *entry.part_mut(part) = field.plain()?;
            self.check_plain(entry, part);
            return Ok(());
        };
        let schema = field.schema.map(|it| *it).unwrap_or_default();
        let json = match field.content {
            None => return Ok(()),
            // A saved tombstone has no schema id, unlike a null that a schema allows.
            Some(Content::Json("null")) if schema.id.is_none() => return Ok(()),
            Some(Content::Json(json)) => json,
            Some(Content::Binary(_)) => bail!(
                "`{}_base64` cannot be encoded by a schema. Save the records with `consume --json --decode`",
                part.name()
            ),
        };
        let is_replaced = self.replace_missing(entry.line, part, &mut choice)?;
        let is_overridden = self.chosen(part).is_some_and(|it| it.message.is_none());
        if is_replaced || (is_overridden && schema.guid.is_some()) {
            self.match_message(entry.line, part, &mut choice)?;
        }
        if let Some(original) = schema.original
            && self.restore(entry, part, &choice, json, original)?
        {
            self.check_encoded(entry, part, &choice);
            Ok(())
        } else if is_replaced {
            self.encode_earlier(entry, part, &choice, json)
        } else {
            self.encode_from(field.origin, entry, part, &choice, json)
        }
    }

    /// The JSON inside a string and its schema, if that is to be encoded in place of the string. rpk prints what it has
    /// decoded like any text, so only the schema tells them apart.
    fn quoted_json(
        &mut self,
        entry: &Entry,
        part: Part,
        field: &Field<'_>,
        is_of_rpk: bool,
    ) -> Option<(Choice, String)> {
        let (Some(Content::Json(string)), None) = (&field.content, &field.schema) else {
            return None;
        };
        let (choice, is_chosen) = match (self.chosen(part), &self.subjects[part as usize]) {
            (Some(chosen), _) => (chosen.clone(), true),
            (None, Some(subject)) if is_of_rpk => {
                let name = SchemaName::Subject(subject.clone(), None);
                (
                    Choice {
                        name,
                        message: None,
                    },
                    false,
                )
            }
            _ => return None,
        };
        if !string.starts_with('"') || entry.headers.iter().any(|(name, _)| name == part.header()) {
            return None;
        }
        let json: String = serde_json::from_str(string).ok()?;
        let schemas = self.schemas().ok()?;
        let mut fits = |json: &str| schemas.encode_from(field.origin, &choice, json).is_ok();
        let is_meant = (is_of_rpk && fits(&json))
            || (is_chosen && json.trim_start().starts_with(['{', '[']) && !fits(string));
        is_meant.then_some((choice, json))
    }

    fn choice(&self, part: Part, field: &Field<'_>) -> Result<Option<Choice>> {
        let (chosen, usual) = (self.chosen(part), &self.subjects[part as usize]);
        let schema = field.schema.as_deref();
        // Saved text is always a string, so the topic's subject never changes a copy.
        let is_text = !matches!(field.content, Some(Content::Json(it)) if !it.starts_with('"'));
        let name = match (chosen, schema, usual) {
            (Some(chosen), ..) => chosen.name.clone(),
            (
                _,
                Some(FieldSchema {
                    subject: Some(it), ..
                }),
                _,
            ) => SchemaName::Subject(it.clone(), None),
            (
                _,
                Some(FieldSchema {
                    guid: Some(it), id, ..
                }),
                _,
            ) => SchemaName::Guid(it.parse().context("the schema's guid is no UUID")?, *id),
            (_, Some(FieldSchema { id: Some(id), .. }), _) => SchemaName::Id(*id),
            (.., Some(subject)) if !is_text => SchemaName::Subject(subject.clone(), None),
            _ => {
                let has_message = schema.is_some_and(|it| it.message.is_some());
                ensure!(
                    !has_message,
                    "`{0}_schema_message` needs `{0}_subject`; remove it to write plain JSON",
                    part.name()
                );
                return Ok(None);
            }
        };
        let message = chosen.and_then(|it| it.message.clone());
        let message = message.or_else(|| schema?.message.clone());
        Ok(Some(Choice { name, message }))
    }

    /// Puts the original bytes and headers into `entry`, unless `json` was edited. Returns whether it did.
    fn restore(
        &mut self,
        entry: &mut Entry,
        part: Part,
        choice: &Choice,
        json: &str,
        original: Original,
    ) -> Result<bool> {
        let mut data = from_base64(&original.base64)?;
        let mut headers = Vec::new();
        for (at, value) in original.headers {
            headers.push((at, value.as_deref().map(from_base64).transpose()?));
        }
        let last = headers.last_mut().and_then(|(_, it)| it.as_deref_mut());
        if !self.schemas()?.restore(choice, json, &mut data, last)? {
            return Ok(false);
        }
        for (at, value) in headers {
            let header = (part.header().into(), value.map(Into::into));
            entry.headers.insert(at.min(entry.headers.len()), header);
        }
        *entry.part_mut(part) = Some(data.into());
        Ok(true)
    }
}
