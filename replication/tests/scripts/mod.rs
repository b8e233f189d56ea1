//! Golden scripts: one situation a file, in `replication/tests/scripts/`.
//!
//! A script begins with a `cluster` line and maybe `log` lines, which say what there is. Each line after that is an
//! event; the indented lines below it are all that it makes happen. The rules are the product's; `model/` around them
//! keeps logs, network and time. Every check of `invariants/` has to hold after every event.
//!
//! When a script fails, the difference is printed: `-` was expected, `+` is what happened.
//! `HIGHWATER_REWRITE_SCRIPTS=1` writes what happened into the files instead: read the difference before it is kept.

use std::fs;
use std::path::{Path, PathBuf};

use crate::playback::Playback;

fn scripts(folder: &Path, found: &mut Vec<PathBuf>) {
    let entries = fs::read_dir(folder).expect("the folder of scripts");
    for entry in entries {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            scripts(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "txt") {
            found.push(path);
        }
    }
    found.sort();
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scripts")
}

#[test]
fn every_script_happens_as_it_is_written() {
    let folder = folder();
    let rewrite = std::env::var_os("HIGHWATER_REWRITE_SCRIPTS").is_some();
    let mut found = Vec::new();
    scripts(&folder, &mut found);
    assert!(!found.is_empty(), "there are no scripts");
    let mut failures = String::new();
    for path in &found {
        let name = path
            .strip_prefix(&folder)
            .expect("a script of the folder")
            .display();
        let expected = fs::read_to_string(path).expect("a script");
        let actual = match Playback::of(&expected, None).finish() {
            Ok(played) => played.transcript,
            Err(error) => {
                failures += &format!("{name}: {error}\n");
                continue;
            }
        };
        if actual == expected {
            continue;
        }
        if rewrite {
            fs::write(path, &actual).expect("written");
            continue;
        }
        let diff = similar::TextDiff::from_lines(&expected, &actual);
        let diff = diff.unified_diff().context_radius(3).to_string();
        failures += &format!("{name}:\n{diff}\n");
    }
    assert!(failures.is_empty(), "{failures}");
}
