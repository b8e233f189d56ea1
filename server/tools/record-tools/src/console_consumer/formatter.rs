//! How a record is printed, by the names of Kafka's formatters.

use std::io::Write as _;

use anyhow::{Error, Result, bail};
use highwater_cluster_client::consumer::Received;
use highwater_contents::json_lines::{self as json_lines, Part};
use highwater_subjects::Decoded;
use highwater_tool_basics::error::warn;
use highwater_tool_basics::printable;
use highwater_tool_basics::properties::Properties;

use super::deserializer::Deserializer;
use super::template::Template;
use highwater_contents::internal_json::{CoordinatorKind, Json, UnknownType};

const PACKAGE: &str = "org.apache.kafka.tools.consumer.";

/// A record's key and value, where they have a schema.
pub(super) type Decodings = [Option<Decoded>; 2];

#[derive(Debug, Clone)]
pub(super) enum Formatter {
    Default(Box<DefaultFormatter>),
    Logging(Box<DefaultFormatter>),
    NoOp,
    /// The formatter of `consume --json`, which has no Java class name.
    Json,
    Template(Template),
    /// Records of an internal topic, of these types.
    Coordinator(CoordinatorKind, &'static [i16]),
}

/// The formatter that is used unless another is named.
pub(super) const DEFAULT: &str = "org.apache.kafka.tools.consumer.DefaultMessageFormatter";
/// The record types of committed offsets, in their old and new form.
const OFFSETS: &[i16] = &[0, 1];
/// The record type of a group in the classic protocol.
const GROUP_METADATA: &[i16] = &[2];
/// The record types of transactions.
const TRANSACTIONS: &[i16] = &[0];
/// The record types of share groups' members and assignments.
const SHARE_GROUPS: &[i16] = &[9, 10, 11, 12, 13, 14, 15];
/// The record types of share groups' state.
const SHARE_STATE: &[i16] = &[0, 1];

impl Formatter {
    /// Creates the formatter with this Java class name, or returns an error message for the user.
    pub(super) fn new(class: &str, properties: &Properties) -> Result<Self, String> {
        let default = || DefaultFormatter::new(properties).map(Box::new);
        Ok(match class.strip_prefix(PACKAGE).unwrap_or_default() {
            "DefaultMessageFormatter" => Formatter::Default(default()?),
            "LoggingMessageFormatter" => Formatter::Logging(default()?),
            "NoOpMessageFormatter" => Formatter::NoOp,
            "OffsetsMessageFormatter" => Formatter::Coordinator(CoordinatorKind::Group, OFFSETS),
            "GroupMetadataMessageFormatter" => {
                Formatter::Coordinator(CoordinatorKind::Group, GROUP_METADATA)
            }
            "TransactionLogMessageFormatter" => {
                Formatter::Coordinator(CoordinatorKind::Transaction, TRANSACTIONS)
            }
            "ShareGroupMessageFormatter" => {
                Formatter::Coordinator(CoordinatorKind::Group, SHARE_GROUPS)
            }
            "group.share.ShareGroupStateMessageFormatter" => {
                Formatter::Coordinator(CoordinatorKind::Share, SHARE_STATE)
            }
            _ => {
                return Err(format!(
                    "The formatter {class} is not known; use one of DefaultMessageFormatter, LoggingMessageFormatter, \
                     NoOpMessageFormatter, OffsetsMessageFormatter, GroupMetadataMessageFormatter, \
                     TransactionLogMessageFormatter, ShareGroupMessageFormatter and \
                     group.share.ShareGroupStateMessageFormatter in the package {}.",
                    PACKAGE.trim_end_matches('.')
                ));
            }
        })
    }

    /// Whether the key and the value are worth decoding: they are printed or searched, and have no other deserializer.
    pub(super) fn takes_json(&self, is_searched: bool) -> [bool; 2] {
        match self {
            Formatter::Default(it) => [(it.key, "print.key"), (it.value, "print.value")]
                .map(|(own, name)| own.is_none() && (is_searched || it.columns.contains(&name))),
            Formatter::Logging(it) => [it.key.is_none(), it.value.is_none()],
            Formatter::Template(it) => Part::BOTH.map(|part| is_searched || it.prints(part)),
            Formatter::NoOp | Formatter::Json => [true; 2],
            Formatter::Coordinator(..) => [false; 2],
        }
    }

