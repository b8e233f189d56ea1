//! `highwater drill`: runs the drill until it ends or a signal comes, and prints its report.

use std::ffi::OsString;
use std::io::Write as _;
use std::process::ExitCode;

use highwater_drill::{DrillArguments, NOT_JUDGED};
use tokio::runtime::{Builder, Runtime};

use super::signals::StopSignals;
use super::{failed, print};

pub(super) fn drill(arguments: &DrillArguments) -> ExitCode {
    // Exit code 1 is kept for a broken promise.
    ExitCode::from(run(arguments).unwrap_or_else(|error| {
        let _ = failed(&error);
        NOT_JUDGED
    }))
}

/// Prints how the command has ended for the drill to read, or why it has not.
pub(super) fn guard(command: &[OsString]) -> anyhow::Result<ExitCode> {
    Ok(match runtime()?.block_on(highwater_drill::guard(command)) {
        Ok(report) => print(&report),
        Err(error) => print(&format!("{error:#}")),
    })
}

fn runtime() -> std::io::Result<Runtime> {
    Builder::new_current_thread().enable_all().build()
}

fn run(arguments: &DrillArguments) -> anyhow::Result<u8> {
    runtime()?.block_on(async {
        let mut signals = StopSignals::listen()?;
        let interruption = async { signals.next().await.number };
        let report = highwater_drill::drill(arguments, interruption).await;
        if let Some(error) = report.error() {
            writeln!(std::io::stderr().lock(), "highwater: {error}")?;
        }
        let is_printed = print(&report.to_string()) == ExitCode::SUCCESS;
        Ok(if is_printed || report.is_interrupted() {
            report.exit_code()
        } else {
            NOT_JUDGED
        })
    })
}
