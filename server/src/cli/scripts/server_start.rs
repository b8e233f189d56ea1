//! `kafka-server-start.sh`: a start with a pid file, in the foreground or as a daemon.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use anyhow::{Context as _, bail};
use clap::Args;

use super::pid_file::{Node, PidDir};
use crate::cli::settings::SettingsArguments;

#[derive(Debug, Args)]
pub(crate) struct ServerStartArguments {
    /// Run in the background, with the log in $LOG_DIR/server.log; also written -daemon
    #[arg(long)]
    daemon: bool,

    /// Properties file
    #[arg(value_name = "SERVER.PROPERTIES")]
    file: PathBuf,

    /// Set a configuration key; takes precedence over the file
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<String>,

    /// This is the daemon, and stdin is a socket on which its parent waits
    #[arg(long, hide = true, conflicts_with = "daemon")]
    detached: bool,
}

pub(super) fn run(
    arguments: &ServerStartArguments,
    called_as: Option<&Path>,
    start: impl FnOnce(SettingsArguments, fn() -> anyhow::Result<()>) -> ExitCode,
) -> anyhow::Result<ExitCode> {
    let settings =
        SettingsArguments::of_script(arguments.file.clone(), arguments.overrides.clone());
    let config = settings.load(std::env::vars_os())?.current();
    if arguments.daemon {
        spawn_daemon(arguments, &log_dir(called_as))?;
        return Ok(ExitCode::SUCCESS);
    }
    let node = Node {
        id: config.node_id,
        is_broker: config.quorum.roles.broker,
        is_controller: config.quorum.roles.controller,
    };
    let registered =
        PidDir::open().and_then(|dir| dir.register(&node).context("cannot write the pid file"));
    let _pid_file = match registered {
        Ok(file) => Some(file),
        Err(error) if arguments.detached => return Err(error),
        // In the foreground there are other ways to stop it, and a container may have nowhere to write.
        Err(error) => {
            writeln!(
                io::stderr(),
                "kafka-server-stop.sh will not find this node: {error:#}"
            )?;
            None
        }
    };
    if !arguments.detached {
        return Ok(start(settings, || Ok(())));
    }
    rustix::process::setsid().context("cannot detach from the terminal")?;
    Ok(start(settings, report_to_parent))
}

fn report_to_parent() -> anyhow::Result<()> {
    // Only now: after a refused start, the output is still that of the node that runs.
    if rustix::fs::fstat(io::stdout())?.st_size > 0 {
        rustix::fs::ftruncate(io::stdout(), 0).context("cannot truncate kafkaServer.out")?;
    }
    rustix::io::write(io::stdin(), &[0]).context("cannot report to the parent process")?;
    Ok(())
}

/// Returns when the daemon has its addresses and directories. Readiness may need nodes that are started next.
fn spawn_daemon(arguments: &ServerStartArguments, log_dir: &Path) -> anyhow::Result<()> {
    let log = log_dir.join("server.log");
    let open = || {
        fs::create_dir_all(log_dir)?;
        let append = |path: &Path| File::options().create(true).append(true).open(path);
        io::Result::Ok((append(&log_dir.join("kafkaServer.out"))?, append(&log)?))
    };
    let (stdout, stderr) = open().with_context(|| {
        let dir = log_dir.display();
        format!("cannot write the log to {dir} (set LOG_DIR to use another directory)")
    })?;
    let (mut report, stdin) = UnixStream::pair()?;
    let mut daemon = Command::new(std::env::current_exe()?)
        .arg0("highwater")
        .args(["server-start", "--detached"])
        .args(
            arguments
                .overrides
                .iter()
                .map(|entry| format!("--override={entry}")),
        )
        .arg("--")
        .arg(&arguments.file)
        .stdin(OwnedFd::from(stdin))
        .stdout(stdout)
        .stderr(stderr)
        .spawn()
        .context("cannot start the daemon")?;
    if report.read_exact(&mut [0]).is_err() {
        bail!(
            "the daemon has ended ({}): see {}",
            daemon.wait()?,
            log.display()
        );
    }
    Ok(())
}

/// `LOG_DIR`, else `logs` beside the directory of the script, as in Kafka's distribution.
fn log_dir(script: Option<&Path>) -> PathBuf {
    if let Some(dir) = std::env::var_os("LOG_DIR").filter(|dir| !dir.is_empty()) {
        return dir.into();
    }
    let bin = script.and_then(|script| match script.parent() {
        Some(dir) if !dir.as_os_str().is_empty() => Some(dir.to_owned()),
        _ => {
            std::env::split_paths(&std::env::var_os("PATH")?).find(|dir| dir.join(script).is_file())
        }
    });
    bin.map_or_else(|| "logs".into(), |bin| bin.join("../logs"))
}