    /// Appends the text of a record to `out`, or a part of it before an error. Only records of a share group have a
    /// delivery count.
    pub(super) fn write(
        &self,
        received: &Received,
        deliveries: Option<i16>,
        decodings: Decodings,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        match self {
            Formatter::Default(formatter) => formatter.write(received, deliveries, out),
            Formatter::Logging(formatter) => {
                formatter.write(received, deliveries, out)?;
                warn(&log_line(received));
                Ok(())
            }
            Formatter::NoOp => Ok(()),
            Formatter::Json => json_line(received, decodings, out),
            Formatter::Template(template) => Ok(template.write(received, out)?),
            Formatter::Coordinator(kind, types) => coordinator(*kind, types, received, out),
        }
    }
}

/// Unlike the other formatters, this one gets the record as it is stored.
fn json_line(received: &Received, [key, value]: Decodings, out: &mut Vec<u8>) -> Result<()> {
    let (partition, record) = (&received.partition, &received.fetched.record);
    let decoded = [(key, &record.key), (value, &record.value)].map(|(decoded, data)| {
        let mut decoded = highwater_subjects::files::json_lines::for_line(decoded?, data.as_ref()?);
        decoded.json = printable::lines(&decoded.json).into_owned();
        Some(decoded)
    });
    json_lines::write(out, &partition.topic, partition.partition, record, &decoded);
    Ok(())
}

fn log_line(received: &Received) -> String {
    let record = &received.fetched.record;
    let text = |bytes: &bytes::Bytes| String::from_utf8_lossy(bytes).into_owned();
    let key = match &record.key {
        Some(key) => format!("{}, ", text(key)),
        None => "null ".to_owned(),
    };
    let value = record.value.as_ref().map_or("null".to_owned(), text);
    format!(
        "{}:{}, key:{key}value:{value}",
        received.fetched.timestamp_type.name(),
        record.timestamp
    )
}

fn coordinator(
    kind: CoordinatorKind,
    types: &[i16],
    received: &Received,
    out: &mut Vec<u8>,
) -> Result<()> {
    let record = &received.fetched.record;
    let Some(key) = &record.key else {
        return Ok(());
    };
    let read = match kind.read(key, record.value.as_deref()) {
        Ok(read) if types.contains(&read.api_key) => read,
        Ok(_) => return Ok(()),
        Err(error) if error.is::<UnknownType>() => return Ok(()),
        Err(error) => bail!(
            "Could not read record at offset {} due to: {error}",
            record.offset
        ),
    };
    let typed = |name, number: i16, data| {
        Json::Object(vec![(name, Json::Number(number.into())), ("data", data)])
    };
    let value = match read.value {
        Some((version, data)) => typed("version", version, data),
        None => Json::Null,
    };
    let json = Json::Object(vec![
        ("key", typed("type", read.api_key, read.key)),
        ("value", value),
    ]);
    // No newline follows, as in Kafka.
    write!(out, "{json}")?;
    Ok(())
}

/// Prints the chosen columns and the value of each record.
#[derive(Debug, Clone)]
pub(super) struct DefaultFormatter {
    /// Those of [`COLUMNS`] that are printed.
    columns: Vec<&'static str>,
    key_separator: String,
    line_separator: String,
    headers_separator: String,
    null_literal: String,
    key: Option<Deserializer>,
    value: Option<Deserializer>,
    headers: Option<Deserializer>,
}

/// The properties that switch the columns on, in the order of the columns.
const COLUMNS: &[&str] = &[
    "print.timestamp",
    "print.partition",
    "print.offset",
    "print.delivery",
    "print.epoch",
    "print.headers",
    "print.key",
    "print.value",
];

const OTHER_PROPERTIES: &[&str] = &[
    "key.separator",
    "line.separator",
    "headers.separator",
    "null.literal",
    "key.deserializer",
    "value.deserializer",
    "headers.deserializer",
];

impl DefaultFormatter {
    fn new(properties: &Properties) -> Result<Self, String> {
        properties.check_known("formatter", &[COLUMNS, OTHER_PROPERTIES].concat())?;
        let is_printed = |key: &&str| properties.flag(key, *key == "print.value");
        let text = |key: &str, default: &str| properties.text(key, default);
        let class = |key: &str| properties.get(key).map(Deserializer::named).transpose();
        Ok(DefaultFormatter {
            columns: COLUMNS.iter().copied().filter(is_printed).collect(),
            key_separator: text("key.separator", "\t"),
            line_separator: text("line.separator", "\n"),
            headers_separator: text("headers.separator", ","),
            null_literal: text("null.literal", "null"),
            key: class("key.deserializer")?,
            value: class("value.deserializer")?,
            headers: class("headers.deserializer")?,
        })
    }

    fn field(
        &self,
        deserializer: Option<Deserializer>,
        bytes: Option<&[u8]>,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let bytes = bytes.unwrap_or(self.null_literal.as_bytes());
        match deserializer {
            Some(it) => out.extend_from_slice(it.text(bytes).map_err(Error::msg)?.as_bytes()),
            None => out.extend_from_slice(bytes),
        }
        Ok(())
    }

