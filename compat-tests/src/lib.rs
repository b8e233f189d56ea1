//! Real clients and raw frames against Highwater and Apache Kafka alike.
//!
//! The broker is a black box: this crate depends on no product crate. [`broker::Broker`] starts either
//! one on free ports with a data directory of its own, and [`each_broker::for_each_broker`] runs one test
//! body against those that `BROKER` selects, by default Highwater alone. [`cluster::Cluster`] and
//! [`cluster::for_each_cluster`] do the same with several nodes.

pub mod apache_kafka;
pub mod broker;
pub mod cache;
pub mod clients;
mod clock;
pub mod cluster;
pub mod doctor;
pub mod each_broker;
pub mod faults;
pub mod golden;
pub mod groups;
pub mod highwater;
pub mod http;
pub mod java_tools;
pub mod log_end;
pub mod node;
pub mod own_tools;
mod port;
pub mod process;
pub mod raw;
pub mod security;
mod sync_delay;

/// Whether a test that this user or machine cannot run may be skipped. With `HIGHWATER_SKIP_NOTHING` it has to fail.
#[must_use]
pub fn may_skip() -> bool {
    std::env::var_os("HIGHWATER_SKIP_NOTHING").is_none()
}

/// Says that this machine cannot run the current test, or a part of it. The test runner would hide an `eprintln!`.
pub fn report_skipped(reason: &str) {
    use std::io::Write as _;
    let thread = std::thread::current();
    let test = thread.name().unwrap_or("a test");
    writeln!(std::io::stderr(), "SKIPPED in {test}: {reason}").ok();
}

#[cfg(all(test, feature = "suites"))]
mod tests {
    /// Cargo runs this crate's tests first and stops at a failure, so nobody waits for a suite that cannot pass.
    #[test]
    fn the_programs_that_the_suites_need_are_installed() {
        let listed = std::process::Command::new("bash")
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/install-packages"))
            .arg("--list")
            .output()
            .expect("the suites need bash");
        assert!(listed.status.success(), "{listed:?}");
        let missing = String::from_utf8_lossy(&listed.stdout);
        assert!(
            missing.is_empty(),
            "the suites need programs from these packages of Debian: {missing}\
             `compat-tests/install-packages` installs them, as root. \
             Plain `cargo test` needs none of them."
        );
    }
}

// Only for its features.
use test_features as _;
