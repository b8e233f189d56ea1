//! A node inside the test's process.

#![allow(dead_code, reason = "each test program uses a part of it")]

use std::net::SocketAddr;
use std::ops::Deref;
use std::path::Path;

use highwater::EmbeddedBroker;
use highwater_broker::api::CloseReason;
use kafka_protocol::messages::{DescribeGroupsRequest, FindCoordinatorRequest};
use test_kit::wait::{finish, try_finish, until};

use super::client::{Client, text};

/// An [`EmbeddedBroker`] that fails its test if it does not start or stop. Dropping it stops it.
pub(crate) struct Node(Option<EmbeddedBroker>);

impl Node {
    /// Starts a node on the host that this thread has entered, with its data in a temporary directory.
    pub(crate) fn start(settings: &[(&str, &str)]) -> Self {
        let owned = Vec::from_iter(
            settings
                .iter()
                .map(|&(key, value)| (key.to_owned(), value.to_owned())),
        );
        let start = highwater_host::inherit(move || {
            let settings = owned
                .iter()
                .map(|(key, value)| (key.as_str(), value.as_str()));
            EmbeddedBroker::start_with(&Vec::from_iter(settings))
        });
        Node(Some(finish("the node starts", start).unwrap()))
    }

    /// As [`start`](Self::start), with data that outlasts the node.
    pub(crate) fn start_in(dir: &Path, settings: &[(&str, &str)]) -> Self {
        Self::start(&[&[("log.dirs", dir.to_str().unwrap())], settings].concat())
    }

    /// Returns once the three coordinators have their topics, and that of the group `g` is loaded.
    pub(crate) fn with_coordinators(self) -> Self {
        let mut client = self.connect();
        for (key_type, key) in [(0, "g"), (1, "g"), (2, "g:AAAAAAAAAAAAAAAAAAAAAQ:0")] {
            let find = FindCoordinatorRequest::default().with_key_type(key_type);
            let find = find.with_coordinator_keys(vec![text(key)]);
            until("the coordinator is found", || {
                client.call(&find, 6).coordinators[0].error_code == 0
            });
        }
        let describe = DescribeGroupsRequest::default().with_groups(vec![text("g").into()]);
        until("the groups are loaded", || {
            client.call(&describe, 5).groups[0].error_code == 0
        });
        self
    }

    /// The address of the listener with this name.
    pub(crate) fn address(&self, name: &str) -> SocketAddr {
        let listener = self.listeners().iter().find(|it| it.name == name);
        listener.expect(name).local_address
    }

    /// Connects to the first listener.
    pub(crate) fn connect(&self) -> Client {
        let client = Client::to(self.listeners()[0].local_address);
        client.stream.set_nodelay(true).unwrap();
        client
    }

    /// How many connections it has closed for this reason.
    pub(crate) fn refused(&self, reason: CloseReason) -> u64 {
        self.broker().network_metrics.refused(reason)
    }

    pub(crate) fn stop(self) {
        drop(self);
    }
}

impl Deref for Node {
    type Target = EmbeddedBroker;

    fn deref(&self) -> &EmbeddedBroker {
        self.0.as_ref().expect("it runs until it is dropped")
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let broker = self.0.take().expect("it runs until it is dropped");
        let stopped = try_finish(|| broker.stop());
        // A second panic would abort all tests of the program.
        if !std::thread::panicking() {
            stopped.expect("the node stops").unwrap();
        }
    }
}
