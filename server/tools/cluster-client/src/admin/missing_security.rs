//! Finds out whether a listener closes connections because the client lacks TLS or a login.
//!
//! A proxy in front of a broker that is still starting closes them too, and then the client must keep trying. So only a
//! TLS handshake or a list of SASL mechanisms counts as proof.

use std::sync::Arc;

use highwater_client::{Client, ClientConfig};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::SaslHandshakeRequest;

use super::bootstrap::parse_bootstrap;
use super::error::KafkaError;
use super::properties::ClientProperties;

/// An error that names what the listener at `address` requires and `config` lacks.
pub(super) async fn find(address: &str, config: &Arc<ClientConfig>) -> Option<KafkaError> {
    let (host, port) = parse_bootstrap(address).ok()?.pop()?;
    let client_with = |config| Client::new(host.clone(), port, config);
    let (client, layers) = (client_with(Arc::clone(config)), config.security.current());
    let (class, required) = match client.connect().await {
        Ok(()) if layers.login.is_none() => {
            let response = client.call(&SaslHandshakeRequest::default()).await.ok()?;
            if response.error_code != ResponseError::UnsupportedSaslMechanism.code() {
                return None;
            }
            let mechanisms = Vec::from_iter(response.mechanisms.iter().map(|it| it.as_str()));
            let protocol = match layers.tls {
                Some(_) => "SASL_SSL",
                None => "SASL_PLAINTEXT",
            };
            let required = format!(
                "a SASL login: set security.protocol={protocol}, sasl.mechanism ({}) and sasl.jaas.config",
                mechanisms.join(", ")
            );
            ("SaslAuthenticationException", required)
        }
        Err(_) if layers.tls.is_none() => {
            let mut with_tls = ClientProperties::default();
            with_tls.set("security.protocol", "SSL");
            let client = client_with(with_tls.client_config(&config.client_id).ok()?);
            // A certificate that is not trusted proves as much as one that is.
            if (client.connect().await).is_err_and(|error| !error.is_authentication()) {
                return None;
            }
            let required = "TLS: set security.protocol to SSL or SASL_SSL, and for a private CA also \
                            ssl.truststore.location,";
            ("SslAuthenticationException", required.to_owned())
        }
        _ => return None,
    };
    let message = format!("{address} requires {required} in a file for --command-config");
    Some(KafkaError::of_client(class, message))
}
