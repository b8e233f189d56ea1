//! Finds and checks the files of records.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Error, Result, anyhow, bail, ensure};
use highwater_config::{INITIAL_RECORDS, InitialRecords, StaticConfig};
use highwater_contents::json_lines::{Entry, Options};
use highwater_host::fs;
use highwater_replication::cluster::topic_name::is_internal;
use highwater_storage::log_config::LogConfig;
use highwater_storage::record_batch::RecordBatchBuilder;

pub(super) const RETENTION: &str = "retention.ms";
const LINES: &[&str] = &["jsonl", "ndjson"];

#[derive(Clone)]
pub(super) struct RecordFile {
    pub(super) topic: String,
    pub(super) path: PathBuf,
    pub(super) options: Options,
    /// Whether `create.topics` has the topic, without a `retention.ms`.
    pub(super) is_listed_without_retention: bool,
}

impl RecordFile {
    /// The files that `initial.records` stands for. A folder that is among `schemas` may hold both kinds of files.
    pub(super) fn list(config: &StaticConfig, schemas: &[PathBuf]) -> Result<Vec<Self>> {
        let mut files = Vec::<Self>::new();
        for mut entry in config.initial_records() {
            let given = entry.path.display().to_string();
            let (path, options) = Options::split_off(&given).with_context(|| given.clone())?;
            entry.path = path.into();
            let paths = paths_of(&entry, schemas.contains(&entry.path));
            for path in paths.with_context(|| entry.path.display().to_string())? {
                let stem = path.file_stem().unwrap_or_default().to_string_lossy();
                let topic = entry.topic.clone().unwrap_or_else(|| stem.into_owned());
                ensure!(
                    !is_internal(&topic),
                    "{}: only brokers write to the topic {topic}",
                    path.display()
                );
                if let Some(other) = files.iter().find(|it| it.topic == topic) {
                    bail!(
                        "both {} and {} are for the topic {topic}: join them",
                        other.path.display(),
                        path.display()
                    );
                }
                let mut listed = config.initial_topics().iter();
                let is_listed_without_retention =
                    listed.any(|it| it.name == topic && !it.settings.contains_key(RETENTION));
                files.push(Self {
                    topic,
                    path,
                    options: options.clone(),
                    is_listed_without_retention,
                });
            }
        }
        Ok(files)
    }

    pub(super) fn failure(&self, cause: &Error) -> Error {
        anyhow!("{INITIAL_RECORDS}: {}: {cause:#}", self.path.display())
    }
}

fn paths_of(entry: &InitialRecords, has_schemas: bool) -> Result<Vec<PathBuf>> {
    let kind = entry.path.metadata()?;
    if !kind.is_dir() {
        ensure!(
            kind.is_file(),
            "it is read twice, so it must be a regular file"
        );
        return Ok(vec![entry.path.clone()]);
    }
    ensure!(
        entry.topic.is_none(),
        "a topic can be named only for a file"
    );
    let mut paths = Vec::new();
    for found in fs::read_dir(&entry.path)? {
        let found = found?;
        if !found.file_name().as_encoded_bytes().starts_with(b".") {
            paths.push(found.path());
        }
    }
    paths.sort();
    // Beside schemas or JSON lines, a `.json` file is probably something else.
    let has_lines = paths.iter().any(|path| has_extension(path, LINES));
    let extensions = if has_schemas || has_lines {
        LINES
    } else {
        &["json"]
    };
    let usual = extensions[0];
    for path in paths.extract_if(.., |path| !has_extension(path, extensions)) {
        if !has_schemas {
            tracing::warn!(
                "{INITIAL_RECORDS}: skipping {}, which is not named TOPIC.{usual}",
                path.display()
            );
        }
    }
    ensure!(
        !paths.is_empty(),
        "the folder has no file named TOPIC.jsonl"
    );
    Ok(paths)
}

fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    let own = path.extension().unwrap_or_default();
    extensions
        .iter()
        .any(|extension| own.eq_ignore_ascii_case(extension))
}

/// What a pass over all lines has found.
#[derive(Default)]
pub(super) struct Summary {
    pub(super) records: u64,
    /// One more than the highest partition that a line names.
    pub(super) partitions: u32,
    pub(super) checksum: u32,
}

impl Summary {
    /// Fails for the first line that is malformed, or that a topic with `config` would refuse.
    pub(super) fn of(
        entries: impl Iterator<Item = Result<Entry>>,
        config: &LogConfig,
    ) -> Result<Self> {
        let mut summary = Self::default();
        for entry in entries {
            let entry @ Entry { line, .. } = &entry?;
            let max = config.max_message_bytes;
            if entry.max_bytes() > max {
                let mut alone = RecordBatchBuilder::new();
                append(&mut alone, entry, 0);
                let size = alone.uncompressed_size_in_bytes();
                ensure!(
                    size <= max,
                    "Line {line}: the record takes {size} bytes, and the topic has max.message.bytes={max}"
                );
            }
            let partitions = entry.partition.map_or(0, |it| it + 1);
            summary.records += 1;
            summary.partitions = summary.partitions.max(partitions);
            summary.add(&partitions.to_be_bytes());
            for field in entry.fields() {
                summary.add(&field.map_or(usize::MAX, <[u8]>::len).to_be_bytes());
                summary.add(field.unwrap_or_default());
            }
        }
        Ok(summary)
    }

    fn add(&mut self, bytes: &[u8]) {
        self.checksum = crc32c::crc32c_append(self.checksum, bytes);
    }
}

pub(super) fn append(batch: &mut RecordBatchBuilder, entry: &Entry, now_ms: i64) {
    let headers = Vec::from_iter(
        entry
            .headers
            .iter()
            .map(|(name, value)| (&name[..], value.as_deref())),
    );
    batch.append_with_headers(
        entry.timestamp.unwrap_or(now_ms),
        entry.key.as_deref(),
        entry.value.as_deref(),
        &headers,
    );
}
