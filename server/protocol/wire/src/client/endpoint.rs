//! What does not change during a connection.

use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;

use highwater_security::tls::HandshakeError;
use kafka_protocol::protocol::Request;

use crate::client::error::AuthenticationFailure;
use crate::client::request::api;
use crate::client::{ApiVersionRanges, ClientConfig, ClientError};

/// The node at the other end, and the settings for talking to it.
#[derive(Clone)]
pub(super) struct Endpoint {
    pub(super) address: Arc<str>,
    pub(super) config: Arc<ClientConfig>,
}

impl Endpoint {
    /// The highest version within `ours` that the node serves.
    pub(super) fn version<R: Request>(
        &self,
        served: &ApiVersionRanges,
        ours: RangeInclusive<i16>,
    ) -> Result<i16, ClientError> {
        let (min, max) = (*ours.start(), *ours.end());
        served
            .highest_common(R::KEY, ours)
            .ok_or_else(|| ClientError::UnsupportedVersion {
                address: self.address.clone(),
                api: api::<R>(),
                min,
                max,
            })
    }

    pub(super) fn connect_error(&self, reason: &str) -> ClientError {
        ClientError::Connect {
            address: self.address.clone(),
            reason: reason.into(),
        }
    }

    pub(super) fn refusal(&self, failure: AuthenticationFailure, reason: &str) -> ClientError {
        ClientError::Authentication {
            address: self.address.clone(),
            failure,
            reason: reason.into(),
        }
    }

    /// With TLS 1.3 the refusal of our certificate comes as the error of a read.
    pub(super) fn io_error(&self, error: &io::Error) -> ClientError {
        match HandshakeError::behind(error) {
            Some(refusal) => self.refusal(AuthenticationFailure::Tls, &refusal.to_string()),
            None => self.closed_error(&error.to_string()),
        }
    }

    pub(super) fn closed_error(&self, reason: &str) -> ClientError {
        ClientError::Closed {
            address: self.address.clone(),
            reason: reason.into(),
        }
    }
}
