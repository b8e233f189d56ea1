//! The routes that look a schema up and register it.

use highwater_schema_formats::Origin;

use crate::call::Request;
use crate::content::Content;
use crate::error::*;
use crate::identity::VERSION_KEY;
use crate::json::{field, refuse_keys, text};
use crate::settings::{IMPORT, READWRITE, Setting};
use crate::state::Version;
use crate::topic::Record;

/// Kafka's default limit on a batch, less room for the records that may accompany this one.
const MAX_RECORD_BYTES: usize = (1 << 20) - 256;
const LEFT_OUT: [&str; 4] = [
    "ruleSet",
    "schemaTagsToAdd",
    "schemaTagsToRemove",
    "propagateSchemaTags",
];

pub(crate) fn look_up(request: &mut Request<'_>) -> Result<String> {
    let content = request.stored_form()?;
    let subject = request.subjects.get(&request.target()?.subject);
    let versions: Vec<_> = subject.visible(request.call.flag("deleted")).collect();
    let found = request.find(&[&content, &heir(&content, subject.latest())], &versions)?;
    request.answer(found.ok_or_else(|| ApiError::new(NO_SCHEMA, "Schema not found"))?)
}

pub(crate) fn register(request: &mut Request<'_>) -> Result<String> {
    let Request { call, subjects, .. } = *request;
    let id = field(request.body, "id")?.filter(|id: &i32| *id >= 0);
    let asked: Option<i32> = field(request.body, "version")?;
    // Version -1 asks that the schema be the latest version, even if an older one has it.
    let (number, as_latest) = (asked.filter(|number| *number > 0), asked == Some(-1));
    let subject = subjects.get(&call.subject);
    let mode = subjects.mode(&call.subject);
    let sent = request.stored_form()?;
    let mut content = heir(&sent, subject.latest().filter(|_| mode != IMPORT));
    let mut versions: Vec<_> = subject.visible(false).collect();
    if as_latest {
        versions = Vec::from_iter(subject.latest());
    }
    versions.retain(|it| id.unwrap_or(it.id) == it.id && number.unwrap_or(it.number) == it.number);
    if let Some(existing) = request.find(&[&sent, &content], &versions)? {
        return request.answer(existing);
    }
    match (mode, id) {
        (IMPORT, Some(_)) => request.check_references(&content)?,
        (IMPORT, None) => refuse!(FORBIDDEN, "A schema needs an id in IMPORT mode"),
        (READWRITE, Some(_)) => refuse!(FORBIDDEN, "An id can be chosen only in IMPORT mode"),
        (READWRITE, None) => match request.conflicts(None)?.join("; ").as_str() {
            "" => {}
            causes => refuse!(INCOMPATIBLE, "The schema is incompatible: {causes}"),
        },
        _ => request.check_writable()?,
    }
    let next = request.new_number(number, id)?;
    if id.is_none() && (number.is_some() || as_latest || content.property(VERSION_KEY).is_some()) {
        let properties = &mut content.metadata.get_or_insert_default().properties;
        properties.insert(VERSION_KEY.into(), next.to_string());
    }
    let (id, content) = request.identify(content, id)?;
    // A stored text that does not parse would block all later versions.
    request.parser.parse(&content, Origin::Stored)?;
    let version = Version::new(&call.subject, next, id, content);
    request.records.push(version.record(false));
    request.remove_superseded(&version);
    let length = |(key, value): &Record| key.len() + value.as_ref().map_or(0, Vec::len);
    if request.records.iter().map(length).sum::<usize>() > MAX_RECORD_BYTES {
        refuse!(TOO_LARGE, "The schema is too large for a record of 1 MiB");
    }
    request.answer(&version)
}

/// `content` with what it inherits: metadata, and a rule set that another registry has stored.
fn heir(content: &Content, previous: Option<&Version>) -> Content {
    let mut heir = content.clone();
    let previous = previous.map(|it| &it.content);
    heir.metadata = heir.metadata.or_else(|| previous?.metadata.clone());
    heir.rule_set = previous.map(|it| it.rule_set.clone()).unwrap_or_default();
    heir
}

impl Request<'_> {
    /// The schema in the body, with numbers for its references to latest versions.
    pub(crate) fn content(&self) -> Result<Content> {
        refuse_keys(self.body, &LEFT_OUT, BAD_SCHEMA)?;
        let mut body = self.body.clone();
        if let Some(serde_json::Value::Object(all)) = body.pointer_mut("/metadata/properties") {
            all.values_mut().for_each(|it| *it = text(it).into());
        }
        let references = body.get_mut("references").and_then(|it| it.as_array_mut());
        for reference in references.into_iter().flatten() {
            if let Some(number) = field::<i32>(reference, "version")? {
                reference["version"] = number.into();
            }
        }
        let mut content = Content::read(&body)?;
        if content.schema.trim().is_empty() {
            refuse!(BAD_SCHEMA, "Empty schema: metadata alone is not supported");
        }
        content.rule_set.take();
        for reference in content.references.iter_mut().filter(|it| it.version == -1) {
            let latest = self.subjects.get(&reference.subject).latest();
            reference.version = latest.map_or(-1, |it| it.number);
        }
        Ok(content)
    }

    /// The schema in the body as it would be stored. The rules for new schemas do not apply yet,
    /// because the subject may have it already.
    fn stored_form(&mut self) -> Result<Content> {
        let config = Setting::Config.in_effect(self.subjects, &self.call.subject);
        let normalize = self.call.flag("normalize") || config["normalize"] == true;
        let mut content = self.content()?;
        if normalize {
            let references = &mut content.references;
            references.sort_by_key(|it| (it.subject.clone(), it.version));
        }
        let (schema, _) = self.parser.parse(&content, Origin::Stored)?;
        content.schema = schema
            .text(normalize, usize::MAX)
            .map_err(crate::parser::invalid)?;
        Ok(content)
    }

    /// The number of the new version. Only an import has an `id`, and it replaces no other schema.
    fn new_number(&self, asked: Option<i32>, id: Option<i32>) -> Result<i32> {
        let versions = &self.subjects.get(&self.call.subject).versions;
        let next = versions.last().map_or(Some(1), |(n, _)| n.checked_add(1));
        let is_allowed = id.is_some() || asked.is_none() || asked == next;
        match asked.or(next) {
            None => refuse!(BAD_VERSION, "The subject has no version numbers left"),
            Some(n) if !is_allowed => refuse!(BAD_SCHEMA, "Version {n} is not the next one"),
            Some(n) if versions.get(&n).is_none_or(|it| Some(it.id) == id) => Ok(n),
            Some(n) => refuse!(FORBIDDEN, "Version {n} already exists with another id"),
        }
    }
}
