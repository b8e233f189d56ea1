//! `highwater playground`: its arguments, its folder, and its start and end. The rest is in [`highwater_playground`].

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use highwater_playground::{LOG_FILTER, Playground, Ports, open_in_browser, take_ports};
use highwater_test_cluster::folder::{self, TemporaryFolder};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

use super::cluster::output::print_line;
use super::signals::StopSignals;
use super::{LogFormat, announce, logging};
use crate::{COMMIT, runtime};

/// How long the nodes may take to stop; then they are killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(8);
/// How many log lines may wait for the narrator.
const LOG_LINES: usize = 1024;

/// How the playground is started.
#[derive(Debug, Clone, Args)]
pub(super) struct PlaygroundArguments {
    /// Port of the web page; the next ten ports are used too. 0 picks free ports
    #[arg(long, value_name = "PORT", default_value_t = 9640)]
    port: u16,

    /// An empty directory for the data, which is kept on exit; by default a temporary directory is used and then
    /// removed
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,

    /// Only print the page's address, do not open it
    #[arg(long)]
    no_open: bool,

    /// Print the logs of the nodes
    #[arg(long)]
    logs: bool,

    /// Shut down when stdin closes, so that the playground does not outlive the process that started it
    #[arg(long, hide = true)]
    until_stdin_closes: bool,
}

/// Starts the playground, serves until a signal ends it, and returns the exit code.
pub(super) fn playground(arguments: &PlaygroundArguments) -> anyhow::Result<ExitCode> {
    highwater_broker::release::set_commit(COMMIT);
    let runtime = runtime::build()?;
    let done = runtime.block_on(run(arguments));
    runtime.shutdown_background();
    done.map(|()| ExitCode::SUCCESS)
}

async fn run(arguments: &PlaygroundArguments) -> anyhow::Result<()> {
    let mut signals = StopSignals::listen()?;
    if arguments.until_stdin_closes {
        signals.watch_stdin();
    }
    let ports = take_ports(arguments.port).map_err(anyhow::Error::msg)?;
    if let Some(dir) = &arguments.data_dir {
        return play(arguments, ports, prepare_dir(dir)?, &mut signals).await;
    }
    let parent = std::env::temp_dir();
    for left in folder::sweep(&parent) {
        let left = left.display();
        print_line(
            "playground",
            &format!("removed {left}, which was left behind by a cluster that was killed"),
        );
    }
    let temporary =
        TemporaryFolder::make(&parent).context("cannot create a temporary directory")?;
    let path = temporary.path().to_owned();
    let ended = play(arguments, ports, path.clone(), &mut signals).await;
    if let Err(error) = temporary.remove() {
        let path = path.display();
        print_line("playground", &format!("{path} cannot be removed: {error}"));
    }
    ended
}

/// Serves until a signal comes or the cluster fails. When this returns, no node uses `data_dir` any more.
async fn play(
    arguments: &PlaygroundArguments,
    ports: Ports,
    data_dir: PathBuf,
    signals: &mut StopSignals,
) -> anyhow::Result<()> {
    let (logs, log_lines) = mpsc::channel(LOG_LINES);
    let prints_logs = arguments.logs;
    let on_line = move |node: &str, line: &str| {
        if prints_logs {
            print_line(if node.is_empty() { "playground" } else { node }, line);
        }
        if !node.is_empty() {
            // A node must not wait for the narrator, so a line is dropped when the channel is full.
            drop(logs.try_send((node.to_owned(), line.to_owned())));
        }
    };
    logging::begin_for_nodes(LOG_FILTER, LogFormat::Json, on_line).map_err(anyhow::Error::msg)?;
    let playground = Playground::new(ports, data_dir, log_lines)?;
    let ended = tokio::select! {
        failed = serve(&playground, arguments.no_open) => failed,
        received = signals.next() => {
            print_line("playground", &format!("{}: stopping", received.name));
            Ok(())
        }
    };
    let cluster = playground.close_page();
    // What does not stop in time, or not before another signal, is killed.
    tokio::select! {
        _ = timeout(STOP_TIMEOUT, cluster.stop()) => {}
        _ = signals.next_on_purpose(Instant::now()) => {}
    }
    cluster.close().await;
    ended
}

/// Starts the cluster and serves. Ends only by an error.
async fn serve(playground: &Playground, no_open: bool) -> anyhow::Result<()> {
    playground.start().await?;
    let (url, cluster) = (playground.url(), playground.cluster());
    let (bootstrap, data) = (cluster.bootstrap_servers(), cluster.plan.data_dir.display());
    announce(&format!(
        "\nThe playground is ready. Open\n  {url}\n\nIts brokers: {bootstrap} (data in {data})\n\
         Ctrl-C stops all.\n\n"
    ));
    if !no_open {
        open_in_browser(url);
    }
    anyhow::bail!(
        "{}; run with --logs for details",
        cluster.until_failed().await
    )
}

/// The folder for the data, which is made if it is not there and has to be empty.
fn prepare_dir(dir: &Path) -> anyhow::Result<PathBuf> {
    std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let mut entries =
        std::fs::read_dir(dir).with_context(|| format!("cannot read {}", dir.display()))?;
    if entries.next().is_some() {
        anyhow::bail!(
            "{} is not empty: the playground needs an empty directory",
            dir.display()
        );
    }
    Ok(std::path::absolute(dir)?)
}

#[cfg(test)]
mod tests {
    use super::super::in_full;
    use super::*;

    #[test]
    fn a_folder_with_something_in_it_is_refused_and_left_as_it_is() {
        let dir = tempfile::tempdir().expect("a folder");
        let inner = dir.path().join("new");
        assert_eq!(prepare_dir(&inner).ok(), Some(inner));
        let error = prepare_dir(dir.path()).expect_err("not empty").to_string();
        assert!(error.contains("is not empty"), "{error}");
        assert!(dir.path().join("new").is_dir());
        let file = dir.path().join("file");
        std::fs::write(&file, "x").expect("written");
        let error = in_full(&prepare_dir(&file).expect_err("a file"));
        assert!(error.starts_with("cannot create "), "{error}");
        assert_eq!(std::fs::read(&file).expect("there still"), b"x");
    }
}
