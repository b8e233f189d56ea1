//! Drives the model through every order of events within small scopes. See `replication/tests/README.md`.

#[path = "../invariants/mod.rs"]
mod invariants;
#[path = "../model/mod.rs"]
mod model;
#[path = "../playback/mod.rs"]
mod playback;

mod availability;
mod counterexample;
mod event;
mod explore;
mod fingerprint;
mod rules_off;
mod scope;
mod self_checks;
mod shape;
mod state;

use std::path::{Path, PathBuf};
use std::{env, fs, thread};

use parking_lot::Mutex;

use explore::{Failure, explore};
use model::rules::Rule;
use scope::Scope;

/// How many scopes are searched at once, which bounds the memory.
const THREADS: usize = 2;

fn scopes() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/search/scopes")
}

/// The name and the path of each scope in a folder.
fn scopes_in(folder: &str) -> Vec<(String, PathBuf)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(scopes().join(folder)).expect("a folder of scopes") {
        let path = entry.expect("an entry").path();
        let name = path.file_stem().expect("a name").display().to_string();
        found.push((name, path));
    }
    found.sort();
    found
}

fn explore_file(path: &Path, off: Option<Rule>) -> Result<usize, Failure> {
    let text = fs::read_to_string(path).expect("a scope");
    let scope =
        Scope::parse(&text, off).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    explore(&scope)
}

fn explore_folder(folder: &str) {
    let mut waiting = scopes_in(folder);
    if let Ok(wanted) = env::var("HIGHWATER_SCOPE") {
        waiting.retain(|(name, _)| *name == wanted);
    }
    assert!(!waiting.is_empty(), "there is no such scope in {folder}");
    let waiting = Mutex::new(waiting.into_iter());
    let next = || waiting.lock().next();
    let work = || {
        while let Some((name, path)) = next() {
            match explore_file(&path, None) {
                Ok(states) => eprintln!("{name}: {states} states"),
                Err(failure) => panic!("{name}: {failure}"),
            }
        }
    };
    thread::scope(|threads| {
        for _ in 0..THREADS {
            threads.spawn(work);
        }
    });
}

#[test]
fn gate_scopes_have_no_violation() {
    explore_folder("gate");
}

#[test]
fn deep_scopes_have_no_violation() {
    explore_folder("deep");
}
