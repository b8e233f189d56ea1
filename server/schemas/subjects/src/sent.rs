//! The schema in a request's body.

use std::sync::Arc;

use highwater_schema_formats::Origin;
use serde_json::Value;

use crate::call::Request;
use crate::content::{Content, words};
use crate::error::{Error, Result};
use crate::identity::{Digest, digest};
use crate::json::{field, is_blank, text};
use crate::outline::Outline;
use crate::parser::{Parsed, Parser};

/// In a body, this number stands for the latest version.
pub(crate) const LATEST: i32 = -1;
const UNSUPPORTED_KEYS: [&str; 4] = [
    "ruleSet",
    "schemaTagsToAdd",
    "schemaTagsToRemove",
    "propagateSchemaTags",
];

/// The text that we store for a sent schema, and what finds the texts that others may have stored for it.
pub(crate) struct Printed {
    pub text: String,
    /// Of all those texts, the preferred ones first.
    pub digests: Vec<Digest>,
    /// Of the same texts, and lastly of the text as it was sent.
    pub words: Vec<u64>,
    pub outlines: Vec<Outline>,
    /// Of the text that release 0.1.17 stored, if that is another one.
    pub former: Option<Digest>,
}

impl Printed {
    /// The rules for new schemas do not apply yet, because the subject may have this one already.
    fn new(parser: &mut Parser<'_>, sent: &Content, normalize: bool) -> Result<Self> {
        let Parsed { schema, bytes } = parser.parse(sent, Origin::Stored)?;
        let mut text = parser
            .budget
            .print(bytes, |max| schema.text(normalize, max))?;
        text.shrink_to_fit();
        let former = if normalize {
            let former = parser
                .budget
                .print(bytes, |max| schema.former_normal_form(max))?;
            former.filter(|it| *it != text).as_deref().map(digest)
        } else {
            None
        };
        let others = parser
            .budget
            .print(bytes, |max| schema.stored_as(normalize, max))?;
        let stored = [&text].into_iter().chain(&others).map(String::as_str);
        let all = stored.clone().chain([&*sent.schema]);
        Ok(Self {
            digests: stored.map(digest).collect(),
            words: all.clone().map(words).collect(),
            outlines: all.map(|it| Outline::of(&sent.schema_type, it)).collect(),
            former,
            text,
        })
    }
}

impl Request<'_> {
    /// The schema in the body, with numbers for its references to latest versions.
    pub(crate) fn content(&self) -> Result<Content> {
        if let Some(key) = UNSUPPORTED_KEYS
            .iter()
            .find(|key| !is_blank(&self.body[key]))
        {
            return Err(Error::UnsupportedSchemaKey(key));
        }
        let mut content = Content::read(&with_exact_types(self.body.clone())?)?;
        if content.schema.trim().is_empty() {
            return Err(Error::EmptySchema);
        }
        content.rule_set = Value::Null;
        for reference in &mut content.references {
            if reference.version == LATEST
                && let Some(latest) = self.subjects.get(&reference.subject).latest()
            {
                reference.version = latest.number;
            }
        }
        Ok(content)
    }

    /// The schema in the body as it would be stored.
    pub(crate) fn stored_form(&mut self) -> Result<(Content, Arc<Printed>)> {
        let normalize = self.call.query.normalize || self.config().normalize;
        let mut content = self.content()?;
        if normalize {
            let references = &mut content.references;
            references.sort_by_key(|it| (it.subject.clone(), it.version));
        }
        let cache = self.parser.cache;
        let fingerprint = self.parser.fingerprint(&content, content.guid())?;
        let key = cache.key((fingerprint, normalize));
        let printed = cache
            .printed
            .get_or_compute(key, &mut self.parser, |parser| {
                Printed::new(parser, &content, normalize)
            })?;
        content.schema.clone_from(&printed.text);
        Ok((content, printed))
    }

    /// A new schema may refer only to live versions.
    pub(crate) fn check_references(&self, content: &Content) -> Result<()> {
        for reference in &content.references {
            if reference.name.is_empty() {
                return Err(Error::NamelessReference);
            }
            let versions = &self.subjects.get(&reference.subject).versions;
            if versions
                .get(&reference.version)
                .is_none_or(|it| it.is_deleted)
            {
                return Err(reference.missing());
            }
        }
        Ok(())
    }
}

/// Clients send numbers as properties, and strings as the versions of references.
fn with_exact_types(mut body: Value) -> Result<Value> {
    if let Some(Value::Object(properties)) = body.pointer_mut("/metadata/properties") {
        for property in properties.values_mut() {
            *property = text(property).into();
        }
    }
    if let Some(Value::Array(references)) = body.get_mut("references") {
        for reference in references {
            if let Some(number) = field::<i32>(reference, "version")? {
                reference["version"] = number.into();
            }
        }
    }
    Ok(body)
}
