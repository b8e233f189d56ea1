//! The routes that read schemas, and list subjects and versions.

use std::borrow::Cow;

use crate::call::{Call, Request, SMALL_ANSWER_BYTES};
use crate::content::Content;
use crate::error::*;
use crate::json::print;
use crate::routes::without_context;
use crate::state::{Link, Subject, Version};

type Versions<'i, 'a> = &'i mut dyn Iterator<Item = &'a Version>;

pub(crate) fn subjects(request: &mut Request<'_>) -> Result<String> {
    let subjects = request.with_prefix()?;
    let mut latest = subjects.filter_map(|it| it.latest().or_else(|| it.visible(true).next()));
    request.list(&mut latest, |it| print(&*it.subject))
}

pub(crate) fn schemas(request: &mut Request<'_>) -> Result<String> {
    let call = request.call;
    let subjects = request.with_prefix()?;
    let item = |it: &Version| entry(it, &it.content);
    if call.flag("latestOnly") {
        let mut latest = subjects.filter_map(|it| it.visible(true).rfind(|it| shows(call, it)));
        return request.list(&mut latest, item);
    }
    request.list(&mut subjects.flat_map(|it| it.visible(true)), item)
}

pub(crate) fn versions(request: &mut Request<'_>) -> Result<String> {
    let subject = request.subjects.get(&request.target()?.subject);
    request.list(&mut subject.visible(true), |it| it.number.to_string())
}

pub(crate) fn text(request: &mut Request<'_>) -> Result<String> {
    Ok(request.formatted(request.target()?)?.into_owned().schema)
}

pub(crate) fn by_id(request: &mut Request<'_>) -> Result<String> {
    let version @ Version { guid, .. } = request.target()?;
    let rest = request.formatted(version)?.members();
    let head = format!(r#"{{{},"guid":"{guid}","#, place(version));
    Ok([&head, &rest, "}"].concat())
}

pub(crate) fn subjects_of_id(request: &mut Request<'_>) -> Result<String> {
    let versions = request.subjects.linked(Link::Id(request.target()?.id));
    let mut shown: Vec<_> = versions.filter(|it| shows(request.call, it)).collect();
    shown.dedup_by_key(|it| &it.subject);
    request.list(&mut shown.into_iter(), |it| print(&*it.subject))
}

pub(crate) fn versions_of_id(request: &mut Request<'_>) -> Result<String> {
    let mut versions = request.subjects.linked(Link::Id(request.target()?.id));
    request.list(&mut versions, |it| format!("{{{}}}", place(it)))
}

pub(crate) fn referrers(request: &mut Request<'_>) -> Result<String> {
    let Request { call, subjects, .. } = *request;
    let mut referrers = subjects.referrers(subjects.find(&call.subject, call.version, true)?);
    referrers.sort_by_key(|it| (it.id, it.is_deleted));
    referrers.dedup_by_key(|it| it.id);
    request.list(&mut referrers.into_iter(), |it| it.id.to_string())
}

impl<'a> Request<'a> {
    /// The version that the path names: by id, by guid, or by subject.
    pub(crate) fn target(&self) -> Result<&'a Version> {
        let Self { call, subjects, .. } = *self;
        let deleted = call.flag("deleted") || call.flag("deletedOnly");
        match call.link.clone().map(|link| subjects.linked(link).next()) {
            Some(found) => found.ok_or_else(|| ApiError::new(NO_SCHEMA, "Schema not found")),
            None => subjects.find(&call.subject, call.version, deleted),
        }
    }

    /// Clients put `:*:` before the prefix for all contexts, and `:.:` for the default one.
    fn with_prefix(&self) -> Result<impl Iterator<Item = &'a Subject>> {
        let prefix = self.call.get("subjectPrefix").unwrap_or_default();
        let prefix = prefix.trim_start_matches(":*:").trim_start_matches(":.:");
        let first: std::sync::Arc<str> = without_context(prefix)?.into();
        let from = self.subjects.subjects.range(first..);
        Ok(from.map_while(move |(name, subject)| name.starts_with(prefix).then_some(subject)))
    }

    pub(crate) fn answer(&mut self, version: &Version) -> Result<String> {
        Ok(entry(version, &*self.formatted(version)?))
    }

    fn formatted<'v>(&mut self, version: &'v Version) -> Result<Cow<'v, Content>> {
        let mut content = Cow::Borrowed(&*version.content);
        let text = match (content.schema_type.as_str(), self.call.get("format")) {
            ("PROTOBUF", Some("serialized")) => self
                .parser
                .stored(version)?
                .0
                .serialized(usize::MAX)
                .map_err(crate::parser::invalid)?,
            ("PROTOBUF", Some("ignore_extensions")) => None,
            ("AVRO", Some("resolved")) => self
                .parser
                .stored(version)?
                .0
                .resolved_text(false, usize::MAX)
                .map_err(crate::parser::invalid)?,
            _ => return Ok(content),
        };
        let schema = text.ok_or_else(|| ApiError::new(BAD_SCHEMA, "Unsupported 'format'"))?;
        content.to_mut().schema = schema;
        Ok(content)
    }

    /// The page of `versions` that the query asks for.
    fn list(&self, versions: Versions<'_, 'a>, item: fn(&Version) -> String) -> Result<String> {
        let positive = |key, default| match self.call.get(key).map_or(Ok(0), str::parse::<i64>) {
            Ok(number) => Ok(if number > 0 { number as usize } else { default }),
            Err(_) => refuse!(BAD_REQUEST, "'{key}' must be a number"),
        };
        let offset = positive("offset", 0)?;
        let limit = positive("limit", usize::MAX)?;
        let shown = versions.filter(|it| shows(self.call, it));
        let mut out = "[".to_owned();
        for item in shown.skip(offset).take(limit).map(item) {
            // A string doubles its capacity when it grows.
            let excess = (out.len() + item.len()).saturating_sub(SMALL_ANSWER_BYTES);
            self.parser.check_memory(2 * excess)?;
            out.extend([if out.len() > 1 { "," } else { "" }, &item]);
        }
        Ok(out + "]")
    }
}

fn shows(call: &Call, version: &Version) -> bool {
    version.is_deleted == call.flag("deletedOnly") || (version.is_deleted && call.flag("deleted"))
}

fn entry(version: &Version, content: &Content) -> String {
    let place = place(version);
    let content = content.members();
    let Version { id, guid, .. } = version;
    let deleted = version.is_deleted;
    format!(r#"{{{place},"id":{id},"guid":"{guid}",{content},"deleted":{deleted}}}"#)
}

fn place(version: &Version) -> String {
    let subject = print(&*version.subject);
    format!(r#""subject":{subject},"version":{}"#, version.number)
}
