//! The log as a node of `highwater cluster` hands it to that command: one JSON object for each event.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::fmt::format::{DefaultFields, Writer};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Severity {
    /// Not of the log: why a node cannot start, or a panic's message.
    #[default]
    Printed,
    Detail,
    Info,
    Warning,
    Error,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct LogEvent {
    pub(super) severity: Severity,
    /// One of [`highwater_replication::runtime::log_names`], if it is of a kind that matters to the story.
    pub(super) name: String,
    /// With the message, under `message`.
    pub(super) fields: BTreeMap<String, String>,
    /// The message followed by the other fields.
    pub(super) text: String,
    /// As a node on its own would log it.
    pub(super) line: String,
}

impl LogEvent {
    /// What a line of a node's stderr stands for.
    pub(super) fn read(line: String) -> Self {
        serde_json::from_str(&line).unwrap_or_else(|_| Self {
            text: line.clone(),
            line,
            ..Self::default()
        })
    }
}

/// Writes each event as a [`LogEvent`], whose line has the wrapped format.
pub(super) struct AsEvents<F>(pub(super) F);

impl<S, N, F> FormatEvent<S, N> for AsEvents<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut logged = LogEvent {
            severity: match *event.metadata().level() {
                Level::ERROR => Severity::Error,
                Level::WARN => Severity::Warning,
                Level::INFO => Severity::Info,
                _ => Severity::Detail,
            },
            name: event.metadata().name().to_owned(),
            ..LogEvent::default()
        };
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            logged
                .fields
                .insert(field.to_string(), format!("{value:?}"));
        });
        DefaultFields::new().format_fields(Writer::new(&mut logged.text), event)?;
        self.0
            .format_event(context, Writer::new(&mut logged.line), event)?;
        logged.line.truncate(logged.line.trim_end().len());
        let json = serde_json::to_string(&logged).map_err(|_| fmt::Error)?;
        writeln!(writer, "{json}")
    }
}
