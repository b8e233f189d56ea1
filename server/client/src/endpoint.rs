//! What does not change during a connection.

use std::sync::Arc;

use crate::{ClientConfig, ClientError};

/// The node at the other end, and the settings for talking to it.
pub(super) struct Endpoint {
    pub(super) address: Arc<str>,
    pub(super) config: Arc<ClientConfig>,
}

impl Endpoint {
    pub(super) fn closed_error(&self, reason: &str) -> ClientError {
        ClientError::Closed {
            address: self.address.clone(),
            reason: reason.into(),
        }
    }
}
