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
use crate::requests::Fault;
use crate::{CallError, Cluster, ClusterState, Coordinated, LoggedRequest, Peer, Requests, When};

/// One to five brokers and a controller on free ports, with their data in a temporary folder. Dropping it ends them and
/// removes the folder.
///
/// It has threads of its own, so it works in plain and in async tests, and several can run side by side. Each method
/// blocks until its effect holds, and fails with a [`CallError`] if an argument is wrong, the state of the cluster does
/// not allow it, or the effect does not come about in 25 s.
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
    /// `None` only while this is dropped.
    runtime: Option<Runtime>,
    _folder: TemporaryFolder,
}

fn owned(settings: &[(&str, &str)]) -> Settings {
    settings
        .iter()
        .map(|&(key, value)| (key.to_owned(), value.to_owned()))
        .collect()
}

impl EmbeddedCluster {
    /// Starts so many brokers, whose ids count from 1, and waits until they serve.
    ///
    /// # Errors
    /// When there is no port, folder or thread for them.
    pub fn start(brokers: i32) -> anyhow::Result<Self> {
        Self::start_with(brokers, &[])
    }

    /// As [`start`](Self::start), with these settings under Kafka's keys. `create.topics` gives it topics.
    ///
    /// # Errors
    /// Also when a setting is invalid.
    pub fn start_with(brokers: i32, settings: &[(&str, &str)]) -> anyhow::Result<Self> {
        Self::launch(brokers, settings, Options::new(false)?)
    }

    /// As [`start_with`](Self::start_with), in strict mode: an error code that Kafka lacks is refused, and dropping the
    /// cluster panics if a request fault that is not [optional](Requests::optional) has met no request.
    /// `HIGHWATER_STRICT=true` makes every cluster strict.
    ///
    /// # Errors
    /// Also when a setting does not exist.
    pub fn start_strict(brokers: i32, settings: &[(&str, &str)]) -> anyhow::Result<Self> {
        Self::launch(brokers, settings, Options::new(true)?)
    }

    fn launch(brokers: i32, settings: &[(&str, &str)], options: Options) -> anyhow::Result<Self> {
        let folder = TemporaryFolder::make(&std::env::temp_dir())
            .context("cannot make a temporary folder")?;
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
            Cluster::with_options(plan, options)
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
        // The result goes around `block_on`, so that its thread and its runtime code are compiled only once.
        let mut result = None;
        self.block_on(task::boxed(async { result = Some(call.await) }));
        result.expect("the call has ended")
    }

    /// On another thread, because tokio refuses to block one that runs an async test.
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

    /// The temporary folder, with a folder for each node: `broker-1` and so on, and `controller`.
    pub fn data_dir(&self) -> &Path {
        &self.cluster.plan.data_dir
    }

    /// Stops a broker in order. Other replicas then lead its partitions, and its port refuses connections.
    pub fn stop_broker(&self, broker: i32) -> Result<(), CallError> {
        self.call(self.cluster.stop_broker(broker))
    }

    /// Ends a broker as a crash does: it sends and writes nothing more.
    pub fn kill_broker(&self, broker: i32) -> Result<(), CallError> {
        self.call(self.cluster.kill_broker(broker))
    }

    /// Starts a broker again on its port and its data, and waits until it is back in sync.
    pub fn start_broker(&self, broker: i32) -> Result<(), CallError> {
        self.call(self.cluster.start_broker(broker))
    }

    /// Freezes a broker. Its connections stay open, and it is fenced after `broker.session.timeout.ms`.
    pub fn pause_broker(&self, broker: i32) -> Result<(), CallError> {
        self.cluster.set_paused(broker, true)
    }

    /// Lets a paused broker go on, and waits until it is back in sync.
    pub fn resume_broker(&self, broker: i32) -> Result<(), CallError> {
        self.call(self.cluster.resume_broker(broker))
    }

