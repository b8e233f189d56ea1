//! The ways in which a test fails. `.ci/check-scripts` looks for each cause at the end of CI's output.

use std::process::Command;

/// Prints a long log behind a panic, as the suites do.
struct Broker;

impl Drop for Broker {
    fn drop(&mut self) {
        eprintln!("---- the broker's log:");
        (0..1000).for_each(|line| eprintln!("log line {line}"));
    }
}

struct OnDrop(fn());

impl Drop for OnDrop {
    fn drop(&mut self) {
        self.0();
    }
}

#[test]
fn fails() {
    let _broker = Broker;
    assert_eq!(1, 2, "the first cause");
}

#[test]
fn expects_a_panic() {
    let _broker = Broker;
    assert!(std::panic::catch_unwind(|| panic!("as expected")).is_err());
}

#[test]
fn returns_an_error() -> Result<(), &'static str> {
    Err("the returned cause")
}

#[test]
fn panics_twice() {
    let _guard = OnDrop(|| panic!("again"));
    panic!("the cause before the abort");
}

#[test]
#[expect(unconditional_recursion)]
fn overflows() {
    overflows();
}

#[test]
fn hangs() {
    let _guard = OnDrop(|| {
        // The parent is `timeout`, to which this signal means that the time is over.
        let alarm = format!("kill -ALRM {}", std::os::unix::process::parent_id());
        Command::new("sh").args(["-c", &alarm]).status().unwrap();
        loop {
            std::thread::park();
        }
    });
    panic!("the cause before the hang");
}

#[test]
fn has_a_child() {
    let _broker = Broker;
    let _log = OnDrop(|| eprintln!("thread 'main' panicked at a.rs:1:1:\nthe child's cause"));
    panic!("no answer");
}
