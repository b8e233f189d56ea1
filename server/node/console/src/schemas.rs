//! The subjects and schemas of the node's schema registry. The registry is optional, so the console knows it only as
//! a trait.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use highwater_cluster::topic_name::is_internal;
use highwater_contents::json_lines;
use highwater_controller::authorizer::Resource;
use kafka_protocol::messages::ApiKey;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::caller::Caller;
use crate::calls::Named;
use crate::failure::{Failure, Result};
use crate::list_filter::containing;
use crate::metadata::paged;

pub(crate) const TOPIC: &str = "_schemas";
pub(crate) const KEY_HEADER: &str = "__key_schema_id";
pub(crate) const VALUE_HEADER: &str = "__value_schema_id";
/// How long a call waits for the newest schemas, before it uses the cached ones.
const CATCH_UP_TIME: Duration = Duration::from_secs(1);

/// The parts of a record that can have a schema, each with the header that can name it.
pub(crate) const FIELDS: [(&str, &str); 2] = [("key", KEY_HEADER), ("value", VALUE_HEADER)];

/// A key or value as JSON, or why it does not decode. `None` if it names no schema.
pub type Decoded<T> = Option<std::result::Result<T, String>>;

/// The schema that a key or value names.
pub struct NamedSchema {
    pub id: i32,
    /// The Protobuf message, unless it is the first.
    pub message: Option<String>,
}

/// Each method takes one of the names `TOPIC-key` and `TOPIC-value`, a key or value, its schema header, and
/// the size limit of the JSON.
pub trait Decode: Send {
    /// The schema, and the JSON.
    fn json(
        &mut self,
        subject: &str,
        data: &[u8],
        header: Option<&[u8]>,
        max_bytes: usize,
    ) -> Decoded<(NamedSchema, String)>;
    /// All that is needed to write the same bytes again, which takes longer to find.
    fn for_line(
        &mut self,
        subject: &str,
        data: &[u8],
        header: Option<&[u8]>,
        max_bytes: usize,
    ) -> Decoded<json_lines::Decoded>;
}

/// The schema that encodes a key or value, which is then JSON.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChosenSchema {
    pub subject: String,
    /// By default the latest.
    pub version: Option<i32>,
    /// By default the first of a Protobuf schema.
    pub message: Option<String>,
}

/// A schema registry. All methods but `catch_up` answer from its cache.
pub trait Schemas: Send + Sync {
    /// Reads `_schemas` to its end. The future may be dropped at any time.
    fn catch_up(&self) -> BoxFuture<'_, std::result::Result<(), String>>;
    /// A sentence on why the registry fails requests, if it does.
    fn problem(&self) -> Option<String>;
    /// The sorted names of the live subjects that are wanted.
    fn names(&self, is_wanted: &dyn Fn(&str) -> bool) -> Vec<String>;
    /// A subject's row in the list of subjects.
    fn summary(&self, subject: &str) -> Value;
    /// A row for each version, newest first.
    fn versions(&self, subject: &str) -> Vec<Value>;
    /// A version's row with its text and references.
    fn schema(&self, subject: &str, version: i32) -> Option<Value>;
    /// Whether the subject has a version that is not deleted.
    fn is_live(&self, subject: &str) -> bool;
    /// Whether a key or value with this schema header names a schema.
    fn is_framed(&self, data: &[u8], header: Option<&[u8]>) -> bool;
    fn decoder(&self) -> Box<dyn Decode>;
    /// The framed bytes, and a warning if a logical type does not fit.
    fn encode(
        &self,
        schema: &ChosenSchema,
        json: &str,
    ) -> std::result::Result<(Vec<u8>, Option<String>), String>;
    /// Made-up JSON for `encode`, if there is any of a reasonable size.
    fn example(&self, schema: &ChosenSchema) -> std::result::Result<Option<String>, String>;
    /// A subject that has this schema, `preferred` if that is one, as `{subject, version, is_deleted}`.
    fn version_with_id(&self, id: i32, preferred: &str) -> Option<Value>;
}

