//! How much memory a node takes itself to have.

use highwater::EmbeddedBroker;
use tempfile::TempDir;

use super::child::{RunToEnd as _, Running, program};
use super::process::{reserve_port, run, stderr};
use super::stored_nodes::start;

fn start_with(settings: &[&str]) -> (Running, TempDir) {
    let dir = tempfile::tempdir().expect("a directory");
    let settings = [&["listeners=PLAINTEXT://127.0.0.1:0"], settings].concat();
    (start(dir.path(), &settings), dir)
}

#[test]
fn the_given_memory_sets_the_thresholds_and_the_defaults() {
    let (_reserved, http) = reserve_port();
    let (node, _dir) = start_with(&[
        "process.memory.max.bytes=200000000",
        "message.max.bytes=50000000",
        &format!("http.listeners=http://{http}"),
    ]);
    let metrics = test_kit::http::get(http, "/metrics").expect("served").body;
    let first_threshold = r#"highwater_memory_limit_bytes{budget="process"} 120000000"#;
    assert!(metrics.contains(first_threshold), "{metrics}");
    node.until_logged("socket.request.max.bytes is 25000000");
}

#[test]
#[cfg_attr(
    not(target_os = "linux"),
    ignore = "only Linux counts maps against this limit"
)]
fn a_node_counts_its_stacks_against_ulimit_d_and_names_the_least_that_will_do() {
    let ((_reserved, http), dir) = (reserve_port(), tempfile::tempdir().expect("a directory"));
    let start_under = |kib: &str| {
        let mut command = program("sh");
        let script = r#"ulimit -d "$1" && shift && exec "$@""#;
        command.args([
            "-c",
            script,
            "sh",
            kib,
            env!("CARGO_BIN_EXE_highwater"),
            "start",
        ]);
        for setting in [
            &format!("log.dirs={}", dir.path().display()),
            &format!("http.listeners=http://{http}"),
            "listeners=PLAINTEXT://127.0.0.1:0",
        ] {
            command.args(["--override", setting]);
        }
        command
    };
    let refused = start_under("32768").run_to_end();
    assert_eq!(refused.status.code(), Some(1), "{refused:?}");
    let refusal = stderr(&refused);
    let (_, advice) = refusal.split_once("needs at least ").expect(&refusal);
    let (least, _) = advice.split_once(" KiB").expect(&refusal);
    let cores = std::thread::available_parallelism().unwrap().get();
    assert_eq!(least, ((264 + 4 * cores.min(12)) * 1024).to_string());

    let _node = Running::start(start_under(least));
    let metrics = test_kit::http::get(http, "/metrics").expect("served").body;
    // 60 % of 32 MiB.
    let first_threshold = r#"highwater_memory_limit_bytes{budget="process"} 20132640"#;
    assert!(metrics.contains(first_threshold), "{metrics}");
}

#[test]
fn memory_that_cannot_be_given_is_reported() {
    let (node, _dir) = start_with(&["process.memory.max.bytes=9000000000000000"]);
    node.until_logged("is more than the container, the machine");

    let meant_as_mib = run(&["start", "--override", "process.memory.max.bytes=512"]);
    assert!(!meant_as_mib.status.success());
    assert!(stderr(&meant_as_mib).contains("33554432"));

    let Err(refusal) = EmbeddedBroker::start_with(&[("process.memory.max.bytes", "200000000")])
    else {
        panic!("the setting was ignored");
    };
    assert!(format!("{refusal:?}").contains("a process of its own"));
}

#[test]
#[cfg(target_os = "linux")]
fn the_heap_gets_no_transparent_huge_pages() {
    let (node, _dir) = start_with(&[]);
    let mode = std::fs::read_to_string("/sys/kernel/mm/transparent_hugepage/enabled");
    if !mode.is_ok_and(|mode| !mode.contains("[never]")) {
        return;
    }
    let maps = std::fs::read_to_string(format!("/proc/{}/smaps", node.pid())).expect("read");
    // Recent kernels keep huge pages from stacks by themselves. Only the heap is mapped without a reservation ("nr"),
    // unless the system forbids that.
    let is_strict = std::fs::read("/proc/sys/vm/overcommit_memory").expect("read") == b"2\n";
    let mut flags = maps.lines().filter(|line| line.starts_with("VmFlags:"));
    assert!(flags.any(|flags| flags.contains(" nh") && (is_strict || flags.contains(" nr"))));
}
