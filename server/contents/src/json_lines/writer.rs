//! Writes a record as a line.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use highwater_storage::record_batch::{Record, RecordHeader};
use serde::Serialize;
use uuid::Uuid;

use super::Part;
use super::line::Original;

/// A key or value that has a schema.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decoded {
    pub json: String,
    pub id: i32,
    pub guid: Uuid,
    /// The Protobuf message. Even the first is named, because a later version may put another before it.
    pub message: Option<String>,
    /// Whether encoding `json` gives the stored bytes.
    pub is_exact: bool,
}

/// Appends the line of a record as it is stored, with its line feed. `decoded` is for the key and the value.
pub fn write(
    out: &mut Vec<u8>,
    topic: &str,
    partition: i32,
    record: &Record,
    decoded: &[Option<Decoded>; 2],
) {
    let mut headers = Vec::from_iter(&record.headers);
    let mut object = Object::begin(out);
    object.member("topic", "", topic);
    object.member("partition", "", partition);
    object.member("offset", "", record.offset);
    object.member("timestamp", "", record.timestamp);
    let [key, value] = Part::BOTH.map(|part| {
        let decoded = decoded[part as usize].as_ref()?;
        Some((decoded, take_schema_headers(part, &mut headers)))
    });
    object.part("key", record.key.as_deref(), key);
    object.name("headers", "").push(b'[');
    for (index, header) in headers.into_iter().enumerate() {
        object.out.extend((index > 0).then_some(b','));
        let mut pair = Object::begin(object.out);
        pair.bytes("key", Some(&header.key));
        pair.bytes("value", header.value.as_deref());
        pair.out.push(b'}');
    }
    object.out.push(b']');
    object.part("value", record.value.as_deref(), value);
    out.extend_from_slice(b"}\n");
}

/// The positions of headers, and their values in Base64.
type SchemaHeaders = Vec<(usize, Option<String>)>;

/// Like the prefix, these headers describe the bytes and not the JSON.
fn take_schema_headers(part: Part, headers: &mut Vec<&RecordHeader>) -> SchemaHeaders {
    let own = headers
        .iter()
        .enumerate()
        .filter(|(_, it)| it.key == part.header());
    let taken = own.map(|(at, it)| (at, it.value.as_ref().map(|it| BASE64_STANDARD.encode(it))));
    let taken = taken.collect();
    headers.retain(|it| it.key != part.header());
    taken
}

/// A JSON object that is not closed yet.
struct Object<'a> {
    out: &'a mut Vec<u8>,
    separator: u8,
}

impl<'a> Object<'a> {
    fn begin(out: &'a mut Vec<u8>) -> Self {
        let separator = b'{';
        Object { out, separator }
    }

    fn name(&mut self, name: &str, suffix: &str) -> &mut Vec<u8> {
        self.out.push(std::mem::replace(&mut self.separator, b','));
        for piece in ["\"", name, suffix, "\":"] {
            self.out.extend_from_slice(piece.as_bytes());
        }
        self.out
    }

    fn member(&mut self, name: &str, suffix: &str, value: impl Serialize) {
        serde_json::to_writer(self.name(name, suffix), &value)
            .expect("strings and numbers can be written to memory");
    }

    fn bytes(&mut self, name: &str, bytes: Option<&[u8]>) {
        match bytes.map(str::from_utf8).transpose() {
            Ok(text) => self.member(name, "", text),
            Err(_) => self.member(name, "_base64", bytes.map(|it| BASE64_STANDARD.encode(it))),
        }
    }

    fn part(
        &mut self,
        name: &str,
        data: Option<&[u8]>,
        decoded: Option<(&Decoded, SchemaHeaders)>,
    ) {
        let (Some(data), Some((decoded, headers))) = (data, decoded) else {
            return self.bytes(name, data);
        };
        self.member(name, "_schema_id", decoded.id);
        self.name(name, "")
            .extend_from_slice(decoded.json.as_bytes());
        self.member(name, "_schema_guid", decoded.guid.to_string());
        if let Some(message) = &decoded.message {
            self.member(name, "_schema_message", message);
        }
        if !decoded.is_exact || !headers.is_empty() {
            let base64 = BASE64_STANDARD.encode(data);
            self.member(name, "_original", Original { base64, headers });
        }
    }
}
