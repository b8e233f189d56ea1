//! What is wrong with one listener holds back no other. Highwater alone: Apache Kafka does not look at its files by itself.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;

use compat_tests::broker::{Broker, BrokerKind, BrokerOptions};
use compat_tests::each_broker::selected_brokers;
use compat_tests::process::eventually;
use compat_tests::raw::{Connection, code};
use compat_tests::security::stores::path;
use compat_tests::security::{Mechanism, tokens};
use tempfile::TempDir;

use crate::admin::alter_broker;
use crate::secure_broker::{login, sasl};
use crate::support::{LIMIT, assert_served, free_address, shows, with_tokens};

/// With the TLS listeners `ONE` and `TWO`, each with a file of its name, and the settings for a listener `LATE`.
struct Node {
    broker: Broker,
    folder: TempDir,
    listeners: String,
    one: SocketAddr,
    two: SocketAddr,
}

impl Node {
    fn start() -> Option<Self> {
        if !selected_brokers().contains(&BrokerKind::Highwater) {
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        let file = |name| folder.path().join(name).display().to_string();
        let [plain, one, two] = [(); 3].map(|()| free_address());
        let listeners = format!("PLAINTEXT://{plain},ONE://{one},TWO://{two}");
        let mut options = BrokerOptions::new()
            .set("listeners", &listeners)
            .set("advertised.listeners", format!("PLAINTEXT://{plain}"))
            .set(
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,ONE:SSL,TWO:SSL,LATE:SASL_PLAINTEXT",
            )
            .set("ssl.keystore.type", "PEM")
            .set("ssl.reload.interval.ms", 100)
            .set("sasl.enabled.mechanisms", "OAUTHBEARER");
        options = with_tokens(options, "LATE", &format!("file://{}", file("keys")));
        for name in ["one", "two"] {
            fs::copy(path("broker.pem"), file(name)).unwrap();
            options = options.set(&location_key(name), file(name));
        }
        let broker = Broker::start(BrokerKind::Highwater, options).unwrap();
        Some(Self {
            broker,
            folder,
            listeners,
            one,
            two,
        })
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn replace(&self, name: &str, with: &str) {
        fs::copy(with, self.file("unfinished")).unwrap();
        fs::rename(self.file("unfinished"), self.file(name)).unwrap();
    }

    fn alter(&self, key: &str, value: &str) -> i16 {
        let mut admin = Connection::open(self.broker.address()).unwrap();
        alter_broker(&mut admin, 1, &[(key, value)])
    }

    fn wait_for_error(&self, listener: &str) {
        let is_it =
            |line: &str| line.contains("ERROR") && line.contains(&format!("listener {listener}:"));
        eventually(LIMIT, "the listener's error is logged", || {
            self.broker.log().lines().any(is_it).then_some(())
        });
    }

    fn wait_until_renewed(address: SocketAddr) {
        eventually(LIMIT, "the new certificate is shown", || {
            shows(address, "broker-renewed").then_some(())
        });
    }
}

fn location_key(listener: &str) -> String {
    format!("listener.name.{listener}.ssl.keystore.location")
}

#[test]
fn a_broken_file_refuses_only_changes_of_its_own_listener() {
    let Some(node) = Node::start() else { return };
    node.replace("one", &path("ca.cnf"));
    node.wait_for_error("ONE");

    let renewed = path("broker-renewed.pem");
    assert_eq!(node.alter(&location_key("two"), &renewed), code::NONE);
    Node::wait_until_renewed(node.two);

    let broken = node.file("one").display().to_string();
    assert_eq!(
        node.alter(&location_key("one"), &broken),
        code::INVALID_REQUEST
    );
    assert!(shows(node.one, "broker"));
}

#[test]
fn a_new_listener_waits_alone_for_the_keys_of_its_tokens() {
    let Some(node) = Node::start() else { return };
    let late = free_address();
    let listeners = format!("{},LATE://{late}", node.listeners);
    assert_eq!(node.alter("listeners", &listeners), code::NONE);
    node.wait_for_error("LATE");

    node.replace("one", &path("broker-renewed.pem"));
    Node::wait_until_renewed(node.one);

    let alice = sasl(login(Mechanism::OAuthBearer, "alice"));
    assert!(alice.connect(late).is_err());
    let keys = tokens::key_set_url().unwrap();
    node.replace("keys", keys.strip_prefix("file:").unwrap());
    assert_served(&mut eventually(LIMIT, "the listener serves", || {
        alice.connect(late).ok()
    }));
}
