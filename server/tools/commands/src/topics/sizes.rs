//! `topics list --sizes`: how much disk space each topic takes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::time::Duration;

use anyhow::{Result, bail};
use futures_util::future::join_all;
use highwater_cluster_client::admin::{Cluster, KafkaError, TopicListing, replicas_in};
use highwater_tool_basics::error::warn_and_fail;
use kafka_protocol::ResponseError;
use tokio::time::timeout;

use crate::table::{Table, size};

/// A broker that has just died is still listed, and would be asked again for a minute.
const PATIENCE: Duration = Duration::from_secs(15);

#[derive(Default)]
struct Sizes {
    /// The bytes of each partition's largest replica.
    partitions: BTreeMap<i32, u64>,
    all_replicas: u64,
}

/// Prints the topics, largest first. If some replicas cannot be counted, says which, and fails the command at its end.
pub(super) async fn print(
    topics: &[TopicListing],
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let mut sizes = BTreeMap::from_iter(topics.iter().map(|it| (&*it.name, Sizes::default())));
    let metadata = cluster
        .metadata(Some(&Vec::from_iter(sizes.keys().copied())))
        .await?;
    let partitions = metadata.topics.iter().flat_map(|it| &it.partitions);
    let brokers = BTreeSet::from_iter(partitions.flat_map(|it| &it.replica_nodes).map(|id| id.0));
    let (live, down): (Vec<_>, Vec<_>) = brokers
        .into_iter()
        .partition(|id| cluster.info(*id).is_some());
    let leave_out = |what: String| warn_and_fail(&format!("The sizes leave out {what}"));
    for id in down {
        leave_out(format!("broker {id}, which is down."));
    }
    let asked = live
        .iter()
        .map(|id| timeout(PATIENCE, cluster.describe_log_dirs("describeLogDirs", *id)));
    for (id, answer) in live.iter().zip(join_all(asked).await) {
        let Ok(answer) = answer else {
            leave_out(format!("broker {id}, which does not answer."));
            continue;
        };
        let dirs = match answer {
            Ok(response) => response.results,
            Err(error) if error.is(ResponseError::ClusterAuthorizationFailed) => {
                bail!("--sizes needs the Describe permission on the cluster.")
            }
            Err(error) => {
                leave_out(format!("broker {id}: {}", error.message));
                continue;
            }
        };
        for dir in dirs {
            if let Err(error) = KafkaError::check(dir.error_code, None) {
                leave_out(format!("{} of broker {id}: {}", dir.log_dir, error.message));
            }
            for (name, replica) in replicas_in(&dir) {
                if let Some(topic) = sizes.get_mut(&*name.topic) {
                    let bytes = u64::try_from(replica.partition_size).unwrap_or(0);
                    let largest = topic.partitions.entry(name.partition).or_default();
                    *largest = bytes.max(*largest);
                    topic.all_replicas += bytes;
                }
            }
        }
    }
    let mut rows = Vec::from_iter(sizes);
    rows.sort_by_key(|(_, it)| Reverse(it.all_replicas));
    let mut table = Table::new(&rows);
    table.column("TOPIC", |(name, _)| name);
    table.column("ONE-REPLICA", |(_, it)| size(it.partitions.values().sum()));
    table.fixed("ALL-REPLICAS", 0, |(_, it)| size(it.all_replicas));
    Ok(write!(out, "{}", table.text("", "\n"))?)
}
