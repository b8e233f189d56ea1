//! Encodes and decodes the keys and values of the calls `produce` and `records` by the registry's schemas.

use highwater_contents::json_lines::{Choice, Part, SchemaName, Schemas};
use highwater_host::task::spawn_blocking;

use super::records::MAX_ANSWER_BYTES;
use crate::cluster::{Cluster, in_time};
use crate::error::{CallError, Result};
use crate::payload::{Content, Payload};
use crate::record::{NewRecord, Record};

impl Cluster {
    /// Replaces a key or value that is JSON with its encoding by the latest schema of the topic's subject.
    pub(super) async fn encoded(&self, topic: &str, mut record: NewRecord) -> Result<NewRecord> {
        for (part, content) in [
            (Part::Key, &mut record.key),
            (Part::Value, &mut record.value),
        ] {
            let Some(Content::Json { json }) = content else {
                continue;
            };
            if record.headers.iter().any(|(name, _)| name == part.header()) {
                let reason = format!("{} would override the schema", part.header());
                return Err(CallError::invalid("headers", reason));
            }
            let (subject, json) = (subject(topic, part), std::mem::take(json));
            let data = self.with_schemas(part.name(), move |schemas| {
                encode(schemas, subject, &json).map_err(|it| CallError::invalid(part.name(), it))
            });
            *content = Some(Content::Bytes(Payload(data.await?.into())));
        }
        Ok(record)
    }

    /// Replaces each key and value that has a schema with its JSON.
    pub(super) async fn decoded(
        &self,
        topic: &str,
        mut records: Vec<Record>,
    ) -> Result<Vec<Record>> {
        let topic = topic.to_owned();
        let decode_all = move |schemas: &mut dyn Schemas| {
            let mut size = 0;
            for record in &mut records {
                for part in Part::BOTH {
                    size += decode(schemas, &topic, record, part)?;
                }
                if size > MAX_ANSWER_BYTES {
                    return Err(CallError::conflict(format!(
                        "the decoded records total more than {} MiB; read them with a consumer",
                        MAX_ANSWER_BYTES >> 20
                    )));
                }
            }
            Ok(records)
        };
        self.with_schemas("decode", decode_all).await
    }

    /// Runs `work` on a blocking thread of a broker. `field` is the argument that needs the schemas.
    async fn with_schemas<T: Send + 'static>(
        &self,
        field: &str,
        work: impl FnOnce(&mut dyn Schemas) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let node = self.reachable().into_iter().next();
        let node = node.ok_or_else(|| CallError::conflict("no broker can read the schemas"))?;
        let registry = node.registry.clone().ok_or_else(|| {
            let reason = "it needs a schema, but the cluster was started without schemas and without the registry";
            CallError::invalid(field, reason)
        })?;
        let done = node.run(|_| async move {
            let schemas = registry.for_lines().await.map_err(CallError::conflict)?;
            let done = spawn_blocking(move || work(&mut *schemas())).await;
            done.map_err(CallError::conflict)?
        });
        in_time("the schemas cannot be read", done).await??
    }
}

fn subject(topic: &str, part: Part) -> String {
    format!("{topic}-{}", part.name())
}

fn encode(schemas: &mut dyn Schemas, subject: String, json: &str) -> anyhow::Result<Vec<u8>> {
    anyhow::ensure!(
        schemas.has_subject(&subject),
        "there is no subject {subject} to encode it by; register a schema, or pass the JSON as a string"
    );
    let choice = Choice {
        name: SchemaName::Subject(subject, None),
        message: None,
    };
    let encoded = schemas.encode(&choice, json)?;
    match encoded.misfit {
        Some(misfit) => Err(anyhow::anyhow!(misfit)),
        None => Ok(encoded.data),
    }
}

/// Returns the size of the JSON.
fn decode(
    schemas: &mut dyn Schemas,
    topic: &str,
    record: &mut Record,
    part: Part,
) -> Result<usize> {
    let header = record
        .headers
        .iter()
        .rfind(|(name, _)| name == part.header());
    let header = header.and_then(|(_, value)| Some(&*value.as_ref()?.0));
    let content = match part {
        Part::Key => &mut record.key,
        Part::Value => &mut record.value,
    };
    let data = content.as_ref().and_then(Content::bytes);
    match data.and_then(|data| schemas.decode(data, header)) {
        Some(Ok(json)) => {
            let size = json.len();
            *content = Some(Content::Json { json });
            Ok(size)
        }
        // Without a subject, this is binary data that happens to begin with a zero, such as a number.
        Some(Err(cause)) if schemas.has_subject(&subject(topic, part)) => {
            Err(CallError::conflict(format!(
                "the {} at offset {} of {topic}-{} cannot be decoded: {cause}",
                part.name(),
                record.offset,
                record.partition
            )))
        }
        _ => Ok(0),
    }
}
