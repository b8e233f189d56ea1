//! What a cluster asks of its nodes, as a client, between their start and its banner.

use std::path::PathBuf;
use std::time::Duration;

use highwater_cluster_client::admin::requests::{self, ElectionType};
use highwater_cluster_client::admin::{ClientProperties, Cluster, KafkaError, ResourceType};
use highwater_replication::cluster::topic_name::CLUSTER_METADATA_TOPIC;
use kafka_protocol::messages::MetadataResponse;
use kafka_protocol::messages::metadata_response::MetadataResponsePartition;
use tokio::time::{Instant, sleep};

use super::folder::{LastRun, MIN_INSYNC_REPLICAS};
use super::plan::{ClusterPlan, NodePlan};
use crate::cli::in_full;
use crate::cli::ready::{connection_options, program};
use crate::cli::secure::Secured;

const CLIENT_ID: &str = "highwater-cluster";
const CALL_TIMEOUT_MS: i32 = 10_000;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The wait for the replicas ends when none has joined an ISR for so long. An observer never does.
const NO_PROGRESS: Duration = Duration::from_secs(3);

/// The client of all steps, or why there is none, which each step that needs one reports.
type Client = Result<Cluster, KafkaError>;

pub(super) struct Settled {
    /// What to tell the user.
    pub(super) lines: Vec<String>,
    /// The last record of the metadata after the start's own changes, if the nodes have told it.
    pub(super) metadata_offset: Option<i64>,
}

pub(super) struct Settling<'a> {
    plan: &'a ClusterPlan,
    client_file: Option<PathBuf>,
    /// What a command needs to connect, with a blank before it.
    connection: String,
    /// Whether there are several brokers, and no security settings of the user's own, for which this has no login.
    may_spread: bool,
    may_elect: bool,
    last_run: LastRun,
    this_run: LastRun,
}

impl<'a> Settling<'a> {
    /// `node` is any of the plan's nodes.
    pub(super) fn new(
        plan: &'a ClusterPlan,
        node: &NodePlan,
        secured: Option<&Secured>,
        last_run: LastRun,
        this_run: LastRun,
    ) -> Self {
        let protocols = node
            .setting("listener.security.protocol.map")
            .unwrap_or_default();
        let is_plaintext = (protocols.split(','))
            .any(|entry| entry.trim().eq_ignore_ascii_case("PLAINTEXT:PLAINTEXT"));
        let rebalance = node.setting("auto.leader.rebalance.enable");
        Self {
            plan,
            client_file: secured.map(Secured::client_file),
            connection: connection_options(&plan.bootstrap_servers(), secured),
            may_spread: plan.brokers > 1 && (is_plaintext || secured.is_some()),
            may_elect: !rebalance.is_some_and(|value| value.eq_ignore_ascii_case("false")),
            last_run,
            this_run,
        }
    }

    pub(super) fn applies_min_isr(&self) -> bool {
        self.new_min_isr().is_some()
    }

    /// An override that is only repeated must not undo what `configs` has set since.
    fn new_min_isr(&self) -> Option<i32> {
        let given = self.this_run.min_insync_replicas;
        given.filter(|_| given != self.last_run.min_insync_replicas)
    }

    /// The cluster runs whatever fails here.
    pub(super) async fn run(&self) -> Settled {
        let (mut lines, mut this_run) = (Vec::new(), self.this_run);
        let client = self.client();
        if self.may_spread
            && let Err(error) = self.spread_leaders(&client).await
        {
            lines.push(format!(
                "warning: cannot move the partitions to their preferred leaders ({error}). To do that: {} \
                 leader-election{} --election-type preferred --all-topic-partitions",
                program(),
                self.connection
            ));
        }
        if let Some(value) = self.new_min_isr() {
            lines.push(match set_min_isr(&client, value).await {
                Ok(()) => format!(
                    "{MIN_INSYNC_REPLICAS} is now {value}, for all topics that do not set their own"
                ),
                Err(error) => {
                    // The next start tries again.
                    this_run.min_insync_replicas = self.last_run.min_insync_replicas;
                    self.not_in_effect(value, &error.to_string())
                }
            });
        }
        if this_run != self.last_run
            && let Err(error) = this_run.write(&self.plan.data_dir)
        {
            lines.push(format!("warning: {}", in_full(&error)));
        }
        // Without it, the story may begin with the election above.
        let metadata_offset = self.metadata_offset(&client).await.ok().flatten();
        Settled {
            lines,
            metadata_offset,
        }
    }