/// Updates the registry's cache, or returns a warning.
pub(crate) async fn catch_up(caller: &Caller<'_>, schemas: &dyn Schemas) -> Option<String> {
    let reason = match caller.leader(TOPIC, 0) {
        Err(failure) if caller.topic(TOPIC).is_ok() => failure.text,
        _ => match timeout(CATCH_UP_TIME, schemas.catch_up()).await {
            Ok(outcome) => outcome.err()?,
            Err(_) => format!("{TOPIC} could not be read in time."),
        },
    };
    Some(format!("The schemas may be out of date: {reason}"))
}

/// `TOPIC-key` and `TOPIC-value`, the subjects that serializers use by default.
pub(crate) fn subject_names(topic: &str) -> [String; 2] {
    FIELDS.map(|(name, _)| format!("{topic}-{name}"))
}

/// Those of the [`subject_names`] that exist.
pub(crate) fn of_topic(schemas: &dyn Schemas, topic: &str) -> [Option<String>; 2] {
    subject_names(topic).map(|name| Some(name).filter(|it| schemas.is_live(it)))
}

/// The rows of a topic's subjects, or `null` if the caller cannot use schemas.
pub(crate) async fn topic_subjects(caller: &Caller<'_>, topic: Named) -> Value {
    let Some(schemas) = readable(caller) else {
        return Value::Null;
    };
    let problem = catch_up(caller, &**schemas).await;
    let [key, value] = of_topic(&**schemas, &topic.name).map(|it| Some(schemas.summary(&it?)));
    json!({"key": key, "value": value, "problem": problem})
}

/// Whether the topic belongs to a coordinator or to this node's registry, so that the console must not change it.
pub(crate) fn is_protected(caller: &Caller<'_>, topic: &str) -> bool {
    is_internal(topic) || topic == TOPIC && caller.console.schemas.get().is_some()
}

/// Like [`permitted`], for a caller that has not asked for schemas and so is not refused.
pub(crate) fn readable<'a>(caller: &Caller<'a>) -> Option<&'a Arc<dyn Schemas>> {
    caller
        .console
        .schemas
        .get()
        .filter(|_| caller.may_read(TOPIC))
}

pub(crate) fn permitted<'a>(caller: &Caller<'a>) -> Result<&'a Arc<dyn Schemas>> {
    let schemas = caller.console.schemas.get();
    let schemas = schemas.ok_or_else(|| Failure::missing("schema registry on this node"))?;
    caller.permit(ApiKey::Fetch, Resource::Topic(TOPIC))?;
    Ok(schemas)
}

pub(crate) async fn subjects(caller: &Caller<'_>, asked: Named) -> Result {
    let schemas = permitted(caller)?;
    let problem = catch_up(caller, &**schemas).await;
    let names = schemas.names(&containing(&asked.name));
    let page = paged(names, asked.skip, |name| schemas.summary(&name));
    Ok(json!({"page": page, "problems": problem.as_slice()}))
}

/// A subject with a page of its versions, and the `numbers` of all of them.
pub(crate) async fn subject(caller: &Caller<'_>, asked: Named) -> Result {
    let schemas = permitted(caller)?;
    let problem = catch_up(caller, &**schemas).await;
    let versions = schemas.versions(&asked.name);
    if versions.is_empty() {
        let missing = Failure::missing(format!("subject {}", asked.name));
        return Err(problem.map_or(missing, Failure::unavailable));
    }
    let mut subject = schemas.summary(&asked.name);
    subject["numbers"] = versions.iter().map(|row| row["version"].clone()).collect();
    subject["page"] = paged(versions, asked.skip, |row| row);
    subject["problems"] = problem.as_slice().into();
    Ok(subject)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Version {
    name: String,
    version: i32,
}

/// One version, from the cache: the page has called [`subject`] first.
pub(crate) fn schema(caller: &Caller<'_>, Version { name, version }: Version) -> Result {
    let schema = permitted(caller)?.schema(&name, version);
    schema.ok_or_else(|| Failure::missing(format!("version {version} of subject {name}")))
}
