//! Several nodes as processes.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::process::Command;

use highwater_host::held_port::HeldPort;
use test_kit::wait::until;

use super::child::{RunToEnd as _, Running};
use super::layout::Layout;
use super::process::{highwater, reserve_port, stderr, tool};

/// Brokers from 0 on, of which the first are controllers too.
pub(super) struct Nodes {
    /// First, so that the nodes are killed before their data is removed.
    pub(super) running: BTreeMap<usize, Running>,
    pub(super) root: tempfile::TempDir,
    layout: Layout,
    /// The address of each node's HTTP port.
    pub(super) http: Vec<String>,
    /// A warning that may be right.
    pub(super) excused: Option<&'static str>,
    _http_ports: Vec<HeldPort>,
}

impl Nodes {
    pub(super) fn new(count: usize, controllers: usize, settings: &str) -> Self {
        let root = tempfile::tempdir().expect("a directory");
        let ids = Vec::from_iter(0..count);
        let layout = Layout::new(&ids, &ids[..controllers]);
        let http_ports = Vec::from_iter((0..count).map(|_| reserve_port().0));
        let http = Vec::from_iter(http_ports.iter().map(|port| port.address().to_string()));
        for id in ids {
            let text = format!(
                "{}\nlog.dirs={id}\ndefault.replication.factor={count}\n\
                 offsets.topic.num.partitions=5\nhttp.listeners={}\n{settings}",
                layout.properties(id),
                http[id]
            );
            fs::write(root.path().join(format!("{id}.properties")), text).expect("written");
        }
        Self {
            root,
            layout,
            http,
            running: BTreeMap::new(),
            excused: None,
            _http_ports: http_ports,
        }
    }

    fn command(&self, id: usize) -> Command {
        let mut command = highwater(&["start", "--cluster-id", "5L6g3nShT-eMCtK--X86sw"]);
        command
            .arg(format!("{id}.properties"))
            .current_dir(&self.root);
        command
    }

    pub(super) fn spawn(&mut self, id: usize) {
        self.running
            .insert(id, Running::spawn(&mut self.command(id)));
    }

    pub(super) fn start(&mut self, ids: &[usize]) {
        let started = Running::start_all(ids.iter().map(|id| self.command(*id)));
        self.running.extend(ids.iter().copied().zip(started));
    }

    pub(super) fn kill(&mut self, id: usize) {
        self.running.remove(&id);
    }

    pub(super) fn stop_quietly(&mut self, ids: &[usize]) {
        for id in ids {
            self.running[id].signal("TERM");
        }
        for id in ids {
            let mut node = self.running.remove(id).expect("it runs");
            let (status, mut log) = node.wait();
            assert!(status.success(), "node {id}: {status}");
            log += &node.ready_line;
            log.extend(node.lines());
            for line in log
                .lines()
                .filter(|line| self.excused.is_none_or(|text| !line.contains(text)))
            {
                // The last three are Rust's debug forms.
                let is_noise = [" WARN ", " ERROR ", "partition=", "Some(", "=None", " { "]
                    .iter()
                    .any(|text| line.contains(text));
                assert!(!is_noise, "node {id}: {line}");
            }
        }
    }

    pub(super) fn tool(&self, line: &str) -> String {
        let mut command = highwater(&line.split(' ').collect::<Vec<_>>());
        // Any lines will do as records.
        command.stdin(File::open(self.root.path().join("0.properties")).expect("opened"));
        let output = command
            .args(["--bootstrap-server", &self.layout.broker(0).to_string()])
            .run_to_end();
        assert!(output.status.success(), "{line}: {}", stderr(&output));
        String::from_utf8(output.stdout).expect("text")
    }

    pub(super) fn fill(&self) {
        self.tool("topics --create --topic t --partitions 30");
        self.tool("console-producer --topic t --message-send-max-retries 1000");
        self.consume();
    }

    pub(super) fn consume(&self) {
        self.tool("console-consumer --topic t --group g --from-beginning --max-messages 1 --timeout-ms 60000");
    }

    pub(super) fn until_in_sync(&self) {
        until("all replicas are in sync", || {
            self.tool("topics --describe --under-replicated-partitions")
                .is_empty()
        });
    }
}

#[test]
fn a_rebalance_without_moves_needs_no_right_to_the_brokers_settings() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut command = highwater(&[
        "--port=0",
        "--override=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "--override=allow.everyone.if.no.acl.found=true",
    ]);
    command.current_dir(dir.path());
    let running = Running::start(command);
    let server = running.address("PLAINTEXT://");
    let allow = "acls --add --allow-principal User:ANONYMOUS --operation Describe --cluster";
    tool(&server, allow).expect("added");
    until("the ACL has its effect", || {
        tool(&server, "configs --describe --broker 1").is_err()
    });
    for line in ["rebalance", "rebalance --execute"] {
        let plan = tool(&server, line).expect("a plan");
        assert!(plan.ends_with("Nothing to do.\n"), "{plan}");
    }
    running.stop();
}
