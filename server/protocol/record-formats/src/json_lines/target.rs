//! The topic that is being filled, and the warnings about records that do not suit it.

use anyhow::{Context as _, Result, anyhow, ensure};
use highwater_host::clock::now_ms;

use super::exports::Doubt;
use super::{Choice, Entry, Part, Schemas};

pub struct Target {
    topic: String,
    /// The topic's number of partitions.
    pub partitions: u32,
    pub ignores_partitions: bool,
    pub ignores_timestamps: bool,
    /// Records before this time are due for deletion.
    retained_since: i64,
    has_append_time: bool,
    is_compacted: bool,
    /// The oldest timestamp that the topic accepts, and by how much one may be ahead of the clock.
    accepted_since: i64,
    max_ahead_ms: i64,
    configured_at: i64,
    schemas: Option<Box<dyn Schemas>>,
    /// `TOPIC-key` and `TOPIC-value`, where they exist.
    pub(super) subjects: [Option<String>; 2],
    /// The schemas that override those of the lines.
    pub(super) chosen: [Option<Choice>; 2],
    warned: Vec<Warning>,
    /// The warnings that the caller has yet to take. Each kind comes once.
    pub warnings: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Warning {
    Partition,
    Timestamp,
    Topics,
    Doubt(Doubt),
    NoSchema(Part),
    LogicalType(Part),
}

impl Target {
    pub fn new(topic: &str, partitions: u32, schemas: Option<Box<dyn Schemas>>) -> Self {
        let subject = |part: Part| {
            let name = format!("{topic}-{}", part.name());
            schemas.as_ref()?.has_subject(&name).then_some(name)
        };
        Target {
            subjects: Part::BOTH.map(subject),
            topic: topic.to_owned(),
            partitions,
            ignores_partitions: false,
            ignores_timestamps: false,
            retained_since: 0,
            has_append_time: false,
            is_compacted: false,
            accepted_since: 0,
            max_ahead_ms: i64::MAX,
            configured_at: 0,
            schemas,
            chosen: [None, None],
            warned: Vec::new(),
            warnings: Vec::new(),
        }
    }

    /// Takes the topic's settings, which decide what happens to timestamps and to records without a key.
    pub fn configure<'a>(
        &mut self,
        configs: impl IntoIterator<Item = (&'a str, &'a str)>,
        now_ms: i64,
    ) {
        let (mut deletes, mut retention_ms) = (true, None);
        for (name, value) in configs {
            match name {
                "cleanup.policy" => {
                    [deletes, self.is_compacted] =
                        ["delete", "compact"].map(|it| value.contains(it))
                }
                "message.timestamp.before.max.ms" => {
                    self.accepted_since = value.parse().map_or(0, |ms| now_ms.saturating_sub(ms))
                }
                "message.timestamp.after.max.ms" => {
                    self.max_ahead_ms = value.parse().unwrap_or(i64::MAX)
                }
                "retention.ms" => retention_ms = value.parse::<i64>().ok(),
                "message.timestamp.type" => self.has_append_time = value == "LogAppendTime",
                _ => {}
            }
        }
        self.configured_at = now_ms;
        let retention_ms = retention_ms.filter(|ms| deletes && *ms >= 0);
        self.retained_since = retention_ms.map_or(0, |ms| now_ms.saturating_sub(ms));
    }

    /// Sets the schema of all keys or of all values. Fails if there is no such schema.
    pub fn choose(&mut self, part: Part, choice: Choice) -> Result<()> {
        self.schemas()?.check(&choice)?;
        self.chosen[part as usize] = Some(choice);
        Ok(())
    }

    pub fn chosen(&self, part: Part) -> Option<&Choice> {
        self.chosen[part as usize].as_ref()
    }

    pub(super) fn schemas(&mut self) -> Result<&mut Box<dyn Schemas>> {
        self.schemas.as_mut().context(
            "the record needs a schema, but none is registered, or the topic _schemas may not be read",
        )
    }

