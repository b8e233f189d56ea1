//! The address of a broker on the listener that a client came in on.

use highwater_controller::ControllerHandle;
use highwater_network::RequestContext;
use highwater_replication::cluster::BrokerRegistration;
use kafka_protocol::messages;
use kafka_protocol::protocol::StrBytes;

/// Where a client reaches a broker.
pub struct Node {
    /// Its `node.id`.
    pub id: messages::BrokerId,
    pub host: StrBytes,
    pub port: i32,
    /// Its `broker.rack`.
    pub rack: Option<StrBytes>,
    /// Whether the controller has fenced it.
    pub is_fenced: bool,
}

/// The address of the broker in `registration` on the listener that the request `ctx` came in on; `None` if that broker
/// has no such listener.
pub fn node(
    controller: &ControllerHandle,
    ctx: &RequestContext,
    registration: &BrokerRegistration,
) -> Option<Node> {
    let (host, port) = if registration.id == controller.broker_id() {
        // For this broker, use what the listener advertises: that is known before the registration, even for port 0.
        (
            ctx.listener.advertised_host.clone(),
            ctx.listener.advertised_port,
        )
    } else {
        let end_point = registration.end_point(&ctx.listener.name)?;
        (
            StrBytes::from_string(end_point.host.clone()),
            i32::from(end_point.port),
        )
    };
    Some(Node {
        id: registration.id.0.into(),
        host,
        port,
        rack: registration.rack.clone().map(StrBytes::from_string),
        is_fenced: registration.fenced,
    })
}
