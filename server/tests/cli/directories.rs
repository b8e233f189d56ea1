//! Moves between log directories, `metadata.log.dir`, and symbolic links.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;

use test_kit::wait::until;

use super::child::{RunToEnd as _, Running};
use super::process::{highwater, stderr};

const METADATA: &str = "__cluster_metadata-0";

/// The working directory of a node and its tools.
struct Machine(tempfile::TempDir);

impl Machine {
    fn new() -> Self {
        Self(tempfile::tempdir().expect("a directory"))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().canonicalize().expect("there").join(name)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = highwater(&Vec::from_iter(line.split(' ')));
        command.current_dir(self.0.path());
        command
    }

    fn node(&self, settings: &str) -> Command {
        let text = format!("listeners=PLAINTEXT://127.0.0.1:0 {settings}").replace(' ', "\n");
        fs::write(self.path("server.properties"), text).expect("written");
        self.command("start server.properties")
    }

    fn start(&self, settings: &str) -> Running {
        Running::start(self.node(settings))
    }

    fn refusal(&self, settings: &str) -> String {
        stderr(&self.node(settings).arg("--until-stdin-closes").run_to_end())
    }

    fn run(&self, line: &str) -> String {
        let output = self.command(line).run_to_end();
        String::from_utf8_lossy(&output.stdout).into_owned() + &stderr(&output)
    }

    fn tool(&self, node: &Running, line: &str) -> String {
        self.run(&format!(
            "{line} --bootstrap-server {}",
            node.address("PLAINTEXT://")
        ))
    }

    fn fill(&self, node: &Running) {
        has(self.tool(node, "topics --create --topic t"), "Created");
        let line =
            "producer-perf-test --topic t --num-records 50 --record-size 1000 --throughput -1";
        has(self.tool(node, line), "50 records sent");
    }

    fn assert_filled(&self, node: &Running) {
        has(self.tool(node, "get-offsets --topic t"), "t:0:50");
    }

    fn reassign(&self, node: &Running, dir: &str, action: &str) -> String {
        let dir = self.path(dir);
        let entry = format!(r#"{{"topic":"t","partition":0,"replicas":[1],"log_dirs":[{dir:?}]}}"#);
        fs::write(
            self.path("plan.json"),
            format!(r#"{{"version":1,"partitions":[{entry}]}}"#),
        )
        .expect("written");
        self.tool(
            node,
            &format!("reassign-partitions --reassignment-json-file plan.json {action}"),
        )
    }

    fn has_folder(&self, dir: &str, suffix: &str) -> bool {
        let mut entries = fs::read_dir(self.path(dir)).expect("listed").flatten();
        entries.any(|entry| entry.file_name().to_string_lossy().ends_with(suffix))
    }

    fn rename(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to)).expect("renamed");
    }
}

#[track_caller]
fn has(text: String, part: &str) {
    assert!(text.contains(part), "no {part:?} in {text}");
}

#[test]
fn a_move_is_throttled_cancelled_resumed_and_reported_to_the_controller() {
    let (machine, dirs) = (Machine::new(), "log.dirs=a,b");
    let node = machine.start(dirs);
    machine.fill(&node);
    let (from, to) = if machine.has_folder("a", "t-0") {
        ("a", "b")
    } else {
        ("b", "a")
    };
    has(
        machine.reassign(&node, "c", "--execute"),
        "LogDirNotFoundException",
    );
    let slowly = "--execute --replica-alter-log-dirs-throttle 1";
    has(
        machine.reassign(&node, to, slowly),
        "Successfully started moving",
    );
    has(
        machine.tool(&node, "log-dirs --describe"),
        r#""offsetLag":50,"isFuture":true"#,
    );
    machine.reassign(&node, to, "--cancel");
    has(
        machine.reassign(&node, to, "--verify"),
        "is not being moved",
    );
    assert!(!machine.has_folder(to, "-future"));

    machine.reassign(&node, to, slowly);
    node.stop();
    let node = machine.start(dirs);
    has(
        machine.reassign(&node, to, "--verify"),
        "t-0-1 is still in progress",
    );
    let faster =
        "configs --alter --broker 1 --delete-config replica.alter.log.dirs.io.max.bytes.per.second";
    has(machine.tool(&node, faster), "Completed");
    // The old directory is deleted once the metadata name the new one.
    until("the partition has moved", || {
        machine.has_folder(to, "t-0") && !machine.has_folder(from, "-moved")
    });
    until("the move is reported as complete", || {
        machine
            .reassign(&node, to, "--verify")
            .contains("completed successfully")
    });
    drop(node);
    machine.assert_filled(&machine.start(dirs));
}

