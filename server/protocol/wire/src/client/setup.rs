//! What comes before a connection's first request: TLS, the node's versions and the login.

use std::sync::Arc;

use futures_util::future::{BoxFuture, TryFutureExt as _};
use highwater_config::settings::SecurityLayers;
use highwater_host::net::Stream;
use kafka_protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};
use tokio::time::{Instant, timeout};

use crate::client::endpoint::Endpoint;
use crate::client::error::AuthenticationFailure;
use crate::client::login::Login;
use crate::client::request::{api, decode_response};
use crate::client::trusted::while_trusted;
use crate::client::versions::{api_versions_version, is_unsupported_version};
use crate::client::{
    ApiVersionRanges, ClientConfig, ClientError, Connection, complaints, requests,
};

/// A connection that is ready for requests.
pub(crate) struct Ready {
    pub(crate) connection: Connection,
    pub(crate) versions: ApiVersionRanges,
    /// When to log in again, if the session has a lifetime.
    pub(crate) renew_at: Option<Instant>,
}

/// Does TLS and the login of `config` on a new stream to `host`, for a caller that has its own frames. Returns the stream,
/// and when to give it up if its session has a lifetime. Without security nothing is sent.
///
/// # Errors
/// When the node refuses, or takes longer than `connection_setup_timeout`.
pub async fn secure(
    stream: Stream,
    host: &str,
    port: u16,
    config: &Arc<ClientConfig>,
) -> Result<(Stream, Option<Instant>), ClientError> {
    let layers = config.security.current();
    if layers.is_plain() {
        return Ok((stream, None));
    }
    let endpoint = Endpoint {
        address: format!("{host}:{port}").into(),
        config: Arc::clone(config),
    };
    let ready = secured(&endpoint, host, &layers, Box::pin(async { Ok(stream) })).await?;
    Ok((ready.connection.into_stream()?, ready.renew_at))
}

/// Sets up the connection that `open` makes, within `connection_setup_timeout`.
///
/// The future is boxed so that it is compiled once, here, and not in each crate that calls [`secure`].
pub(crate) fn secured<'a>(
    endpoint: &'a Endpoint,
    host: &'a str,
    layers: &'a Arc<SecurityLayers>,
    open: BoxFuture<'a, Result<Stream, ClientError>>,
) -> BoxFuture<'a, Result<Ready, ClientError>> {
    let setting_up = async move {
        // A provider of tokens has time limits of its own, and the node should not wait for it.
        let login = match &layers.login {
            Some(login) => Some(Login::begin(login, endpoint).await?),
            None => None,
        };
        let mut awaited = "no connection";
        let connecting = async {
            let mut stream = open.await?;
            if let Some(tls) = &layers.tls {
                awaited = "no TLS handshake";
                let shaken = tls.connect(host, stream).await;
                let shaken = shaken.map_err(|error| {
                    if error.is_fatal() {
                        endpoint.refusal(AuthenticationFailure::Tls, &error.to_string())
                    } else {
                        endpoint.connect_error(&format!(
                            "the TLS handshake was interrupted ({error}); the listener may not have TLS enabled"
                        ))
                    }
                })?;
                stream = while_trusted(shaken, &endpoint.config.security, layers);
            }
            awaited = "no answer to ApiVersions";
            let connection = Connection::over(stream, endpoint.clone());
            let versions = api_versions(&connection).await?;
            awaited = "no login";
            let renew_at = match login {
                Some(login) => login.finish(&connection, &versions).await?,
                None => None,
            };
            Ok(Ready {
                connection,
                versions,
                renew_at,
            })
        };
        let connected = timeout(endpoint.config.connection_setup_timeout, connecting).await;
        connected.map_err(|_| endpoint.connect_error(&format!("{awaited} in time")))?
    };
    Box::pin(setting_up.inspect_err(complaints::log_if_refused))
}

/// Asks which versions the node serves; a node that is older than the question names its own version of it (KIP-511).
pub(crate) async fn api_versions(connection: &Connection) -> Result<ApiVersionRanges, ClientError> {
    const CORRELATION_ID_BYTES: usize = 4;
    let endpoint = connection.endpoint();
    let mut refusal = None;
    loop {
        let version = api_versions_version(refusal.as_ref());
        let request = if version >= 3 {
            requests::api_versions()
        } else {
            ApiVersionsRequest::default()
        };
        let frame = connection.exchange(&request, version).await?;
        let is_refused = frame
            .get(CORRELATION_ID_BYTES..)
            .is_some_and(is_unsupported_version);
        let encoded_in = if is_refused { 0 } else { version };
        let decode = decode_response::<ApiVersionsRequest>(frame, encoded_in);
        let response: ApiVersionsResponse = decode.map_err(|reason| ClientError::Decode {
            address: endpoint.address.clone(),
            api: api::<ApiVersionsRequest>(),
            reason,
        })?;
        match (response.error_code, refusal.is_some()) {
            (0, _) => return Ok(ApiVersionRanges::new(&response)),
            (_, false) if is_refused => refusal = Some(response),
            (error_code, _) => {
                let reason =
                    format!("the ApiVersions request was answered with error {error_code}");
                return Err(endpoint.connect_error(&reason));
            }
        }
    }
}
