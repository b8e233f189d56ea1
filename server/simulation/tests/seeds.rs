//! The short form of the simulation, unoptimised. The suite `simulation` of `compat-tests` runs many more seeds on the
//! release build.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

use std::process::{Command, Output};

fn simulation(arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_simulation"));
    command.args(arguments).output().expect("it starts")
}

fn assert_seeds_pass(seeds: &str, options: &[&str]) {
    let output = simulation(&[&["--seeds", seeds], options].concat());
    let summary = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{summary}");
    assert!(summary.contains(&format!("Seeds: {seeds} in")), "{summary}");
}

#[test]
fn no_seed_breaks_an_invariant() {
    assert_seeds_pass("12", &[]);
}

#[test]
fn only_librdkafka_waits_for_a_failover_and_is_told_of_the_dead_leader() {
    assert_seeds_pass("4", &["--event=failover"]);
}

/// Three seeds fill one, two and all disks.
#[test]
fn full_disks_stop_only_producers_and_only_until_a_deletion() {
    assert_seeds_pass("3", &["--event=full-disks"]);
    assert_seeds_pass("3", &["--event=last-byte"]);
}

/// Three seeds have no quorum, a controller that nobody reaches, and an isolated broker.
#[test]
fn healthy_brokers_serve_their_clients_while_a_fault_lasts() {
    assert_seeds_pass("3", &["--event=lasting-fault"]);
}

/// Three seeds have syncs of 0.5, 6 and 20 s.
#[test]
fn one_slow_disk_costs_no_more_than_its_node() {
    assert_seeds_pass("3", &["--event=slow-disk"]);
}

#[test]
fn disks_that_are_all_slow_or_stall_once_change_nothing() {
    assert_seeds_pass("3", &["--event=equal-disks"]);
}

#[test]
fn the_options_of_one_seed_are_refused_with_many() {
    for option in ["--json", "--log=warn", "--dir=unused"] {
        let output = simulation(&["--seeds=1", option]);
        assert_eq!(output.status.code(), Some(2), "{option}");
    }
}
