//! A cluster inside this process.

#![allow(dead_code, reason = "not every test program needs a cluster")]

use highwater_host::held_port::HeldPort;

use super::node::Node;

/// Runs `work` with the address of broker 1 of so many. That one is also the only controller.
pub(crate) fn with(count: i32, work: impl FnOnce(&str)) {
    let reserved = HeldPort::take(0).unwrap();
    let controller = reserved.address();
    let folder = tempfile::tempdir().unwrap();
    let start = |id: i32| {
        let dir = folder.path().join(id.to_string());
        std::fs::create_dir(&dir).unwrap();
        let identity = format!(
            "version=1\nnode.id={id}\ncluster.id=5L6g3nShT-eMCtK--X86sw\ndirectory.id={id}L6g3nShT-eMCtK--X86sw\n"
        );
        std::fs::write(dir.join("meta.properties"), identity).unwrap();
        let (roles, further_listener) = match id {
            1 => ("broker,controller", format!(",CONTROLLER://{controller}")),
            _ => ("broker", String::new()),
        };
        Node::start(&[
            ("node.id", &id.to_string()),
            ("process.roles", roles),
            ("log.dirs", &dir.to_string_lossy()),
            (
                "listeners",
                &format!("PLAINTEXT://127.0.0.1:0{further_listener}"),
            ),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.voters", &format!("1@{controller}")),
            ("broker.session.timeout.ms", "600000"),
            ("min.insync.replicas", &count.to_string()),
        ])
    };
    let first = start(1);
    // Dropped, and so stopped, before their controller.
    let _others: Vec<_> = (2..=count).map(start).collect();
    work(&first.bootstrap_servers());
}
