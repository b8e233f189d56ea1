//! `highwater playground`: a test cluster of three real brokers and a controller, and a page on which replication can be
//! watched, broken and repaired. Nothing is simulated: what the page shows is asked from the brokers, and read from
//! their logs.

mod action;
mod admin;
mod consumer;
mod director;
mod lessons;
mod log_tail;
mod narrator;
mod observer;
mod page;
mod plan;
mod producer;
mod site;
mod view;
mod world;

use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use highwater_test_cluster::Cluster;
use highwater_test_cluster::folder::{self, TemporaryFolder};
use highwater_web::WebServer;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use uuid::Uuid;

use self::plan::{BROKERS, Plan};
use self::site::{Gate, PlaygroundSite};
use self::world::{LAG_MS, World};
use super::cluster::children::print_line;
use super::signals::StopSignals;
use super::{LogFormat, logging, print};
use crate::{COMMIT, runtime};

/// How long the nodes may take to stop; then they are killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(8);
/// The narrator reads the lines about single partitions.
const LOG_FILTER: &str = "info,highwater_replication::runtime::partition=debug";
/// Lines of logs that wait to be looked at.
const LOG_LINES: usize = 1024;

/// How the playground is started.
#[derive(Debug, Clone, Args)]
pub(super) struct PlaygroundArguments {
    /// Port of the page; ten more are taken after it. 0: free ones
    #[arg(long, value_name = "PORT", default_value_t = 9640)]
    port: u16,

    /// An empty folder for the data, which is kept; without it a temporary one is used and removed at the end
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,

    /// Only print the page's address, do not open it
    #[arg(long)]
    no_open: bool,

    /// Print the logs of the nodes
    #[arg(long)]
    logs: bool,

    /// Stop when stdin ends: for a process that must not leave the playground behind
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
    let (first_port, page_socket) = plan::take_ports(arguments.port).map_err(anyhow::Error::msg)?;
    let temporary = match &arguments.data_dir {
        Some(_) => None,
        None => {
            let all = std::env::temp_dir();
            for left in folder::sweep(&all) {
                let text = format!(
                    "removed {}, which a cluster that was killed left",
                    left.display()
                );
                print_line("playground", &text);
            }
            Some(TemporaryFolder::make(&all).context("cannot make a temporary folder")?)
        }
    };
    let data_dir = match (&arguments.data_dir, &temporary) {
        (Some(dir), _) => prepare_dir(dir)?,
        (None, Some(dir)) => dir.path().to_owned(),
        (None, None) => anyhow::bail!("there is no folder for the data"),
    };
    let ended = play(arguments, first_port, page_socket, data_dir, &mut signals).await;
    if let Some(dir) = temporary {
        let path = dir.path().to_owned();
        if let Err(error) = dir.remove() {
            print_line(
                "playground",
                &format!("{} cannot be removed: {error}", path.display()),
            );
        }
    }
    ended
}

/// Starts all, serves until a signal comes or it cannot go on, and stops all again: nothing runs in `data_dir` after it.
async fn play(
    arguments: &PlaygroundArguments,
    first_port: u16,
    page_socket: std::net::TcpListener,
    data_dir: PathBuf,
    signals: &mut StopSignals,
) -> anyhow::Result<()> {
    let (logs, mut log_lines) = mpsc::channel(LOG_LINES);
    let prints_logs = arguments.logs;
    let on_line = move |node: &str, line: &str| {
        if prints_logs {
            print_line(if node.is_empty() { "playground" } else { node }, line);
        }
        if !node.is_empty() {
            // A line that nobody has time for is left out.
            drop(logs.try_send((node.to_owned(), line.to_owned())));
        }
    };
    logging::begin_for_nodes(LOG_FILTER, LogFormat::Json, on_line).map_err(anyhow::Error::msg)?;
    let plan = Plan { first_port };
    let cluster = Arc::new(Cluster::new(plan.cluster(data_dir))?);
    let world = Arc::new(World::new(plan, Arc::clone(&cluster)));
    let told = Arc::downgrade(&world);
    cluster.observe_decisions(Arc::new(move |before, after| {
        if let Some(world) = told.upgrade() {
            world.on_decision(before, after);
        }
    }));
    let token = Uuid::new_v4().simple().to_string();
    let url = format!("http://127.0.0.1:{first_port}/?token={token}");
    page_socket.set_nonblocking(true)?;
    let site = PlaygroundSite::new(Arc::clone(&world), Gate::new(token, first_port));
    let web = WebServer::on_socket(TcpListener::from_std(page_socket)?, Arc::new(site))?;

    let of_logs = Arc::clone(&world);
    tokio::spawn(async move {
        while let Some((node, line)) = log_lines.recv().await {
            of_logs.on_log(&node, &line);
        }
    });
    let ended = tokio::select! {
        failed = serve(&world, &url, arguments.no_open) => failed,
        received = signals.next() => {
            print_line("playground", &format!("{}: stopping", received.name));
            Ok(())
        }
    };
    web.stop();
    // What does not stop in time, or not before another signal, is killed.
    tokio::select! {
        _ = timeout(STOP_TIMEOUT, cluster.stop()) => {}
        _ = signals.next_on_purpose(Instant::now()) => {}
    }
    cluster.close().await;
    ended
}

