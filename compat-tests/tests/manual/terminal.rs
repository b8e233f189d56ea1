//! The terminals of one reader: a folder, ports of their own, shell variables, and the nodes that run.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use compat_tests::cache::workspace_root;
use compat_tests::highwater::binary;
use compat_tests::java_tools::ToolRun;
use compat_tests::own_tools::output;
use compat_tests::process::{ManagedProcess, free_ports_in_a_row, poll};
use regex::{Captures, Regex};
use rustix::process::Signal;
use tempfile::TempDir;

use crate::printed::Printed;

/// Stops the nodes that run in the foreground.
const CTRL_C: &str = "^C";
/// A command that starts nodes: what is piped into it, its variables, and the command itself.
const SERVER: &str = r"(?s)^(?:(echo [^|]*)\| )?((?:[A-Z_]+=[^ ]+ )*)(highwater(?:$| start| cluster --| playground | --).*)";
/// Limit for a start or a stop, on a busy machine.
const PATIENCE: Duration = Duration::from_secs(120);
/// The manual's ports. Each is replaced by the one at its place in a range of free ports.
const PORTS: [&str; 12] = [
    "9092", "9093", "9094", "9095", "9096", "9097", "9098", "9099", "9100", "9101", "9644", "8081",
];

pub(crate) struct Terminal {
    servers: Vec<ManagedProcess>,
    started: usize,
    first_port: u16,
    folder: TempDir,
}

impl Terminal {
    pub(crate) fn new() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        fs::create_dir(folder.path().join(".path"))?;
        symlink(binary()?, folder.path().join(".path/highwater"))?;
        fs::write(folder.path().join(".variables"), "")?;
        let first_port = free_ports_in_a_row(PORTS.len().try_into()?)?;
        Ok(Self {
            servers: Vec::new(),
            started: 0,
            first_port,
            folder,
        })
    }

    /// Runs a command, which has to succeed, or to fail with `error`. Returns what it has printed so far.
    ///
    /// A command that starts nodes is left running once they are ready, and its output goes to `server-N.log`. It takes
    /// the place of those before it, unless it ends in `&`.
    pub(crate) fn enter(&mut self, command: &str, error: Option<&str>) -> Result<Printed> {
        let server = Regex::new(SERVER)?;
        let local = self.localize(command)?;
        let done = if command == CTRL_C {
            self.stop_servers().map(|()| Printed::default())
        } else if let Some(parts) = server.captures(&local) {
            // The shell becomes the node, so that it gets the signals. A pipe would leave the shell in between.
            let input = parts.get(1).map_or("true", |echo| echo.as_str());
            self.start_server(&format!("exec < <({input}); {}", &parts[2]), &parts[3])
        } else {
            self.run(&local, error)
        };
        done.with_context(|| format!("`{command}`"))
    }

    /// Runs a command that starts no node, and returns what it has printed.
    pub(crate) fn output(&self, command: &str) -> Result<ToolRun> {
        output(self.shell(&self.localize(command)?), b"")
    }

    /// Makes a command use this reader's ports and folder, and spares the build.
    fn localize(&self, command: &str) -> Result<String> {
        let command = command
            .replace("cargo run -- ", "highwater ")
            .replace(" --schema-registry", " --schema-registry=8081")
            .replace(" --console --schema", " --console=9644 --schema")
            .replace("highwater cluster --", "highwater cluster --port 9092 --")
            .replace("highwater playground ", "highwater playground --port 9092 ");
        self.localize_places(&command)
    }

    /// Moves the manual's ports and absolute paths to this machine and this folder.
    pub(crate) fn localize_places(&self, text: &str) -> Result<String> {
        let folder = self.folder.path().display();
        let text = Regex::new(r"(?-u)\b[89]\d{3}\b")?.replace_all(text, |found: &Captures<'_>| {
            let mut ports = PORTS.iter().zip(self.first_port..);
            let port = ports.find(|(port, _)| **port == &found[0]);
            port.map_or_else(|| found[0].to_owned(), |(_, port)| port.to_string())
        });
        Ok(text
            .replace("/var/lib/highwater", &format!("{folder}/var"))
            .replace("/disk2", &format!("{folder}/disk2")))
    }

    fn shell(&self, script: &str) -> Command {
        let folder = self.folder.path();
        let path = std::env::var("PATH").unwrap_or_default();
        let mut shell = Command::new("bash");
        shell
            .args(["-e", "-o", "pipefail", "-c"])
            .arg(format!(". ~/.variables\n{script}"))
            .current_dir(folder)
            .env("HOME", folder)
            .env("DOCS", workspace_root().join("docs"))
            .env("HIGHWATER_PID_DIR", folder.join(".pids"))
            .env("PATH", format!("{}/.path:{path}", folder.display()));
        shell
    }

    fn run(&self, command: &str, error: Option<&str>) -> Result<Printed> {
        // Later commands get the variables that this one sets.
        let script = format!(
            "known=$(compgen -v)\n{command}\nstatus=$?\n\
             for name in $(compgen -v | grep -vxF \"$known\" | grep -vxE 'known|status|_|PIPESTATUS|BASH.*'); do\n\
             declare -p $name >>~/.variables; done\nexit $status"
        );
        let run = output(self.shell(&script), b"")?;
        let printed = format!("{}{}", run.out, run.err);
        let is_as_told = error.map_or(run.status == 0, |error| printed.contains(error));
        ensure!(is_as_told, "exit code {}:\n{printed}", run.status);
        Ok(Printed::new(&run.out, &run.err))
    }

    fn start_server(&mut self, prefix: &str, command: &str) -> Result<Printed> {
        if !command.ends_with('&') {
            self.stop_servers()?;
        }
        let command = command.trim_end_matches('&');
        let mut shell = self.shell(&format!("{prefix}exec {command}"));
        let is_cluster = command.starts_with("highwater cluster ")
            || command.starts_with("highwater playground ");
        if !command.contains(" --port ") && !command.contains(".properties") {
            let listener = format!("PLAINTEXT://127.0.0.1:{}", self.first_port);
            shell.env("KAFKA_LISTENERS", listener);
        }
        self.started += 1;
        let folder = self.folder.path();
        let log = folder.join(format!("server-{}.log", self.started));
        let mut server = ManagedProcess::spawn(shell, &log, folder)?;
        let ready = if is_cluster {
            "Ctrl-C stops all"
        } else {
            " is ready on "
        };
        let is_ready = poll(PATIENCE, || {
            if server.log().contains(ready) {
                return Some(true);
            }
            (!matches!(server.exited(), Ok(None))).then_some(false)
        });
        if is_ready != Some(true) {
            bail!("it does not get ready:\n{}", server.log());
        }
        let printed = Printed::new("", &server.log());
        self.servers.push(server);
        Ok(printed)
    }

    fn stop_servers(&mut self) -> Result<()> {
        for server in &self.servers {
            server.signal(Signal::TERM)?;
        }
        for mut server in self.servers.drain(..) {
            let status = server.wait(PATIENCE)?;
            ensure!(status.success(), "{status}:\n{}", server.log());
        }
        Ok(())
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // The nodes of `highwater cluster` and those of `server-start -daemon` are no children of this process.
        self.stop_servers().ok();
        output(self.shell("SIGNAL=KILL highwater server-stop"), b"").ok();
    }
}
