//! Starting nodes on the data of earlier releases.

use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use super::child::{RunToEnd as _, Running, program};
use super::layout::Layout;
use super::process::highwater;

/// An archive of `tests/data` in a directory of its own.
pub(crate) fn unpack(name: &str) -> TempDir {
    let dir = tempfile::tempdir().expect("a directory");
    let archive = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/data")
        .join(name);
    let status = program("tar")
        .arg("xzf")
        .arg(archive)
        .current_dir(&dir)
        .run_to_end()
        .status;
    assert!(status.success());
    dir
}

pub(crate) fn start(log_dir: &Path, overrides: &[&str]) -> Running {
    Running::start(with_settings(highwater(&["start"]), log_dir, overrides))
}

fn with_settings(mut command: Command, log_dir: &Path, overrides: &[&str]) -> Command {
    let log_dirs = format!("log.dirs={}", log_dir.display());
    // The data gets older, and must not expire.
    let common = [
        &log_dirs,
        "log.retention.ms=-1",
        "offsets.retention.minutes=2147483647",
    ];
    for setting in common.iter().chain(overrides) {
        command.args(["--override", setting]);
    }
    command
}

/// A listener at which the users in the metadata log in.
pub(crate) const SCRAM: [&str; 3] = [
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms=SCRAM-SHA-256",
    "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
];

/// The folder of `highwater cluster --brokers 3`, moved to free ports.
pub(crate) struct Three {
    pub(crate) log_dirs: [PathBuf; 3],
    pub(crate) layout: Layout,
}

impl Three {
    pub(crate) fn new(dir: &TempDir) -> Self {
        Self {
            log_dirs: [1, 2, 3].map(|id| dir.path().join(format!("three/broker-{id}"))),
            layout: Layout::new(&[1, 2, 3], &[1, 2, 3]).with_logins(),
        }
    }

    pub(crate) fn command(&self, node: usize) -> Command {
        let id = node + 1;
        let (broker, login) = (self.layout.broker(id), self.layout.login(id));
        let for_clients = format!("PLAINTEXT://{broker},SASL_PLAINTEXT://{login}");
        let addresses = [
            format!("controller.quorum.voters={}", self.layout.voters()),
            format!("listeners={}", self.layout.listeners(id)),
            format!("advertised.listeners={for_clients}"),
            // The stored files may name a fixed port.
            "schema.registry.listeners=".to_owned(),
        ];
        let mut command = highwater(&["start"]);
        command.arg(self.log_dirs[node].with_extension("properties"));
        let overrides = [&addresses.each_ref().map(String::as_str)[..], &SCRAM].concat();
        with_settings(command, &self.log_dirs[node], &overrides)
    }
}
