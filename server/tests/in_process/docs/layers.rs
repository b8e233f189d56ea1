//! Dependencies point one way, between crates and between the folders that group them.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::root;

/// The crates' paths, from the bottom up.
fn members() -> Vec<String> {
    let manifest = fs::read_to_string(root().join("Cargo.toml")).unwrap();
    let lines = manifest.lines().skip_while(|line| *line != "members = [");
    let list = lines.take_while(|line| *line != "]");
    list.filter_map(|line| Some(line.split('"').nth(1)?.to_owned()))
        .collect()
}

/// The folder of the architecture's picture that holds a crate, or `None` if the binary does not contain it.
fn folder_of(member: &str) -> Option<String> {
    match member.split('/').collect::<Vec<_>>()[..] {
        [] | ["compat-tests"] => None,
        ["server", "test-crates" | "simulation", ..] => None,
        ["server"] => Some("server/src".to_owned()),
        ["server", folder, ..] => Some(format!("server/{folder}")),
        [folder, ..] => Some(folder.to_owned()),
    }
}

#[test]
fn a_crate_depends_only_on_the_members_before_it() {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--offline", "--format-version=1"])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap();
    let workspace = Path::new(metadata["workspace_root"].as_str().unwrap());
    let members = members();
    let rank = |path: &Path| {
        let rank = members.iter().position(|it| workspace.join(it) == path);
        rank.unwrap_or_else(|| panic!("{path:?} is not listed in `members`"))
    };

    let packages = metadata["packages"].as_array().unwrap();
    assert_eq!(packages.len(), members.len());
    let mut upward = Vec::new();
    for package in packages {
        let manifest = Path::new(package["manifest_path"].as_str().unwrap());
        let own_rank = rank(manifest.parent().unwrap());
        for dependency in package["dependencies"].as_array().unwrap() {
            // This crate has no code. It only gives all tests the same features.
            if dependency["name"] == "test-features" && dependency["kind"] == "dev" {
                continue;
            }
            if let Some(path) = dependency["path"].as_str()
                && rank(Path::new(path)) > own_rank
            {
                upward.push(format!("{} -> {}", package["name"], dependency["name"]));
            }
        }
    }
    assert!(upward.is_empty(), "{upward:#?}");
}

/// Together with the test above, this shows that a folder depends only on the folders below it in the picture.
#[test]
fn the_picture_has_the_folders_in_the_order_of_the_members() {
    let members = members();
    let from_the_top = members.iter().rev();
    let mut folders: Vec<_> = from_the_top.filter_map(|it| folder_of(it)).collect();
    folders.dedup();
    let split = (1..folders.len()).find(|&at| folders[..at].contains(&folders[at]));
    assert_eq!(split.map(|at| &folders[at]), None, "a folder is split");

    let page = fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    let rows = page.split("```").nth(1).unwrap().lines();
    let drawn = rows.filter_map(|row| row.strip_prefix('│')?.split_whitespace().next());
    assert_eq!(drawn.collect::<Vec<_>>(), folders);
}
