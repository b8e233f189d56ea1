//! The long form of the simulation, on the release build.

#![cfg(all(target_arch = "x86_64", target_env = "gnu"))]

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use compat_tests::highwater::build;

/// Has debug assertions and overflow checks, but is eight times slower.
static UNOPTIMISED: LazyLock<PathBuf> = LazyLock::new(|| {
    // With the whole workspace, the crates have the features with which `cargo test` has built them already.
    build("simulation", &["--workspace"]).unwrap()
});

/// With `-p highwater`, the crates get the features that they have in the broker, and both share one build.
static RELEASE: LazyLock<PathBuf> = LazyLock::new(|| {
    build(
        "simulation",
        &["--release", "-p", "highwater", "-p", "simulation"],
    )
    .unwrap()
});

/// The output of a command that must succeed.
fn run(program: impl AsRef<Path>, arguments: &str) -> String {
    let mut command = Command::new(program.as_ref());
    command.args(arguments.split(' ')).stderr(Stdio::inherit());
    let output = command.output().expect("it starts");
    let text = String::from_utf8(output.stdout).expect("text");
    let last_lines = Vec::from_iter(text.lines().rev().take(40));
    let end = Vec::from_iter(last_lines.into_iter().rev()).join("\n");
    assert!(output.status.success(), "{command:?} fails:\n{end}");
    text
}

#[test]
fn no_seed_breaks_an_invariant() {
    let summary = run(&*RELEASE, "--seeds 250");
    assert!(summary.contains("Seeds: 250 in"), "{summary}");
    for done in [
        "produce",
        "commit offset",
        "consumer heartbeat",
        "commit transaction",
        "fence producer",
        "late request",
        "reassign",
        "move replica",
        "move below the minimum ISR",
        "bump producer epoch",
        "crash after a truncation",
        "power cut",
        "full disk",
        "slow disk",
        "produce as a bystander",
        "emptied disk",
        "deposed leader",
        "second machine",
        "change of voters",
        "add controller",
        "growth",
        "clone",
        "recovery from a stale copy",
        "isolation",
        "pause",
    ] {
        assert!(summary.contains(done), "no {done}: {summary}");
    }
}

#[test]
fn a_seed_is_the_same_story_in_every_run_and_build() {
    for seed in 0..4 {
        let arguments = format!("--seed {seed}");
        let (first, second) = (run(&*UNOPTIMISED, &arguments), run(&*RELEASE, &arguments));
        let difference = first.lines().zip(second.lines()).find(|(a, b)| a != b);
        assert_eq!(difference, None);
        for part in ["node 3     ready", "clients ", "FAULT ", "passed after"] {
            assert!(first.contains(part), "seed {seed} has no {part:?}");
        }
    }
}

#[test]
fn what_is_logged_does_not_change_the_run() {
    let quiet = run(&*RELEASE, "--seed 5 --log off");
    assert!(quiet.starts_with("seed 5 passed after"), "{quiet}");
    assert!(run(&*RELEASE, "--seed 5 --log debug,openraft=info").ends_with(&quiet));
}

#[test]
fn where_the_disks_are_kept_does_not_change_the_run() {
    let mut truncations = 0;
    for seed in 400_450..400_454 {
        let on_disk = tempfile::tempdir_in("/var/tmp").expect("a folder");
        let in_memory = run(&*RELEASE, &format!("--seed {seed}"));
        let arguments = format!("--seed {seed} --dir {}", on_disk.path().display());
        assert!(run(&*RELEASE, &arguments) == in_memory, "seed {seed}");
        truncations += in_memory.matches("the leader's log diverges").count();
    }
    // A truncation is where file systems differ.
    assert!(truncations > 0);
}

#[test]
fn hours_and_nodes_can_be_chosen() {
    let story = run(&*RELEASE, "--seed 0 --nodes 5 --hours 0.1");
    assert!(story.contains("node 5     ready"));
    assert!(story.matches("the faults have ended").count() > 1);
    let seconds = story.split_whitespace().nth_back(1).expect("a verdict");
    assert!(seconds.parse::<f64>().expect("a number") >= 360.0);
}
