//! A broker inside the calling process, for tests.

use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use anyhow::{Context as _, Result, anyhow};
use highwater_broker::broker::{BoundListeners, Broker, RunningBroker};
use highwater_broker::log_dirs;
use highwater_config::{DynamicConfig, StaticConfig};
use highwater_network::Listener;
use tempfile::TempDir;
use tokio::sync::oneshot;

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
    registry_urls: Vec<String>,
}

impl EmbeddedBroker {
    /// Starts a broker with the default settings and waits until it serves.
    ///
    /// # Errors
    /// When there is no port, folder or thread for it.
    pub fn start() -> Result<Self> {
        Self::start_with(&[])
    }

    /// As [`start`](Self::start), with these settings under Kafka's keys. A folder given as `log.dirs` is kept.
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
        let entries = defaults.into_iter().chain(settings.iter().copied());
        let config = Arc::new(DynamicConfig::new(StaticConfig::from_entries(entries)?)?);
        // The broker's start checks this too, but by then the data directories are formatted.
        config.static_config().check_protection(&config.current())?;
        let (on_started, started) = mpsc::channel();
        let (stop, stopped) = oneshot::channel();
        let run = move || runtime::build()?.block_on(run(config, on_started, stopped));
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

    /// The URL of the schema registry, which the setting `schema.registry.listeners=127.0.0.1:0` turns on.
    pub fn schema_registry_url(&self) -> Option<&str> {
        self.started.registry_urls.first().map(String::as_str)
    }

    /// The bound listeners: those for clients, then those of the controller.
    pub fn listeners(&self) -> &[Arc<Listener>] {
        &self.started.listeners
    }

    /// The broker's parts, to look at its state.
    pub fn broker(&self) -> &Arc<Broker> {
        &self.started.broker
    }

    /// Stops the broker as dropping it does, and reports the outcome.
    ///
    /// # Errors
    /// When its logs cannot be closed.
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
    on_started: mpsc::Sender<Started>,
    stopped: oneshot::Receiver<()>,
) -> Result<()> {
    let current = config.current();
    let listeners = BoundListeners::bind(&current)?;
    let registry = highwater_test_cluster::registry::bind(&config)?;
    let dirs = log_dirs::open(current.log_manager(), current.node_id, None)?;
    if current.quorum.is_quorum_of_one() {
        dirs.refuse_lost_metadata()?;
    }
    highwater_broker::release::set_commit(crate::COMMIT);
    let running = RunningBroker::start(listeners, dirs, config).await?;
    let registry = registry.map(|start| start(running.broker(), None));
    let (registry_urls, registry) = match registry.transpose() {
        Ok(started) => started.unzip(),
        Err(error) => {
            running.stop().await?;
            return Err(error.into());
        }
    };
    let started = Started {
        broker: Arc::clone(running.broker()),
        listeners: running.listeners().to_vec(),
        registry_urls: registry_urls.unwrap_or_default(),
    };
    if on_started.send(started).is_ok() {
        // Nothing is ever sent: the sender is dropped.
        let _ = stopped.await;
    }
    drop(registry);
    Ok(running.stop().await?)
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, SystemTime};

    use highwater_client::{Client, ClientConfig};
    use highwater_host::Host;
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
