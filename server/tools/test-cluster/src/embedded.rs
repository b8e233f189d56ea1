//! A cluster inside the calling process, for tests in Rust.

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::BoxFuture;
use highwater_host::task;
use tokio::runtime::{Builder, Runtime};

use crate::calls::Upkeep;
use crate::folder::TemporaryFolder;
use crate::plan::{Options, Plan, Settings};
use crate::requests::{Fate, Fault};
use crate::{
    CallError, Cluster, ClusterState, Coordinated, GroupInfo, LoggedRequest, NewRecord, Peer,
    Record, Records, Requests, When,
};

/// One to five brokers and a controller on free ports, with their data in a temporary folder. Dropping the cluster
/// kills the nodes and removes the folder.
///
/// The cluster has its own threads, so it works in both synchronous and async tests, and several clusters can run side
/// by side. Each method blocks until its change has taken effect. It fails with a [`CallError`] if an argument is
/// invalid, the state of the cluster does not allow the call, or the change does not take effect within 25 s.
///
/// ```
/// # use highwater_test_cluster::EmbeddedCluster;
/// // A topic with one partition and three replicas.
/// let cluster = EmbeddedCluster::start_strict(3, &[("create.topics", "orders:1:3")])?;
/// let bootstrap_servers = cluster.bootstrap_servers(); // for the client under test
///
/// cluster.move_leader("orders", 0, Some(2))?;
/// cluster.kill_broker(2)?; // returns when another replica leads
///
/// let partitions = cluster.state()?.partitions;
/// let orders = partitions.iter().find(|it| it.topic == "orders").unwrap();
/// assert!(matches!(orders.leader, Some(1 | 3)));
/// # anyhow::Ok(())
/// ```
#[non_exhaustive]
pub struct EmbeddedCluster {
    cluster: Cluster,
    /// `None` only during `drop`.
    runtime: Option<Runtime>,
    _folder: TemporaryFolder,
}

/// What [`EmbeddedCluster::start_with_options`] takes. By default all options are off.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct ClusterOptions {
    is_strict: bool,
    has_kafka_timing: bool,
    port: u16,
    racks: &'static [&'static str],
}

impl ClusterOptions {
    /// Turns on [strict mode](EmbeddedCluster::start_strict).
    #[must_use]
    pub fn strict(mut self) -> Self {
        self.is_strict = true;
        self
    }

    /// Makes failovers and rebalances take as long as in Apache Kafka: a killed broker stays the leader until its
    /// session expires, and a new group waits 3 s for members. `HIGHWATER_KAFKA_TIMING=true` does so for every cluster.
    #[must_use]
    pub fn kafka_timing(mut self) -> Self {
        self.has_kafka_timing = true;
        self
    }

    /// Makes the brokers listen for clients on consecutive ports starting at `port`, instead of on free ports.
    #[must_use]
    pub fn port(mut self, port: u16) -> Self {
        self.port = port;
        self
    }

    /// Assigns `racks` to the brokers in turn, starting with broker 1. A consumer with `client.rack` then reads from
    /// the replica in its rack.
    #[must_use]
    pub fn racks(mut self, racks: &'static [&'static str]) -> Self {
        self.racks = racks;
        self
    }
}

fn owned(settings: &[(&str, &str)]) -> Settings {
    settings
        .iter()
        .map(|&(key, value)| (key.to_owned(), value.to_owned()))
        .collect()
}

impl EmbeddedCluster {
    /// Starts a cluster of `brokers` brokers, with ids from 1, and waits until they serve requests.
    ///
    /// # Errors
    /// When a port cannot be reserved, or the temporary folder or a thread cannot be created.
    pub fn start(brokers: i32) -> anyhow::Result<Self> {
        Self::start_with(brokers, &[])
    }

