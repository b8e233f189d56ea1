//! Asks the leaders of partitions, all at once and for no longer than a scrape can wait.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_host::task;
use highwater_peer::connections::Connections;
use highwater_replication::cluster::ClusterImage;
use highwater_storage::BrokerId;
use highwater_wire::client::{Client, ClientConfig, ClientError};
use tokio::time::timeout;

use super::SCRAPE_TIMEOUT;
use crate::node::Broker;

/// How long a call goes on without the scrape, so that a slow login still leaves a connection for the next.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// The connections over which [`ask_each`] asks.
pub(in crate::metrics) fn leaders(broker: &Broker) -> Connections {
    let config = broker.config.current();
    let client = ClientConfig {
        client_id: format!("broker-{}-metrics", config.node_id).into(),
        // Before the call is given up: only a request that times out closes a dead connection.
        request_timeout: CALL_TIMEOUT / 2,
        ..config.console_client()
    };
    Connections::new(config.inter_broker_listener_name.clone(), client)
}

/// Puts its question to each broker, and returns the answers that come in time.
pub(super) async fn ask_each<Q, A, Call>(
    image: &ClusterImage,
    leaders: &Connections,
    questions: BTreeMap<BrokerId, Q>,
    ask: impl Fn(Arc<Client>, Q) -> Call,
) -> Vec<A>
where
    A: std::fmt::Debug + Send + 'static,
    Call: Future<Output = Result<A, ClientError>> + Send + 'static,
{
    let mut calls = Vec::new();
    for (leader, question) in questions {
        if let Some(client) = image.broker(leader).and_then(|it| leaders.to(it)) {
            let call = task::spawn(timeout(CALL_TIMEOUT, ask(client, question)));
            calls.push(async move { (leader, timeout(SCRAPE_TIMEOUT, call).await) });
        }
    }
    let answers = join_all(calls).await.into_iter();
    let in_time = answers.filter_map(|(leader, answer)| match answer {
        Ok(Ok(Ok(Ok(answer)))) => Some(answer),
        _ => {
            tracing::debug!(%leader, ?answer, "a leader did not answer the query for the consumer lag metrics");
            None
        }
    });
    in_time.collect()
}
