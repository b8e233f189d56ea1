//! Many small calls to other brokers, sent in batches.
//!
//! One request is in flight to a broker, and the calls made meanwhile form the next. A connection answers in order, so
//! when a request takes long, the next one leaves on another connection.
//!
//! Transaction markers and verifications are sent this way. Keeping one request in flight lets calls gather into
//! batches, but without the extra connection, one stuck partition would block every transaction.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use highwater_config::BrokerConfig;
use highwater_host::{clock, task};
use highwater_replication::cluster::BrokerRegistration;
use highwater_wire::client::{Client, ClientConfig};
use kafka_protocol::protocol::{Request, StrBytes};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until};

use crate::connections::{Connections, Open};

/// Calls in one request. As many again are queued; further callers wait.
const MAX_CALLS: usize = 2048;
/// Connections to one broker. Stuck requests time out before they have taken all.
const MAX_CONNECTIONS: usize = 48;

/// How long a request holds back the next: 10 ms, doubled for each that is overdue, up to 640 ms.
fn hold_time(overdue_requests: usize) -> Duration {
    Duration::from_millis(10 << overdue_requests.min(6))
}

/// One entry of a batched request.
pub(crate) trait Call: Sized + Send + Sync + 'static {
    type Request: Request<Response: Send> + Send + Sync;
    /// What the response identifies a call by. A request has each key once.
    type Key: Ord;
    type Outcome: Send;

    const VERSIONS: RangeInclusive<i16>;
    /// What the log calls the request.
    const NAME: &str;
    /// Whether a call without a response is made again. If not, it is worth a round trip to probe an idle connection.
    const IS_RETRIED: bool = true;

    fn key(&self) -> Self::Key;
    /// Whether one entry of a request can stand for this call and an earlier one of its key.
    fn joins(&self, _earlier: &Self) -> bool {
        false
    }
    /// What a request names only once, so that calls which differ in it need a request each.
    fn scope(&self) -> Option<Arc<str>> {
        None
    }
    fn request(calls: &[Self]) -> Self::Request;
    /// One outcome for each call.
    fn outcomes(
        calls: &[Self],
        response: &<Self::Request as Request>::Response,
    ) -> Vec<Self::Outcome>;
    /// Whether the broker refused because this node may not act as a member of the cluster.
    fn lacks_cluster_action(_: &Self::Outcome) -> bool {
        false
    }
}

type Queued<C> = (C, oneshot::Sender<<C as Call>::Outcome>);

/// The queue for one address. Its task ends when this is dropped and all calls are over.
struct Link<C: Call>(mpsc::Sender<Queued<C>>);

/// The links to all brokers that were called lately.
pub(crate) struct Links<C: Call>(Connections<Link<C>>);

impl<C: Call> Links<C> {
    /// Creates links whose client id is `broker-<node.id>-<purpose>`.
    pub(crate) fn new(config: &BrokerConfig, purpose: &str) -> Self {
        let client = ClientConfig {
            client_id: StrBytes::from_string(format!("broker-{}-{purpose}", config.node_id)),
            ..config.replica_client()
        };
        Self(Connections::new(
            config.inter_broker_listener_name.clone(),
            client,
        ))
    }

    /// `None` when no response came. Dropping the future withdraws a call that was not sent yet.
    pub(crate) async fn call(&self, broker: &BrokerRegistration, call: C) -> Option<C::Outcome> {
        let (reply, outcome) = oneshot::channel();
        self.0.to(broker)?.0.send((call, reply)).await.ok()?;
        outcome.await.ok()
    }
}

impl<C: Call> Open for Link<C> {
    fn open(host: &str, port: u16, config: &Arc<ClientConfig>) -> Self {
        let (queue, queued) = mpsc::channel(MAX_CALLS);
        let clients = (0..MAX_CONNECTIONS).map(|_| Client::open(host, port, config));
        task::spawn(run::<C>(queued, clients.collect()));
        Self(queue)
    }
}