    /// Holds all bytes between a broker and `peer`, as a network that drops packets does.
    pub fn cut_link(&self, broker: i32, peer: Peer) -> Result<(), CallError> {
        self.cluster.cut_link(broker, peer)
    }

    /// Delays all bytes between a broker and `peer` by so long each way.
    pub fn delay_link(&self, broker: i32, peer: Peer, delay: Duration) -> Result<(), CallError> {
        self.cluster.delay_link(broker, peer, delay)
    }

    /// Ends every cut and delay, and waits until the brokers are back in sync.
    pub fn heal_links(&self) -> Result<(), CallError> {
        self.call(self.cluster.heal_links())
    }

    /// Makes the broker `to`, or any other one, the leader of a partition, and returns its id. A broker that has no
    /// replica gets that of the present leader.
    pub fn move_leader(
        &self,
        topic: &str,
        partition: i32,
        to: Option<i32>,
    ) -> Result<i32, CallError> {
        self.call(self.cluster.move_leader(topic, partition, to))
    }

    /// The id of the broker that is the coordinator.
    pub fn find_coordinator(&self, of: Coordinated<'_>) -> Result<i32, CallError> {
        self.cluster.find_coordinator(of)
    }

    /// Makes the broker `to`, or any other one, the coordinator, and returns its id.
    pub fn move_coordinator(&self, of: Coordinated<'_>, to: Option<i32>) -> Result<i32, CallError> {
        self.call(self.cluster.move_coordinator(of, to))
    }

    /// Keeps a follower from fetching a partition, and takes it out of the ISR.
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

    /// Answers requests with an error, in place of carrying them out or after that. `error` is Kafka's name, such as
    /// `NOT_LEADER_OR_FOLLOWER`, or the number of its code. With a topic, the rest of such a request is served as usual.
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

    /// Delays requests, and with them the later requests of their connections.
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

    /// Closes the connections of requests without a response.
    pub fn disconnect_requests(&self, requests: Requests, when: When) -> Result<(), CallError> {
        self.cluster
            .add_request_fault(requests, Fault::Disconnect(when))
            .map(drop)
    }

    /// Waits until every request fault has met as many requests as it was meant for.
    pub fn wait_for_request_faults(&self) -> Result<(), CallError> {
        self.call(self.cluster.wait_for_request_faults())
    }

    /// Withdraws the request faults that are not used up, and lets delayed requests go on.
    pub fn clear_request_faults(&self) {
        self.cluster.faults.clear_rules();
    }

    /// Begins a new segment in the replicas of a partition, or of all partitions of the topic.
    pub fn roll(&self, topic: &str, partition: Option<i32>) -> Result<(), CallError> {
        self.call(self.cluster.run_upkeep(Upkeep::Roll, topic, partition))
    }

    /// Rolls, and compacts whatever `min.cleanable.dirty.ratio` says.
    pub fn compact(&self, topic: &str, partition: Option<i32>) -> Result<(), CallError> {
        self.call(self.cluster.run_upkeep(Upkeep::Compact, topic, partition))
    }

    /// Rolls, and deletes the segments that `retention.ms` and `retention.bytes` allow to delete.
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

    /// Aborts the open transaction of an id as if it had timed out.
    pub fn expire_transaction(&self, transactional_id: &str) -> Result<(), CallError> {
        self.call(self.cluster.expire_transaction(transactional_id))
    }

    /// Creates a topic with these topic settings. Without a count, the cluster's default applies.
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

    /// The brokers, the partitions, and the request faults that are left.
    pub fn state(&self) -> Result<ClusterState, CallError> {
        self.cluster.state()
    }

    /// The last 10,000 requests of clients, oldest first.
    pub fn requests(&self) -> Vec<LoggedRequest> {
        self.cluster.faults.logged()
    }

    /// Forgets the [requests](Self::requests) so far.
    pub fn clear_requests(&self) {
        self.cluster.faults.clear_log();
    }

    /// Makes the cluster what it was at its start, on the same ports. In strict mode it then fails if a request fault
    /// was unused.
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
