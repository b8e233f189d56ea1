//! Starting nodes on the data of earlier releases.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use highwater_host::held_port::HeldPort;
use tempfile::TempDir;

use super::child::{RunToEnd as _, Running, program};
use super::process::{highwater, reserve_port};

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
    pub(crate) brokers: [(HeldPort, SocketAddr); 3],
    controllers: [(HeldPort, SocketAddr); 3],
    pub(crate) logins: [(HeldPort, SocketAddr); 3],
}

impl Three {
    pub(crate) fn new(dir: &TempDir) -> Self {
        let ports = || [(); 3].map(|()| reserve_port());
        Self {
            log_dirs: [1, 2, 3].map(|id| dir.path().join(format!("three/broker-{id}"))),
            brokers: ports(),
            controllers: ports(),
            logins: ports(),
        }
    }

    pub(crate) fn start(&self) -> Vec<Running> {
        Running::start_all([0, 1, 2].map(|node| self.command(node)))
    }

    fn command(&self, node: usize) -> Command {
        let voters = [0, 1, 2].map(|node| format!("{}@{}", node + 1, self.controllers[node].1));
        let (broker, login) = (self.brokers[node].1, self.logins[node].1);
        let for_clients = format!("PLAINTEXT://{broker},SASL_PLAINTEXT://{login}");
        let addresses = [
            format!("controller.quorum.voters={}", voters.join(",")),
            format!(
                "listeners={for_clients},CONTROLLER://{}",
                self.controllers[node].1
            ),
            format!("advertised.listeners={for_clients}"),
        ];
        let mut command = highwater(&["start"]);
        command.arg(self.log_dirs[node].with_extension("properties"));
        let overrides = [addresses.each_ref().map(String::as_str), SCRAM].concat();
        with_settings(command, &self.log_dirs[node], &overrides)
    }
}
