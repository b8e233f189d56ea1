//! A broker inside the calling process, for tests.

use std::sync::{Arc, OnceLock, mpsc};
use std::thread::JoinHandle;

use anyhow::{Context as _, Result, anyhow};
use highwater_assembly::{Node, Owner};
use highwater_broker::broker::Broker;
use highwater_config::{DynamicConfig, StaticConfig};
use highwater_network::Listener;
use tempfile::TempDir;
use tokio::sync::oneshot;

use crate::notices::log_notice;
use crate::runtime;

/// A broker on a free port with its data in a temporary folder. Dropping it stops it and removes the folder.
///
/// It has threads of its own, so it works in plain and in async tests, and several can run side by side.
///
/// ```
/// use highwater::EmbeddedBroker;
///
/// let broker = EmbeddedBroker::start_with(&[("create.topics", "orders:3")])?;
///
/// // Any Kafka client takes this address as `bootstrap.servers`.
/// let address = broker.bootstrap_servers();
/// assert!(std::net::TcpStream::connect(address).is_ok());
///
/// // Dropping the broker stops it too, but does not report a failure.
/// broker.stop()?;
/// # anyhow::Ok(())
/// ```
pub struct EmbeddedBroker {
    started: Started,
    /// Dropping the sender stops the broker, and the thread ends with the outcome.
    running: Option<(oneshot::Sender<()>, JoinHandle<Result<()>>)>,
    _data: TempDir,
}

struct Started {
    broker: Arc<Broker>,
    listeners: Vec<Arc<Listener>>,
    http_urls: Vec<String>,
    registry_urls: Vec<String>,
    failure: Arc<OnceLock<Arc<str>>>,
}

/// The keys of the caller's settings.
struct GivenKeys(Vec<String>);

impl Owner for GivenKeys {
    fn is_set_by_user(&self, key: &str) -> bool {
        self.0.iter().any(|given| given == key)
    }
}

impl EmbeddedBroker {
    /// Starts a broker with the default settings and waits until it serves.
    ///
    /// # Errors
    /// When there is no port, folder or thread for it.
    pub fn start() -> Result<Self> {
        Self::start_with(&[])
    }

    /// As [`start`](Self::start), with these settings under Kafka's keys. A folder given as `log.dirs` is kept,
    /// and only there are writes with `acks=all` synced by default.
    ///
    /// # Errors
    /// Also when a setting is invalid.
    pub fn start_with(settings: &[(&str, &str)]) -> Result<Self> {
        let data = TempDir::with_prefix("highwater-").context("cannot create a data folder")?;
        let path = data.path().to_string_lossy();
        let defaults = [
            ("log.dir", &*path),
            ("listeners", "PLAINTEXT://127.0.0.1:0"),
        ];
        // The temporary folder outlives no power cut.
        let is_kept = (settings.iter()).any(|(key, _)| ["log.dir", "log.dirs"].contains(key));
        let unsynced = (!is_kept).then_some(("log.flush.acks.all", "false"));
        let entries = (defaults.into_iter().chain(unsynced)).chain(settings.iter().copied());
        let config = Arc::new(DynamicConfig::new(StaticConfig::from_entries(entries)?)?);
        config.static_config().notices().iter().for_each(log_notice);
        let keys = GivenKeys(settings.iter().map(|&(key, _)| key.to_owned()).collect());
        let (on_started, started) = mpsc::channel();
        let (stop, stopped) = oneshot::channel();
        let run = move || runtime::build()?.block_on(run(config, keys, on_started, stopped));
        let thread = std::thread::Builder::new()
            .name("highwater".to_owned())
            .spawn(highwater_host::inherit(run))?;
        match started.recv() {
            Ok(started) => Ok(Self {
                started,
                running: Some((stop, thread)),
                _data: data,
            }),
            Err(ended) => join(thread).and(Err(ended.into())),
        }
    }

    /// The value for a client's `bootstrap.servers`: host and port of the first listener.
    pub fn bootstrap_servers(&self) -> String {
        let first = self.listeners().first();
        first.map_or_else(String::new, |listener| listener.local_address.to_string())
    }

    /// The URL of the metrics, the probes and the console, which the setting `http.listeners=127.0.0.1:0` turns on.
    pub fn http_url(&self) -> Option<&str> {
        self.started.http_urls.first().map(String::as_str)
    }

    /// Why the broker has shut down by itself, for example because its metadata could not be written. `None` while it runs.
    pub fn failure(&self) -> Option<&str> {
        self.started.failure.get().map(|reason| &**reason)
    }

    /// The URL of the schema registry, which the setting `schema.registry.listeners=127.0.0.1:0` turns on.
    pub fn schema_registry_url(&self) -> Option<&str> {
        self.started.registry_urls.first().map(String::as_str)
    }

    /// The bound listeners: those for clients, then those of the controller.
    pub fn listeners(&self) -> &[Arc<Listener>] {
        &self.started.listeners
    }

    /// The broker's parts, for Highwater's own tests. They may change in any release.
    pub fn broker(&self) -> &Arc<Broker> {
        &self.started.broker
    }

