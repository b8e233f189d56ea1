//! The brokers under measurement, one or three, and their topics.

use std::collections::HashMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use compat_tests::broker::{Broker, BrokerOptions};
use compat_tests::cluster::{Cluster, ClusterOptions};
use compat_tests::log_end::log_end;
use compat_tests::process::free_port;
use compat_tests::raw::{Connection, list_offsets_request, s, topic_name};
use compat_tests::security::stores;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::{CreateTopicsRequest, DeleteTopicsRequest};
use rustix::process::Signal;

use crate::floor::Floor;
use crate::load::{Acks, Topic};
use crate::process::Used;
use crate::product::{Product, Warmth};

/// Heap of Apache Kafka, which its own start script also takes.
const KAFKA_HEAP_MIB: u32 = 1024;
/// How long brokers may take for anything but a load.
pub(crate) const PATIENCE: Duration = Duration::from_secs(300);

/// The topic setting that has each batch synced before it is acknowledged.
pub(crate) const SYNC_EACH_BATCH: (&str, &str) = ("flush.messages", "1");

/// Which brokers a workload wants to be given.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Setup {
    /// One that has run the earlier workloads too, and is warm.
    Shared,
    /// As the last, with a listener for TLS that takes the load.
    SharedTls,
    /// A new one on an empty directory in each round.
    Fresh,
    /// One for the rounds of this workload, on which a new group does not wait for more members.
    WithoutRebalanceDelay,
    /// Three that have run the earlier workloads too.
    SharedCluster,
    /// Three for the rounds of this workload, with the usual timeouts.
    OwnCluster,
    /// As the last, with disks whose syncs can be delayed.
    SlowDiskCluster,
    /// Three new ones in each round.
    FreshCluster,
    /// As the last, with this time for a round trip between any two.
    DistantCluster(Duration),
}

impl Setup {
    pub(crate) fn is_for_one_round(self) -> bool {
        matches!(
            self,
            Self::Fresh | Self::FreshCluster | Self::DistantCluster(_)
        )
    }
}

/// An idle JVM goes on compiling and collecting, so it is stopped while it is not its turn.
fn is_paused_between_turns(product: Product, setup: Setup) -> bool {
    product == Product::Kafka
        && matches!(
            setup,
            Setup::Shared | Setup::SharedTls | Setup::SharedCluster
        )
}

fn properties(product: Product, setup: Setup) -> Vec<(&'static str, &'static str)> {
    let mut properties = vec![
        ("auto.create.topics.enable", "false"),
        // The defaults of both products, in place of the test harness's timeouts.
        ("broker.heartbeat.interval.ms", "2000"),
        ("broker.session.timeout.ms", "9000"),
        ("controller.quorum.election.timeout.ms", "1000"),
        ("controller.quorum.fetch.timeout.ms", "2000"),
        ("replica.lag.time.max.ms", "30000"),
        // Long enough for the members of a group to join together.
        ("group.initial.rebalance.delay.ms", "1000"),
        // With the default of 20 ms, back-to-back transactions would measure this pause.
        ("add.partitions.to.txn.retry.backoff.ms", "1"),
        // Highwater's defaults and the floor's. Kafka's small fixed buffers would slow its large batches and distant followers.
        ("socket.send.buffer.bytes", "-1"),
        ("socket.receive.buffer.bytes", "-1"),
        ("replica.socket.receive.buffer.bytes", "-1"),
    ];
    if product == Product::Kafka {
        // It looks for deleted logs at this interval: 0 would keep it busy.
        properties.push(("log.segment.delete.delay.ms", "200"));
        // Or it deletes nothing in its first 30 s.
        properties.push(("log.initial.task.delay.ms", "1000"));
    } else {
        // It looks only every 5 s, so the benchmark removes deleted logs itself.
        properties.push(("log.segment.delete.delay.ms", "3600000"));
    }
    if setup == Setup::WithoutRebalanceDelay {
        properties.push(("group.initial.rebalance.delay.ms", "0"));
    }
    if is_paused_between_turns(product, setup) {
        properties.push(("broker.session.timeout.ms", "3600000"));
        properties.push(("controller.quorum.fetch.timeout.ms", "3600000"));
    }
    properties
}