    /// Like [`start`](Self::start), with broker settings under their Kafka names. Use `create.topics` to create topics
    /// at startup.
    ///
    /// # Errors
    /// The errors of [`start`](Self::start), and when a setting is invalid.
    pub fn start_with(brokers: i32, settings: &[(&str, &str)]) -> anyhow::Result<Self> {
        Self::start_with_options(brokers, settings, ClusterOptions::default())
    }

    /// Like [`start_with`](Self::start_with), in strict mode: a fault with an error code that Kafka does not define is
    /// rejected, and dropping the cluster panics if a request fault that is not [optional](Requests::optional) has
    /// never matched a request. `HIGHWATER_STRICT=true` makes every cluster strict.
    ///
    /// # Errors
    /// The errors of [`start_with`](Self::start_with), and when a setting is unknown.
    pub fn start_strict(brokers: i32, settings: &[(&str, &str)]) -> anyhow::Result<Self> {
        Self::start_with_options(brokers, settings, ClusterOptions::default().strict())
    }

    /// Like [`start_with`](Self::start_with), in strict mode, with Kafka's timing, with racks, or on fixed ports.
    ///
    /// # Errors
    /// The errors of [`start_with`](Self::start_with), and in strict mode when a setting is unknown.
    pub fn start_with_options(
        brokers: i32,
        settings: &[(&str, &str)],
        options: ClusterOptions,
    ) -> anyhow::Result<Self> {
        let ClusterOptions {
            is_strict,
            has_kafka_timing,
            port,
            racks,
        } = options;
        let mut options = Options::new(is_strict)?;
        options.has_kafka_timing |= has_kafka_timing;
        options.first_client_port = port;
        let folder = TemporaryFolder::make(&std::env::temp_dir())
            .context("cannot create a temporary folder")?;
        let plan = Plan {
            brokers,
            data_dir: folder.path().to_owned(),
            first_port: None,
            settings: owned(settings),
        };
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("test-cluster")
            .enable_all()
            .build()?;
        let cluster = {
            let _entered = runtime.enter();
            Cluster::new(plan, options).and_then(|cluster| cluster.with_racks(racks))
        };
        let this = match cluster {
            Ok(cluster) => Self {
                cluster,
                runtime: Some(runtime),
                _folder: folder,
            },
            Err(error) => {
                runtime.shutdown_background();
                return Err(error);
            }
        };
        this.wait(this.cluster.start())?;
        Ok(this)
    }

    fn wait<T: Send>(&self, call: impl Future<Output = T> + Send) -> T {
        // The result is passed through a variable so that `block_on` need not be generic, and is compiled only once.
        let mut result = None;
        self.block_on(task::boxed(async { result = Some(call.await) }));
        result.expect("the call has ended")
    }