#[test]
fn a_disk_that_is_lost_before_the_controller_hears_of_a_move_is_waited_for_or_given_up() {
    for is_given_up in [false, true] {
        let (machine, both) = (Machine::new(), "log.dirs=a,b metadata.log.dir=m");
        let node = machine.start("log.dirs=a metadata.log.dir=m");
        machine.fill(&node);
        node.stop();
        machine.start(both).stop();
        machine.rename("a/t-0", "b/t-0");
        fs::create_dir(machine.path(&format!("a/t-0.{:032}-moved", 7))).expect("created");
        machine.rename("b", "unmounted");
        let mut node = machine.start(both);
        until("the partition has no leader", || {
            machine
                .tool(&node, "topics --describe")
                .contains("Leader: none")
        });
        if is_given_up {
            machine.tool(
                &node,
                "leader-election --election-type unclean --topic t --partition 0",
            );
        } else {
            node.stop();
            machine.rename("b", "mount-point");
            machine.rename("unmounted", "b");
            node = machine.start(both);
        }
        let end = if is_given_up { "t:0:0" } else { "t:0:50" };
        until("the partition is served", || {
            machine.tool(&node, "get-offsets --topic t").contains(end)
        });
        until("the old folder is deleted", || {
            !machine.has_folder("a", "-moved")
        });
    }
}

#[test]
fn the_metadata_log_can_be_moved_to_a_directory_of_its_own_and_recovered_there() {
    let (machine, apart) = (Machine::new(), "log.dirs=a,b metadata.log.dir=m");
    let node = machine.start("log.dirs=a,b metadata.log.dir=b");
    machine.fill(&node);
    node.stop();
    has(
        machine.refusal(apart),
        "the metadata log is at b/__cluster_metadata-0",
    );
    machine.rename(&format!("b/{METADATA}"), &format!("m/{METADATA}"));
    has(machine.refusal("log.dirs=a,b"), "is missing or empty");
    let node = machine.start(apart);
    has(
        machine.tool(&node, "topics --create --topic u --partitions 3"),
        "Created",
    );
    assert!((0..3).all(|index| !machine.has_folder("m", &format!("u-{index}"))));
    assert_eq!(
        machine
            .tool(&node, "log-dirs --describe")
            .matches(r#""logDir""#)
            .count(),
        2
    );
    node.stop();
    let recovered = machine.run("recover-metadata m");
    assert!(
        recovered.contains("Rebuilt") && !recovered.contains("--lost-data"),
        "{recovered}"
    );
    machine.rename("m", "copy");
    has(
        machine.run("recover-metadata --from copy 1=m --dry-run"),
        "--lost-data 1",
    );
    let recovered = machine.run("recover-metadata --from copy 1=m --kept-data 1");
    assert!(
        recovered.contains("Rebuilt") && !recovered.contains("--lost-data"),
        "{recovered}"
    );
    machine.assert_filled(&machine.start(apart));
}

#[test]
fn the_storage_tool_covers_the_directory_of_the_metadata() {
    let machine = Machine::new();
    let node = machine.node("log.dirs=a metadata.log.dir=m");
    let info = || machine.run("storage info -c server.properties");
    has(info(), "m does not exist");
    let formatted = machine.run("storage format -t id --standalone -c server.properties");
    has(formatted.clone(), "Formatting data directory a ");
    has(formatted, "metadata voter directory m ");
    has(info(), "Found log directories:\n  a\n  m\n");
    Running::start(node).stop();
}

#[test]
fn the_log_directories_may_be_inside_the_directory_of_the_metadata() {
    let machine = Machine::new();
    machine.start("log.dirs=m/data metadata.log.dir=m").stop();
    assert!(machine.has_folder("m", METADATA) && !machine.has_folder("m/data", METADATA));
}

#[test]
fn links_stand_for_directories() {
    let machine = Machine::new();
    let metadata = format!("a/{METADATA}");
    for (dir, target, link) in [("disk", "disk", "a"), ("fast", "../fast", &*metadata)] {
        symlink(target, machine.path(link)).expect("linked");
        has(machine.refusal("log.dirs=a"), "follow the link");
        fs::create_dir(machine.path(dir)).expect("created");
    }
    let node = machine.start("log.dirs=a");
    machine.fill(&node);
    node.stop();
    machine.rename("a/t-0", "large");
    symlink("../large", machine.path("a/t-0")).expect("linked");
    machine.assert_filled(&machine.start("log.dirs=a metadata.log.dir=disk"));
    has(machine.run("recover-metadata a"), "Rebuilt");
    assert!(machine.has_folder(&format!("a/metadata-backup.1/{METADATA}"), ".log"));
    machine.assert_filled(&machine.start("log.dirs=a"));
}

#[test]
fn startup_warns_only_of_foreign_and_stray_directories() {
    let machine = Machine::new();
    machine.start("log.dirs=a").stop();
    has(machine.run("recover-metadata a"), "metadata-backup.1");
    let stray = format!("orders-0.{:032}-stray", 7);
    for name in ["lost+found", ".snapshot", "photos", &stray] {
        fs::create_dir(machine.path("a").join(name)).expect("created");
    }
    let mut node = machine.start("log.dirs=a");
    node.signal("TERM");
    let (_, log) = node.wait();
    let lines_with = |name| String::from_iter(log.lines().filter(|line| line.contains(name)));
    for name in ["metadata-backup", "lost+found", ".snapshot"] {
        assert_eq!(lines_with(name), "");
    }
    has(lines_with("photos"), "not a partition directory");
    has(lines_with(&stray), "found a stray directory");
    assert!(machine.has_folder("a", &stray));
}
