//! The registry as the console sees it: rows for its pages, and a decoder for records.

use std::sync::{Arc, Weak};

use futures_util::future::BoxFuture;
use highwater_console::{Decode, Schemas};
use highwater_subjects::{Decoder, Effort, Subjects, Version};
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

    fn names(&self, part: &str) -> Vec<String> {
        let subjects = self.cached();
        let names = subjects.names().filter(|name| name.contains(part));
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

    fn is_framed(&self, data: &[u8], header: Option<&[u8]>) -> bool {
        Decoder::is_framed(data, header)
    }

    fn decoder(&self) -> Decode {
        let mut decoder = Decoder::new(self.cached());
        // The console runs two decoders at once.
        let share = |it: Arc<Registry>| memory::for_work(&it.replica.account, Effort::Full) / 2;
        decoder.max_memory = self.0.upgrade().map(share);
        Box::new(move |data, header, max_bytes| {
            let decoded = decoder.decode(data, header, max_bytes)?;
            Some(
                decoded
                    .map(|it| (it.id, it.json))
                    .map_err(|it| it.reason.to_string()),
            )
        })
    }
}

fn row(it: &Version) -> Value {
    json!({"version": it.number, "id": it.id, "type": it.content.schema_type, "is_deleted": it.is_deleted})
}
