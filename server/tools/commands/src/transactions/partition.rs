//! The commands on one partition: `describe-producers` and `abort`.

use std::io::Write;

use anyhow::{Result, bail};
use clap::Args;
use highwater_cluster_client::admin::{AbortSpec, Cluster, KafkaError, TopicPartition};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_producers_response::ProducerState;

use super::failure::failed_to;
use crate::table::Table;

#[derive(Debug, Args)]
struct Target {
    /// The topic
    #[arg(long)]
    topic: String,

    /// The partition
    #[arg(long, value_name = "INDEX")]
    partition: i32,
}

impl Target {
    fn partition(&self) -> TopicPartition {
        TopicPartition::new(&self.topic, self.partition)
    }

    async fn producers(
        &self,
        cluster: &Cluster,
        broker: Option<i32>,
    ) -> Result<Vec<ProducerState>, KafkaError> {
        let results = cluster
            .describe_producers(&[self.partition()], broker)
            .await?;
        let missing = || KafkaError::from(ResponseError::UnknownTopicOrPartition);
        results.into_values().next().ok_or_else(missing)?
    }
}

#[derive(Debug, Args)]
pub(super) struct DescribeProducers {
    #[command(flatten)]
    target: Target,

    /// Id of the broker whose replica is queried [default: the leader]
    #[arg(long, value_name = "ID")]
    broker_id: Option<i32>,
}

impl DescribeProducers {
    pub(super) async fn run(self, cluster: &Cluster, out: &mut dyn Write) -> Result<()> {
        let replica = self
            .broker_id
            .map_or_else(|| "leader".to_owned(), |id| format!("broker {id}"));
        let partition = self.target.partition();
        let action = format!("describe producers for partition {partition} on {replica}");
        let producers = self
            .target
            .producers(cluster, self.broker_id)
            .await
            .map_err(failed_to(&action))?;
        let mut table = Table::new(&producers);
        table.column("ProducerId", |producer| producer.producer_id.0);
        table.column("ProducerEpoch", |producer| producer.producer_epoch);
        table.column("LatestCoordinatorEpoch", |it| it.coordinator_epoch);
        table.column("LastSequence", |producer| producer.last_sequence);
        table.column("LastTimestamp", |producer| producer.last_timestamp);
        table.column("CurrentTransactionStartOffset", |producer| {
            match producer.current_txn_start_offset {
                ..0 => "None".to_owned(),
                offset => offset.to_string(),
            }
        });
        Ok(table.print_with_tabs(out)?)
    }
}

#[derive(Debug, Args)]
pub(super) struct Abort {
    #[command(flatten)]
    target: Target,

    /// First offset of the transaction
    #[arg(long, value_name = "OFFSET")]
    start_offset: Option<i64>,

    /// Producer id of the transaction to abort, instead of --start-offset
    #[arg(long, value_name = "ID")]
    producer_id: Option<i64>,

    /// With --producer-id: the producer epoch
    #[arg(long, value_name = "EPOCH")]
    producer_epoch: Option<i16>,

    /// With --producer-id: the producer's latest coordinator epoch
    #[arg(long, value_name = "EPOCH")]
    coordinator_epoch: Option<i32>,
}

impl Abort {
    pub(super) async fn run(self, cluster: &Cluster) -> Result<()> {
        let mut spec = match self.start_offset {
            Some(offset) => self.starting_at(cluster, offset).await?,
            None => self.as_given()?,
        };
        // A producer without any transaction marker shows the coordinator epoch -1. Use 0, which fences no coordinator.
        spec.coordinator_epoch = spec.coordinator_epoch.max(0);
        let aborted = cluster.abort_transaction(&spec).await;
        aborted.map_err(failed_to(&format!("abort transaction {spec}")))
    }

    async fn starting_at(&self, cluster: &Cluster, offset: i64) -> Result<AbortSpec> {
        let partition = self.target.partition();
        let action = format!("validate producer state for partition {partition}");
        let producers = self
            .target
            .producers(cluster, None)
            .await
            .map_err(failed_to(&action))?;
        let found = producers
            .iter()
            .find(|producer| offset >= 0 && producer.current_txn_start_offset == offset);
        let Some(producer) = found else {
            bail!(
                "Could not find any open transactions starting at offset {offset} on partition {partition}"
            );
        };
        Ok(AbortSpec {
            partition,
            producer_id: producer.producer_id.0,
            producer_epoch: producer.producer_epoch as i16,
            coordinator_epoch: producer.coordinator_epoch,
        })
    }

    fn as_given(&self) -> Result<AbortSpec> {
        match (
            self.producer_id,
            self.producer_epoch,
            self.coordinator_epoch,
        ) {
            (None, ..) => bail!(
                "The transaction to abort must be identified either with --start-offset (for brokers on 3.0 or above) \
                 or with --producer-id, --producer-epoch, and --coordinator-epoch (for older brokers)"
            ),
            (_, None, _) => bail!("Missing required argument --producer-epoch"),
            (.., None) => bail!("Missing required argument --coordinator-epoch"),
            (Some(producer_id), Some(producer_epoch), Some(coordinator_epoch)) => Ok(AbortSpec {
                partition: self.target.partition(),
                producer_id,
                producer_epoch,
                coordinator_epoch,
            }),
        }
    }
}
