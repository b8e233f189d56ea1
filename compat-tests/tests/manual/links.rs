//! Whatever points to a page leads somewhere: links in Markdown, and the names of the manual's pages in all other files.

use std::fs;
use std::path::Path;
use std::process::Command;

use compat_tests::cache::workspace_root;
use regex::Regex;

/// The path and the text of each text file of the project whose path is wanted.
fn text_files(is_wanted: impl Fn(&str) -> bool) -> Vec<(String, String)> {
    let mut git = Command::new("git");
    git.args(["ls-files", "-z"]).current_dir(workspace_root());
    let listed = git.output().unwrap();
    assert!(listed.status.success(), "{listed:?}");
    let paths = String::from_utf8(listed.stdout).unwrap();
    let read = |path: &str| {
        let text = fs::read_to_string(workspace_root().join(path)).ok()?;
        Some((path.to_owned(), text))
    };
    let wanted = paths.split_terminator('\0').filter(|path| is_wanted(path));
    wanted.filter_map(read).collect()
}

/// The anchor that GitHub gives a heading.
fn anchor(heading: &str) -> String {
    let title = heading.trim_start_matches('#').trim().to_lowercase();
    let is_kept = |it: &char| it.is_alphanumeric() || " -_".contains(*it);
    let kept: String = title.chars().filter(is_kept).collect();
    kept.replace(' ', "-")
}

/// Whether the file exists and, if an anchor is wanted, has a heading with it.
fn exists(file: &Path, wanted: Option<regex::Match<'_>>) -> bool {
    let has_heading = |wanted: regex::Match<'_>| {
        let text = fs::read_to_string(file).unwrap();
        let mut headings = text.lines().filter(|line| line.starts_with('#'));
        headings.any(|heading| anchor(heading) == wanted.as_str())
    };
    file.exists() && wanted.is_none_or(has_heading)
}

#[test]
fn every_link_names_a_file_and_a_heading_that_exist() {
    let link = Regex::new(r"\]\(([^):#]*)(?:#([^)]*))?\)").unwrap();
    let mut broken = Vec::new();
    for (page, text) in &text_files(|path| path.ends_with(".md")) {
        let path = workspace_root().join(page);
        for found in link.captures_iter(text) {
            let target = match &found[1] {
                "" => path.clone(),
                file => path.parent().unwrap().join(file),
            };
            if !exists(&target, found.get(2)) {
                broken.push(format!("{page}: {}", &found[0]));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

/// Comments, log messages, `--help`, the alerts and the chart name a page by its path from the root of the project.
#[test]
fn every_page_and_section_that_another_file_names_exists() {
    let reference = Regex::new(r"(docs/[A-Za-z0-9_-]+\.md)(?:#([a-z0-9_-]+))?").unwrap();
    let mut broken = Vec::new();
    for (path, text) in &text_files(|path| !path.ends_with(".md")) {
        let lines = text.lines().filter(|line| line.contains("docs/"));
        for found in lines.flat_map(|line| reference.captures_iter(line)) {
            if !exists(&workspace_root().join(&found[1]), found.get(2)) {
                broken.push(format!("{path}: {}", &found[0]));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn the_index_lists_every_page() {
    let index = crate::read("docs/README.md");
    let is_listed = |name: &str| name == "README.md" || index.contains(&format!("]({name})"));
    let mut missing = crate::pages();
    missing.retain(|page| !is_listed(page.trim_start_matches("docs/")));
    assert!(missing.is_empty(), "{missing:?}");
}

/// The page links the name of each test to its file.
#[test]
fn every_test_that_the_guarantees_name_exists() {
    let link = Regex::new(r"\[`(\w+)`\]\(\.\./([^)]+\.rs)\)").unwrap();
    let page = crate::read("docs/guarantees.md");
    let mut tests = Vec::from_iter(link.captures_iter(&page).map(|it| it.extract().1));
    assert!(!tests.is_empty());
    tests.retain(|[name, file]| !crate::read(file).contains(&format!("#[test]\nfn {name}(")));
    assert!(tests.is_empty(), "{tests:?}");
}

#[test]
fn every_alert_names_its_section_of_the_manual() {
    let rules = crate::read("docker/monitoring/alerts.yml");
    let alerts: Vec<_> = rules.split("- alert: ").skip(1).collect();
    assert!(!alerts.is_empty());
    for alert in alerts {
        let name = alert.lines().next().unwrap();
        assert!(alert.contains("runbook: docs/"), "{name}");
    }
}

/// An operator searches the page for the words of a log line, so a reworded message has to be changed there too.
#[test]
fn every_message_that_the_manual_explains_is_in_the_product() {
    let is_product = |path: &str| {
        path.ends_with(".rs") && !path.contains("tests") && !path.contains("simulation")
    };
    let files = text_files(is_product).into_iter();
    let sources: String = files.map(|(_, text)| text).collect();
    // A string goes on in the next line after a backslash.
    let sources: String = sources.split("\\\n").map(str::trim_start).collect();

    let page = crate::read("docs/troubleshooting.md");
    let table = page.split("\n## ").find(|it| it.starts_with("Messages\n"));
    let rows = table.unwrap().lines().filter(|row| row.starts_with("| `"));
    let first_cells = rows.filter_map(|row| row.split('|').nth(1));
    let messages = first_cells.flat_map(|cell| cell.split('`').skip(1).step_by(2));
    // An ellipsis stands for a value.
    let mut parts: Vec<_> = messages.flat_map(|it| it.split('…')).collect();
    assert!(!parts.is_empty());
    parts.retain(|part| !sources.contains(part));
    assert!(parts.is_empty(), "{parts:#?}");
}