/// Starts the cluster and serves. Ends only by an error.
async fn serve(world: &Arc<World>, url: &str, no_open: bool) -> anyhow::Result<()> {
    for broker in BROKERS {
        world.set_lag(broker, LAG_MS);
    }
    world.cluster.start().await?;
    tokio::spawn(observer::observe(Arc::clone(world)));
    tokio::spawn(Arc::clone(world).produce_at_rate());
    let prepared = world.prepare(LAG_MS, &BROKERS, 2).await;
    prepared
        .map_err(|error| anyhow::anyhow!("{error}; --logs tells more"))
        .context("the cluster does not come to serve")?;
    print_ready(world, url);
    if !no_open {
        open(url);
    }
    anyhow::bail!("{}; --logs tells more", world.cluster.until_failed().await)
}

/// The folder for the data, which is made if it is not there and has to be empty.
fn prepare_dir(dir: &Path) -> anyhow::Result<PathBuf> {
    std::fs::create_dir_all(dir).with_context(|| format!("cannot make {}", dir.display()))?;
    let mut entries =
        std::fs::read_dir(dir).with_context(|| format!("cannot read {}", dir.display()))?;
    if entries.next().is_some() {
        anyhow::bail!(
            "{} is not empty: the playground begins with an empty folder",
            dir.display()
        );
    }
    Ok(std::path::absolute(dir)?)
}

fn print_ready(world: &World, url: &str) {
    let bootstrap = world.cluster.bootstrap_servers();
    let data = world.cluster.plan.data_dir.display();
    let text = format!(
        "\nThe playground is ready. Open\n  {url}\n\nIts brokers: {bootstrap} (data in {data})\n\
         Ctrl-C stops all.\n\n"
    );
    // A reader that has gone away does not matter.
    print(&text);
}

/// Opens the page in the browser of this desktop, if there is one.
fn open(url: &str) {
    let program = if cfg!(target_os = "macos") {
        "open"
    } else {
        "xdg-open"
    };
    match opener(program, url).spawn() {
        Ok(mut child) => {
            // Waited for, so that no process is left half-way; it says nothing that matters.
            std::thread::spawn(move || drop(child.wait()));
        }
        Err(error) => tracing::debug!(%error, program, "the page is not opened"),
    }
}

/// In a process group of its own: Ctrl-C on the terminal is not for a browser that it starts.
fn opener(program: &str, url: &str) -> Command {
    let mut opener = Command::new(program);
    opener
        .arg(url)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .process_group(0);
    opener
}

#[cfg(test)]
mod tests {
    use super::super::in_full;
    use super::*;

    #[test]
    fn a_signal_to_the_group_of_the_terminal_does_not_reach_the_browser() {
        let mut browser = opener("sleep", "20").spawn().expect("started");
        let pid = rustix::process::Pid::from_child(&browser);
        let group = rustix::process::getpgid(Some(pid));
        browser.kill().and_then(|()| browser.wait()).expect("ended");
        assert_eq!(group, Ok(pid));
    }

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
        assert!(error.starts_with("cannot make "), "{error}");
        assert_eq!(std::fs::read(&file).expect("there still"), b"x");
    }
}