    /// The result if so many nodes have ended that no request can succeed.
    pub(super) fn given_up(&self) -> Settled {
        let warning = |value| self.not_in_effect(value, "too few nodes are running");
        Settled {
            lines: Vec::from_iter(self.new_min_isr().map(warning)),
            metadata_offset: None,
        }
    }

    fn not_in_effect(&self, value: i32, reason: &str) -> String {
        format!(
            "warning: {MIN_INSYNC_REPLICAS}={value} is not in effect ({reason}). To set it: {} configs{} --alter \
             --entity-type brokers --entity-default --add-config {MIN_INSYNC_REPLICAS}={value}",
            program(),
            self.connection
        )
    }

    async fn metadata_offset(&self, client: &Client) -> Result<Option<i64>, KafkaError> {
        if !self.may_spread {
            return Ok(None);
        }
        let request = requests::describe_quorum(CLUSTER_METADATA_TOPIC);
        let response = usable(client)?
            .call_controller("describeMetadataQuorum", &request)
            .await?;
        let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        Ok(partitions.next().map(|log| log.high_watermark - 1))
    }

    fn client(&self) -> Client {
        let mut properties = ClientProperties::load(self.client_file.as_deref(), &[])?;
        for key in ["default.api.timeout.ms", "request.timeout.ms"] {
            properties.set(key, &CALL_TIMEOUT_MS.to_string());
        }
        Cluster::new(&self.plan.bootstrap_servers(), &properties, CLIENT_ID)
    }

    /// Waits until the replicas are in sync, and asks for one preferred election: the broker that stopped last is the
    /// only one that may lead at first, and the controllers would leave it at that for five minutes.
    async fn spread_leaders(&self, client: &Client) -> Result<(), KafkaError> {
        let cluster = usable(client)?;
        let (mut fewest, mut deadline) = (usize::MAX, Instant::now());
        let metadata = loop {
            let metadata = cluster.metadata(None).await?;
            let awaited = partitions(&metadata)
                .map(|partition| awaited_replicas(partition, self.plan.brokers));
            let awaited: usize = awaited.sum();
            if awaited < fewest {
                (fewest, deadline) = (awaited, Instant::now() + NO_PROGRESS);
            }
            if awaited == 0 || Instant::now() >= deadline {
                break metadata;
            }
            sleep(POLL_INTERVAL).await;
        };
        if !self.may_elect || !partitions(&metadata).any(needs_election) {
            return Ok(());
        }
        let request = requests::elect_leaders(ElectionType::Preferred, None, CALL_TIMEOUT_MS);
        let response = cluster.call_controller("electLeaders", &request).await?;
        // A single partition fails only if its preferred leader is absent or behind.
        KafkaError::check(response.error_code, None)
    }
}

fn usable(client: &Client) -> Result<&Cluster, KafkaError> {
    client.as_ref().map_err(Clone::clone)
}

async fn set_min_isr(client: &Client, value: i32) -> Result<(), KafkaError> {
    let change = (MIN_INSYNC_REPLICAS.to_owned(), Some(value.to_string()));
    let all_brokers = [(String::new(), vec![change])];
    usable(client)?
        .alter_configs(ResourceType::Broker, &all_brokers)
        .await
}

fn partitions(metadata: &MetadataResponse) -> impl Iterator<Item = &MetadataResponsePartition> {
    metadata.topics.iter().flat_map(|topic| &topic.partitions)
}

/// How many replicas on the first so many `brokers` have yet to join the ISR.
fn awaited_replicas(partition: &MetadataResponsePartition, brokers: u16) -> usize {
    let replicas = partition.replica_nodes.iter();
    let started = replicas.filter(|id| id.0 <= i32::from(brokers));
    started
        .filter(|id| !partition.isr_nodes.contains(id))
        .count()
}

fn needs_election(partition: &MetadataResponsePartition) -> bool {
    let preferred = partition.replica_nodes.first();
    preferred.is_some_and(|id| *id != partition.leader_id)
}
