//! The requests for which a broker turns to the controller, but which Apache Kafka answers without one.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_wire::client::{Client, ClientConfig};
use kafka_protocol::messages::{FindCoordinatorRequest, InitProducerIdRequest};
use kafka_protocol::protocol::Request;
use tokio::time::timeout;

use crate::plan::{CLIENT_PORT, ip};
use crate::story;

/// Two seconds, and the longest round trip.
const MAX_WAIT: Duration = Duration::from_millis(2250);
/// The key type of FindCoordinator.
const TRANSACTION: i8 = 1;
/// Of producers that start together.
const PRODUCERS: usize = 3;

/// Fails the seed if `broker` holds a connection for long. Any answer will do.
pub(super) async fn check_answers_alone(broker: i32) {
    let find = FindCoordinatorRequest::default()
        .with_key_type(TRANSACTION)
        .with_coordinator_keys(vec!["lasting".into()]);
    check(broker, "FindCoordinator", &find).await;
    let init = InitProducerIdRequest::default().with_transactional_id(None);
    join_all([&init; PRODUCERS].map(|init| check(broker, "InitProducerId", init))).await;
}

async fn check<R: Request>(broker: i32, name: &str, request: &R) {
    let config = Arc::new(ClientConfig::named("waits"));
    let client = Client::new(ip(broker).to_string(), CLIENT_PORT, config);
    // This opens the connection.
    let opened = Box::pin(client.call(&FindCoordinatorRequest::default())).await;
    let answered = timeout(MAX_WAIT, Box::pin(client.call(request))).await;
    if opened.is_err() || !answered.is_ok_and(|response| response.is_ok()) {
        story::fail(
            "no long wait for a controller",
            format_args!("broker {broker} does not answer {name} within {MAX_WAIT:?}"),
        );
    }
}
