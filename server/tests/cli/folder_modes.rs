//! Who may enter the folders that are created inside a data directory.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use test_kit::wait::until;

use super::child::{RunToEnd as _, Running};
use super::local_cluster::Site;
use super::process::{highwater, reserve_port, stderr, tool};

const METADATA: &str = "__cluster_metadata-0";

#[expect(unsafe_code)]
fn with_umask(mut command: Command, mask: libc::mode_t) -> Command {
    // SAFETY: `umask` may be called between fork and exec.
    unsafe {
        command.pre_exec(move || {
            libc::umask(mask);
            Ok(())
        });
    }
    command
}

/// Runs in `dir`, with a umask that lets the group write and everybody read.
fn command(dir: &Path, line: &str) -> Command {
    let mut command = highwater(&Vec::from_iter(line.split(' ')));
    command.current_dir(dir);
    with_umask(command, 0o002)
}

fn mode(path: impl AsRef<Path>) -> u32 {
    path.as_ref().metadata().unwrap().permissions().mode() & 0o777
}

/// Checks every folder below `dir`, among which must be those that are `expected`.
fn assert_closed_to_others(dir: &Path, expected: &[&str]) {
    assert!(expected.iter().all(|name| dir.join(name).is_dir()));
    let entries = fs::read_dir(dir).unwrap().map(|it| it.unwrap().path());
    for folder in entries.filter(|path| path.is_dir()) {
        assert_eq!(mode(&folder), 0o770, "{}", folder.display());
        assert_closed_to_others(&folder, &[]);
    }
}

#[test]
fn the_folders_of_a_node_and_its_offline_tools_are_closed_to_others() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, data) = (dir.path(), dir.path().join("data"));
    let (_held, controller) = reserve_port();
    let settings = format!(
        "log.dirs=data\nlisteners=PLAINTEXT://127.0.0.1:0,CONTROLLER://{controller}\n\
         controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@{controller}\n"
    );
    fs::write(dir.join("node.properties"), settings).unwrap();
    let run = |line: &str| {
        let output = command(dir, line).run_to_end();
        assert!(output.status.success(), "{}", stderr(&output));
    };
    run(
        "storage format -t 5L6g3nShT-eMCtK--X86sw -c node.properties \
         --add-scram SCRAM-SHA-256=[name=a,password=b]",
    );
    assert_closed_to_others(&data, &[]);

    let start = |umask| Running::start(with_umask(command(dir, "start node.properties"), umask));
    let create = |node: &Running, topic: &str| {
        let server = node.address("PLAINTEXT://");
        tool(&server, &format!("topics --create --topic {topic}")).unwrap();
        until("the partition has a folder", || {
            data.join(format!("{topic}-0")).is_dir()
        });
    };
    let node = start(0o002);
    create(&node, "t");
    node.stop();
    run("recover-metadata data");
    assert_closed_to_others(&data, &[METADATA, "t-0", "metadata-backup.1"]);

    // A folder that is there keeps its mode, and the group gets no more than the umask allows.
    fs::set_permissions(data.join("t-0"), Permissions::from_mode(0o755)).unwrap();
    let node = start(0o077);
    create(&node, "u");
    node.stop();
    assert_eq!(mode(data.join("t-0")), 0o755);
    assert_eq!(mode(data.join("u-0")), 0o700);
}

#[test]
fn other_users_can_read_the_certificate_authority() {
    let dir = tempfile::tempdir().unwrap();
    Running::start(command(dir.path(), "--tls --port 0 --data-dir new/data")).stop();
    let data = dir.path().join("new/data");
    assert_eq!([mode(dir.path().join("new")), mode(&data)], [0o775; 2]);
    for name in ["ca.pem", "truststore.p12"] {
        assert_eq!(mode(data.join(name)), 0o644, "{name}");
    }
    assert_closed_to_others(&data, &[METADATA]);
}

#[test]
fn the_folders_of_a_local_clusters_nodes_are_closed_to_others() {
    let site = Site::new();
    let command = site.command_with_log("--controllers 1 --brokers 1");
    let mut cluster = Running::spawn(&mut with_umask(command, 0o002));
    assert!(cluster.lines().any(|it| it.contains("Ctrl-C stops all")));
    cluster.stop();
    assert_closed_to_others(site.dir.path(), &["broker-1", "controller-101"]);
    // It has the passwords among the overrides.
    assert_eq!(mode(site.dir.path().join("broker-1.properties")), 0o600);
}
