//! Logins, their renewal, and throttling.

use highwater_security::sasl::{ClientLogin, JaasEntry, Mechanism};
use kafka_protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeResponse,
};
use parking_lot::Mutex;

use super::*;

const WITH_SASL: &[(ApiKey, i16, i16)] = &[
    (ApiKey::BrokerHeartbeat, 0, 9),
    (ApiKey::SaslHandshake, 0, 1),
    (ApiKey::SaslAuthenticate, 0, 2),
];

/// For each request its connection and a letter: handshake, authenticate, or other.
type Seen = Arc<Mutex<Vec<(usize, char)>>>;

/// A node that takes the password "right". `handshake_error` gets the number of requests before on that connection.
async fn guarded(lifetime_ms: i64, handshake_error: fn(usize) -> i16) -> (FakeNode, Seen) {
    let seen = Seen::default();
    let noted = Arc::clone(&seen);
    let node = FakeNode::serving(WITH_SASL, move |received| {
        let mut seen = noted.lock();
        let before = seen.iter().filter(|it| it.0 == received.connection).count();
        let (letter, answer) = if received.is(ApiKey::SaslHandshake) {
            let response = SaslHandshakeResponse::default()
                .with_error_code(handshake_error(before))
                .with_mechanisms(vec!["A".into(), "B".into()]);
            ('h', received.answer(&response))
        } else if received.is(ApiKey::SaslAuthenticate) {
            let token = received.body::<SaslAuthenticateRequest>().auth_bytes;
            let response = SaslAuthenticateResponse::default()
                .with_session_lifetime_ms(lifetime_ms)
                .with_error_code(if token == "\0a\0right" { 0 } else { 58 })
                .with_error_message(Some("no".into()));
            ('a', received.answer(&response))
        } else {
            ('o', received.answer(&numbered(&received)))
        };
        seen.push((received.connection, letter));
        std::future::ready(answer)
    });
    (node.await, seen)
}

fn login(password: &str) -> Option<ClientLogin> {
    let entry = JaasEntry::text(
        Mechanism::Plain,
        [("username", "a"), ("password", password)],
    );
    let settings = [("sasl.jaas.config".to_owned(), entry)].into();
    Some(ClientLogin::new(Mechanism::Plain, &settings, None).unwrap())
}

fn logging_in(node: &FakeNode) -> Client {
    client_with(node.port, |config| {
        config.security = ClientSecurity::new(None, login("right"));
    })
}

async fn ask(client: &Client) -> Result<BrokerHeartbeatResponse, ClientError> {
    client.call(&BrokerHeartbeatRequest::default()).await
}

#[tokio::test]
async fn a_refused_login_has_the_nodes_message_and_a_new_password_counts_at_once() {
    let (node, _) = guarded(0, |_| 0).await;
    let security = ClientSecurity::new(None, login("wrong"));
    let client = client_with(node.port, |config| config.security = security.clone());
    let error = ask(&client).await.unwrap_err();
    assert!(error.is_authentication() && !error.is_retriable());
    assert!(error.to_string().ends_with(" failed: no"), "{error}");
    security.replace(None, login("right"));
    ask(&client).await.unwrap();
}

#[tokio::test]
async fn a_mechanism_that_is_not_enabled_is_reported_with_those_that_are() {
    let (node, _) = guarded(0, |_| 33).await;
    let error = ask(&logging_in(&node)).await.unwrap_err();
    assert!(
        error.to_string().ends_with("enabled mechanisms are [A, B]"),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_request_comes_amid_a_renewal_or_is_lost_to_it_even_if_callers_give_up() {
    let (node, seen) = guarded(1, |_| 0).await;
    let client = Arc::new(logging_in(&node));
    let callers = (0..4).map(|_| {
        let (client, seen) = (Arc::clone(&client), Arc::clone(&seen));
        tokio::spawn(async move {
            while seen.lock().iter().filter(|it| it.1 == 'h').count() < 20 {
                ask(&client).await.unwrap();
                futures_util::FutureExt::now_or_never(ask(&client));
            }
        })
    });
    for caller in callers.collect::<Vec<_>>() {
        caller.await.unwrap();
    }
    let seen = seen.lock();
    assert!(seen.iter().all(|(connection, _)| *connection == 0));
    let letters: String = seen.iter().map(|(_, letter)| letter).collect();
    assert!(
        !letters.contains("ho") && !letters.contains("hh"),
        "{letters}"
    );
}

#[tokio::test]
async fn requests_that_nobody_polls_keep_their_place_and_hold_up_no_other() {
    let (node, _) = guarded(1, |_| 0).await;
    let client = logging_in(&node);
    client.connect().await.unwrap();
    client.on_throttle(20);
    let mut parked: Vec<_> = (0..3).map(|_| Box::pin(ask(&client))).collect();
    for asking in &mut parked {
        assert!(futures_util::FutureExt::now_or_never(asking).is_none());
    }
    let last = tokio::time::timeout(Duration::from_secs(120), ask(&client)).await;
    let mut numbers = Vec::new();
    for asking in parked {
        numbers.push(asking.await.unwrap().throttle_time_ms);
    }
    numbers.push(last.expect("it is not held up").unwrap().throttle_time_ms);
    assert!(numbers.is_sorted(), "{numbers:?}");
}

#[tokio::test]
async fn a_refused_renewal_is_followed_by_a_new_connection() {
    let (node, seen) = guarded(3_600_000, |before| if before == 0 { 0 } else { 34 }).await;
    let client = logging_in(&node);
    ask(&client).await.unwrap();
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(3500)).await;
    tokio::time::resume();
    ask(&client).await.unwrap();
    let expected = [
        (0, 'h'),
        (0, 'a'),
        (0, 'o'),
        (0, 'h'),
        (1, 'h'),
        (1, 'a'),
        (1, 'o'),
    ];
    assert_eq!(*seen.lock(), expected);
}

#[tokio::test]
async fn the_time_of_a_throttle_does_not_count_towards_the_timeout() {
    let permits = Arc::new(Semaphore::new(0));
    let node = holding_node(Arc::clone(&permits)).await;
    let client = client(&node);
    client.connect().await.unwrap();
    client.on_throttle(3_600_000);
    tokio::time::pause();
    let mut asking = std::pin::pin!(ask(&client));
    let waited = tokio::time::timeout(Duration::from_secs(3000), asking.as_mut()).await;
    assert!(waited.is_err(), "it still waits");
    assert!(matches!(asking.await, Err(ClientError::TimedOut { .. })));
}