/// Topics are still created and deleted at a plain listener.
fn with_tls(options: BrokerOptions, address: SocketAddr) -> Result<BrokerOptions> {
    let listeners = format!("PLAINTEXT://127.0.0.1:{},SSL://{address}", free_port()?);
    Ok(options
        .set("listeners", listeners)
        .set(
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,SSL:SSL",
        )
        .set("ssl.keystore.type", "PEM")
        .set("ssl.keystore.location", stores::path("broker.pem")))
}

enum Nodes {
    One(Box<Broker>),
    Three(Box<Cluster>),
    Floor(Floor),
}

/// The brokers of one product.
pub(crate) struct Bench {
    nodes: Nodes,
    product: Product,
    setup: Setup,
    topics_made: u32,
    /// Of each broker.
    pub(crate) addresses: Vec<SocketAddr>,
    /// Where loads go in place of those.
    tls_address: Option<SocketAddr>,
    /// A topic that outlives a round.
    pub(crate) kept: Option<Topic>,
    /// Loads that have had their warm-up, and how it ended.
    pub(crate) warmed: HashMap<String, Warmth>,
    /// For the report: the worst end of the warm-ups for this round's loads.
    pub(crate) warmth: Warmth,
    /// For the report.
    pub(crate) notes: Vec<String>,
    /// For the report: reasons not to trust this round.
    pub(crate) doubts: Vec<String>,
}

impl Bench {
    /// Starts the brokers on empty directories.
    pub(crate) fn start(product: Product, setup: Setup) -> Result<Self> {
        let properties = properties(product, setup).into_iter();
        let mut tls_address = None;
        let (addresses, nodes) = match (product.broker_kind(), setup) {
            (None, _) => {
                let floor = Floor::start(if setup == Setup::SharedCluster { 3 } else { 1 })?;
                (floor.addresses(), Nodes::Floor(floor))
            }
            (
                Some(kind),
                Setup::Shared | Setup::SharedTls | Setup::Fresh | Setup::WithoutRebalanceDelay,
            ) => {
                let mut options = BrokerOptions::new().for_measurement(KAFKA_HEAP_MIB);
                if setup == Setup::SharedTls {
                    let tls = tls_address.insert(([127, 0, 0, 1], free_port()?).into());
                    options = with_tls(options, *tls)?;
                }
                let options = properties.fold(options, |all, (key, value)| all.set(key, value));
                let broker = Broker::start(kind, options)?;
                (vec![broker.address()], Nodes::One(Box::new(broker)))
            }
            (
                Some(kind),
                Setup::SharedCluster
                | Setup::OwnCluster
                | Setup::SlowDiskCluster
                | Setup::FreshCluster
                | Setup::DistantCluster(_),
            ) => {
                let mut options = ClusterOptions::new().for_measurement(KAFKA_HEAP_MIB);
                if let Setup::DistantCluster(round_trip) = setup {
                    options = options.with_distance(round_trip);
                }
                if setup == Setup::SlowDiskCluster {
                    options = options.with_sync_delays();
                }
                let options = properties.fold(options, |all, (key, value)| all.set(key, value));
                let cluster = Cluster::start(kind, &options)?;
                let addresses: Result<_> = (1..=3).map(|id| cluster.address(id)).collect();
                (addresses?, Nodes::Three(Box::new(cluster)))
            }
        };
        Ok(Self {
            nodes,
            product,
            setup,
            topics_made: 0,
            addresses,
            tls_address,
            kept: None,
            warmed: HashMap::new(),
            warmth: Warmth::default(),
            notes: Vec::new(),
            doubts: Vec::new(),
        })
    }

    pub(crate) fn product(&self) -> Product {
        self.product
    }

    pub(crate) fn setup(&self) -> Setup {
        self.setup
    }

    pub(crate) fn broker(&mut self) -> Result<&mut Broker> {
        match &mut self.nodes {
            Nodes::One(broker) => Ok(broker),
            Nodes::Three(_) | Nodes::Floor(_) => bail!("this workload needs a single broker"),
        }
    }

    pub(crate) fn cluster(&mut self) -> Result<&mut Cluster> {
        match &mut self.nodes {
            Nodes::One(_) | Nodes::Floor(_) => bail!("this workload needs a cluster"),
            Nodes::Three(cluster) => Ok(cluster),
        }
    }

