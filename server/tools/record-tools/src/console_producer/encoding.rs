//! Encodes the JSON keys and values of `produce` by the schemas of subjects.

use anyhow::{Context as _, Result};
use clap::Args;
use highwater_contents::json_lines::{Choice, Entry, Part, SchemaName, Target};

#[derive(Debug, Args)]
pub(super) struct SchemaOptions {
    /// Read each value as JSON, and encode it by the latest schema of this subject; null is a tombstone
    #[arg(long, value_name = "SUBJECT")]
    schema: Option<String>,
    /// Use this version of the subject instead of the latest
    #[arg(long, value_name = "NUMBER", requires = "schema")]
    schema_version: Option<i32>,
    /// Use this message of a Protobuf schema instead of the first
    #[arg(long, value_name = "NAME", requires = "schema")]
    schema_message: Option<String>,
    /// As --schema, for keys; there are also --key-schema-version and --key-schema-message
    #[arg(long, value_name = "SUBJECT")]
    pub(super) key_schema: Option<String>,
    #[arg(long, value_name = "NUMBER", requires = "key_schema", hide = true)]
    key_schema_version: Option<i32>,
    #[arg(long, value_name = "NAME", requires = "key_schema", hide = true)]
    key_schema_message: Option<String>,
}

impl SchemaOptions {
    pub(super) fn choices(self) -> Vec<(Part, Choice)> {
        let choice = |part, subject: Option<String>, version, message| {
            let name = SchemaName::Subject(subject?, version);
            Some((part, Choice { name, message }))
        };
        let key = choice(
            Part::Key,
            self.key_schema,
            self.key_schema_version,
            self.key_schema_message,
        );
        let value = choice(
            Part::Value,
            self.schema,
            self.schema_version,
            self.schema_message,
        );
        key.into_iter().chain(value).collect()
    }
}

/// `null` means no key or value, as `consume` prints it, unless the input has a null marker of its own.
pub(super) fn encode(entry: &mut Entry, target: &mut Target, has_marker: bool) -> Result<()> {
    for part in Part::BOTH {
        let Some(choice) = target.chosen(part).cloned() else {
            target.check_plain(entry, part);
            continue;
        };
        if let Some(bytes) = entry.part_mut(part).take() {
            let json = str::from_utf8(&bytes).context(
                "the JSON is not UTF-8. To convert it, use --encoding NAME, and not --raw",
            )?;
            let json = json.trim_start_matches('\u{feff}');
            if has_marker || json.trim() != "null" {
                target.encode(entry, part, &choice, json)?;
            }
        }
    }
    Ok(())
}
