//! `highwater schemas`. It uses the registry's HTTP API, because only a registry may write to its topic.

mod address;
mod http;
mod redirect;

use std::collections::HashSet;
use std::io::{self, IsTerminal as _, Write};
use std::path::PathBuf;

use anyhow::{Result, bail, ensure};
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, value_parser};
use highwater_subjects::files::{
    CallError, Options, Outcome, Registry, SchemaFiles, Stored, Verdict, escaped,
};
use highwater_subjects::{Code, Reference};
use highwater_tool_basics::error::warn;
use highwater_tool_basics::printable::{self, Printable};
use serde::Deserialize;
use serde_json::Value;

use self::address::RegistryOptions;
use crate::short_forms::ShortCommand;
use crate::table::Table;

#[derive(Debug, Args)]
struct Files {
    /// Avro, Protobuf or JSON Schema files, or folders of them. TOPIC=FILE is the schema of a topic's values, and
    /// TOPIC-key=FILE that of its keys
    #[arg(required = true, value_name = "[TOPIC=]PATH")]
    paths: Vec<PathBuf>,

    /// Subject for a single file [default: TOPIC-value or TOPIC-key if the file is named so, otherwise its Avro name or
    /// its path]
    #[arg(short, long, value_parser = NonEmptyStringValueParser::new())]
    subject: Option<String>,

    /// Also look for imported and referenced files in this folder; may be repeated
    #[arg(short = 'I', long, value_name = "DIR")]
    include: Vec<PathBuf>,

    /// Use the normalized form, which serializers with normalize.schemas=true look for
    #[arg(long)]
    normalize: bool,
}

impl Files {
    fn options(&self) -> Options {
        Options {
            normalizes: self.normalize,
            ..Options::default()
        }
    }

    fn read(&self) -> Result<SchemaFiles> {
        let files = SchemaFiles::read(&self.paths, &self.include, self.subject.as_deref())?;
        files.warnings.iter().for_each(|it| warn(it));
        Ok(files)
    }

    /// Prints an outcome, with a warning if the user has probably meant another subject.
    fn report(&self, outcome: &Outcome<'_>, out: &mut dyn Write) -> io::Result<()> {
        writeln!(Printable(out), "{outcome}")?;
        out.flush()?;
        let is_new = matches!(outcome.verdict, Verdict::Registered { version: 1, .. });
        let file = outcome.file;
        if is_new && self.subject.is_none() && !file.is_of_topic() && self.paths == [&*file.path] {
            warn(&format!(
                "The subject {} belongs to no topic. For a topic's schema, pass TOPIC=FILE; for an \
                 imported file, pass the folder in which its import path begins.",
                file.subject
            ));
        }
        Ok(())
    }
}

#[derive(Debug, Args)]
pub(crate) struct Register {
    #[command(flatten)]
    files: Files,

    #[command(flatten)]
    registry: RegistryOptions,
}

impl ShortCommand for Register {
    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let (files, mut printed) = (self.files.read()?, Ok(()));
        let registry = self.registry.connect().await?;
        // A closed output must not leave a part of the files unregistered.
        let report = |outcome: &Outcome<'_>| {
            if printed.is_ok() {
                printed = self.files.report(outcome, out);
            }
        };
        files
            .register(&*registry, self.files.options(), report)
            .await?;
        Ok(printed?)
    }
}

#[derive(Debug, Args)]
pub(crate) struct Check {
    #[command(flatten)]
    files: Files,

    #[command(flatten)]
    registry: RegistryOptions,
}

impl ShortCommand for Check {
    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let files = self.files.read()?;
        let registry = self.registry.connect().await?;
        let checked = files.check(&*registry, self.files.options()).await?;
        let outcomes = &checked.outcomes;
        let printed = outcomes
            .iter()
            .try_for_each(|it| self.files.report(it, out));
        checked.warnings.iter().for_each(|it| warn(it));
        let count = |is_counted: fn(&Verdict) -> bool| {
            let counted = outcomes.iter().filter(|it| is_counted(&it.verdict));
            HashSet::<_>::from_iter(counted.map(|it| &it.file.subject)).len()
        };
        let all = count(|_| true);
        let failed = count(|it| matches!(it, Verdict::Incompatible(_)));
        ensure!(failed == 0, "Incompatible schemas: {failed} of {all}.");
        let refused = count(|it| matches!(it, Verdict::Refused(_)));
        ensure!(
            refused == 0,
            "Schemas that cannot be registered: {refused} of {all}."
        );
        Ok(printed?)
    }
}

#[derive(Debug, Args)]
pub(crate) struct List {
    /// List the versions of this subject
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    subject: Option<String>,

    #[command(flatten)]
    registry: RegistryOptions,
}

