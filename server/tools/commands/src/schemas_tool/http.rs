//! A registry's API over HTTP, with the client properties of Confluent's serializers.

use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use highwater_cluster_client::admin::ClientProperties;
use highwater_cluster_client::outage::{self, Wait, WaitKind};
use highwater_host::net::Stream;
use highwater_http_client::{self as http, StatusCode, Uri, header};
use highwater_schema_files::{CallError, Registry};
use highwater_tls::ClientTls;
use percent_encoding::percent_decode_str;
use tokio::time::timeout;

const PREFIX: &str = "schema.registry.";
const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
const MAX_RESPONSE_BYTES: usize = 256 << 20;
const CONNECT_TIMEOUT_MS: u64 = 10_000;
/// Longer than all of the registry's own timeouts together.
const REQUEST_TIMEOUT_MS: u64 = 90_000;

pub(super) struct HttpRegistry {
    servers: Vec<Server>,
    /// The index of the server that last took a connection.
    preferred: AtomicUsize,
    connect_timeout: Duration,
    request_timeout: Duration,
}

struct Server {
    /// Without a login.
    uri: Uri,
    tls: Option<ClientTls>,
    authorization: Option<String>,
}

impl HttpRegistry {
    pub(super) fn new(urls: &str, properties: &ClientProperties) -> Result<Self> {
        Ok(Self {
            servers: urls
                .split(',')
                .map(|url| Server::new(url.trim(), properties))
                .collect::<Result<_>>()?,
            preferred: AtomicUsize::new(0),
            connect_timeout: properties
                .millis("socket.connection.setup.timeout.ms", CONNECT_TIMEOUT_MS)?,
            request_timeout: properties.millis("request.timeout.ms", REQUEST_TIMEOUT_MS)?,
        })
    }

    /// Only a failure to connect leads to the next server, so no request is sent twice.
    async fn connect(&self) -> Result<(&Server, Stream), String> {
        let (servers, mut failures) = (self.servers.iter().enumerate(), Vec::new());
        for (index, server) in servers
            .cycle()
            .skip(self.preferred.load(Ordering::Relaxed))
            .take(self.servers.len())
        {
            match within(self.connect_timeout, server.connect()).await {
                Ok(stream) => {
                    self.preferred.store(index, Ordering::Relaxed);
                    return Ok((server, stream));
                }
                Err(error) => failures.push(format!("cannot connect to {}: {error}", server.uri)),
            }
        }
        Err(failures.join("; "))
    }
}

impl Registry for HttpRegistry {
    fn call<'a>(
        &'a self,
        method: &'a str,
        target: &'a str,
        body: String,
    ) -> Pin<Box<dyn Future<Output = Result<String, CallError>> + Send + 'a>> {
        let failure = |message| CallError {
            error_code: None,
            message,
        };
        Box::pin(async move {
            outage::note_topic(highwater_subjects::TOPIC);
            let _wait = Wait::begin(WaitKind::Blocked);
            let (server @ Server { uri, .. }, stream) = self.connect().await.map_err(failure)?;
            match within(
                self.request_timeout,
                server.exchange(stream, method, target, body),
            )
            .await
            {
                Ok((status, body)) if status.is_success() => Ok(body),
                Ok((StatusCode::UNAUTHORIZED, _)) => Err(failure(match server.authorization {
                    Some(_) => format!("{uri} has refused the login"),
                    None => {
                        format!("{uri} needs a login: add -X basic.auth.user.info=USER:PASSWORD")
                    }
                })),
                Ok((status, body)) => Err(serde_json::from_str(&body).unwrap_or_else(|_| {
                    failure(format!(
                        "{uri} has answered with HTTP status {status}, and not as a schema registry"
                    ))
                })),
                Err(error) => Err(failure(format!(
                    "no response from a schema registry at {uri}: {error:#}"
                ))),
            }
        })
    }
}

async fn within<T>(limit: Duration, work: impl Future<Output = Result<T>>) -> Result<T> {
    timeout(limit, work)
        .await
        .map_err(|_| anyhow!("timed out after {} ms", limit.as_millis()))?
}

impl Server {
    fn new(url: &str, properties: &ClientProperties) -> Result<Self> {
        // The message leaves the URL out, since it may have a password.
        const MALFORMED: &str =
            "A registry's URL must have the form http://HOST:PORT or https://HOST:PORT.";
        let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
        let (login, place) = rest
            .rsplit_once('@')
            .map_or((None, rest), |(login, place)| (Some(login), place));
        let uri: Uri = format!("{scheme}://{place}")
            .parse()
            .ok()
            .context(MALFORMED)?;
        let has_valid_port =
            uri.port().is_some() || uri.authority().map(|it| it.as_str()) == uri.host();
        ensure!(
            has_valid_port
                && uri.query().is_none()
                && matches!(uri.scheme_str(), Some("http" | "https")),
            MALFORMED
        );

        let property = |key| {
            properties
                .get(&format!("{PREFIX}{key}"))
                .or(properties.get(key))
        };
        let login = login.map(|it| Vec::from_iter(percent_decode_str(it)));
        let login = login.or_else(|| property("basic.auth.user.info").map(Vec::from));
        let basic = login.map(|it| format!("Basic {}", BASE64_STANDARD.encode(it)));
        Ok(Self {
            authorization: basic
                .or_else(|| property("bearer.auth.token").map(|it| format!("Bearer {it}"))),
            tls: (uri.scheme_str() == Some("https"))
                .then(|| tls(properties))
                .transpose()?,
            uri,
        })
    }

    async fn connect(&self) -> Result<Stream> {
        Ok(http::connect(&self.uri, self.tls.as_ref()).await?)
    }

    async fn exchange(
        &self,
        stream: Stream,
        method: &str,
        target: &str,
        body: String,
    ) -> Result<(StatusCode, String)> {
        let mut request = http::request(method, &self.uri)
            .uri(format!("{}{target}", self.uri.path().trim_end_matches('/')))
            .header(header::CONTENT_TYPE, MEDIA_TYPE)
            .header(header::ACCEPT, MEDIA_TYPE);
        if let Some(authorization) = &self.authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        let response = http::exchange(stream, request, body, MAX_RESPONSE_BYTES).await?;
        Ok((response.status, String::from_utf8(response.body)?))
    }
}

/// By `schema.registry.ssl.*`, or without any of those by the `ssl.*` that are used for the brokers.
fn tls(properties: &ClientProperties) -> Result<ClientTls> {
    let is_own = |key: &str| {
        key.strip_prefix(PREFIX)
            .is_some_and(|it| it.contains("ssl."))
    };
    let prefix = if properties.keys().any(is_own) {
        PREFIX
    } else {
        ""
    };
    Ok(properties.with_verification().tls(prefix, [])?)
}
