//! Several requests that must reach the same process.

use std::sync::{Arc, Weak};

use kafka_protocol::protocol::Request;

use crate::client::ClientError;
use crate::client::session::{Sent, Session};
use crate::client::versions::encodable;

/// One connection of a [`Client`](crate::client::Client). When it ends, no other takes its place.
pub struct PinnedConnection(pub(crate) Arc<Session>);

/// Tells a connection from all others, without keeping it open.
pub struct ConnectionMark(Weak<Session>);

impl PartialEq for ConnectionMark {
    fn eq(&self, other: &Self) -> bool {
        self.0.ptr_eq(&other.0)
    }
}

impl PinnedConnection {
    pub fn mark(&self) -> ConnectionMark {
        ConnectionMark(Arc::downgrade(&self.0))
    }

    /// Sends a request in the highest version that both sides know.
    ///
    /// # Errors
    /// When the connection ends, or the node does not serve the API or does not answer.
    pub async fn call<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        self.call_if_open(request).await?.ok_or_else(|| {
            let endpoint = self.0.connection.endpoint();
            endpoint.closed_error("the connection was lost before the request was sent")
        })
    }

    /// As [`call`](Self::call), but returns `None` if the connection ended before any of the request was sent.
    ///
    /// # Errors
    /// Those of [`call`](Self::call).
    pub async fn call_if_open<R: Request>(
        &self,
        request: &R,
    ) -> Result<Option<R::Response>, ClientError> {
        let connection = &self.0.connection;
        let version = (connection.endpoint()).version::<R>(&self.0.versions, encodable::<R>())?;
        match (self.0.send(connection.encode(request, version, true)?)).await {
            Sent::Yes(frame) => connection.decode::<R>(frame?, version).map(Some),
            Sent::No(_) => Ok(None),
        }
    }
}