    fn write(&self, received: &Received, deliveries: Option<i16>, out: &mut Vec<u8>) -> Result<()> {
        let (record, timestamp_type) = (&received.fetched.record, received.fetched.timestamp_type);
        for (index, column) in self.columns.iter().enumerate() {
            match *column {
                "print.value" => self.field(self.value, record.value.as_deref(), out)?,
                "print.key" => self.field(self.key, record.key.as_deref(), out)?,
                "print.timestamp" => write!(out, "{}:{}", timestamp_type.name(), record.timestamp)?,
                "print.partition" => write!(out, "Partition:{}", received.partition.partition)?,
                "print.offset" => write!(out, "Offset:{}", record.offset)?,
                "print.delivery" => match deliveries {
                    Some(count) => write!(out, "Delivery:{count}")?,
                    None => write!(out, "Delivery:NOT_PRESENT")?,
                },
                // Kafka's tool drops the leader epoch before it passes a record to its formatter.
                "print.epoch" => write!(out, "Epoch:NOT_PRESENT")?,
                _ => self.header_column(received, out)?,
            }
            let is_last = index + 1 == self.columns.len();
            let separator = if is_last {
                &self.line_separator
            } else {
                &self.key_separator
            };
            out.extend_from_slice(separator.as_bytes());
        }
        Ok(())
    }

    fn header_column(&self, received: &Received, out: &mut Vec<u8>) -> Result<()> {
        let headers = &received.fetched.record.headers;
        if headers.is_empty() {
            out.extend_from_slice(b"NO_HEADERS");
        }
        for (index, header) in headers.iter().enumerate() {
            if index > 0 {
                out.extend_from_slice(self.headers_separator.as_bytes());
            }
            out.extend_from_slice(&header.key);
            out.push(b':');
            self.field(self.headers, header.value.as_deref(), out)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use highwater_cluster_client::admin::TopicPartition;
    use highwater_cluster_client::consumer::Fetched;
    use highwater_storage::record_batch::{Record, RecordHeader, TimestampType};

    use super::*;

    fn received(key: Option<&'static [u8]>, value: Option<&'static [u8]>) -> Received {
        Received {
            partition: TopicPartition::new("t", 2).into(),
            fetched: Fetched {
                record: Record {
                    offset: 7,
                    timestamp: 99,
                    key: key.map(Into::into),
                    value: value.map(Into::into),
                    headers: vec![
                        RecordHeader {
                            key: "a".into(),
                            value: Some("1".into()),
                        },
                        RecordHeader {
                            key: "b".into(),
                            value: None,
                        },
                    ],
                },
                timestamp_type: TimestampType::CreateTime,
            },
        }
    }

    fn print(class: &str, properties: &[(&str, &str)], received: &Received) -> String {
        let formatter = Formatter::new(class, &Properties::from(properties)).expect("known");
        let mut out = Vec::new();
        formatter
            .write(received, None, [None, None], &mut out)
            .expect("written");
        String::from_utf8(out).expect("text")
    }

    #[test]
    fn all_columns_in_kafkas_order() {
        let names = ["timestamp", "partition", "offset", "headers", "key"];
        let names: Vec<_> = names.iter().map(|name| format!("print.{name}")).collect();
        let properties: Vec<_> = names.iter().map(|name| (name.as_str(), "true")).collect();
        assert_eq!(
            print(DEFAULT, &properties, &received(Some(b"k"), None)),
            "CreateTime:99\tPartition:2\tOffset:7\ta:1,b:null\tk\tnull\n"
        );
        assert_eq!(
            print(DEFAULT, &[], &received(Some(b"k"), Some(b"v"))),
            "v\n"
        );
        let silent = [("print.value", "false")];
        assert_eq!(print(DEFAULT, &silent, &received(None, None)), "");
    }

    #[test]
    fn offsets_are_printed_and_other_records_are_not() {
        let class = "org.apache.kafka.tools.consumer.OffsetsMessageFormatter";
        let key = b"\0\x01\0\x01g\0\x01t\0\0\0\x05";
        assert_eq!(
            print(class, &[], &received(Some(key), None)),
            "{\"key\":{\"type\":1,\"data\":{\"group\":\"g\",\"topic\":\"t\",\"partition\":5}},\"value\":null}"
        );
        assert_eq!(
            print(class, &[], &received(Some(b"\0\x02\0\x01g"), None)),
            ""
        );
    }

    #[test]
    fn what_is_not_known_is_refused() {
        assert!(Formatter::new("com.example.Mine", &Properties::default()).is_err());
        let property: &[_] = &[("print.nothing", "true")];
        assert!(Formatter::new(DEFAULT, &Properties::from(property)).is_err());
    }
}
