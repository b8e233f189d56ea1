//! Log lines on stderr.

use std::io::{self, IsTerminal as _};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use highwater_broker::metrics::LINES_LEFT_OUT;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::writer::BoxMakeWriter;
use tracing_subscriber::layer::{Layer as _, SubscriberExt as _};
use tracing_subscriber::util::SubscriberInitExt as _;

use super::log_budget::LogBudget;
use super::log_events::AsEvents;
use super::log_filter::LogFilter;
use super::{LogFormat, StartArguments};

/// Variable with the filter when the command line has none.
pub(super) const FILTER_VARIABLE: &str = "HIGHWATER_LOG";
/// Variable with the format when the command line has none.
pub(super) const FORMAT_VARIABLE: &str = "HIGHWATER_LOG_FORMAT";
const DEFAULT_FILTER: &str = "info";
/// What the consensus says of itself; the controller says what matters of it. A filter that names it is left alone.
const CONSENSUS: &str = "openraft";

/// Begins to log as the command line or the environment asks for, until a client changes the levels.
///
/// # Errors
/// A sentence, when the filter or the format cannot be read.
pub(super) fn begin(
    arguments: &StartArguments,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<(), String> {
    let (filter, format) = settings(arguments, variable)?;
    let filter = LogFilter::new(filter);
    let levels = Arc::clone(&filter.levels);
    install(
        filter,
        format,
        arguments.log_events,
        BoxMakeWriter::new(|| Stderr),
    )?;
    highwater_broker::loggers::serve(levels);
    Ok(())
}

/// Begins to log in a process that runs several nodes. `on_line` gets each line with the name of its node, which is
/// empty for a line of no node.
///
/// # Errors
/// A sentence, when the filter cannot be read.
pub(super) fn begin_for_nodes(
    filter: &str,
    format: LogFormat,
    on_line: impl Fn(&str, &str) + Send + Sync + 'static,
) -> Result<(), String> {
    let lines = Arc::new(NodeLines(Box::new(on_line)));
    let filter = LogFilter::new(parse_filter(filter)?);
    install(filter, format, false, BoxMakeWriter::new(lines))
}

/// Writes a whole log line to stderr. If that fails, as on a full disk or a pipe without a reader, the line is dropped
/// and counted, and the node goes on.
pub(super) fn write_line(line: &[u8]) {
    /// Whether the disk became full in the middle of the last line, which the next one must not continue.
    static IS_CUT: AtomicBool = AtomicBool::new(false);
    let mut stderr = io::stderr().lock();
    let mut is_cut = IS_CUT.load(Relaxed);
    if write_after_cut(&mut stderr, line, &mut is_cut).is_err() {
        LINES_LEFT_OUT.fetch_add(1, Relaxed);
    }
    IS_CUT.store(is_cut, Relaxed);
}

fn write_after_cut(out: &mut impl io::Write, line: &[u8], is_cut: &mut bool) -> io::Result<()> {
    if *is_cut {
        out.write_all(b"\n")?;
        *is_cut = false;
    }
    let written = loop {
        match out.write(line) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            result => break result?,
        }
    };
    out.write_all(&line[written..])
        .inspect_err(|_| *is_cut = written > 0)
}

struct Stderr;

