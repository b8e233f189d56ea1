//! What `consume` does about a topic or partition that does not exist.

use std::time::Duration;

use anyhow::{Result, anyhow};
use highwater_cluster_client::admin::{Cluster, KafkaError};
use highwater_cluster_client::consumer::Subscription;
use highwater_tool_basics::error::warn;
use kafka_protocol::ResponseError;
use tokio::time::{sleep, timeout};

use super::consume::TIMED_OUT;
use crate::misspelling::suggestion;

const INTERVAL: Duration = Duration::from_millis(250);

/// Says what is missing, and waits for it without creating it. Returns whether anything was missing.
pub(super) async fn until_it_exists(
    cluster: &Cluster,
    wanted: &Subscription,
    limit: Option<Duration>,
) -> Result<bool> {
    let mut said = None;
    let waiting = async {
        while let Some(text) = missing(cluster, wanted).await? {
            if said.as_ref() != Some(&text) {
                let hint = match wanted {
                    Subscription::Topics(names) => {
                        suggestion(&names.concat(), &cluster.list_topics().await?)
                    }
                    _ => String::new(),
                };
                warn(&format!("{text}; waiting until it is created.{hint}"));
                said = Some(text);
            }
            sleep(INTERVAL).await;
        }
        Ok(said.is_some())
    };
    let waited = timeout(limit.unwrap_or(Duration::MAX), Box::pin(waiting)).await;
    waited.unwrap_or_else(|_| Err(said.map_or_else(|| anyhow!(TIMED_OUT), |it| anyhow!("{it}."))))
}

async fn missing(cluster: &Cluster, wanted: &Subscription) -> Result<Option<String>, KafkaError> {
    let (names, partition) = match wanted {
        Subscription::Topics(names) => (Vec::from_iter(names.iter().map(String::as_str)), None),
        Subscription::Partition(it, _) => (vec![it.topic.as_str()], Some(it)),
        Subscription::Pattern(pattern) => {
            if !cluster
                .list_topics()
                .await?
                .iter()
                .any(|it| pattern.is_match(&it.name))
            {
                warn("No topic matches --include yet.");
            }
            return Ok(None);
        }
    };
    for topic in cluster.metadata(Some(&names)).await?.topics {
        if topic.error_code == ResponseError::UnknownTopicOrPartition.code() {
            return Ok(Some(format!(
                "The topic {} does not exist",
                topic.name.unwrap_or_default().0
            )));
        }
        // The consumer deals with the other errors.
        let count = topic.partitions.len() as i32;
        if let Some(it) =
            partition.filter(|it| topic.error_code == 0 && !(0..count).contains(&it.partition))
        {
            return Ok(Some(format!(
                "The partition {it} does not exist (the last one is {})",
                count - 1
            )));
        }
    }
    Ok(None)
}
