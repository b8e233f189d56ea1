//! The topic that is being filled, and the warnings about records that do not suit it.

use std::collections::HashSet;
use std::fmt;
use std::ops::Range;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use highwater_host::clock::now_ms;

use super::exports::Doubt;
use super::input::Warn;
use super::{Choice, Entry, Options, Origin, Part, SchemaName, Schemas};

const MAX_LOSSES: usize = 1000;
/// The years 2001 to 2286 in seconds, which as milliseconds are early in 1970.
const SECONDS: Range<i64> = 1_000_000_000..10_000_000_000;

/// The refusal of a valid record whose load would give a wrong result. The text begins with the line.
#[derive(Debug)]
pub(super) struct Harm(pub(super) String);

impl fmt::Display for Harm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// What reads the file. The advice in messages names only its options.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loader {
    Produce,
    /// A starting broker, which may have been given schemas too.
    Startup {
        has_schemas: bool,
    },
}

impl Loader {
    /// The advice to give one of the [`Options`].
    pub(super) fn add_option(self, name: &str, value: &str) -> String {
        match self {
            Self::Produce => format!("add --{name} {value}"),
            Self::Startup { .. } => format!("add :{name}={value} to the path"),
        }
    }
}

pub struct Target {
    topic: String,
    pub loader: Loader,
    pub options: Options,
    /// Receives what the user should know, but is no warning.
    pub inform: Option<Warn>,
    /// The topic's `max.message.bytes`, or 0 if it is unknown.
    pub(super) max_record_bytes: usize,
    /// The topic's number of partitions.
    pub partitions: u32,
    pub ignores_partitions: bool,
    pub ignores_timestamps: bool,
    /// Records before this time are due for deletion.
    retained_since: i64,
    has_append_time: bool,
    pub(super) is_compacted: bool,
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
    /// What adapting earlier records has lost so far.
    losses: HashSet<String>,
    /// The warnings that the caller has yet to take. Each kind comes once.
    pub warnings: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Warning {
    Partition,
    Timestamp,
    Topics,
    FallingOffsets,
    Reversed,
    Doubt(Doubt),
    NoSchema(Part),
    ForeignSchema(Part),
    CurrentSchema(Part),
    FirstMessage(Part),
    LogicalType(Part),
    Guess(Part),
    /// A guess that gives another record than the same JSON in our own spelling.
    ChangingGuess(Part),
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
            loader: Loader::Produce,
            options: Options::default(),
            inform: None,
            max_record_bytes: 0,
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
            losses: HashSet::new(),
            warnings: Vec::new(),
        }
    }

    /// A copy with what a [`Survey`](crate::json_lines::Survey) needs.
    pub(super) fn for_survey(&self) -> Self {
        Target {
            loader: self.loader,
            options: self.options.clone(),
            ignores_timestamps: self.ignores_timestamps,
            retained_since: self.retained_since,
            has_append_time: self.has_append_time,
            ..Target::new(&self.topic, self.partitions, None)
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
                "max.message.bytes" => self.max_record_bytes = value.parse().unwrap_or(0),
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
        let message = self.advice(
            "the record needs a schema, but none is registered, or the topic _schemas may not be read",
            "the record needs a schema, but the schema registry is off. Pass --schemas TOPIC=FILE",
        );
        self.schemas.as_mut().context(message)
    }

    pub(super) fn advice<T>(&self, for_produce: T, for_startup: T) -> T {
        match self.loader {
            Loader::Produce => for_produce,
            Loader::Startup { .. } => for_startup,
        }
    }

    /// If the cluster lacks the schema that a line was saved with, changes `choice` to the topic's subject, and
    /// returns `true`.
    pub(super) fn replace_missing(
        &mut self,
        line: u64,
        part: Part,
        choice: &mut Choice,
    ) -> Result<bool> {
        if !self.schemas()?.is_missing(&choice.name) {
            return Ok(false);
        }
        let (name, topic) = (part.name(), &self.topic);
        let subject = self.subjects[part as usize].clone().with_context(|| {
            let option = ["--key-schema", "--schema"][part as usize];
            let advice = self.advice(
                format!("Register one of them, or choose a subject with {option}"),
                format!("Pass --schemas {topic}-{name}=FILE"),
            );
            format!(
                "this cluster has no schema like the one that the {name} was saved with, and no subject \
                 {topic}-{name}. {advice}"
            )
        })?;
        self.warn(Warning::CurrentSchema(part), line, |_| {
            format!(
                "the {name} was saved with a schema that this cluster lacks, so such records are encoded by the \
                 latest version of {subject}."
            )
        });
        choice.name = SchemaName::Subject(subject, None);
        Ok(true)
    }

    /// Finds the Protobuf message of a saved line in a schema other than the line's own. The first message stands in
    /// only if the line names none, or if the user has chosen that schema.
    pub(super) fn match_message(
        &mut self,
        line: u64,
        part: Part,
        choice: &mut Choice,
    ) -> Result<()> {
        if choice.message.is_some() && self.schemas()?.message(choice)?.is_some() {
            return Ok(());
        }
        let (name, saved) = (part.name(), choice.message.take());
        let Some(first) = self.schemas()?.message(choice)? else {
            return Ok(());
        };
        let (cause, advice) = match saved {
            None => (
                "names no message".to_owned(),
                format!("add `{name}_schema_message` to the lines"),
            ),
            Some(saved) => {
                let cause =
                    format!("was saved as the message {saved:.100}, which the schema lacks");
                ensure!(
                    self.chosen(part).is_some(),
                    "the {name} {cause}. If it was renamed, edit `{name}_schema_message`"
                );
                let option = ["--key-schema-message", "--schema-message"][part as usize];
                (cause, format!("use {option}"))
            }
        };
        self.warn(Warning::FirstMessage(part), line, |_| {
            format!(
                "the {name} {cause}, so such records are encoded as the schema's first message, {first}. To \
                 choose one, {advice}."
            )
        });
        Ok(())
    }

    /// As [`encode`](Self::encode), for JSON that was saved with an earlier version of the chosen schema. `produce`
    /// copies real topics, and cannot be undone, so only a starting broker changes such JSON.
    pub(super) fn encode_earlier(
        &mut self,
        entry: &mut Entry,
        part: Part,
        choice: &Choice,
        json: &str,
    ) -> Result<()> {
        let Err(error) = self.encode(entry, part, choice, json) else {
            return Ok(());
        };
        let failure = |error: anyhow::Error| {
            anyhow!(
                "{error}. It was saved with another schema: edit the line, or register that schema too. \
                 If it is Protobuf, `{}_schema_message` names a message that is no longer the first",
                part.name()
            )
        };
        let adapted = match self.loader {
            Loader::Produce => None,
            Loader::Startup { .. } => self.schemas()?.adapt(choice, json)?,
        };
        let (json, losses) = adapted.ok_or_else(|| failure(error))?;
        self.encode(entry, part, choice, &json).map_err(failure)?;
        for loss in losses {
            let text = format!("in the {}, {loss}.", part.name());
            if self.losses.len() < MAX_LOSSES && self.losses.insert(text.clone()) {
                self.warnings.push(format!("Line {}: {text}", entry.line));
            }
        }
        Ok(())
    }

    /// Sets the key or the value of `entry` to the encoding of `json`.
    pub fn encode(
        &mut self,
        entry: &mut Entry,
        part: Part,
        choice: &Choice,
        json: &str,
    ) -> Result<()> {
        self.encode_from(Origin::Own, entry, part, choice, json)
    }

    pub(super) fn encode_from(
        &mut self,
        origin: Origin,
        entry: &mut Entry,
        part: Part,
        choice: &Choice,
        json: &str,
    ) -> Result<()> {
        let (name, header) = (part.name(), part.header());
        let has_header = entry.headers.iter().any(|(key, _)| key == header);
        ensure!(!has_header, "the header {header} would override the schema");
        // Redpanda Console also leaves open how it has printed other bytes.
        let is_announced = self.options.decimals.is_some() && origin != Origin::RedpandaConsole;
        let loader = self.loader;
        let schemas = self.schemas()?;
        schemas.check(choice)?;
        let (encoded, guess) = (schemas.encode_from(origin, choice, json))
            .map_err(|cause| anyhow!("the {name} does not fit the schema: {cause}"))?;
        // Where digits were announced, a text that is no number is still a guess.
        let is_settled = guess.is_some()
            && is_announced
            && (origin == Origin::Decoded || schemas.encode(choice, json).is_ok());
        if let Some(guess) = guess.filter(|_| !is_settled) {
            let own = schemas.encode(choice, json);
            let (kind, advice) = if own.is_ok_and(|own| own.data != encoded.data) {
                let digits = loader.add_option("decimals", "digits");
                let advice = format!("If the number is meant, remove the quotes, or {digits}");
                ensure!(
                    origin != Origin::OwnOrProxy,
                    "the {name} has a decimal in quotes that could be digits or bytes. {advice}. If the REST proxy has \
                     saved the record, {}, so that {guess}",
                    loader.add_option("decimals", "bytes")
                );
                (Warning::ChangingGuess(part), advice)
            } else {
                let advice = "For an exact copy, save the records with `consume --json`";
                (Warning::Guess(part), advice.to_owned())
            };
            self.warn(kind, entry.line, |_| {
                format!("in the {name}, {guess}, but the export does not show whether that was meant. {advice}.")
            });
        }
        if let Some(misfit) = encoded.misfit {
            self.warn(Warning::LogicalType(part), entry.line, |_| {
                format!("the {name} is written, but consumers that apply logical types will fail on it: {misfit}.")
            });
        }
        *entry.part_mut(part) = Some(encoded.data.into());
        self.check_encoded(entry, part, choice);
        Ok(())
    }

    /// Whether the topic has a subject for this part, and the bytes do not name a version of it.
    fn is_foreign(&self, entry: &Entry, part: Part) -> bool {
        let data = [&entry.key, &entry.value][part as usize];
        let (Some(subject), Some(schemas), Some(data)) =
            (&self.subjects[part as usize], &self.schemas, data)
        else {
            return false;
        };
        let header = entry.headers.iter().rfind(|(key, _)| key == part.header());
        !schemas.is_of_subject(subject, data, header.and_then(|(_, it)| it.as_deref()))
    }

    /// Warns if the topic has a subject for this part, which was encoded by a schema that the subject lacks.
    pub(super) fn check_encoded(&mut self, entry: &Entry, part: Part, choice: &Choice) {
        let own = self.subjects[part as usize].as_ref();
        let is_own = matches!(&choice.name, SchemaName::Subject(it, _) if Some(it) == own);
        let kind = Warning::ForeignSchema(part);
        if !is_own && !self.warned.contains(&kind) && self.is_foreign(entry, part) {
            let name = part.name();
            self.warn(kind, entry.line, |topic| {
                format!(
                    "the {name} is written with a schema that is no version of the subject {topic}-{name}, so \
                     consumers that expect one can fail on it."
                )
            });
        }
    }

    /// Warns if this part, which was not encoded, probably should have been.
    pub fn check_plain(&mut self, entry: &Entry, part: Part) {
        let name = part.name();
        let is_json = matches!(entry.value.as_deref(), Some([b'{' | b'[', ..]));
        if self.is_foreign(entry, part) {
            let (loader, option) = (self.loader, ["--key-schema", "--schema"][part as usize]);
            self.warn(Warning::NoSchema(part), entry.line, |topic| {
                let advice = match loader {
                    Loader::Produce => format!("use `produce {option} {topic}-{name}`"),
                    Loader::Startup { .. } => format!("add \"{name}_subject\": \"{topic}-{name}\" to the line"),
                };
                format!(
                    "the {name} is written without a schema of the subject {topic}-{name}, so consumers that expect \
                     one will fail on it. To encode JSON, {advice}."
                )
            });
        } else if part == Part::Value
            && is_json
            && self.loader == (Loader::Startup { has_schemas: true })
            && self.subjects[part as usize].is_none()
        {
            self.warn(Warning::NoSchema(part), entry.line, |topic| {
                format!(
                    "the value is written without a schema, because none of the given schemas has the subject \
                     {topic}-value. To encode it, pass --schemas {topic}=FILE."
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
            "the timestamp {time} is beyond message.timestamp.{}.max.ms of {topic}. Raise that, or {}",
            if is_ahead { "after" } else { "before" },
            self.advice(
                "use `produce --ignore timestamp`",
                "remove `timestamp` from the lines"
            )
        );
        Ok(())
    }

    /// The remainder keeps the records of a partition together and in order.
    pub(super) fn partition(&mut self, line: u64, saved: Option<u32>) -> Option<u32> {
        let saved = saved.filter(|_| !self.ignores_partitions)?;
        let count = self.partitions.max(1);
        if saved >= count {
            let advice = self.advice(
                "use `produce --ignore partition`",
                "remove `partition` from the lines",
            );
            self.warn(Warning::Partition, line, |topic| {
                format!(
                    "{topic} has no partition {saved}, so such records go to their partition modulo {count}. To \
                     place all records by their keys, {advice}."
                )
            });
        }
        Some(saved % count)
    }

    /// Refuses a record that retention would delete at its next check.
    pub(super) fn timestamp(&mut self, line: u64, saved: Option<i64>) -> Result<Option<i64>> {
        let Some(saved) = saved.filter(|_| !self.ignores_timestamps) else {
            return Ok(None);
        };
        let is_in_seconds = SECONDS.contains(&saved);
        if is_in_seconds {
            self.doubt(line, Doubt::Seconds);
        }
        if self.has_append_time {
            self.warn(Warning::Timestamp, line, |topic| {
                format!("timestamps are replaced, because {topic} has message.timestamp.type=LogAppendTime.")
            });
        } else if (0..self.retained_since).contains(&saved) {
            let unit = if is_in_seconds {
                ", read as milliseconds and not as seconds,"
            } else {
                ""
            };
            let topic = &self.topic;
            let advice = self.advice(
                format!(
                    "Raise it with `highwater configs --bootstrap-server HOST:PORT --alter --topic {topic} \
                     --add-config retention.ms=-1`, or add --ignore timestamp to give them the current time"
                ),
                "Give the topic retention.ms=-1, or remove `timestamp` from the lines".to_owned(),
            );
            bail!(Harm(format!(
                "Line {line}: the timestamp {saved}{unit} is older than retention.ms of {topic}, so such records can \
                 be deleted within minutes. {advice}"
            )));
        }
        Ok(Some(saved))
    }

    pub(super) fn doubt(&mut self, line: u64, doubt: Doubt) {
        self.warn(Warning::Doubt(doubt), line, |topic| doubt.text(topic));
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