impl ShortCommand for List {
    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let registry = self.registry.connect().await?;
        let Some(subject) = &self.subject else {
            for subject in registry.get::<Vec<String>>("/subjects").await? {
                writeln!(out, "{}", printable::cell(&subject))?;
            }
            return Ok(());
        };
        let (path, mut versions) = (
            format!("/subjects/{}/versions", escaped(subject)),
            Vec::<Stored>::new(),
        );
        for number in registry.get::<Vec<i32>>(&path).await? {
            versions.push(registry.get(&format!("{path}/{number}")).await?);
        }
        let mut table = Table::new(&versions);
        table.column("VERSION", |it| it.version);
        table.column("ID", |it| it.id);
        table.column("TYPE", |it| &it.schema_type);
        table.column("REFERENCES", |it| listed(&it.references));
        Ok(table.print_with_tabs(out)?)
    }
}

fn listed(references: &[Reference]) -> String {
    Vec::from_iter(
        references
            .iter()
            .map(|it| format!("{} version {}", it.subject, it.version)),
    )
    .join(", ")
}

#[derive(Debug, Args)]
pub(crate) struct Get {
    /// Subject, such as orders-value
    #[arg(required_unless_present = "id", value_parser = NonEmptyStringValueParser::new())]
    subject: Option<String>,

    /// Version of the subject
    #[arg(value_name = "VERSION", default_value = "latest", value_parser = NonEmptyStringValueParser::new())]
    number: String,

    /// Print the schema with this id
    #[arg(long, conflicts_with = "subject")]
    id: Option<u32>,

    /// Print the registry's whole response, with the type and the references
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    registry: RegistryOptions,
}

#[derive(Deserialize)]
struct Text {
    schema: String,
    #[serde(default)]
    references: Vec<Reference>,
}

impl ShortCommand for Get {
    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let registry = self.registry.connect().await?;
        let subject = self.subject.unwrap_or_default();
        let target = match self.id {
            Some(id) => format!("/schemas/ids/{id}"),
            None => format!(
                "/subjects/{}/versions/{}",
                escaped(&subject),
                escaped(&self.number)
            ),
        };
        let mut text = if self.json {
            registry.get::<Value>(&target).await?.to_string()
        } else {
            let Text { schema, references } = registry.get(&target).await?;
            if !references.is_empty() {
                warn(&format!("The schema refers to {}.", listed(&references)));
            }
            schema
        };
        // A file must get the exact text.
        if io::stdout().is_terminal() {
            text = printable::lines(&text).into_owned();
        }
        Ok(writeln!(out, "{}", text.trim_end())?)
    }
}

#[derive(Debug, Args)]
pub(crate) struct Delete {
    /// Subject, such as orders-value
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    subject: String,

    /// Delete only this version
    #[arg(value_name = "VERSION", value_parser = value_parser!(i32).range(1..))]
    number: Option<i32>,

    /// Also remove the schemas' ids, after which their records can no longer be decoded
    #[arg(long)]
    permanent: bool,

    #[command(flatten)]
    registry: RegistryOptions,
}

impl Delete {
    /// Returns the versions that were deleted.
    async fn send(&self, registry: &dyn Registry, permanent: bool) -> Result<Vec<i32>, CallError> {
        let version = self
            .number
            .map(|it| format!("/versions/{it}"))
            .unwrap_or_default();
        let target = format!(
            "/subjects/{}{version}?permanent={permanent}",
            escaped(&self.subject)
        );
        match self.number {
            Some(_) => Ok(vec![registry.ask("DELETE", &target, String::new()).await?]),
            None => registry.ask("DELETE", &target, String::new()).await,
        }
    }

    fn report(&self, what: &str, versions: &[i32], out: &mut dyn Write) -> io::Result<()> {
        let noun = if versions.len() == 1 {
            "version"
        } else {
            "versions"
        };
        let numbers = Vec::from_iter(versions.iter().map(i32::to_string)).join(", ");
        writeln!(
            Printable(out),
            "{what} {noun} {numbers} of subject {}.",
            self.subject
        )
    }
}

impl ShortCommand for Delete {
    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let registry = self.registry.connect().await?;
        // The API removes only what has been soft-deleted.
        let printed = match self.send(&*registry, false).await {
            Err(error)
                if self.permanent
                    && (error.is(Code::SubjectDeleted) || error.is(Code::VersionDeleted)) =>
            {
                Ok(())
            }
            Err(error) => bail!("Cannot delete from subject {}: {error}", self.subject),
            Ok(versions) => self.report("Deleted", &versions, out),
        };
        if self.permanent {
            self.report(
                "Permanently removed",
                &self.send(&*registry, true).await?,
                out,
            )?;
        }
        Ok(printed?)
    }
}
