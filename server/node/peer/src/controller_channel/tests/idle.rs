//! Changes over a connection that has been idle.

use kafka_protocol::messages::api_versions_response::ApiVersion;
use kafka_protocol::messages::{ApiVersionsResponse, EnvelopeRequest, EnvelopeResponse};
use tokio::time::{advance, sleep};

use super::*;

const PROBE: ApiKey = ApiKey::ApiVersions;
const CHANGE: ApiKey = ApiKey::Envelope;

/// What becomes of the first connection while it is idle.
#[derive(Clone, Copy)]
enum Fate {
    Kept,
    Reset,
    Silent,
}

/// Forwards a change, and two more after a long pause. Returns the connection and API of each request after the pause.
async fn requests_after_a_pause(fate: Fate, round_trip: Duration) -> Vec<(usize, ApiKey)> {
    step_by(Duration::from_millis(2));
    let requests = Arc::new(Mutex::new(Vec::new()));
    let first_connection = Arc::new(Mutex::new(Fate::Kept));
    let (seen, present_fate) = (Arc::clone(&requests), Arc::clone(&first_connection));
    let node = FakeNode::raw(move |received| {
        let (api, answer) = if received.is(CHANGE) {
            (CHANGE, received.answer(&EnvelopeResponse::default()))
        } else {
            let served = vec![ApiVersion::default().with_api_key(CHANGE as i16)];
            (
                PROBE,
                received.answer(&ApiVersionsResponse::default().with_api_keys(served)),
            )
        };
        seen.lock().push((received.connection, api));
        let fate = *present_fate.lock();
        async move {
            sleep(round_trip).await;
            match (received.connection, fate) {
                (0, Fate::Reset) => None,
                (0, Fate::Silent) => std::future::pending().await,
                _ => answer,
            }
        }
    })
    .await;
    let fixture = fixture(Duration::from_secs(10));
    fixture.active.send_replace(controller(1, 1, node.port));
    let envelope = EnvelopeRequest::default();
    let change = || fixture.channel.forward_change(&envelope, false, None);
    change().await.unwrap();
    advance(Duration::from_secs(300)).await;
    *first_connection.lock() = fate;
    requests.lock().clear();
    change().await.unwrap();
    change().await.unwrap();
    requests.lock().clone()
}

#[tokio::test]
async fn no_change_is_sent_over_a_connection_that_is_reset_at_its_next_use() {
    let requests = requests_after_a_pause(Fate::Reset, Duration::ZERO).await;
    assert_eq!(requests, [(0, PROBE), (1, PROBE), (1, CHANGE), (1, CHANGE)]);
}

#[tokio::test]
async fn no_change_waits_for_a_connection_whose_packets_are_dropped() {
    let requests = requests_after_a_pause(Fate::Silent, Duration::ZERO).await;
    assert_eq!(requests, [(0, PROBE), (1, PROBE), (1, CHANGE), (1, CHANGE)]);
}

#[tokio::test]
async fn a_distant_controller_keeps_its_connection_and_gets_one_probe_for_a_series_of_changes() {
    let requests = requests_after_a_pause(Fate::Kept, Duration::from_millis(1500)).await;
    assert_eq!(requests, [(0, PROBE), (0, CHANGE), (0, CHANGE)]);
}