async fn run<C: Call>(mut queued: mpsc::Receiver<Queued<C>>, mut idle: Vec<Client>) {
    let mut backlog = VecDeque::new();
    let mut in_flight = FuturesUnordered::new();
    // Set while the latest request is in flight and not overdue.
    let mut hold_until: Option<Instant> = None;
    loop {
        while backlog.len() < MAX_CALLS
            && let Ok(call) = queued.try_recv()
        {
            backlog.push_back(call);
        }
        backlog.retain(|(_, reply): &Queued<C>| !reply.is_closed());
        if hold_until.is_none()
            && !backlog.is_empty()
            && let Some(client) = idle.pop()
        {
            let batch = take_batch(&mut backlog);
            let overdue_at = clock::now() + hold_time(in_flight.len());
            hold_until = Some(overdue_at);
            in_flight.push(async move {
                exchange::<C>(&client, batch).await;
                (client, overdue_at)
            });
        }
        let overdue = async move {
            sleep_until(hold_until?).await;
            Some(())
        };
        tokio::select! {
            biased;
            Some((client, overdue_at)) = in_flight.next() => {
                idle.push(client);
                hold_until.take_if(|until| *until == overdue_at);
            }
            Some(call) = queued.recv(), if backlog.is_empty() => backlog.push_back(call),
            Some(()) = overdue, if !backlog.is_empty() => hold_until = None,
            else => return,
        }
    }
}

/// Takes the first call of each key, and those that join it. Both parts keep their order.
fn take_batch<C: Call>(backlog: &mut VecDeque<Queued<C>>) -> Vec<Queued<C>> {
    let mut batch: Vec<Queued<C>> = Vec::with_capacity(backlog.len());
    let mut first_of_key = BTreeMap::new();
    for queued in std::mem::take(backlog) {
        let first = *first_of_key.entry(queued.0.key()).or_insert(batch.len());
        match batch.get(first) {
            Some((first, _)) if !queued.0.joins(first) => backlog.push_back(queued),
            _ => batch.push(queued),
        }
    }
    batch
}

/// Sends a request for each scope in the batch, without waiting for the response to the one before.
async fn exchange<C: Call>(client: &Client, batch: Vec<Queued<C>>) {
    let mut requests = BTreeMap::<_, (Vec<_>, Vec<_>)>::new();
    for (call, reply) in batch {
        let (calls, replies) = requests.entry(call.scope()).or_default();
        calls.push(call);
        replies.push(reply);
    }
    let requests = requests.into_values();
    let all = requests.map(|(calls, replies)| exchange_one(client, calls, replies));
    let were_awaited: Vec<bool> = FuturesUnordered::from_iter(all).collect().await;
    if were_awaited.contains(&false) {
        client.disconnect("all callers have stopped waiting for the response");
    }
}

/// Returns `false` if all callers have given up before the response came.
async fn exchange_one<C: Call>(
    client: &Client,
    calls: Vec<C>,
    mut replies: Vec<oneshot::Sender<C::Outcome>>,
) -> bool {
    let abandoned = async {
        for reply in &mut replies {
            reply.closed().await;
        }
    };
    let answered = async {
        if !C::IS_RETRIED {
            client.live_connection().await?;
        }
        client
            .call_within(C::VERSIONS, |_| C::request(&calls))
            .await
    };
    let answered = tokio::select! {
        biased;
        () = abandoned => return false,
        answered = answered => answered,
    };
    match answered {
        Ok((_, response)) => {
            for (reply, outcome) in replies.into_iter().zip(C::outcomes(&calls, &response)) {
                if C::lacks_cluster_action(&outcome) {
                    highwater_wire::client::log_missing_right(client.address(), C::NAME);
                }
                // The caller may have given up.
                let _ = reply.send(outcome);
            }
        }
        Err(error) if error.is_retriable() || error.is_authentication() => {
            tracing::debug!(%error, "no response from a broker")
        }
        Err(error) => tracing::warn!(%error, "another broker could not handle {}", C::NAME),
    }
    true
}

#[cfg(test)]
mod tests;
