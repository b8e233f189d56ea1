//! Makes clients ask another broker while this one may have been replaced.
//!
//! Many clients ask for their leader or coordinator over a connection that they already have, and so hear again and
//! again that it is this broker. They try another one only when that connection has closed.

use std::time::Duration;

use highwater_wire::CloseReason;
use kafka_protocol::messages::ApiKey;

use super::Connection;
use super::parked::is_fetch;
use crate::ListenerKind;

/// For how long a new connection stays open if its client may give up when it loses its last one.
const GRACE: Duration = Duration::from_secs(4);

impl Connection {
    /// Ends the connection if its client is sent away while it waits for a response. A running handler may finish.
    #[inline]
    pub(super) fn send_away_if_waiting(&mut self) {
        if self.open.sends_clients_away()
            && self.running.is_none()
            && self.queue.has_parked(|api_key| !self.is_spared(api_key))
        {
            self.close_without_response(CloseReason::FailedWithoutResponse);
        }
    }

    /// Whether the connection ends although its socket has nothing to read: some clients ask for Metadata over one that
    /// is idle otherwise. A new connection has yet to say whose it is.
    #[inline]
    pub(super) fn is_sent_away_idle(&self) -> bool {
        self.open.sends_clients_away()
            && self.queue.is_empty()
            && self.frames.is_empty()
            && self.open.age() >= GRACE
            && !self.is_spared(ApiKey::Metadata as i16)
            && !(self.ctx.metrics.census()).may_give_up(self.ctx.connection_id)
    }

    /// Whether the connection ends in place of handling the request in front.
    #[inline]
    pub(super) fn is_sent_away(&self) -> bool {
        self.open.sends_clients_away() && !self.is_spared(self.frames.claimed_api_key())
    }

    #[cold]
    fn is_spared(&self, api_key: i16) -> bool {
        let ctx = &self.ctx;
        let is_node =
            ctx.listener.kind == ListenerKind::Controller || is_broker(ctx.client_id.as_deref());
        let is_opening = self.opening.is_some() || api_key == ApiKey::ApiVersions as i16;
        let is_for_records = is_fetch(api_key) || api_key == ApiKey::Metadata as i16;
        is_node
            || is_opening
            // The doctor asks with it.
            || api_key == ApiKey::DescribeCluster as i16
            // With `acks=0` the client would not notice that its first write was dropped.
            || (api_key == ApiKey::Produce as i16 && !ctx.session.is_unserved())
            || (is_for_records && ctx.session.is_served())
            || (self.open.age() < GRACE && ctx.metrics.census().may_give_up(ctx.connection_id))
    }
}

/// Brokers call themselves `broker-1-fetcher-0` and the like.
fn is_broker(client_id: Option<&str>) -> bool {
    let rest = client_id.and_then(|id| id.strip_prefix("broker-"));
    rest.is_some_and(|rest| rest.starts_with(|first: char| first.is_ascii_digit()))
}
