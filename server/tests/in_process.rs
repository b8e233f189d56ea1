//! The tests that run brokers, or parts of them, inside their own process. They are one program, because each program
//! has to be linked with the whole broker.

mod broker;
#[path = "support/client.rs"]
mod client;
mod controller;
mod docs;
mod groups;
mod limits;
mod network;

/// Lets a test change a limit of its process. Returns `true` in a process that runs no other test. Otherwise it runs the
/// calling test in such a process, checks that it has passed, and returns `false`.
fn is_alone_in_its_process() -> bool {
    const IS_ALONE: &str = "HIGHWATER_TEST_IS_ALONE";
    if std::env::var_os(IS_ALONE).is_some() {
        return true;
    }
    // The test harness names each thread after its test.
    let thread = std::thread::current();
    let output = std::process::Command::new(std::env::current_exe().unwrap())
        .args(["--exact", thread.name().unwrap()])
        .env(IS_ALONE, "1")
        .output();
    let printed = String::from_utf8(output.unwrap().stdout).unwrap();
    assert!(printed.contains("ok. 1 passed"), "{printed}");
    false
}
