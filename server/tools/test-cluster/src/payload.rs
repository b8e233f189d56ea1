//! The bytes of a key, a value or a header in the JSON of the control API.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A string if the bytes are UTF-8, and otherwise `{"base64": "…"}`. A call may give any bytes in the second form.
#[derive(Debug, Clone)]
pub(crate) struct Payload(pub(crate) Bytes);

#[derive(Serialize, Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "a string or {\"base64\": \"…\"} is expected"
)]
enum Written {
    Text(String),
    Binary { base64: String },
}

/// A key or a value, which can also be `{"json": "…"}`: the text of the JSON that its schema encodes.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "a string, {\"base64\": \"…\"} or {\"json\": \"…\"} is expected"
)]
pub(crate) enum Content {
    Bytes(Payload),
    Json { json: String },
}

impl Content {
    pub(crate) fn bytes(&self) -> Option<&[u8]> {
        match self {
            Self::Bytes(payload) => Some(&payload.0),
            Self::Json { .. } => None,
        }
    }
}

impl Serialize for Payload {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match str::from_utf8(&self.0) {
            Ok(text) => text.serialize(serializer),
            Err(_) => Written::Binary {
                base64: STANDARD.encode(&self.0),
            }
            .serialize(serializer),
        }
    }
}

impl<'a> Deserialize<'a> for Payload {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Payload(match Written::deserialize(deserializer)? {
            Written::Text(text) => text.into(),
            Written::Binary { base64 } => STANDARD.decode(base64).map_err(D::Error::custom)?.into(),
        }))
    }
}
