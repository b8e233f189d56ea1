//! The parameters in a request's URL.

use crate::error::{Error, Result};
use crate::state::Visibility;

const MAX_PARAMETERS: usize = 200;

/// The values of `format` that change a schema's text.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum TextFormat {
    Resolved,
    Serialized,
    IgnoreExtensions,
}

/// Each field is the parameter of that name, for the routes on which Confluent's registry has it.
#[derive(Default)]
pub(crate) struct Query {
    pub aliases: bool,
    pub context_prefix: String,
    pub default_to_global: bool,
    deleted: bool,
    pub deleted_as_negative: bool,
    deleted_only: bool,
    pub fetch_max_id: bool,
    pub force: bool,
    pub format: Option<TextFormat>,
    pub latest_only: bool,
    limit: Option<usize>,
    pub normalize: bool,
    offset: Option<usize>,
    pub permanent: bool,
    pub recursive: bool,
    pub subject: String,
    pub subject_prefix: String,
    pub verbose: bool,
    /// Every `key` and every `value`, which name properties of the metadata.
    pub keys: Vec<String>,
    pub values: Vec<String>,
    /// The name of a parameter that selects by associations, if there is one.
    pub association_filter: Option<&'static str>,
}

impl Query {
    /// Of a repeated parameter, the first value that is not empty counts.
    pub(crate) fn parse(text: &str) -> Result<Self> {
        if text.split('&').count() > MAX_PARAMETERS {
            return Err(Error::TooManyParameters(MAX_PARAMETERS));
        }
        let mut query = Self::default();
        for (name, value) in text.rsplit('&').filter_map(|it| it.split_once('=')) {
            if !value.is_empty() || name == "value" {
                query.set(&decoded(name)?, decoded(&value.replace('+', " "))?)?;
            }
        }
        Ok(query)
    }

    fn set(&mut self, name: &str, value: String) -> Result<()> {
        let is_true = value.eq_ignore_ascii_case("true");
        let is_false = value.eq_ignore_ascii_case("false");
        match name {
            "aliases" => self.aliases = is_true,
            "contextPrefix" => self.context_prefix = value,
            "defaultToGlobal" => self.default_to_global = is_true,
            "deleted" => self.deleted = is_true,
            "deletedAsNegative" => self.deleted_as_negative = is_true,
            "deletedOnly" => self.deleted_only = is_true,
            "fetchMaxId" => self.fetch_max_id = is_true,
            "force" => self.force = is_true,
            "format" => self.format = text_format(&value),
            "key" => self.keys.push(value),
            "latestOnly" => self.latest_only = is_true,
            "limit" => self.limit = positive("limit", &value)?,
            "normalize" => self.normalize = is_true,
            "offset" => self.offset = positive("offset", &value)?,
            "permanent" => self.permanent = is_true,
            "recursive" => self.recursive = is_true,
            "subject" => self.subject = value,
            "subjectPrefix" => self.subject_prefix = value,
            "value" => self.values.push(value),
            "verbose" => self.verbose = is_true,
            "associationType" => self.association_filter = Some("associationType"),
            "lifecycle" => self.association_filter = Some("lifecycle"),
            "resourceType" => self.association_filter = Some("resourceType"),
            "findTags" if !is_false => return Err(Error::UnsupportedParameter("findTags")),
            "ruleType" if !is_false => return Err(Error::UnsupportedParameter("ruleType")),
            // `referenceFormat` changes nothing in the default context, and Confluent's registry knows no others.
            _ => {}
        }
        Ok(())
    }

    /// The versions that a path can name.
    pub(crate) fn visibility(&self) -> Visibility {
        match self.listed() {
            Visibility::Live => Visibility::Live,
            Visibility::Deleted | Visibility::All => Visibility::All,
        }
    }

    /// The versions that a list has.
    pub(crate) fn listed(&self) -> Visibility {
        match (self.deleted_as_negative, self.deleted_only, self.deleted) {
            (false, false, false) => Visibility::Live,
            (false, true, _) => Visibility::Deleted,
            _ => Visibility::All,
        }
    }

    /// The positions in a list that are asked for.
    pub(crate) fn page(&self) -> std::ops::Range<usize> {
        let start = self.offset.unwrap_or(0);
        start..start.saturating_add(self.limit.unwrap_or(usize::MAX))
    }
}

/// As in Confluent's registry, any other name stands for the stored text.
fn text_format(name: &str) -> Option<TextFormat> {
    match name {
        "resolved" => Some(TextFormat::Resolved),
        "serialized" => Some(TextFormat::Serialized),
        "ignore_extensions" => Some(TextFormat::IgnoreExtensions),
        _ => None,
    }
}

fn positive(name: &'static str, text: &str) -> Result<Option<usize>> {
    let number: i64 = text.parse().map_err(|_| Error::InvalidValue(name))?;
    Ok(usize::try_from(number).ok().filter(|number| *number > 0))
}

pub(crate) fn decoded(text: &str) -> Result<String> {
    let bytes = percent_encoding::percent_decode_str(text).collect();
    String::from_utf8(bytes).map_err(|_| Error::NotUtf8(text.to_owned()))
}
