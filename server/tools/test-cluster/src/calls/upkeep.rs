//! Calls that trigger at once what brokers normally do on a timer: rolling segments, compaction, retention, and
//! expiring transactions.

use highwater_broker::broker::Broker;
use highwater_coordinator::transactions::TransactionState;
use highwater_host::clock::now_ms;
use highwater_host::task::spawn_blocking;
use highwater_storage::{Log, TopicPartition};
use kafka_protocol::ResponseError;

use super::{Coordinated, partition_of, topic_of};
use crate::cluster::{Cluster, in_time, until};
use crate::error::{CallError, Result};

/// A maintenance operation on a log. Each one first rolls the log, since compaction and retention skip the active
/// segment.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Upkeep {
    Roll,
    Compact,
    ApplyRetention,
}

impl Upkeep {
    fn run(self, broker: &Broker, log: &Log) -> Result {
        let policy = log.config().cleanup_policy;
        let lacking = match self {
            Self::Compact if !policy.compact => Some("compact"),
            Self::ApplyRetention if !policy.delete => Some("delete"),
            _ => None,
        };
        if let Some(lacking) = lacking {
            return Err(CallError::invalid(
                "topic",
                format!("the topic's cleanup.policy does not include {lacking}"),
            ));
        }
        log.roll_now(now_ms()).map_err(CallError::conflict)?;
        match self {
            Self::Roll => Ok(()),
            Self::Compact => broker
                .replicas
                .logs()
                .compact_now(log, now_ms())
                .map_err(CallError::Conflict),
            Self::ApplyRetention => log
                .enforce_retention(now_ms())
                .map(drop)
                .map_err(CallError::conflict),
        }
    }
}

pub(super) fn is_being_ended(state: TransactionState) -> bool {
    matches!(
        state,
        TransactionState::PrepareAbort | TransactionState::PrepareCommit
    )
}

impl Cluster {
    pub(crate) async fn run_upkeep(
        &self,
        upkeep: Upkeep,
        topic: &str,
        index: Option<i32>,
    ) -> Result {
        self.wait_for_failover().await?;
        // A topic's settings may just have been changed.
        self.until_known().await?;
        let image = self.image()?;
        let count = topic_of(&image, topic)?.partitions.len() as i32;
        for index in index.map_or(0..=count - 1, |index| index..=index) {
            let partition = partition_of(&image, topic, index)?;
            let name = TopicPartition::new(topic, index);
            // Compaction and retention stop at a replica's high watermark, so wait for it to catch up.
            self.until_committed_everywhere(&name, partition).await?;
            for node in partition
                .replicas
                .iter()
                .filter_map(|id| self.serving(id.0).ok())
            {
                let Some(log) = node.broker.replicas.logs().get(&name) else {
                    continue;
                };
                let done = node.run(|broker| async move {
                    spawn_blocking(move || upkeep.run(&broker, &log)).await
                });
                in_time(
                    "the log roll, compaction or retention has not finished",
                    done,
                )
                .await??
                .map_err(CallError::conflict)??;
            }
        }
        Ok(())
    }

    pub(crate) async fn expire_transaction(&self, id: &str) -> Result {
        let coordinated = Coordinated::TransactionalId(id);
        let node = self.loaded_coordinator(coordinated).await?;
        let open = node
            .broker
            .transactions
            .describe(id)
            .map_err(|error| match error {
                ResponseError::TransactionalIdNotFound => CallError::invalid(
                    "transactional_id",
                    format!("there is no transactional id '{id}'"),
                ),
                error => CallError::conflict(error),
            })?;
        if open.state != TransactionState::Ongoing {
            return Err(CallError::conflict(format!(
                "'{id}' has no open transaction: its state is {}",
                open.state.as_str()
            )));
        }
        let own = id.to_owned();
        let begun = node.run(|broker| async move { broker.transactions.time_out(&own) });
        in_time("the coordinator has not answered", begun)
            .await??
            .map_err(CallError::conflict)?;
        let has_ended = || {
            let node = self
                .find_coordinator(coordinated)
                .and_then(|id| self.serving(id));
            let now = node
                .ok()
                .and_then(|node| node.broker.transactions.describe(id).ok());
            now.is_some_and(|now| {
                !is_being_ended(now.state)
                    && (now.producer, now.state) != (open.producer, open.state)
            })
        };
        until("the transaction's markers are not all written", has_ended).await
    }
}