    /// Runs `call` to completion on another thread, because tokio does not allow blocking the thread of an async test.
    fn block_on(&self, call: BoxFuture<'_, ()>) {
        let runtime = self.runtime.as_ref().expect("it is taken last, in drop");
        let done = std::thread::scope(|scope| scope.spawn(|| runtime.block_on(call)).join());
        done.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    fn call<T: Send>(
        &self,
        call: impl Future<Output = Result<T, CallError>> + Send,
    ) -> Result<T, CallError> {
        self.wait(self.cluster.between_resets(call))
    }

    /// The value for a client's `bootstrap.servers`.
    pub fn bootstrap_servers(&self) -> String {
        self.cluster.bootstrap_servers()
    }

    /// The URL of each broker's schema registry, which the setting `schema.registry.listeners=127.0.0.1:0` turns on.
    pub fn schema_registry_urls(&self) -> &[String] {
        &self.cluster.schema_registry_urls
    }

    /// The temporary folder, with a folder for each node: `broker-1` and so on, and `controller`.
    pub fn data_dir(&self) -> &Path {
        &self.cluster.plan.data_dir
    }

    /// Shuts down a broker gracefully. Other replicas then lead its partitions, and its port refuses connections.
    pub fn stop_broker(&self, broker: i32) -> Result<(), CallError> {
        self.call(self.cluster.stop_broker(broker))
    }

    /// Kills a broker, simulating a crash: the broker sends and writes nothing more. Returns when other replicas lead,
    /// or with [Kafka's timing](ClusterOptions::kafka_timing) as soon as the broker is dead.
    pub fn kill_broker(&self, broker: i32) -> Result<(), CallError> {
        self.call(self.cluster.kill_broker(broker))
    }

    /// Waits until the killed brokers are fenced and other replicas lead. Needed only with Kafka's timing.
    pub fn wait_for_failover(&self) -> Result<(), CallError> {
        self.call(self.cluster.wait_for_failover())
    }

    /// Restarts a stopped or killed broker with the same port and data, and waits until it is back in sync.
    pub fn start_broker(&self, broker: i32) -> Result<(), CallError> {
        self.call(self.cluster.start_broker(broker))
    }

    /// Freezes a broker. Its connections stay open, and it is fenced after `broker.session.timeout.ms`.
    pub fn pause_broker(&self, broker: i32) -> Result<(), CallError> {
        self.cluster.set_paused(broker, true)
    }

    /// Resumes a paused broker, and waits until it is back in sync.
    pub fn resume_broker(&self, broker: i32) -> Result<(), CallError> {
        self.call(self.cluster.resume_broker(broker))
    }

    /// Blocks all traffic between a broker and `peer`, like a network that drops packets. Connections stay open.
    pub fn cut_link(&self, broker: i32, peer: Peer) -> Result<(), CallError> {
        self.cluster.cut_link(broker, peer)
    }

    /// Delays all traffic between a broker and `peer` by `delay` in each direction.
    pub fn delay_link(&self, broker: i32, peer: Peer, delay: Duration) -> Result<(), CallError> {
        self.cluster.delay_link(broker, peer, delay)
    }

    /// Restores all cut and delayed links, and waits until the brokers are back in sync.
    pub fn heal_links(&self) -> Result<(), CallError> {
        self.call(self.cluster.heal_links())
    }

    /// Moves a partition's leadership to broker `to`, or to any other broker if `to` is `None`, and returns the new
    /// leader's id. If that broker has no replica, the current leader's replica is reassigned to it.
    pub fn move_leader(
        &self,
        topic: &str,
        partition: i32,
        to: Option<i32>,
    ) -> Result<i32, CallError> {
        self.call(self.cluster.move_leader(topic, partition, to))
    }

    /// The id of the broker that coordinates a group or a transactional id.
    pub fn find_coordinator(&self, of: Coordinated<'_>) -> Result<i32, CallError> {
        self.cluster.find_coordinator(of)
    }

    /// Moves the coordinator to broker `to`, or to any other broker if `to` is `None`, and returns the new
    /// coordinator's id.
    pub fn move_coordinator(&self, of: Coordinated<'_>, to: Option<i32>) -> Result<i32, CallError> {
        self.call(self.cluster.move_coordinator(of, to))
    }

    /// Stops a follower from fetching a partition, and removes the follower from the ISR.
    pub fn hold_follower(&self, topic: &str, partition: i32, broker: i32) -> Result<(), CallError> {
        self.call(self.cluster.hold_follower(topic, partition, broker))
    }

    /// Lets a held follower fetch again, and waits until it is back in the ISR.
    pub fn release_follower(
        &self,
        topic: &str,
        partition: i32,
        broker: i32,
    ) -> Result<(), CallError> {
        self.call(self.cluster.release_follower(topic, partition, broker))
    }

    /// Responds to the matching requests with an error, either instead of processing them or after processing them.
    /// `error` is a Kafka error name, such as `NOT_LEADER_OR_FOLLOWER`, or a numeric error code. If `requests` names a
    /// topic, the other topics in a matching request are served as usual.
    pub fn fail_requests(
        &self,
        requests: Requests,
        error: &str,
        when: When,
    ) -> Result<(), CallError> {
        self.cluster
            .add_request_fault(requests, Fault::fail(error, when)?)
            .map(drop)
    }

    /// Delays the matching requests, which also delays later requests on the same connections.
    pub fn delay_requests(
        &self,
        requests: Requests,
        delay: Duration,
        when: When,
    ) -> Result<(), CallError> {
        self.cluster
            .add_request_fault(requests, Fault::Delay(delay, when))
            .map(drop)
    }

    /// Closes the connection of each matching request instead of sending a response.
    pub fn disconnect_requests(&self, requests: Requests, when: When) -> Result<(), CallError> {
        self.cluster
            .add_request_fault(requests, Fault::Disconnect(when))
            .map(drop)
    }

    /// Holds the matching requests, or with [`When::After`] their responses, until they are
    /// [released](Self::release_requests) or [dropped](Self::drop_requests). Later requests on the same connections wait too.
    pub fn hold_requests(&self, requests: Requests, when: When) -> Result<(), CallError> {
        self.cluster
            .add_request_fault(requests, Fault::Hold(when))
            .map(drop)
    }

    /// Waits until at least `count` requests are being held. A connection has at most one.
    pub fn wait_for_held_requests(&self, count: usize) -> Result<(), CallError> {
        self.call(self.cluster.wait_for_held_requests(count))
    }

    /// Lets the held requests go on, or fails them with `error` as [`fail_requests`](Self::fail_requests) does. Removes the
    /// holds that have caught a request, and returns the number of held requests.
    pub fn release_requests(&self, error: Option<&str>) -> Result<usize, CallError> {
        self.cluster.release_requests(error).map(|(count, _)| count)
    }

    /// Like [`release_requests`](Self::release_requests), but closes the connections of the held requests instead.
    pub fn drop_requests(&self) -> Result<usize, CallError> {
        self.cluster.end_holds(Fate::Drop)
    }

    /// Waits until every request fault has affected its full `count` of requests.
    pub fn wait_for_request_faults(&self) -> Result<(), CallError> {
        self.call(self.cluster.wait_for_request_faults())
    }

    /// Returns a warning that names the request faults which have never matched a request and are not
    /// [optional](Requests::optional). In strict mode it is an error instead. Each fault is reported once.
    pub fn check_request_faults(&self) -> Result<Option<String>, CallError> {
        self.cluster.check_request_faults()
    }

    /// Removes the pending request faults, and releases the requests that are being delayed or held.
    pub fn clear_request_faults(&self) {
        self.cluster.faults.clear_rules();
    }

    /// Writes one record with `acks=all`, and returns its partition and offset. ACLs, request faults and faults of the
    /// links to clients affect neither this call nor the next two.
    pub fn produce(&self, topic: &str, record: NewRecord) -> Result<(i32, i64), CallError> {
        self.call(self.cluster.produce(topic, record))
    }

    /// The records that a consumer would read, by partition and offset. Fails if they total more than 64 MiB.
    pub fn records(&self, wanted: Records) -> Result<Vec<Record>, CallError> {
        self.call(async move { self.cluster.records(&wanted).await })
    }

    /// Waits until the committed offsets of `group` cover every record that is now in `topic`, or in one `partition`
    /// of it. Without a topic it looks at those that the group reads, so pass one if a consumer may still be joining.
    pub fn wait_for_committed(
        &self,
        group: &str,
        topic: Option<&str>,
        partition: Option<i32>,
    ) -> Result<(), CallError> {
        self.call(self.cluster.wait_for_committed(group, topic, partition))
    }

    /// Rolls a new log segment on the replicas of a partition, or of all partitions of the topic.
    pub fn roll(&self, topic: &str, partition: Option<i32>) -> Result<(), CallError> {
        self.call(self.cluster.run_upkeep(Upkeep::Roll, topic, partition))
    }

    /// Rolls a new segment and compacts the log, regardless of `min.cleanable.dirty.ratio`.
    pub fn compact(&self, topic: &str, partition: Option<i32>) -> Result<(), CallError> {
        self.call(self.cluster.run_upkeep(Upkeep::Compact, topic, partition))
    }

    /// Rolls a new segment, and deletes the segments that exceed `retention.ms` or `retention.bytes`.
    pub fn apply_retention(&self, topic: &str, partition: Option<i32>) -> Result<(), CallError> {
        self.call(
            self.cluster
                .run_upkeep(Upkeep::ApplyRetention, topic, partition),
        )
    }

    /// Removes the members of a group as if their sessions had timed out, and returns how many.
    pub fn expire_sessions(&self, group: &str) -> Result<usize, CallError> {
        self.call(self.cluster.expire_sessions(group))
    }

    /// Removes one member of a group as if its session had timed out. [`groups`](Self::groups) lists the member ids.
    pub fn evict_member(&self, group: &str, member_id: &str) -> Result<(), CallError> {
        self.call(self.cluster.evict_member(group, Some(member_id), None))
            .map(drop)
    }

    /// Begins an orderly rebalance, in which each consumer revokes all its partitions and then gets a new assignment.
    /// Does not wait for the consumers.
    pub fn rebalance_group(&self, group: &str) -> Result<(), CallError> {
        self.call(self.cluster.rebalance_group(group))
    }

    /// Waits until a group is stable and has exactly `members` members, or at least one if that is `None`.
    pub fn wait_for_stable_group(
        &self,
        group: &str,
        members: Option<usize>,
    ) -> Result<GroupInfo, CallError> {
        self.call(self.cluster.wait_for_stable_group(group, members))
    }

    /// All groups with their members and committed offsets, sorted by id.
    pub fn groups(&self) -> Result<Vec<GroupInfo>, CallError> {
        self.cluster.groups()
    }

    /// Aborts the open transaction of a transactional id, as if the transaction had timed out.
    pub fn expire_transaction(&self, transactional_id: &str) -> Result<(), CallError> {
        self.call(self.cluster.expire_transaction(transactional_id))
    }

    /// Creates a topic with these topic settings. If `partitions` or `replicas` is `None`, the cluster's default
    /// applies.
    pub fn create_topic(
        &self,
        topic: &str,
        partitions: Option<i32>,
        replicas: Option<i16>,
        settings: &[(&str, &str)],
    ) -> Result<(), CallError> {
        self.call(
            self.cluster
                .create_topic(topic, partitions, replicas, owned(settings)),
        )
    }

    /// The current state of the brokers, the partitions and the pending request faults.
    pub fn state(&self) -> Result<ClusterState, CallError> {
        self.cluster.state()
    }

    /// Where each replica of `topic`, or of all topics, is and why it is behind, as `highwater replicas` shows it.
    pub fn replicas(
        &self,
        topic: Option<&str>,
    ) -> Result<Vec<crate::PartitionReplicas>, CallError> {
        self.cluster.replicas(topic)
    }

    /// The last 10,000 client requests, oldest first.
    pub fn requests(&self) -> Vec<LoggedRequest> {
        self.cluster.faults.logged(0)
    }

    /// Clears the log of [requests](Self::requests).
    pub fn clear_requests(&self) {
        self.cluster.faults.clear_log();
    }

    /// Resets the cluster to its state after startup, on the same ports. In strict mode, the call then fails if a
    /// request fault was unused.
    pub fn reset(&self) -> Result<(), CallError> {
        self.wait(self.cluster.reset()).map(drop)
    }
}

impl Drop for EmbeddedCluster {
    fn drop(&mut self) {
        self.wait(self.cluster.close());
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
        if let Err(unused) = self.cluster.check_request_faults() {
            assert!(std::thread::panicking(), "{unused}");
        }
    }
}
