//! The routes that read one schema, and those that describe the server.

use std::borrow::Cow;

use serde_json::json;

use crate::call::{Call, Request};
use crate::content::{Content, SchemaType};
use crate::error::{Error, Result};
use crate::json::print;
use crate::parser::{Parsed, Parser};
use crate::query::TextFormat;
use crate::routes::in_default_context;
use crate::state::{Subjects, Version};

/// The release of Confluent's registry whose API this is. Tools choose their calls by it.
const API_VERSION: &str = "8.3.1";

pub(crate) fn cluster_id(request: &mut Request<'_>) -> Result<String> {
    let clusters = json!({
        "kafka-cluster": request.context.cluster_id,
        "schema-registry-cluster": "schema-registry",
    });
    Ok(json!({"scope": {"path": [], "clusters": clusters}, "id": ""}).to_string())
}

pub(crate) fn server_version(_: &mut Request<'_>) -> Result<String> {
    let build = concat!("highwater-", env!("CARGO_PKG_VERSION"));
    Ok(json!({"version": API_VERSION, "commitId": build}).to_string())
}

pub(crate) fn version(request: &mut Request<'_>) -> Result<String> {
    request.answer(request.target()?)
}

pub(crate) fn text(request: &mut Request<'_>) -> Result<String> {
    Ok(request.formatted(request.target()?)?.into_owned().schema)
}

pub(crate) fn by_id(request: &mut Request<'_>) -> Result<String> {
    let version = request.target()?;
    let mut head = format!(r#"{{{},"guid":"{}","#, place(version), version.guid);
    if request.call.query.fetch_max_id {
        head += &format!(r#""maxId":{},"#, request.subjects.highest_id);
    }
    Ok([&head, &request.formatted(version)?.members(), "}"].concat())
}

pub(crate) fn latest_with_metadata(request: &mut Request<'_>) -> Result<String> {
    let query = &request.call.query;
    if query.keys.len() != query.values.len() {
        return Err(Error::InvalidValue("value"));
    }
    let has_properties = |version: &&Version| {
        let content = &version.content;
        let mut wanted = query.keys.iter().zip(&query.values);
        content.metadata.is_some()
            && wanted.all(|(key, value)| content.property(key) == Some(value))
    };
    let subject = request.subjects.get(&request.target()?.subject);
    request.parser.budget.visit(subject.versions.size())?;
    let found = subject.visible(query.visibility()).rfind(has_properties);
    request.answer(found.ok_or(Error::NoSchema)?)
}

impl Call {
    /// The version that the path names: by id, by guid, or by subject.
    pub(crate) fn target<'a>(&self, subjects: &'a Subjects) -> Result<&'a Version> {
        let Some(link) = &self.link else {
            return subjects.find(&self.subject, self.version, self.query.visibility());
        };
        let preferred = in_default_context(&self.query.subject)?;
        subjects.linked_in(link, preferred).ok_or(Error::NoSchema)
    }

    /// The `format` that is asked for, if schemas of this type have it.
    pub(crate) fn text_format(&self, content: &Content) -> Option<TextFormat> {
        let schema_type = match self.query.format? {
            TextFormat::Resolved => SchemaType::Avro,
            TextFormat::Serialized | TextFormat::IgnoreExtensions => SchemaType::Protobuf,
        };
        self.query
            .format
            .filter(|_| content.schema_type == schema_type)
    }
}

impl<'a> Request<'a> {
    pub(crate) fn target(&self) -> Result<&'a Version> {
        self.call.target(self.subjects)
    }

    pub(crate) fn answer(&mut self, version: &Version) -> Result<String> {
        Ok(entry(version, &*self.formatted(version)?))
    }

    fn formatted<'v>(&mut self, version: &'v Version) -> Result<Cow<'v, Content>> {
        let mut content = Cow::Borrowed(&*version.content);
        if let Some(format) = self.call.text_format(&content) {
            let cache = self.parser.cache;
            let key = cache.key((self.parser.fingerprint(&content, version.guid)?, format));
            let text = cache
                .formatted
                .get_or_compute(key, &mut self.parser, |parser| {
                    print_as(parser, version, format)
                })?;
            content.to_mut().schema.clone_from(&text);
        }
        Ok(content)
    }
}

fn print_as(parser: &mut Parser<'_>, version: &Version, format: TextFormat) -> Result<String> {
    let Parsed { schema, bytes } = &*parser.stored(version)?;
    let text = parser.budget.print(*bytes, |max| match format {
        TextFormat::Resolved => schema.resolved_text(false, max),
        TextFormat::Serialized => schema.serialized(max),
        TextFormat::IgnoreExtensions => schema.text_without_extensions(max),
    })?;
    let mut text = text.ok_or(Error::UnsupportedFormat)?;
    text.shrink_to_fit();
    Ok(text)
}

pub(crate) fn entry(version: &Version, content: &Content) -> String {
    let place = place(version);
    let content = content.members();
    let Version { id, guid, .. } = version;
    let deleted = version.is_deleted;
    format!(r#"{{{place},"id":{id},"guid":"{guid}",{content},"deleted":{deleted}}}"#)
}

/// The JSON members that name a version.
pub(crate) fn place(version: &Version) -> String {
    let subject = print(&*version.subject);
    format!(r#""subject":{subject},"version":{}"#, version.number)
}
