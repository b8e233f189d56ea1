//! `cargo install --path server` gives a binary that serves and runs its tools outside the checkout.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use compat_tests::cache::{run, workspace_root};
use compat_tests::process::{ManagedProcess, eventually, free_port};
use compat_tests::{highwater, own_tools};

const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Installs below `root` and returns the binary.
fn install(root: &Path) -> PathBuf {
    // `cargo install --path` builds in the workspace's target directory, so it reuses this release build.
    highwater::binary().unwrap();
    run(highwater::cargo()
        .args([
            "install",
            "--path",
            "server",
            "--locked",
            "--offline",
            "--root",
        ])
        .arg(root)
        .current_dir(workspace_root()))
    .unwrap_or_else(|error| panic!("{error:#}"));
    root.join("bin/highwater")
}

#[test]
fn the_installed_binary_serves_produce_and_consume_outside_the_checkout() {
    let temporary = tempfile::tempdir().unwrap();
    let folder = temporary.path();
    let binary = install(folder);
    let highwater = |args: &[&str]| {
        let mut command = Command::new(&binary);
        command.args(args).env_clear().current_dir(folder);
        command
    };

    let address = format!("127.0.0.1:{}", free_port().unwrap());
    let listeners = format!("listeners=PLAINTEXT://{address}");
    let start = highwater(&["start", "--override", &listeners]);
    let mut broker = ManagedProcess::spawn(start, &folder.join("broker.log"), folder).unwrap();
    eventually(START_TIMEOUT, "the broker is ready", || {
        assert_eq!(broker.exited().unwrap(), None, "{}", broker.log());
        broker.log().contains("is ready on").then_some(())
    });

    let tool = |args: &[&str], input: &str| {
        let mut command = highwater(args);
        command.args(["--bootstrap-server", &address, "--topic", "installed"]);
        let run = own_tools::output(command, input.as_bytes()).unwrap();
        assert_eq!(run.status, 0, "{run:?}\n{}", broker.log());
        run.out
    };
    let records = "one\ntwo\nthree\n";
    tool(&["console-producer", "--sync"], records);
    let consume = [
        "console-consumer",
        "--from-beginning",
        "--max-messages",
        "3",
    ];
    assert_eq!(tool(&consume, ""), records);
    assert!(folder.join("highwater-data/installed-0").is_dir());
}
