//! The registry as the console sees it: rows for its pages, and the conversion of records.

use std::sync::{Arc, Weak};

use futures_util::future::BoxFuture;
use highwater_console::{ChosenSchema, Decode, Decoded, NamedSchema, Schemas};
use highwater_contents::json_lines;
use highwater_subjects::Spelling;
use highwater_subjects::{Decoder, Effort, Encoder, Subjects, Version};
use serde_json::{Value, json};

use crate::failure::Deadline;
use crate::memory;
use crate::registry::Registry;

/// Weak, because a console may outlive the registry and must not keep its broker alive.
pub(crate) struct Shown(pub(crate) Weak<Registry>);

impl Shown {
    fn cached(&self) -> Subjects {
        let latest = |it: Arc<Registry>| Some(it.remembered()?.subjects.clone());
        self.0.upgrade().and_then(latest).unwrap_or_default()
    }

    fn bounded_decoder(&self) -> Decoder {
        let mut decoder = Decoder::new(self.cached());
        // The console runs two decoders at once.
        let share = |it: Arc<Registry>| memory::for_work(&it.replica.account, Effort::Full) / 2;
        decoder.max_memory = self.0.upgrade().map(share);
        decoder
    }

    fn encoder(&self, schema: &ChosenSchema) -> Result<Encoder, String> {
        let (decoder, message) = (self.bounded_decoder(), schema.message.as_deref());
        let encoder = decoder.encoder(&schema.subject, schema.version, message);
        encoder.map_err(|it| it.to_string())
    }
}

impl Schemas for Shown {
    fn catch_up(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            let registry = self.0.upgrade().ok_or("the registry has stopped.")?;
            let current = registry.current(&mut Deadline::begin()).await;
            current.map(drop).map_err(|it| it.message)
        })
    }

    fn problem(&self) -> Option<String> {
        self.0.upgrade()?.replica.health.problem()
    }

    fn names(&self, is_wanted: &dyn Fn(&str) -> bool) -> Vec<String> {
        let subjects = self.cached();
        let names = subjects.names().filter(|name| is_wanted(name));
        names.map(str::to_owned).collect()
    }

    fn summary(&self, subject: &str) -> Value {
        let subjects = self.cached();
        let default_level = self.0.upgrade().map(|it| it.context.default_level);
        json!({
            "name": subject,
            "latest": subjects.versions(subject).rfind(|it| !it.is_deleted).map(row),
            "compatibility": subjects.compatibility(subject, default_level.unwrap_or_default()),
            "mode": subjects.mode(subject),
        })
    }

    fn versions(&self, subject: &str) -> Vec<Value> {
        Vec::from_iter(self.cached().versions(subject).rev().map(row))
    }

    fn schema(&self, subject: &str, version: i32) -> Option<Value> {
        let subjects = self.cached();
        let found = subjects.versions(subject).find(|it| it.number == version)?;
        let mut schema = row(found);
        let references = found.content.references.iter();
        let references = references.map(|it| json!([it.name, it.subject, it.version]));
        schema["references"] = references.collect();
        schema["text"] = found.content.schema.as_str().into();
        Some(schema)
    }

    fn is_live(&self, subject: &str) -> bool {
        self.cached()
            .versions(subject)
            .rev()
            .any(|it| !it.is_deleted)
    }

    fn is_framed(&self, data: &[u8], header: Option<&[u8]>) -> bool {
        Decoder::is_framed(data, header)
    }

    fn decoder(&self) -> Box<dyn Decode> {
        Box::new(Decoding(self.bounded_decoder()))
    }

    fn encode(
        &self,
        schema: &ChosenSchema,
        json: &str,
    ) -> Result<(Vec<u8>, Option<String>), String> {
        let encoded = self.encoder(schema)?.encode_spelt(json, Spelling::Own);
        let checked = encoded.map_err(|it| it.to_string())?;
        Ok((checked.data, checked.misfit.map(|it| it.to_string())))
    }

    fn example(&self, schema: &ChosenSchema) -> Result<Option<String>, String> {
        self.encoder(schema)?.example().map_err(|it| it.to_string())
    }

    fn version_with_id(&self, id: i32, preferred: &str) -> Option<Value> {
        let subjects = self.cached();
        let version = subjects.version_with_id(id, preferred)?;
        Some(
            json!({"subject": &*version.subject, "version": version.number, "is_deleted": version.is_deleted}),
        )
    }
}

struct Decoding(Decoder);

impl Decode for Decoding {
    fn json(
        &mut self,
        subject: &str,
        data: &[u8],
        header: Option<&[u8]>,
        max_bytes: usize,
    ) -> Decoded<(NamedSchema, String)> {
        let decoded = self.0.decode_unasked(subject, data, header, max_bytes)?;
        let decoded = decoded.map_err(|it| it.reason.to_string());
        Some(decoded.map(|it| {
            let (id, message) = (it.id, it.encoder.message);
            (NamedSchema { id, message }, it.json)
        }))
    }

    fn for_line(
        &mut self,
        subject: &str,
        data: &[u8],
        header: Option<&[u8]>,
        max_bytes: usize,
    ) -> Decoded<json_lines::Decoded> {
        let decoded = self.0.decode_unasked(subject, data, header, max_bytes)?;
        let decoded = decoded.map_err(|it| it.reason.to_string());
        Some(decoded.map(|it| highwater_subjects::files::json_lines::for_line(it, data)))
    }
}

fn row(it: &Version) -> Value {
    json!({"version": it.number, "id": it.id, "type": it.content.schema_type, "is_deleted": it.is_deleted})
}