    /// Sets the key or the value of `entry` to the encoding of `json`.
    pub fn encode(
        &mut self,
        entry: &mut Entry,
        part: Part,
        choice: &Choice,
        json: &str,
    ) -> Result<()> {
        let (name, header) = (part.name(), part.header());
        let has_header = entry.headers.iter().any(|(key, _)| key == header);
        ensure!(!has_header, "the header {header} would override the schema");
        let schemas = self.schemas()?;
        schemas.check(choice)?;
        let encoded = (schemas.encode(choice, json))
            .map_err(|cause| anyhow!("the {name} does not fit the schema: {cause}"))?;
        if let Some(misfit) = encoded.misfit {
            self.warn(Warning::LogicalType(part), entry.line, |_| {
                format!("the {name} is written, but consumers that apply logical types will fail on it: {misfit}.")
            });
        }
        *entry.part_mut(part) = Some(encoded.data.into());
        Ok(())
    }

    /// Warns if the topic has a subject for this part, which was not encoded, and the bytes do not name that subject.
    pub fn check_plain(&mut self, entry: &Entry, part: Part) {
        let data = [&entry.key, &entry.value][part as usize];
        let (Some(subject), Some(schemas), Some(data)) =
            (&self.subjects[part as usize], &self.schemas, data)
        else {
            return;
        };
        let header = entry.headers.iter().rfind(|(key, _)| key == part.header());
        if !schemas.is_of_subject(subject, data, header.and_then(|(_, it)| it.as_deref())) {
            let (name, option) = (part.name(), ["--key-schema", "--schema"][part as usize]);
            self.warn(Warning::NoSchema(part), entry.line, |topic| {
                format!(
                    "the {name} is written without a schema of the subject {topic}-{name}, so consumers that expect \
                     one will fail on it. To encode JSON, use `produce {option} {topic}-{name}`."
                )
            });
        }
    }

    /// A broker would refuse the whole batch of such a record, which would not show the line.
    pub(super) fn check_accepted(&self, entry: &Entry) -> Result<()> {
        let topic = &self.topic;
        ensure!(
            !self.is_compacted || entry.key.is_some(),
            "{topic} is compacted, so a record needs a `key`"
        );
        let Some(time @ 0..) = entry.timestamp.filter(|_| !self.has_append_time) else {
            return Ok(());
        };
        let is_ahead = time > self.configured_at && time - now_ms() > self.max_ahead_ms;
        ensure!(
            time >= self.accepted_since && !is_ahead,
            "the timestamp {time} is beyond message.timestamp.{}.max.ms of {topic}. Raise that, or use \
             `produce --ignore timestamp`",
            if is_ahead { "after" } else { "before" }
        );
        Ok(())
    }

    /// The remainder keeps the records of a partition together and in order.
    pub(super) fn partition(&mut self, line: u64, saved: Option<u32>) -> Option<u32> {
        let saved = saved.filter(|_| !self.ignores_partitions)?;
        let count = self.partitions.max(1);
        if saved >= count {
            self.warn(Warning::Partition, line, |topic| {
                format!(
                    "{topic} has no partition {saved}, so such records go to their partition modulo {count}. To \
                     place all records by their keys, use `produce --ignore partition`."
                )
            });
        }
        Some(saved % count)
    }

    pub(super) fn timestamp(&mut self, line: u64, saved: Option<i64>) -> Option<i64> {
        let saved = saved.filter(|_| !self.ignores_timestamps)?;
        if self.has_append_time {
            self.warn(Warning::Timestamp, line, |topic| {
                format!("timestamps are replaced, because {topic} has message.timestamp.type=LogAppendTime.")
            });
        } else if saved >= 0 && saved < self.retained_since {
            self.warn(Warning::Timestamp, line, |topic| {
                format!(
                    "the timestamp {saved} is older than retention.ms of {topic}, so such records can be deleted \
                     within minutes. Raise retention.ms, or use `produce --ignore timestamp`."
                )
            });
        }
        Some(saved)
    }

    /// `text` receives the topic's name.
    pub(super) fn warn(&mut self, kind: Warning, line: u64, text: impl FnOnce(&str) -> String) {
        if !self.warned.contains(&kind) {
            self.warned.push(kind);
            self.warnings
                .push(format!("Line {line}: {}", text(&self.topic)));
        }
    }
}
