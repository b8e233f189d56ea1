//! The subjects and schemas of the node's schema registry. The registry is optional, so the console knows it only as
//! a trait.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use highwater_authorizer::Resource;
use kafka_protocol::messages::ApiKey;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::caller::Caller;
use crate::calls::Named;
use crate::failure::{Failure, Result};
use crate::metadata::paged;

pub(crate) const TOPIC: &str = "_schemas";
/// How long a call waits for the newest schemas, before it uses the cached ones.
const CATCH_UP_TIME: Duration = Duration::from_secs(1);

/// A schema's id and a key or value as JSON, or why the key or value does not decode.
pub(crate) type Decoded = std::result::Result<(i32, String), String>;
/// Takes a key or value, its schema header, and the size limit of the JSON. `None` if they name no schema.
pub type Decode = Box<dyn FnMut(&[u8], Option<&[u8]>, usize) -> Option<Decoded> + Send>;

/// A schema registry. All methods but `catch_up` answer from its cache.
pub trait Schemas: Send + Sync {
    /// Reads `_schemas` to its end. The future may be dropped at any time.
    fn catch_up(&self) -> BoxFuture<'_, std::result::Result<(), String>>;
    /// A sentence on why the registry fails requests, if it does.
    fn problem(&self) -> Option<String>;
    /// The sorted names of the live subjects that contain `part`.
    fn names(&self, part: &str) -> Vec<String>;
    /// A subject's row in the list of subjects.
    fn summary(&self, subject: &str) -> Value;
    /// A row for each version, newest first.
    fn versions(&self, subject: &str) -> Vec<Value>;
    /// A version's row with its text and references.
    fn schema(&self, subject: &str, version: i32) -> Option<Value>;
    /// Whether a key or value with this schema header names a schema.
    fn is_framed(&self, data: &[u8], header: Option<&[u8]>) -> bool;
    fn decoder(&self) -> Decode;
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

fn permitted<'a>(caller: &Caller<'a>) -> Result<&'a dyn Schemas> {
    let schemas = caller.console.schemas.get().map(Arc::as_ref);
    let schemas = schemas.ok_or_else(|| Failure::missing("schema registry on this node"))?;
    caller.permit(ApiKey::Fetch, Resource::Topic(TOPIC))?;
    Ok(schemas)
}

pub(crate) async fn subjects(caller: &Caller<'_>, asked: Named) -> Result {
    let schemas = permitted(caller)?;
    let problem = catch_up(caller, schemas).await;
    let names = schemas.names(&asked.name);
    let page = paged(names, asked.skip, |name| schemas.summary(&name));
    Ok(json!({"page": page, "problems": problem.as_slice()}))
}

/// A subject with a page of its versions, and the `numbers` of all of them.
pub(crate) async fn subject(caller: &Caller<'_>, asked: Named) -> Result {
    let schemas = permitted(caller)?;
    let problem = catch_up(caller, schemas).await;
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
