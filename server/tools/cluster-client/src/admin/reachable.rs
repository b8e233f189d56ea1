//! Finding a reachable node among several.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use highwater_wire::client::{Client, ClientError};
use tokio::time::sleep;

use super::error::KafkaError;
use crate::outage::{self, Wait, WaitKind};

/// How long a connection attempt runs before an attempt to the next node starts in parallel.
const HEAD_START: Duration = Duration::from_millis(300);

/// Tries `ask` on one node after another until one responds, starting with nodes that have an open connection.
///
/// # Errors
/// The last node's error, or the first error that is not retriable.
pub(super) async fn ask_any<T>(
    mut clients: Vec<Arc<Client>>,
    ask: impl AsyncFn(&Client) -> Result<T, ClientError>,
) -> Result<T, KafkaError> {
    let _wait = Wait::begin(WaitKind::Blocked);
    let mut last =
        KafkaError::retriable("TimeoutException", "no node is available for the request");
    while !clients.is_empty() {
        let index = first_reachable(&clients).await?;
        outage::note_use(&clients[index]);
        match ask(&clients.remove(index)).await {
            Ok(answer) => return Ok(answer),
            Err(error) => last = KafkaError::from(error),
        }
        if !last.is_retriable {
            break;
        }
    }
    Err(last)
}

/// Returns the index of a client that is connected, or else of the first that connects.
///
/// Each attempt starts [`HEAD_START`] after the one before, or as soon as that has failed, as RFC 8305 does with
/// addresses. Waiting for one node at a time would hang on a frozen process, which accepts connections and never
/// answers.
async fn first_reachable(clients: &[Arc<Client>]) -> Result<usize, ClientError> {
    if let Some(index) = clients.iter().position(|client| client.is_connected()) {
        return Ok(index);
    }
    let mut untried = clients.iter().enumerate();
    let mut attempts = FuturesUnordered::new();
    loop {
        if let Some((index, client)) = untried.next() {
            attempts.push(async move { client.connect().await.map(|()| index) });
        }
        let is_last = untried.len() == 0;
        tokio::select! {
            Some(attempt) = attempts.next() => match attempt {
                Err(error) if error.is_authentication() => return Err(error),
                Err(error) if is_last && attempts.is_empty() => return Err(error),
                Err(_) => {}
                Ok(index) => return Ok(index),
            },
            () = sleep(HEAD_START), if !is_last => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use highwater_wire::client::ClientConfig;
    use highwater_wire::client::fake_node::FakeNode;
    use kafka_protocol::messages::{ApiKey, MetadataRequest, MetadataResponse};
    use tokio::time::timeout;

    use super::*;

    /// Longer than anything takes on a busy machine, and less than the clients wait.
    const LIMIT: Duration = Duration::from_secs(120);

    fn client_of(port: u16) -> Arc<Client> {
        let mut config = ClientConfig::named("c");
        config.request_timeout = LIMIT * 100;
        Arc::new(Client::new("127.0.0.1", port, Arc::new(config)))
    }

    async fn ask(clients: &[Arc<Client>]) -> Result<MetadataResponse, KafkaError> {
        let request = MetadataRequest::default();
        let asking = ask_any(clients.to_vec(), async |client: &Client| {
            client.call(&request).await
        });
        timeout(LIMIT, asking).await.expect("nobody hangs")
    }

    #[tokio::test]
    async fn a_node_that_is_stopped_or_gone_does_not_hold_up_what_another_answers() {
        let stopped = FakeNode::raw(|_| pending()).await;
        let quick = FakeNode::serving(&[(ApiKey::Metadata, 9, 9)], |request| async move {
            request.answer(&MetadataResponse::default().with_controller_id(7.into()))
        })
        .await;
        let gone = highwater_host::held_port::HeldPort::take(0).expect("a port");
        let gone_port = gone.address().port();
        let clients = [stopped.port, gone_port, quick.port].map(client_of);
        // The second time there is a connection.
        for _ in 0..2 {
            let answer = ask(&clients).await.expect("an answer");
            assert_eq!(answer.controller_id, 7);
        }
        assert!(clients[2].is_connected() && !clients[0].is_connected());
        let error = ask(&clients[1..2]).await.expect_err("nobody is there");
        assert!(error.is_retriable, "{error}");
        ask(&[]).await.expect_err("there is nobody");
    }
}
