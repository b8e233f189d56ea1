//! A registry without a broker: the records of each decision are replayed at once.

mod api;
mod compaction;
mod efforts;
mod limits;
mod topics;

use serde_json::{Value, json};

use crate::error::Result;
use crate::state::GLOBAL;
use crate::*;

#[derive(Default)]
struct Registry {
    subjects: Subjects,
    log: Vec<Record>,
    context: Context,
}

impl Default for Context {
    fn default() -> Self {
        Self {
            cluster_id: "c".to_owned(),
            default_level: Level::Backward,
            cache: Cache::new(64 << 20),
            rebuilds: 0,
            random: 0,
        }
    }
}

/// `line` is a method and a URL.
fn call(line: &str, body: &Value) -> Result<Call> {
    let (method, url) = line.split_once(' ').unwrap();
    let (path, query) = url.split_once('?').unwrap_or((url, ""));
    Call::parse(method, path, query, body.to_string().into())
}

impl Registry {
    fn append(&mut self, records: impl IntoIterator<Item = Record>) {
        for (key, value) in records {
            self.subjects.replay(&key, value.as_deref()).unwrap();
            self.log.push((key, value));
        }
    }

    /// Adds a version as another registry might, without any check.
    fn store(&mut self, subject: &str, version: i32, id: i32, mut value: Value) {
        let key = json!({"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1});
        value["id"] = id.into();
        self.append([pair(key, value)]);
    }

    fn decide(&self, line: &str, body: &Value, max_bytes: usize) -> Result<Decision> {
        let allowance = Allowance::new(Effort::Full, max_bytes);
        call(line, body)?.decide(&self.subjects, &self.context, allowance)
    }

    fn send(&mut self, line: &str, body: &Value) -> Result<String> {
        let call = call(line, body)?;
        let decision = self.decide(line, body, 1 << 30)?;
        assert!(call.is_change() || decision.records.is_empty());
        let before = self.subjects.bytes();
        self.append(decision.records);
        let growth = self.subjects.bytes().saturating_sub(before);
        assert_eq!(
            decision.added_bytes,
            if line.starts_with("DELETE") {
                0
            } else {
                growth
            }
        );
        Ok(decision.body)
    }

    /// The answer, or the error's code.
    fn with(&mut self, line: &str, body: &Value) -> Value {
        self.send(line, body).map_or_else(
            |it| (it.code() as u16).into(),
            |it| serde_json::from_str(&it).unwrap(),
        )
    }

    fn ask(&mut self, line: &str) -> Value {
        self.with(line, &Value::Null)
    }

    /// The version and the id, or the error's code.
    fn post(&mut self, path: &str, body: &Value) -> Result<(i64, i64), i64> {
        let answer = self.with(&format!("POST /subjects/{path}"), body);
        answer["version"]
            .as_i64()
            .zip(answer["id"].as_i64())
            .ok_or_else(|| answer.as_i64().unwrap())
    }

    fn add(&mut self, subject: &str, body: &Value) -> Result<(i64, i64), i64> {
        self.post(&format!("{subject}/versions"), body)
    }

    fn set_mode(&mut self, scope: &str, mode: &str) {
        self.send(&format!("PUT /mode/{scope}"), &json!({"mode": mode}))
            .unwrap();
    }

    fn set_level(&mut self, scope: &str, level: &str) {
        self.send(
            &format!("PUT /config/{scope}"),
            &json!({"compatibility": level}),
        )
        .unwrap();
    }
}

fn pair(key: Value, value: Value) -> Record {
    (key.to_string().into(), Some(value.to_string().into()))
}

fn avro(schema: Value) -> Value {
    json!({"schema": schema.to_string()})
}

/// Schemas that differ, and are all compatible.
fn plain(doc: impl ToString) -> Value {
    avro(json!({"type": "record", "name": "R", "doc": doc.to_string(), "fields": []}))
}

fn wrapper(name: &str, inner: Value) -> Value {
    json!({"type": "record", "name": name, "fields": [{"name": "a", "type": inner}]})
}

fn and(mut body: Value, key: &str, value: impl Into<Value>) -> Value {
    body[key] = value.into();
    body
}

fn referring(body: Value, targets: &[(&str, i32)]) -> Value {
    let reference = |it: &(&str, i32)| json!({"name": it.0, "subject": it.0, "version": it.1});
    and(
        body,
        "references",
        Value::from_iter(targets.iter().map(reference)),
    )
}

fn imported(body: Value, version: i32, id: i32) -> Value {
    and(and(body, "version", version), "id", id)
}