    /// Of the brokers that run.
    pub(crate) fn pids(&self) -> Result<Vec<u32>> {
        match &self.nodes {
            Nodes::One(broker) => Ok(vec![broker.id().context("the broker is not running")?]),
            Nodes::Three(cluster) => {
                let pid = |id| cluster.node(id)?.id().context("a node is not running");
                cluster.awake_brokers().into_iter().map(pid).collect()
            }
            Nodes::Floor(floor) => Ok(floor.pids()),
        }
    }

    pub(crate) fn used(&self) -> Result<Used> {
        Used::by(&self.pids()?)
    }

    pub(crate) fn ends_of_logs(&self) -> String {
        const LINES: usize = 10;
        match &self.nodes {
            Nodes::One(broker) => log_end(&broker.log(), LINES),
            Nodes::Three(cluster) => cluster.ends_of_logs(LINES),
            // It writes to this program's standard error.
            Nodes::Floor(_) => String::new(),
        }
    }

    /// Ends this product's turn.
    pub(crate) fn pause(&self) -> Result<()> {
        self.signal_if_paused_between_turns(Signal::STOP)
    }

    /// Begins this product's turn.
    pub(crate) fn resume(&self) -> Result<()> {
        self.signal_if_paused_between_turns(Signal::CONT)
    }

    fn signal_if_paused_between_turns(&self, signal: Signal) -> Result<()> {
        match &self.nodes {
            _ if !is_paused_between_turns(self.product, self.setup) => Ok(()),
            Nodes::Floor(_) => Ok(()),
            Nodes::One(broker) => broker.signal(signal),
            Nodes::Three(cluster) => (1..=3).try_for_each(|id| cluster.node(id)?.signal(signal)),
        }
    }

    /// Stops a single broker in an orderly way; gives the time until its end.
    pub(crate) fn stop(&mut self) -> Result<Duration> {
        let began = Instant::now();
        self.broker()?.stop()?;
        Ok(began.elapsed())
    }

    /// Starts a single broker again on the same data; gives the time until `topics` are served.
    pub(crate) fn start_again(&mut self, topics: &[Topic]) -> Result<Duration> {
        let began = Instant::now();
        self.broker()?.start_again()?;
        self.count_records(topics)?;
        Ok(began.elapsed())
    }

    /// Waits until a single broker tells the end offset of every partition, and gives their sum.
    pub(crate) fn count_records(&self, topics: &[Topic]) -> Result<i64> {
        if let Nodes::Floor(floor) = &self.nodes {
            return topics.iter().map(|topic| floor.count_records(topic)).sum();
        }
        let mut connection = Connection::open(self.addresses[0])?;
        let mut records = 0;
        for topic in topics {
            let mut request = list_offsets_request(&topic.name, 0, -1);
            let first = request.topics[0].partitions.remove(0);
            let all = (0..topic.partitions).map(|i| first.clone().with_partition_index(i as i32));
            request.topics[0].partitions.extend(all);
            wait_until("the partitions are served", || {
                let reply = connection.call(7, &request)?;
                let partitions = reply.topics.iter().flat_map(|topic| &topic.partitions);
                let sum: Option<i64> = partitions
                    .map(|p| (p.error_code == 0).then_some(p.offset))
                    .sum();
                records += sum.unwrap_or(0);
                Ok(sum.is_some())
            })?;
        }
        Ok(records)
    }

    /// The folder of a partition of a single broker.
    pub(crate) fn partition_dir(&mut self, topic: &Topic, partition: usize) -> Result<PathBuf> {
        if let Nodes::Floor(floor) = &self.nodes {
            return Ok(floor.partition_dir(topic, partition));
        }
        Ok(self
            .broker()?
            .log_dir()
            .join(format!("{}-{partition}", topic.name)))
    }

