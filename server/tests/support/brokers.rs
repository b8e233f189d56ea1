//! A cluster inside this process.

#![allow(dead_code, reason = "not every test program needs a cluster")]

use highwater_host::held_port::HeldPort;

use super::node::Node;

/// Runs `work` with the address of broker 1 of so many. That one is also the only controller.
pub(crate) fn with(count: i32, work: impl FnOnce(&str)) {
    let brokers = Brokers::new(count);
    let first = brokers.start(1);
    // Dropped, and so stopped, before their controller.
    let _others: Vec<_> = (2..=count).map(|id| brokers.start(id)).collect();
    work(&first.bootstrap_servers());
}

/// The directories of some brokers, and the port of their controller, which is broker 1.
pub(crate) struct Brokers {
    count: i32,
    controller: HeldPort,
    folder: tempfile::TempDir,
}

impl Brokers {
    pub(crate) fn new(count: i32) -> Self {
        let brokers = Self {
            count,
            controller: HeldPort::take(0).unwrap(),
            folder: tempfile::tempdir().unwrap(),
        };
        for id in 1..=count {
            std::fs::create_dir(brokers.dir(id)).unwrap();
            let identity = format!(
                "version=1\nnode.id={id}\ncluster.id=5L6g3nShT-eMCtK--X86sw\ndirectory.id={id}L6g3nShT-eMCtK--X86sw\n"
            );
            std::fs::write(brokers.dir(id).join("meta.properties"), identity).unwrap();
        }
        brokers
    }

    pub(crate) fn dir(&self, id: i32) -> std::path::PathBuf {
        self.folder.path().join(id.to_string())
    }

    pub(crate) fn start(&self, id: i32) -> Node {
        self.start_with(id, &[("min.insync.replicas", &self.count.to_string())])
    }

    pub(crate) fn start_with(&self, id: i32, settings: &[(&str, &str)]) -> Node {
        let (controller, dir) = (self.controller.address(), self.dir(id));
        let (roles, further_listener) = match id {
            1 => ("broker,controller", format!(",CONTROLLER://{controller}")),
            _ => ("broker", String::new()),
        };
        let own = [
            ("node.id", &*id.to_string()),
            ("process.roles", roles),
            ("log.dirs", &dir.to_string_lossy()),
            (
                "listeners",
                &format!("PLAINTEXT://127.0.0.1:0{further_listener}"),
            ),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.voters", &format!("1@{controller}")),
            ("broker.session.timeout.ms", "600000"),
        ];
        Node::start(&[&own[..], settings].concat())
    }
}
