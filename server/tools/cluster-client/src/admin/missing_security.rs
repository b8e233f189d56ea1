//! Finds out whether a listener closes connections because the client lacks TLS or a login.
//!
//! A proxy in front of a broker that is still starting closes them too, and then the client must keep trying. So only a
//! TLS record or a list of SASL mechanisms counts as proof.

use std::sync::Arc;

use highwater_wire::client::{Client, ClientConfig};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::SaslHandshakeRequest;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::bootstrap::parse_bootstrap;
use super::error::KafkaError;

/// A TLS record with an empty ClientHello, which a TLS server answers with an alert.
const EMPTY_HELLO: [u8; 9] = [0x16, 3, 1, 0, 4, 1, 0, 0, 0];
/// The type and the major version of a record with an alert.
const ALERT: [u8; 2] = [0x15, 3];

/// An error that names what the listener at `address` requires and `config` lacks.
pub(super) async fn find(address: &str, config: &Arc<ClientConfig>) -> Option<KafkaError> {
    let (host, port) = parse_bootstrap(address).ok()?.pop()?;
    let client = Client::new(host.clone(), port, Arc::clone(config));
    let layers = config.security.current();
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
            let answer = timeout(
                config.connection_setup_timeout,
                answer_to_hello(&host, port),
            );
            if answer.await.ok()?.ok()? != ALERT {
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

async fn answer_to_hello(host: &str, port: u16) -> std::io::Result<[u8; 2]> {
    let mut stream = TcpStream::connect((host, port)).await?;
    stream.write_all(&EMPTY_HELLO).await?;
    Ok(stream.read_u16().await?.to_be_bytes())
}
