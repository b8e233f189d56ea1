//! How the keys and values of records are printed.

use anyhow::{Result, anyhow, bail};
use highwater_storage::record_batch::Record;

use highwater_contents::internal_json::{
    CoordinatorKind, CoordinatorRecord, Json, UnknownType, read_metadata_record,
    secret_metadata_record,
};

/// A decoder of a key or a value, by the name of Kafka's class.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Class {
    /// Text in UTF-8.
    String,
    /// Four bytes.
    Integer,
    /// Eight bytes.
    Long,
}

impl Class {
    /// The decoder with this Java class name, or an error message for the user.
    pub(super) fn named(class: &str) -> Result<Self, String> {
        match class {
            "org.apache.kafka.tools.api.StringDecoder" => Ok(Class::String),
            "org.apache.kafka.tools.api.IntegerDecoder" => Ok(Class::Integer),
            "org.apache.kafka.tools.api.LongDecoder" => Ok(Class::Long),
            other => Err(format!(
                "The decoder {other} is not known; use StringDecoder, IntegerDecoder or LongDecoder in the package \
                 org.apache.kafka.tools.api."
            )),
        }
    }

    fn decode(self, bytes: &[u8]) -> Result<String, String> {
        let short = |needed| {
            format!(
                "a number of {needed} bytes was expected, not {}",
                bytes.len()
            )
        };
        Ok(match self {
            Class::String => String::from_utf8_lossy(bytes).into_owned(),
            Class::Integer => {
                let number = bytes.first_chunk().ok_or_else(|| short(4))?;
                i32::from_be_bytes(*number).to_string()
            }
            Class::Long => {
                let number = bytes.first_chunk().ok_or_else(|| short(8))?;
                i64::from_be_bytes(*number).to_string()
            }
        })
    }
}

/// How the records of a log are interpreted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decoder {
    Offsets,
    TransactionLog,
    ShareGroupState,
    ClusterMetadata,
    Classes { key: Class, value: Class },
}

/// The decoded key and value, if present.
type Decoded = (Option<String>, Option<String>);

impl Decoder {
    pub(super) fn decode(&self, record: &Record) -> Result<Decoded> {
        match self {
            Decoder::Offsets => coordinator(CoordinatorKind::Group, record),
            Decoder::TransactionLog => coordinator(CoordinatorKind::Transaction, record),
            Decoder::ShareGroupState => coordinator(CoordinatorKind::Share, record),
            Decoder::ClusterMetadata => {
                let value = record.value.as_deref().unwrap_or_default();
                let text = read_metadata_record(value).map_or_else(
                    |error| format!("Error at {}, skipping. {error}", record.offset),
                    |json| json.to_string(),
                );
                Ok((None, Some(text)))
            }
            Decoder::Classes { key, value } => {
                let keyless = record.value.as_deref().filter(|_| record.key.is_none());
                if let Some(hidden) = keyless.and_then(secret_metadata_record) {
                    return Ok((None, Some(hidden.to_string())));
                }
                let decode = |class: &Class, bytes: &Option<bytes::Bytes>| {
                    let text = bytes.as_deref().map(|bytes| class.decode(bytes));
                    text.transpose().map_err(|reason| {
                        anyhow!(
                            "Cannot decode the record at offset {}: {reason}.",
                            record.offset
                        )
                    })
                };
                Ok((decode(key, &record.key)?, decode(value, &record.value)?))
            }
        }
    }
}

fn coordinator(kind: CoordinatorKind, record: &Record) -> Result<Decoded> {
    let Some(key) = &record.key else {
        bail!(
            "Failed to decode message at offset {} using the specified decoder (message had a missing key)",
            record.offset
        );
    };
    let read = kind
        .read(key, record.value.as_deref())
        .map(CoordinatorRecord::with_consumer_protocol);
    Ok(match read {
        Ok(read) => {
            let key = typed("type", read.api_key, read.key);
            let value = match read.value {
                Some((version, data)) => typed("version", version, data),
                None => "<DELETE>".to_owned(),
            };
            (Some(key), Some(value))
        }
        Err(error) => {
            let offset = record.offset;
            let text = match error.downcast() {
                Ok(UnknownType(api_key)) => {
                    format!("Unknown record type {api_key} at offset {offset}, skipping.")
                }
                Err(error) => format!("Error at offset {offset}, skipping. {error}"),
            };
            (Some(text), None)
        }
    })
}

fn typed(name: &'static str, number: i16, data: Json) -> String {
    Json::Object(vec![(name, Json::Text(number.to_string())), ("data", data)]).to_string()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn record(key: Option<&'static [u8]>, value: Option<&'static [u8]>) -> Record {
        Record {
            offset: 7,
            timestamp: 0,
            key: key.map(Bytes::from_static),
            value: value.map(Bytes::from_static),
            headers: Vec::new(),
        }
    }

    #[test]
    fn classes_print_texts_and_numbers() {
        let decoder = Decoder::Classes {
            key: Class::Integer,
            value: Class::String,
        };
        let decoded = decoder.decode(&record(Some(&[0, 0, 1, 0]), Some(b"v")));
        assert_eq!(
            decoded.ok(),
            Some((Some("256".to_owned()), Some("v".to_owned())))
        );
        assert!(decoder.decode(&record(Some(&[1]), None)).is_err());
        assert_eq!(decoder.decode(&record(None, None)).ok(), Some((None, None)));
    }

    #[test]
    fn an_internal_record_is_printed_or_skipped() {
        let deletion = Decoder::Offsets.decode(&record(Some(&[0, 2, 0, 1, b'g']), None));
        let (key, value) = deletion.expect("decoded");
        assert_eq!(key.as_deref(), Some(r#"{"type":"2","data":{"group":"g"}}"#));
        assert_eq!(value.as_deref(), Some("<DELETE>"));
        let unknown = Decoder::Offsets.decode(&record(Some(&[9, 9]), None));
        assert_eq!(
            unknown.expect("decoded").0.as_deref(),
            Some("Unknown record type 2313 at offset 7, skipping.")
        );
        assert!(Decoder::Offsets.decode(&record(None, None)).is_err());
    }
}
