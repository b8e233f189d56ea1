mod limits;
mod properties;
mod records;
mod schemas;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

use super::{Primitive, Schema};
use crate::{Limit, Origin, Work};

/// JSON that is written with single quotes.
fn q(text: &str) -> String {
    text.replace('\'', "\"")
}

fn parse(text: &str) -> Schema {
    Schema::parse(&q(text), &[], Origin::New).unwrap()
}

fn refusal(text: &str) -> String {
    Schema::parse(&q(text), &[], Origin::New)
        .err()
        .expect(text)
        .to_string()
}

/// Each field is its name and its type, which further keys may follow.
fn record(name: &str, fields: &[(&str, &str)]) -> String {
    let fields = join(
        fields
            .iter()
            .map(|(name, rest)| format!("{{'name':'{name}','type':{rest}}}")),
    );
    format!("{{'type':'record','name':'{name}','fields':[{fields}]}}")
}

fn one(kind: &str) -> String {
    record("R", &[("a", kind)])
}

fn join(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<_>>().join(",")
}

fn reasons(reader: &Schema, writer: &Schema) -> Vec<String> {
    reader
        .incompatibilities(writer, &mut Work::default())
        .unwrap()
}

fn round_trip(schema: &Schema, json: &str) -> String {
    schema
        .decode(&schema.encode(&q(json)).unwrap(), 1 << 24)
        .unwrap()
}

#[track_caller]
fn assert_has(message: &impl ToString, part: &str) {
    let message = message.to_string();
    assert!(message.contains(part), "{part} is not in: {message}");
}

const ENUM: &str = "{'type':'enum','name':'E','symbols':['A','B']}";
const FIXED: &str = "{'type':'fixed','name':'F','size':2}";
const MONEY: &str = "{'type':'bytes','logicalType':'decimal','precision':5,'scale':2}";
const BIG_DECIMAL: &str = "{'type':'bytes','logicalType':'big-decimal'}";
const UUID: &str = "{'type':'fixed','name':'U','size':16,'logicalType':'uuid'}";
