//! The requests that a broker sends as a client, under its own principal.

use std::sync::Arc;

use highwater_network::RequestContext;
use highwater_peer::connections::Connections;
use highwater_peer::controller_channel::LocalController;
use highwater_storage::BrokerId;
use highwater_wire::client::ClientConfig;
use kafka_protocol::protocol::Request;

use crate::node::Broker;

/// Reaches its own broker without a connection, and the others on their inter-broker listeners.
pub struct OwnClient {
    pub(super) broker: Arc<Broker>,
    /// Describes a request of this node to itself.
    pub ctx: RequestContext,
    local: LocalController,
    peers: Connections,
}

impl OwnClient {
    /// `purpose` is the end of the client id.
    pub fn new(broker: &Arc<Broker>, purpose: &str) -> Self {
        let config = broker.config.current();
        let listener_name = &config.inter_broker_listener_name;
        let client = ClientConfig {
            client_id: format!("broker-{}-{purpose}", config.node_id).into(),
            ..config.console_client()
        };
        let local = LocalController::new(Arc::clone(&broker.network_metrics));
        local.open(broker);
        Self {
            broker: Arc::clone(broker),
            ctx: local.context_on(listener_name.clone(), client.client_id.clone()),
            local,
            peers: Connections::new(listener_name.clone(), client),
        }
    }

    /// Sends a request once, and returns the response or why there is none.
    pub async fn call<R: Request>(
        &self,
        to: BrokerId,
        version: i16,
        request: R,
    ) -> Result<R::Response, String> {
        if to == self.broker.controller.broker_id() {
            let answer = self.local.call_as(self.ctx.clone(), version, &request);
            return answer.await.map_err(|error| error.to_string());
        }
        let client = (self.broker.image().broker(to)).and_then(|it| self.peers.to(it));
        let client = client.ok_or("it has no inter-broker listener")?;
        let answer = client.call_within(version..=version, |_| request).await;
        let (_, response) = answer.map_err(|error| error.to_string())?;
        Ok(response)
    }
}
