//! How a tool fails. An error is one clear sentence for stderr, unless it is one of these:
//!
//! - a [`KafkaError`]: the cluster refused or did not answer, which each of Kafka's tools words in its own way;
//! - an [`io::Error`]: the output cannot be written;
//! - an [`Exit`].
//!
//! A tool that goes on after a refusal, or prints an incomplete list, calls [`fail_at_end`].

use std::io;
use std::io::Write;
use std::process::ExitCode;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Error, Result, bail};
use highwater_cluster_client::admin::KafkaError;

use crate::{printable, secrets};

/// The exit code after a failure, as in Kafka.
const FAILURE: u8 = 1;

static HAS_FAILED: AtomicBool = AtomicBool::new(false);
static EXPLANATION: OnceLock<String> = OnceLock::new();

/// Everything was reported already; only the exit code is left.
#[derive(Debug, thiserror::Error)]
#[error("the tool exits with code {0}")]
pub struct Exit(pub u8);

/// Lets the command go on, but makes it exit with code 1, even if the reader of its output has gone by then.
pub fn fail_at_end() {
    HAS_FAILED.store(true, Ordering::Relaxed);
}

/// Says on stderr what was refused or is left out, and calls [`fail_at_end`].
pub fn warn_and_fail(text: &str) {
    fail_at_end();
    warn(text);
}

/// Sets the sentence that is printed last if the command fails.
pub fn explain_failure(text: String) {
    EXPLANATION.get_or_init(|| text);
}

/// Reports the result of a command on stderr, and returns the exit code.
pub fn conclude(result: Result<()>) -> ExitCode {
    if let Err(error) = result {
        match (error.downcast_ref::<io::Error>(), error.downcast_ref()) {
            // A broken pipe, as with `| head`, is not a failure.
            (Some(error), _) if error.kind() == io::ErrorKind::BrokenPipe => {}
            (_, Some(Exit(FAILURE))) => fail_at_end(),
            (_, Some(Exit(code))) => return ExitCode::from(*code),
            _ => warn_and_fail(&in_full(&error)),
        }
    }
    if !HAS_FAILED.load(Ordering::Relaxed) {
        return ExitCode::SUCCESS;
    }
    if let Some(text) = EXPLANATION.get() {
        warn(text);
    }
    ExitCode::from(FAILURE)
}

/// Formats an error. An error from the cluster is printed like a Java exception, with its package and class.
pub fn in_full(error: &Error) -> String {
    match error.downcast_ref::<KafkaError>() {
        Some(error) => error.in_full(),
        None if error.is::<io::Error>() => format!("cannot write: {error}"),
        None => error.to_string(),
    }
}

/// The text of an error, for a tool that puts words of its own around it. An [`Exit`] or a failure to write is returned
/// as it is.
pub fn reason(error: Error) -> Result<String> {
    if error.is::<Exit>() || error.is::<io::Error>() {
        return Err(error);
    }
    Ok(in_full(&error))
}

/// Prints `text` and fails with exit code 1, like the Kafka tools that report errors on stdout.
pub fn fail_on(out: &mut dyn Write, text: &str) -> Result<()> {
    if writeln!(out, "{text}").and_then(|()| out.flush()).is_err() {
        warn(text);
    }
    bail!(Exit(FAILURE))
}

/// Writes a line to stderr, without control characters and the arguments' secrets; where stderr is gone, the line is lost.
pub fn warn(text: &str) {
    let arguments = std::env::args_os().skip(1);
    let arguments = arguments.map(|one| one.to_string_lossy().into_owned());
    let text = secrets::hide(text, arguments);
    let _ = writeln!(io::stderr().lock(), "{}", printable::lines(&text));
}
