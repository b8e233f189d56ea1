//! Starting the playground, and a browser on it.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use compat_tests::cache::{digest, get_or_install, run, workspace_root};
use compat_tests::highwater;
use compat_tests::http::{HttpClient, Response};
use compat_tests::process::{ManagedProcess, eventually, free_ports_in_a_row};
use serde_json::Value;
use tempfile::TempDir;

/// Time for the cluster to come to serve, on a busy machine.
const START: Duration = Duration::from_secs(60);
/// Where to put screenshots, relative to the project's root; without it there are none.
const SCREENSHOTS: &str = "HIGHWATER_SCREENSHOTS";

/// How many consecutive ports a playground takes.
pub(crate) const PORTS: u16 = 11;

/// A running playground.
pub(crate) struct Playground {
    pub(crate) process: ManagedProcess,
    /// Of the page, with its token.
    pub(crate) url: String,
    pub(crate) port: u16,
    pub(crate) token: String,
    /// Where it makes its temporary folder.
    pub(crate) temporary: TempDir,
}

impl Playground {
    /// Starts one on reserved ports.
    pub(crate) fn start() -> Self {
        Self::start_at(free_ports_in_a_row(PORTS).expect("ports"))
    }

    /// With 0 it chooses its ports itself.
    pub(crate) fn start_at(first_port: u16) -> Self {
        let temporary = tempfile::tempdir().expect("a folder");
        let log = temporary.path().join("output");
        let folder = temporary.path().join("tmp");
        std::fs::create_dir(&folder).expect("a folder");
        let mut command = command(&["--port", &first_port.to_string(), "--no-open"]);
        command.env("TMPDIR", &folder);
        let mut process = ManagedProcess::spawn(command, &log, temporary.path()).expect("started");
        let url = eventually(START, "the playground's address", || {
            if let Some(status) = process.exited().expect("a child") {
                panic!("it has ended, {status}: {}", process.log());
            }
            let log = process.log();
            let lines = log.lines().map(str::trim);
            let mut urls = lines.filter(|line| line.starts_with("http://"));
            urls.next().map(str::to_owned)
        });
        let (address, token) = url.split_once("/?token=").expect("a token");
        let (_, port) = address.rsplit_once(':').expect("a port");
        Playground {
            port: port.parse().expect("a number"),
            token: token.to_owned(),
            process,
            url,
            temporary,
        }
    }

    /// The console of a broker.
    pub(crate) fn console(&self, broker: u16) -> String {
        format!("http://127.0.0.1:{}/", self.port + 7 + broker)
    }

    /// Its temporary folder with the data, while it is there.
    pub(crate) fn data(&self) -> Option<PathBuf> {
        let entries = std::fs::read_dir(self.temporary.path().join("tmp")).expect("a folder");
        let mut entries = entries.map(|entry| entry.expect("an entry").path());
        entries.next()
    }

    /// The answer to a request with these headers.
    pub(crate) fn ask(
        &self,
        method: &str,
        path: &str,
        headers: &[(&'static str, &str)],
        body: &str,
    ) -> Response {
        let mut client = HttpClient::connect(("127.0.0.1", self.port)).expect("connected");
        for (name, value) in headers {
            client = client.with_header(name, value);
        }
        client
            .call(&format!("{method} {path}"), body)
            .expect("answered")
    }

    /// The rows that the page would show now, by their keys.
    pub(crate) fn rows(&self) -> Value {
        // Earlier calls count as open pages until the playground notices that they are closed.
        let mut client = eventually(START, "room for another page", || {
            let mut client = HttpClient::connect(("127.0.0.1", self.port))
                .expect("connected")
                .with_header("Host", &format!("127.0.0.1:{}", self.port))
                .with_header("X-Playground-Token", &self.token);
            client.begin("GET /events", Some(0)).expect("sent");
            (client.receive_head().expect("answered").status == 200).then_some(client)
        });
        let event = client.receive_chunk().expect("read").expect("an event");
        let event = event.strip_prefix(b"data: ").expect("data");
        serde_json::from_slice::<Value>(event).expect("JSON")["set"].take()
    }

    /// Has an action done.
    pub(crate) fn act(&self, action: &str) {
        let host = format!("127.0.0.1:{}", self.port);
        let headers = [("Host", host.as_str()), ("X-Playground-Token", &self.token)];
        let answer = self.ask("POST", "/control", &headers, action);
        assert_eq!(answer.status, 200, "{action}: {answer:?}");
    }
}

/// `highwater playground` with these arguments.
pub(crate) fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(highwater::binary().expect("highwater builds"));
    command.arg("playground").args(arguments);
    command
}

/// Runs a scenario of `drive.js` against the playground.
pub(crate) fn drive(scenario: &str, playground: &Playground) -> Result<()> {
    node(
        "drive.js",
        &[scenario, &playground.url, &playground.console(1)],
    )
    .with_context(|| format!("the playground:\n{}", playground.process.log()))
}

/// Runs one of the scripts that drive a browser.
pub(crate) fn node(script: &str, arguments: &[&str]) -> Result<()> {
    let screenshots = std::env::var_os(SCREENSHOTS)
        .filter(|folder| !folder.is_empty())
        .map(|folder| workspace_root().join(folder))
        .unwrap_or_default();
    let output = Command::new("node")
        .arg(sources().join(script))
        .args(arguments)
        .env("NODE_PATH", install()?.join("node_modules"))
        .env("SCREENSHOTS", screenshots)
        .stdin(Stdio::null())
        .output()
        .context("cannot run node: is it installed?")?;
    if !output.status.success() {
        bail!(
            "{script} {arguments:?}:\n{}\n{}",
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr),
        );
    }
    Ok(())
}

fn sources() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/browser")
}

/// puppeteer-core, in the cache.
fn install() -> Result<PathBuf> {
    let files = ["package.json", "package-lock.json"].map(|file| sources().join(file));
    let contents = files
        .iter()
        .map(std::fs::read)
        .collect::<std::io::Result<Vec<_>>>()?;
    let digest = digest(contents.iter().map(Vec::as_slice));
    get_or_install(&format!("browser-{digest}"), |folder| {
        for file in &files {
            std::fs::copy(file, folder.join(file.file_name().context("a file name")?))?;
        }
        run(Command::new("npm")
            .args(["ci", "--ignore-scripts", "--no-audit", "--no-fund"])
            .current_dir(folder))?;
        Ok(())
    })
}
