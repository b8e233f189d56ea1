//! A link to a node whose answers the test decides.

use std::future::ready;

use highwater_wire::client::fake_node::FakeNode;
use kafka_protocol::messages::api_versions_response::ApiVersion;
use kafka_protocol::messages::{
    ApiKey, ApiVersionsResponse, ListTransactionsRequest, ListTransactionsResponse,
};
use test_clock::{finish, step_by};

use super::*;

/// A number for the node. Its outcome is the batch that it travelled in.
struct Number(i64);

type Queue = mpsc::Sender<Queued<Number>>;

const CONNECTIONS: usize = 3;
const NEVER_ANSWERED: i64 = -1;
const HANGS_UP: i64 = -2;
const JOINS: i64 = 7;

impl Call for Number {
    type Request = ListTransactionsRequest;
    type Key = i64;
    type Outcome = Vec<i64>;

    const VERSIONS: RangeInclusive<i16> = 0..=0;
    const NAME: &str = "a number";

    fn key(&self) -> i64 {
        self.0
    }

    fn joins(&self, _: &Self) -> bool {
        self.0 == JOINS
    }

    fn scope(&self) -> Option<Arc<str>> {
        (self.0 >= 100).then(|| "large".into())
    }

    fn request(calls: &[Self]) -> Self::Request {
        let numbers = calls.iter().map(|call| call.0.into());
        ListTransactionsRequest::default().with_producer_id_filters(numbers.collect())
    }

    fn outcomes(calls: &[Self], _: &ListTransactionsResponse) -> Vec<Vec<i64>> {
        vec![calls.iter().map(Self::key).collect(); calls.len()]
    }
}

/// The node, a link to it, and the number of the connection of each request that arrives.
async fn linked() -> (FakeNode, Queue, mpsc::UnboundedReceiver<usize>) {
    let (arrived, arrivals) = mpsc::unbounded_channel();
    let node = FakeNode::serving(&[(ApiKey::ListTransactions, 0, 0)], move |received| {
        arrived.send(received.connection).unwrap();
        async move {
            let request: ListTransactionsRequest = received.body();
            match request.producer_id_filters[0].0 {
                NEVER_ANSWERED => std::future::pending().await,
                HANGS_UP => None,
                _ => received.answer(&ListTransactionsResponse::default()),
            }
        }
    })
    .await;
    let config = Arc::new(ClientConfig::named("test"));
    let clients =
        (0..CONNECTIONS).map(|_| Client::new("127.0.0.1", node.port, Arc::clone(&config)));
    let (link, queued) = mpsc::channel(MAX_CALLS);
    tokio::spawn(run::<Number>(queued, clients.collect()));
    (node, link, arrivals)
}

fn call(link: &Queue, number: i64) -> oneshot::Receiver<Vec<i64>> {
    let (reply, outcome) = oneshot::channel();
    link.try_send((Number(number), reply)).unwrap();
    outcome
}

#[test]
fn stuck_requests_time_out_before_the_connections_are_used_up() {
    let until_used_up: Duration = (0..MAX_CONNECTIONS).map(hold_time).sum();
    assert!(until_used_up > Duration::from_secs(25));
}

#[tokio::test]
async fn a_request_has_each_key_once_and_no_withdrawn_call() {
    let (_node, link, _arrivals) = linked().await;
    let [first, withdrawn, again, other] = [1, 2, 1, 3].map(|number| call(&link, number));
    drop((withdrawn, link));
    assert_eq!(finish("an outcome", first).await.unwrap(), [1, 3]);
    assert_eq!(finish("an outcome", other).await.unwrap(), [1, 3]);
    assert_eq!(finish("an outcome", again).await.unwrap(), [1]);
}

#[tokio::test]
async fn calls_may_join_and_each_scope_has_its_request_on_the_same_connection() {
    let (_node, link, mut arrivals) = linked().await;
    let [first, large, again] = [JOINS, 100, JOINS].map(|number| call(&link, number));
    assert_eq!(finish("an outcome", first).await.unwrap(), [JOINS, JOINS]);
    assert_eq!(finish("an outcome", again).await.unwrap(), [JOINS, JOINS]);
    assert_eq!(finish("an outcome", large).await.unwrap(), [100]);
    assert_eq!(
        finish("a request", arrivals.recv()).await,
        finish("a request", arrivals.recv()).await
    );
}

#[tokio::test]
async fn stuck_requests_are_bypassed_and_free_their_connections_when_abandoned() {
    let (_node, link, mut arrivals) = linked().await;
    let mut stuck = Vec::new();
    for connection in 0..CONNECTIONS {
        assert_eq!(finish("an outcome", call(&link, 1)).await.unwrap(), [1]);
        stuck.push(call(&link, NEVER_ANSWERED));
        assert_eq!(finish("a request", arrivals.recv()).await, Some(connection));
        assert_eq!(finish("a request", arrivals.recv()).await, Some(connection));
    }
    let waiting = call(&link, 2);
    stuck.pop();
    assert_eq!(finish("an outcome", waiting).await.unwrap(), [2]);
    assert_eq!(
        stuck[0].try_recv(),
        Err(oneshot::error::TryRecvError::Empty)
    );
}

#[tokio::test]
async fn a_lost_connection_fails_only_its_own_calls() {
    let (_node, link, _arrivals) = linked().await;
    assert!(finish("an outcome", call(&link, HANGS_UP)).await.is_err());
    assert_eq!(finish("an outcome", call(&link, 1)).await.unwrap(), [1]);
}

/// A call that is made only once.
struct Once;

impl Call for Once {
    type Request = ListTransactionsRequest;
    type Key = ();
    type Outcome = ();

    const VERSIONS: RangeInclusive<i16> = 0..=0;
    const NAME: &str = "a single call";
    const IS_RETRIED: bool = false;

    fn key(&self) {}

    fn request(_: &[Self]) -> Self::Request {
        ListTransactionsRequest::default()
    }

    fn outcomes(calls: &[Self], _: &ListTransactionsResponse) -> Vec<()> {
        vec![(); calls.len()]
    }
}

#[tokio::test]
async fn a_call_that_is_not_retried_survives_the_loss_of_an_idle_connection() {
    const IDLE: Duration = Duration::from_secs(300);
    step_by(Duration::from_millis(2));
    let dropped_at = clock::now() + IDLE;
    let node = FakeNode::raw(move |received| {
        ready(if received.connection == 0 && clock::now() >= dropped_at {
            None
        } else if received.is(ApiKey::ApiVersions) {
            let served = ApiVersion::default().with_api_key(ApiKey::ListTransactions as i16);
            received.answer(&ApiVersionsResponse::default().with_api_keys(vec![served]))
        } else {
            received.answer(&ListTransactionsResponse::default())
        })
    })
    .await;
    let client = Client::new(
        "127.0.0.1",
        node.port,
        Arc::new(ClientConfig::named("test")),
    );
    client.connect().await.unwrap();
    tokio::time::advance(IDLE).await;
    let (reply, outcome) = oneshot::channel();
    exchange(&client, vec![(Once, reply)]).await;
    assert_eq!(outcome.await, Ok(()));
}
