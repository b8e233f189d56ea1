//! The release is named wherever somebody may look for it.

use super::child::Running;
use super::pages::get;
use super::process::highwater;

pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");
pub(crate) const COMMIT: &str = env!("HIGHWATER_COMMIT");

#[test]
fn the_first_log_line_and_a_metric_have_version_and_commit() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut command = highwater(&["--port", "0", "--override", "http.listeners=127.0.0.1:0"]);
    command.current_dir(dir.path());
    let mut running = Running::start(command);
    let console = running.line();
    let address = console.split('/').nth(2).expect("the console's address");
    let metric = format!(r#"highwater_build_info{{version="{VERSION}",commit="{COMMIT}"}} 1"#);
    let page = get(address, "/metrics").body;
    assert!(page.contains(&metric), "{page}");

    running.signal("TERM");
    let (_, log) = running.wait();
    let first = log.lines().next().expect("a line");
    let expected = format!("starting Highwater version={VERSION} commit={COMMIT}");
    assert!(first.ends_with(&expected), "{log}");
    let advice = log.matches("not optimised; `cargo run --release -p highwater`");
    assert_eq!(advice.count(), usize::from(cfg!(debug_assertions)), "{log}");
}

#[test]
fn the_changelog_begins_with_this_version() {
    let changelog = include_str!("../../../CHANGELOG.md");
    let newest = changelog.lines().find_map(|line| line.strip_prefix("## "));
    assert_eq!(newest, Some(VERSION));
}
