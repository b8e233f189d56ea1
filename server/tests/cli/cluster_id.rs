//! Empty nodes that name other controllers, and are given no cluster id.

use std::fs;
use std::process::Command;

use highwater_broker::log_dirs::read_cluster_id;
use tempfile::TempDir;
use test_kit::wait::until;

use super::child::{RunToEnd as _, Running};
use super::layout::Layout;
use super::process::{highwater, stderr};

/// The controllers 1 to 3, which are brokers too, and the broker 4.
struct Site {
    dir: TempDir,
    layout: Layout,
}

impl Site {
    fn new() -> Self {
        Self {
            dir: TempDir::new().unwrap(),
            layout: Layout::new(&[1, 2, 3, 4], &[1, 2, 3]),
        }
    }

    fn command(&self, node: usize, id: Option<&str>) -> Command {
        let mut command = highwater(&["start"]);
        let settings = format!("{}\nlog.dirs={node}", self.layout.properties(node));
        command.args(settings.lines().flat_map(|line| ["--override", line]));
        command.args(id.map(|id| format!("--cluster-id={id}")));
        command.current_dir(&self.dir);
        command
    }

    fn stored_id(&self, node: usize) -> Option<String> {
        read_cluster_id(&self.dir.path().join(node.to_string())).unwrap()
    }

    fn start_without_id(&self, node: usize) -> Running {
        let running = Running::spawn(&mut self.command(node, None));
        running.until_logged("has chosen a cluster id");
        running
    }

    #[track_caller]
    fn assert_refused(&self, node: usize, id: Option<&str>, words: &str) {
        let output = self.command(node, id).run_to_end();
        assert!(!output.status.success());
        assert!(stderr(&output).contains(words), "{}", stderr(&output));
    }
}

#[test]
fn only_the_first_controller_chooses_an_id() {
    let site = Site::new();
    site.assert_refused(4, None, "joins controllers that have one");
    let mut first = site.start_without_id(1);
    site.assert_refused(2, None, "already runs");
    assert_eq!([2, 4].map(|node| site.stored_id(node)), [None, None]);

    let id = site.stored_id(1);
    let _others = Running::start_all([2, 3, 4].map(|node| site.command(node, id.as_deref())));
    assert!(first.line().contains("ready"));
    drop(first);
    site.assert_refused(1, Some("another"), "belongs to cluster");
}

#[test]
fn a_wiped_controller_that_has_started_before_the_others_takes_their_id() {
    let site = Site::new();
    let start_all = || Running::start_all([1, 2, 3].map(|node| site.command(node, Some("ours"))));
    drop(start_all());
    fs::remove_dir_all(site.dir.path().join("3")).unwrap();
    drop(site.start_without_id(3));
    drop(start_all());
    fs::remove_dir_all(site.dir.path().join("3")).unwrap();
    let astray = Running::spawn(&mut site.command(3, Some("default-of-containers")));
    until("it has stored its id", || {
        site.dir.path().join("3/.invented-cluster-id").exists()
    });
    drop(astray);
    let _all = start_all();
    assert_eq!(site.stored_id(3).as_deref(), Some("ours"));
}