    /// Creates a topic with a replica on each broker, and waits until it is served. It is written with `acks=1` on a
    /// single broker, and with `acks=all` on three.
    pub(crate) fn create_topic(
        &mut self,
        partitions: usize,
        config: &[(&str, &str)],
    ) -> Result<Topic> {
        let name = format!("bench-{}", self.topics_made);
        self.topics_made += 1;
        let topic = Topic {
            name,
            partitions,
            leaders: self
                .tls_address
                .map_or_else(|| self.addresses.clone(), |tls| vec![tls]),
            is_by_tls: self.tls_address.is_some(),
            acks: match self.addresses.len() {
                1 => Acks::Leader,
                _ => Acks::All,
            },
        };
        if let Nodes::Floor(floor) = &self.nodes {
            floor.create_topic(&topic)?;
            return Ok(topic);
        }
        if let Nodes::Three(cluster) = &self.nodes {
            let in_turn: [&[i32]; 3] = [&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]];
            let assignment: Vec<&[i32]> = in_turn.into_iter().cycle().take(partitions).collect();
            cluster.create_topic(&topic.name, &assignment, config);
            return Ok(topic);
        }
        let configs = config.iter().map(|(key, value)| {
            CreatableTopicConfig::default()
                .with_name(s(key))
                .with_value(Some(s(value)))
        });
        let creatable = CreatableTopic::default()
            .with_name(topic_name(&topic.name))
            .with_num_partitions(partitions as i32)
            .with_replication_factor(1)
            .with_configs(configs.collect());
        let request = CreateTopicsRequest::default()
            .with_topics(vec![creatable])
            .with_timeout_ms(60_000);
        create(&mut Connection::open(self.addresses[0])?, &request)?;
        self.count_records(std::slice::from_ref(&topic))?;
        Ok(topic)
    }

    /// Creates so many partitions in topics of at most `in_each`.
    pub(crate) fn create_topics(
        &mut self,
        partitions: usize,
        in_each: usize,
    ) -> Result<Vec<Topic>> {
        let firsts = (0..partitions).step_by(in_each);
        firsts
            .map(|first| self.create_topic(in_each.min(partitions - first), &[]))
            .collect()
    }

    /// Deletes topics and waits until their folders are gone.
    pub(crate) fn delete_topics(&self, topics: &[Topic]) -> Result<()> {
        let dirs: Vec<&Path> = match &self.nodes {
            Nodes::One(broker) => vec![broker.log_dir()],
            Nodes::Three(cluster) => (1..=3).map(|id| cluster.data(id)).collect::<Result<_>>()?,
            Nodes::Floor(floor) => return topics.iter().try_for_each(|t| floor.delete_topic(t)),
        };
        let request = DeleteTopicsRequest::default()
            .with_topic_names(topics.iter().map(|topic| topic_name(&topic.name)).collect())
            .with_timeout_ms(60_000);
        for deleted in Connection::open(self.addresses[0])?
            .call(5, &request)?
            .responses
        {
            ensure!(deleted.error_code == 0, "delete: {deleted:?}");
        }
        let prefixes: Vec<String> = topics
            .iter()
            .map(|topic| format!("{}-", topic.name))
            .collect();
        // Twice, because a listing can miss a folder that is being renamed.
        for dir in dirs.repeat(2) {
            wait_until("the folders of deleted topics are gone", || {
                for entry in fs::read_dir(dir)? {
                    let name = entry?.file_name().to_string_lossy().into_owned();
                    if self.product == Product::Highwater && name.ends_with("-delete") {
                        // The broker closes a log before it renames the folder.
                        fs::remove_dir_all(dir.join(name))?;
                    } else if prefixes.iter().any(|prefix| name.starts_with(prefix)) {
                        return Ok(false);
                    }
                }
                Ok(true)
            })?;
        }
        Ok(())
    }

    pub(crate) fn delete_kept(&mut self) -> Result<()> {
        self.kept
            .take()
            .map_or(Ok(()), |topic| self.delete_topics(&[topic]))
    }
}

/// Creates the topics of a request, without waiting until they are served.
pub(crate) fn create(connection: &mut Connection, request: &CreateTopicsRequest) -> Result<()> {
    for created in connection.call(7, request)?.topics {
        ensure!(created.error_code == 0, "create: {created:?}");
    }
    Ok(())
}

/// Looks less often as time passes, so that it is late by 1 ms or 2 % at most.
pub(crate) fn wait_until(what: &str, mut holds: impl FnMut() -> Result<bool>) -> Result<()> {
    let began = Instant::now();
    while !holds()? {
        ensure!(
            began.elapsed() < PATIENCE,
            "not within {PATIENCE:?}: {what}"
        );
        std::thread::sleep((began.elapsed() / 50).max(Duration::from_millis(1)));
    }
    Ok(())
}
