//! Finds the other brokers of a local cluster whose broker at the default address is down.
//!
//! `highwater cluster` gives its brokers the ports 9092, 9094, 9096 and so on. Anything else may listen there too, so a
//! broker counts only if its cluster has registered a broker at the default address, and it is asked without a login.
//! The command says on standard error which brokers it uses instead. No file or working directory is involved.

use std::time::Duration;

use anyhow::Result;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use highwater_cluster_client::admin::{ClientProperties, Direct};
use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use kafka_protocol::messages::{DescribeClusterRequest, DescribeClusterResponse};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::cluster_options::CLIENT_ID;

const NEIGHBOURS: [&str; 3] = ["127.0.0.1:9094", "127.0.0.1:9096", "127.0.0.1:9098"];
/// The version of DescribeCluster that lists fenced brokers.
const WITH_FENCED: i16 = 2;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// The addresses of the next brokers of a local cluster at which something listens.
pub(super) async fn open_neighbours() -> Vec<&'static str> {
    let mut open = Vec::new();
    for address in NEIGHBOURS {
        if let Ok(Ok(_)) = timeout(ANSWER_TIMEOUT, TcpStream::connect(address)).await {
            open.push(address);
        }
    }
    open
}

/// Those of `neighbours` that are brokers of the same cluster as the one that was at `lost`, as bootstrap servers.
pub(super) async fn survivors(lost: &str, neighbours: &[&str]) -> Result<Option<String>> {
    let connections = Direct::to_each(
        &neighbours.join(","),
        &ClientProperties::default(),
        CLIENT_ID,
    )?;
    let request = |_| DescribeClusterRequest::default().with_include_fenced_brokers(true);
    let mut answers = FuturesUnordered::from_iter(connections.iter().map(async |connection| {
        let response = timeout(
            ANSWER_TIMEOUT,
            connection.call_unwatched(WITH_FENCED..=WITH_FENCED, request),
        );
        // What does not answer as a broker is no survivor.
        survivors_in(&response.await.ok()?.ok()?, lost, neighbours)
    }));
    while let Some(found) = answers.next().await {
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}

fn survivors_in(
    cluster: &DescribeClusterResponse,
    lost: &str,
    neighbours: &[&str],
) -> Option<String> {
    let address = |broker: &DescribeClusterBroker| format!("{}:{}", broker.host, broker.port);
    let is_related = cluster.brokers.iter().any(|broker| address(broker) == lost);
    let active = cluster.brokers.iter().filter(|broker| !broker.is_fenced);
    let survivors = Vec::from_iter(
        active
            .map(address)
            .filter(|address| neighbours.contains(&address.as_str())),
    );
    (is_related && !survivors.is_empty()).then(|| survivors.join(","))
}

#[cfg(test)]
mod tests {
    use highwater_wire::strings::text;

    use super::*;

    #[test]
    fn only_the_active_brokers_of_the_lost_brokers_cluster_stand_in() {
        let brokers = [(1, true), (2, true), (3, false), (4, false)].map(|(port, is_fenced)| {
            DescribeClusterBroker::default()
                .with_host(text("a"))
                .with_port(port)
                .with_is_fenced(is_fenced)
        });
        let cluster = DescribeClusterResponse::default().with_brokers(brokers.into());
        let neighbours = ["a:2", "a:3", "a:5"];
        assert_eq!(
            survivors_in(&cluster, "a:1", &neighbours).as_deref(),
            Some("a:3")
        );
        assert_eq!(survivors_in(&cluster, "a:9", &neighbours), None);
    }
}
