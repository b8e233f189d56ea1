//! Requests to an address, whichever node is there. They work where the advertised addresses do not.

use std::ops::RangeInclusive;
use std::sync::Arc;

use highwater_wire::client::{Client, ClientConfig, ClientError};
use kafka_protocol::protocol::Request;

use super::bootstrap::parse_bootstrap;
use super::cluster::Endpoint;
use super::error::KafkaError;
use super::missing_security;
use super::properties::ClientProperties;
use crate::outage::{self, Wait, WaitKind};

/// A connection to one address, without metadata or retries.
pub struct Direct {
    host: String,
    port: u16,
    client: Arc<Client>,
    config: Arc<ClientConfig>,
}

impl Direct {
    /// One for each of `bootstrap_servers`, not connected yet.
    ///
    /// # Errors
    /// When an address or a property is invalid.
    pub fn to_each(
        bootstrap_servers: &str,
        properties: &ClientProperties,
        client_id: &str,
    ) -> Result<Vec<Self>, KafkaError> {
        let config = properties.client_config(client_id)?;
        let addresses = parse_bootstrap(bootstrap_servers)?.into_iter();
        Ok(addresses
            .map(|(host, port)| Self::new(&host, port, &config))
            .collect())
    }

    fn new(host: &str, port: u16, config: &Arc<ClientConfig>) -> Self {
        Direct {
            host: host.to_owned(),
            port,
            client: Arc::new(Client::new(host, port, Arc::clone(config))),
            config: Arc::clone(config),
        }
    }

    /// One with the same settings for another address.
    #[must_use]
    pub fn at(&self, host: &str, port: u16) -> Self {
        Self::new(host, port, &self.config)
    }

    /// A second connection to the same address.
    #[must_use]
    pub fn another(&self) -> Self {
        self.at(&self.host, self.port)
    }

    /// `HOST:PORT`.
    pub fn address(&self) -> &str {
        self.client.address()
    }

    /// Sends what `make` builds for the highest of `versions` that the node serves.
    ///
    /// # Errors
    /// When there is no response. The error says so if the listener requires TLS or a login.
    pub async fn call<R: Request>(
        &self,
        versions: RangeInclusive<i16>,
        make: impl FnOnce(i16) -> R,
    ) -> Result<R::Response, KafkaError> {
        outage::note_node(Endpoint::Brokers, &self.host, self.port, &self.config);
        outage::note_use(&self.client);
        let _wait = Wait::begin(WaitKind::Blocked);
        self.call_unwatched(versions, make).await
    }

    /// As [`call`](Self::call), for an address that may not belong to the command's cluster, so that its outages do not matter.
    pub async fn call_unwatched<R: Request>(
        &self,
        versions: RangeInclusive<i16>,
        make: impl FnOnce(i16) -> R,
    ) -> Result<R::Response, KafkaError> {
        match self.client.call_within(versions, make).await {
            Ok((_, response)) => Ok(response),
            Err(error @ ClientError::Closed { .. }) => {
                let missing = Box::pin(missing_security::find(self.address(), &self.config));
                Err(missing.await.unwrap_or_else(|| error.into()))
            }
            Err(error) => Err(error.into()),
        }
    }
}
