//! What is printed when the broker is ready.

use std::fmt::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use highwater_config::{ListenerSecurityConfig, SecurityConfig};
use highwater_network::{Listener, ListenerKind};

use super::secure::{Secured, quoted};

/// What a node of `highwater cluster` prints when it is no longer ready, whatever its log filter is.
pub(super) const STOPPING_LINE: &str = "Highwater is stopping";

/// What the message tells.
pub(super) struct Ready<'a> {
    pub(super) listeners: &'a [std::sync::Arc<Listener>],
    /// The addresses of the HTTP port, with their schemes.
    pub(super) http: &'a [String],
    pub(super) registry: &'a [String],
    pub(super) security: &'a SecurityConfig,
    /// What `--tls` and `--sasl` have made.
    pub(super) secured: Option<&'a Secured>,
    pub(super) node_id: i32,
    pub(super) cluster_id: &'a str,
    pub(super) log_dirs: Vec<PathBuf>,
    /// Those of `log.dirs` that it started without.
    pub(super) unusable_log_dirs: Vec<PathBuf>,
    pub(super) took: Duration,
}

impl Ready<'_> {
    /// One line with the addresses, then examples to copy.
    pub(super) fn message(&self) -> String {
        let addresses: Vec<String> = self
            .listeners
            .iter()
            .map(|listener| format!("{}://{}", listener.name, address(listener)))
            .collect();
        let mut text = format!(
            "Highwater {} is ready on {} ({} ms; node {}, cluster {}, data in {})\n",
            env!("CARGO_PKG_VERSION"),
            addresses.join(", "),
            self.took.as_millis(),
            self.node_id,
            self.cluster_id,
            self.data()
        );
        for http in self.http {
            let _ = writeln!(text, "Console on {http}/, metrics on {http}/metrics");
        }
        for url in self.registry {
            let _ = writeln!(text, "Schema registry on {url}");
        }
        let for_clients = self
            .listeners
            .iter()
            .filter(|listener| listener.kind == ListenerKind::Broker);
        let security = |listener: &Listener| self.security.listeners.get(&listener.name);
        let Some(easiest) = for_clients.min_by_key(|listener| security(listener).is_some()) else {
            return text;
        };
        let bootstrap = address(easiest);
        if let Some(secured) = self.secured {
            return format!(
                "{text}\n{}\nTry it:\n{}\n",
                secured.client_settings(),
                examples(&bootstrap, Some(secured), "greetings")
            );
        }
        if let Some(security) = security(easiest) {
            return format!(
                "{text}\nTry it:\n  {} topics list{}{}\n\n",
                program(),
                connection_options(&bootstrap, None),
                client_options(security)
            );
        }
        let _ = write!(
            text,
            "\nTry it:\n{}  \
             python3 -c \"from confluent_kafka import Producer; p = Producer({{'bootstrap.servers': '{bootstrap}'}}); \
             p.produce('greetings', 'hello from Python'); p.flush()\"\n\n",
            examples(&bootstrap, None, "greetings")
        );
        text
    }

    fn data(&self) -> String {
        let list = |dirs: &[PathBuf]| {
            let dirs = dirs.iter().map(|dir| dir.display().to_string());
            dirs.collect::<Vec<_>>().join(", ")
        };
        let data = list(&self.log_dirs);
        if self.unusable_log_dirs.is_empty() {
            data
        } else {
            format!("{data}, without {}", list(&self.unusable_log_dirs))
        }
    }
}

/// Lines with commands that write a record to `topic` and read it.
pub(super) fn examples(bootstrap: &str, secured: Option<&Secured>, topic: &str) -> String {
    let options = connection_options(bootstrap, secured);
    let program = program();
    format!(
        "  echo hello | {program} produce {topic}{options}\n  {program} consume {topic} -e{options}\n"
    )
}

/// This program as it was called, since after `cargo run` it is not on the `PATH`.
pub(super) fn program() -> String {
    let called = std::env::args_os().next().map(PathBuf::from);
    let called = called.filter(|path| path.ends_with("highwater"));
    called.map_or_else(|| "highwater".to_owned(), quoted)
}

/// What a short form needs to reach this node, with a blank before it.
pub(super) fn connection_options(bootstrap: &str, secured: Option<&Secured>) -> String {
    let file = secured.map(Secured::client_arguments).unwrap_or_default();
    format!(" -b {}{file}", quoted(bootstrap))
}

/// The file that only the operator can write, and what it must say.
fn client_options(security: &ListenerSecurityConfig) -> String {
    let mut options = format!(
        " --command-config FILE  # with security.protocol={}",
        security.protocol
    );
    if let Some(first) = security.mechanisms.first() {
        let _ = write!(
            options,
            ", sasl.mechanism={} and sasl.jaas.config",
            first.mechanism.name()
        );
    }
    options
}

/// What clients are told, with brackets around an IPv6 address.
fn address(listener: &Listener) -> String {
    highwater_diagnosis::text::address(&listener.advertised_host, listener.advertised_port)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kafka_protocol::protocol::StrBytes;

    use super::*;

    #[test]
    fn addresses_are_quoted_only_if_a_shell_would_change_them() {
        assert_eq!(connection_options("a-1:1,b.c:2", None), " -b a-1:1,b.c:2");
        assert_eq!(connection_options("[::1]:9092", None), " -b '[::1]:9092'");
    }

    #[test]
    fn the_message_names_the_real_ports_and_can_be_copied() {
        let listener = |name: &str, host: &'static str, port| {
            Arc::new(Listener {
                name: name.to_owned(),
                kind: ListenerKind::Broker,
                local_address: ([127, 0, 0, 1], port).into(),
                advertised_host: StrBytes::from_static_str(host),
                advertised_port: i32::from(port),
            })
        };
        let message = Ready {
            listeners: &[
                listener("PLAINTEXT", "127.0.0.1", 9092),
                listener("INSIDE", "::1", 9093),
            ],
            http: &["http://127.0.0.1:9644".to_owned()],
            registry: &[],
            security: &SecurityConfig::default(),
            secured: None,
            node_id: 1,
            cluster_id: "5L6g3nShT-eMCtK--X86sw",
            log_dirs: vec!["./highwater-data".into(), "/disk2".into()],
            unusable_log_dirs: vec!["/disk3".into()],
            took: Duration::from_millis(12),
        }
        .message();
        let first = message.lines().next().expect("a line");
        assert!(first.contains(
            "is ready on PLAINTEXT://127.0.0.1:9092, INSIDE://[::1]:9093 (12 ms; node 1, cluster"
        ));
        assert!(first.ends_with(", data in ./highwater-data, /disk2, without /disk3)"));
        assert!(message.contains(
            "Console on http://127.0.0.1:9644/, metrics on http://127.0.0.1:9644/metrics\n"
        ));
        assert!(message.contains("  echo hello | highwater produce greetings -b 127.0.0.1:9092\n"));
        assert!(message.contains("{'bootstrap.servers': '127.0.0.1:9092'}"));
    }
}