    /// Stops the broker as dropping it does, and reports the outcome.
    ///
    /// # Errors
    /// When it has [failed](Self::failure), or its logs cannot be closed.
    pub fn stop(mut self) -> Result<()> {
        self.shut_down()
    }

    fn shut_down(&mut self) -> Result<()> {
        self.running.take().map_or(Ok(()), |(stop, thread)| {
            drop(stop);
            join(thread)
        })
    }
}

impl Drop for EmbeddedBroker {
    fn drop(&mut self) {
        if let Err(error) = self.shut_down() {
            tracing::error!(%error, "the embedded broker did not stop cleanly");
        }
    }
}

fn join(thread: JoinHandle<Result<()>>) -> Result<()> {
    thread.join().map_err(|_| anyhow!("the broker panicked"))?
}

async fn run(
    config: Arc<DynamicConfig>,
    keys: GivenKeys,
    on_started: mpsc::Sender<Started>,
    stopped: oneshot::Receiver<()>,
) -> Result<()> {
    highwater_broker::release::set_commit(crate::COMMIT);
    let node = Node::start(config, &keys, Box::pin(std::future::pending())).await?;
    let node = node.context("the broker was stopped during its startup")?;
    let failure = Arc::new(OnceLock::new());
    // If the caller is gone, so is the sender of `stopped`.
    drop(on_started.send(Started {
        broker: Arc::clone(node.broker()),
        listeners: node.listeners().to_vec(),
        http_urls: node.web().urls(),
        registry_urls: node.registry_urls(),
        failure: Arc::clone(&failure),
    }));
    let served = tokio::select! {
        biased;
        reason = node.until_failed() => {
            tracing::error!(%reason, "the embedded broker has failed, and shuts down");
            Err(anyhow!("{}", failure.get_or_init(|| reason)))
        }
        // Nothing is ever sent: the sender is dropped.
        _ = stopped => Ok(()),
    };
    served.and(node.stop().await)
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, SystemTime};

    use highwater_host::Host;
    use highwater_wire::client::{Client, ClientConfig};
    use kafka_protocol::messages::MetadataRequest;

    use super::*;

    #[test]
    fn a_restriction_without_effect_is_refused() {
        let started = EmbeddedBroker::start_with(&[("ssl.client.auth", "required")]);
        let error = started.err().expect("no listener has TLS").to_string();
        assert!(error.contains("ssl.client.auth"), "{error}");
    }

    #[test]
    fn a_misspelt_section_of_the_jaas_file_is_refused() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let entry =
            "{ org.apache.kafka.common.security.plain.PlainLoginModule required user_a=\"b\"; };";
        std::fs::write(
            &file,
            format!("KafkaServer {entry} SASL_PLAINTEXT.KafkaServer {entry}"),
        )
        .expect("written");
        let started = EmbeddedBroker::start_with(&[
            ("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
            ("sasl.enabled.mechanisms", "PLAIN"),
            ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
            (
                "java.security.auth.login.config",
                &file.path().to_string_lossy(),
            ),
        ]);
        let error = started.err().expect("refused").to_string();
        assert!(
            error.contains("rename the section to sasl_plaintext.KafkaServer"),
            "{error}"
        );
    }

    #[tokio::test]
    async fn it_serves_inside_a_runtime_and_leaves_no_folder() {
        let broker = EmbeddedBroker::start_with(&[("node.id", "7")]).expect("started");
        let port = broker.listeners()[0].local_address.port();
        assert_eq!(broker.bootstrap_servers(), format!("127.0.0.1:{port}"));
        let client = Client::new("127.0.0.1", port, Arc::new(ClientConfig::named("test")));
        let metadata = client.call(&MetadataRequest::default()).await;
        assert_eq!(metadata.expect("answered").brokers[0].node_id.0, 7);
        let folder = broker.broker().config.current().log_dirs[0].clone();
        assert!(folder.join("meta.properties").exists());
        drop(broker);
        assert!(!folder.exists());
    }

    #[test]
    fn a_failed_start_returns_its_cause() {
        let first = EmbeddedBroker::start().expect("started");
        let taken = format!("PLAINTEXT://{}", first.bootstrap_servers());
        let second = EmbeddedBroker::start_with(&[("listeners", &taken)]);
        let error = second.err().expect("the port is in use");
        assert!(error.to_string().contains("cannot be bound"), "{error}");
    }

    #[test]
    fn the_threads_of_a_node_inherit_the_host_of_whoever_starts_it() {
        const NOW_MS: u64 = 1_234_567_890_123;
        struct FrozenClock;
        impl Host for FrozenClock {
            fn wall_time(&self) -> SystemTime {
                SystemTime::UNIX_EPOCH + Duration::from_millis(NOW_MS)
            }
        }
        let _entered = highwater_host::enter(Arc::new(FrozenClock));
        let broker = EmbeddedBroker::start().expect("started");
        let folder = broker.broker().config.current().log_dirs[0].clone();
        let log = std::fs::read(folder.join("__cluster_metadata-0/00000000000000000000.log"));
        let log = log.expect("read");
        let batches = highwater_storage::record_batch::Batches::new(&log);
        let times = batches.map(|batch| batch.expect("whole").0.max_timestamp);
        assert_eq!(times.max(), Some(NOW_MS as i64));
    }
}
