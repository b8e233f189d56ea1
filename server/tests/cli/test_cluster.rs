//! `highwater test-cluster` says why it ends, unless its test has stopped it.

use std::process::Stdio;

use super::child::{RunToEnd as _, Running, program};
use super::process::{highwater, stderr};

const COMMAND: [&str; 2] = ["test-cluster", "--log=off"];

fn ready_with_a_pipe() -> Running {
    let mut cluster = Running::spawn(highwater(&COMMAND).stdin(Stdio::piped()));
    assert!(cluster.line().contains("bootstrap_servers"));
    cluster
}

#[test]
fn without_input_it_names_the_option_that_keeps_it_running() {
    let closed_pipe = std::io::pipe().unwrap().0;
    for stdin in [Stdio::null(), closed_pipe.into()] {
        let output = highwater(&COMMAND).stdin(stdin).run_to_end();
        assert!(output.status.success(), "{output:?}");
        assert!(stderr(&output).contains("--ignore-stdin"), "{output:?}");
    }
}

#[test]
fn a_test_that_holds_the_pipe_and_stops_its_cluster_hears_nothing() {
    let (mut closed, mut signalled) = (ready_with_a_pipe(), ready_with_a_pipe());
    drop(closed.take_stdin());
    signalled.signal("TERM");
    for (status, said) in [closed.wait(), signalled.wait()] {
        assert_eq!((status.code(), &*said), (Some(0), ""));
    }
}

#[test]
fn another_signal_is_named() {
    let mut cluster = Running::spawn(highwater(&COMMAND).arg("--ignore-stdin"));
    assert!(cluster.line().contains("bootstrap_servers"));
    cluster.signal("HUP");
    let (status, said) = cluster.wait();
    assert!(status.success() && said.contains("SIGHUP"), "{said}");
}

#[test]
fn the_end_of_its_parent_is_named() {
    let script = r#""$0" test-cluster --ignore-stdin & read -r nothing"#;
    let mut command = program("sh");
    command.args(["-c", script, env!("CARGO_BIN_EXE_highwater")]);
    let mut shell = Running::spawn(command.stdin(Stdio::piped()));
    assert!(shell.line().contains("bootstrap_servers"));
    drop(shell.take_stdin());
    let (_, said) = shell.wait();
    assert!(
        said.contains("the process that started it has ended"),
        "{said}"
    );
}