impl io::Write for Stderr {
    /// Each event is written in one call.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        write_line(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

type OnLine = dyn Fn(&str, &str) + Send + Sync;

struct NodeLines(Box<OnLine>);

impl io::Write for &NodeLines {
    /// Each event is written in one call, by the thread that logs it.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if let Some(node) = highwater_host::node_name() {
            self.0(&node, String::from_utf8_lossy(line).trim_end());
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn install(
    filter: LogFilter,
    format: LogFormat,
    as_events: bool,
    writer: BoxMakeWriter,
) -> Result<(), String> {
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(writer)
        // The library would report them with `eprintln!`, which panics when stderr is what has failed.
        .log_internal_errors(false);
    let lines = match format {
        LogFormat::Json if as_events => lines
            .json()
            .flatten_event(true)
            .map_event_format(AsEvents)
            .boxed(),
        LogFormat::Text if as_events => lines.with_ansi(false).map_event_format(AsEvents).boxed(),
        LogFormat::Json => lines.json().flatten_event(true).boxed(),
        LogFormat::Text => lines.with_ansi(io::stderr().is_terminal()).boxed(),
    };
    let filtered = tracing_subscriber::registry().with(lines).with(filter);
    let begun = filtered.with(LogBudget::new()).try_init();
    begun.map_err(|error| format!("cannot initialise logging: {error}"))
}

fn settings(
    arguments: &StartArguments,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<(EnvFilter, LogFormat), String> {
    let given = |name: &str| variable(name).filter(|text| !text.is_empty());
    let filter = arguments.log.clone().or_else(|| given(FILTER_VARIABLE));
    let filter = parse_filter(filter.as_deref().unwrap_or(DEFAULT_FILTER))?;
    let format = match (arguments.log_format, given(FORMAT_VARIABLE)) {
        (Some(format), _) => format,
        (None, None) => LogFormat::Text,
        (None, Some(text)) => <LogFormat as clap::ValueEnum>::from_str(&text, true)
            .map_err(|_| format!("invalid {FORMAT_VARIABLE} '{text}': text or json is expected"))?,
    };
    Ok((filter, format))
}

fn parse_filter(filter: &str) -> Result<EnvFilter, String> {
    let directives = if filter.contains(CONSENSUS) {
        filter.to_owned()
    } else {
        format!("{filter},{CONSENSUS}=off")
    };
    EnvFilter::try_new(directives).map_err(|error| {
        format!("invalid log filter '{filter}': a filter such as info or highwater=debug,warn is expected ({error})")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arguments(log: Option<&str>, log_format: Option<LogFormat>) -> StartArguments {
        StartArguments {
            log: log.map(str::to_owned),
            log_format,
            ..StartArguments::default()
        }
    }

    #[test]
    fn the_command_line_wins_over_the_environment() {
        let variable = |name: &str| match name {
            FILTER_VARIABLE => Some("warn".to_owned()),
            FORMAT_VARIABLE => Some("JSON".to_owned()),
            _ => None,
        };
        let (filter, format) = settings(&arguments(None, None), variable).expect("the environment");
        assert_eq!(
            (filter.to_string().as_str(), format),
            ("openraft=off,warn", LogFormat::Json)
        );
        let given = arguments(Some("debug"), Some(LogFormat::Text));
        let (filter, format) = settings(&given, variable).expect("the command line");
        assert_eq!(
            (filter.to_string().as_str(), format),
            ("openraft=off,debug", LogFormat::Text)
        );
        let (filter, format) = settings(&arguments(None, None), |_| None).expect("the defaults");
        assert_eq!(
            (filter.to_string().as_str(), format),
            ("openraft=off,info", LogFormat::Text)
        );
    }

    #[test]
    fn the_line_after_one_that_was_cut_begins_on_a_line_of_its_own() {
        let (mut disk, mut is_cut) = ([0; 3], false);
        assert!(write_after_cut(&mut &mut disk[..], b"first\n", &mut is_cut).is_err());
        assert!(write_after_cut(&mut &mut disk[3..], b"second\n", &mut is_cut).is_err());
        let mut disk = disk.to_vec();
        for line in ["third\n", "fourth\n"] {
            write_after_cut(&mut disk, line.as_bytes(), &mut is_cut).expect("there is space");
        }
        assert_eq!(disk, b"fir\nthird\nfourth\n");
    }

    #[test]
    fn what_cannot_be_read_is_refused() {
        assert!(settings(&arguments(Some("highwater=loud"), None), |_| None).is_err());
        let variable = |name: &str| (name == FORMAT_VARIABLE).then(|| "xml".to_owned());
        let error = settings(&arguments(None, None), variable).expect_err("xml");
        assert_eq!(
            error,
            "invalid HIGHWATER_LOG_FORMAT 'xml': text or json is expected"
        );
    }
}
