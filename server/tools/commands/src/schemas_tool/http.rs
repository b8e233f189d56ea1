//! A registry's API over HTTP, with the client properties of Confluent's serializers.

use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use highwater_cluster_client::admin::ClientProperties;
use highwater_cluster_client::outage::{self, Wait, WaitKind};
use highwater_host::net::Stream;
use highwater_security::http_client::{self as http, Response, StatusCode, Uri, header};
use highwater_security::tls::ClientTls;
use highwater_subjects::files::{CallError, Registry};
use percent_encoding::percent_decode_str;
use serde::de::IgnoredAny;
use tokio::time::timeout;

use super::redirect::{self, http_url, is_https, is_same_origin, shown};

const PREFIX: &str = "schema.registry.";
const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
const USER_AGENT: &str = concat!("highwater/", env!("CARGO_PKG_VERSION"));
const MAX_REDIRECTS: usize = 20;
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
    /// For TLS with a server that only a redirect names.
    properties: ClientProperties,
}

struct Server {
    /// Without a login.
    uri: Uri,
    tls: Option<ClientTls>,
    authorization: Option<String>,
}

struct Request<'a> {
    method: &'a str,
    /// The path below the registry's URL, with its query.
    target: &'a str,
    body: String,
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
            properties: properties.clone(),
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

    /// Sends a request and follows its redirects. `redirected` gets the last one's target, also after a failure.
    async fn exchange(
        &self,
        server: &Server,
        mut stream: Stream,
        request: &Request<'_>,
        redirected: &mut Option<Uri>,
    ) -> Result<(StatusCode, String)> {
        let base = server.uri.to_string();
        let mut url: Uri = format!("{}{}", base.trim_end_matches('/'), request.target).parse()?;
        for _ in 0..=MAX_REDIRECTS {
            let response = within(self.request_timeout, server.send(stream, &url, request)).await?;
            let Response {
                status,
                location,
                body,
            } = response;
            let Some(location) = location.filter(|_| status.is_redirection()) else {
                return Ok((status, String::from_utf8(body)?));
            };
            url = redirect::follow(request.method, &url, status, &location)?;
            *redirected = Some(url.clone());
            stream = within(self.connect_timeout, self.connect_to(&url, server)).await?;
        }
        bail!("it redirects more than {MAX_REDIRECTS} times")
    }

    /// Connects to the target of a redirect. Only the server that the user has named sees the client's certificate.
    async fn connect_to(&self, url: &Uri, named: &Server) -> Result<Stream> {
        if is_same_origin(url, &named.uri) {
            return named.connect().await;
        }
        let anonymous = self
            .properties
            .with_verification()
            .without_client_certificate();
        let tls = is_https(url).then(|| anonymous.tls(tls_prefix(&self.properties), []));
        Ok(http::connect(url, tls.transpose()?.as_ref()).await?)
    }
}

impl Registry for HttpRegistry {
    fn call<'a>(
        &'a self,
        method: &'a str,
        target: &'a str,
        body: String,
    ) -> Pin<Box<dyn Future<Output = Result<String, CallError>> + Send + 'a>> {
        Box::pin(async move {
            outage::note_topic(highwater_subjects::TOPIC);
            let _wait = Wait::begin(WaitKind::Blocked);
            let (server, stream) = self.connect().await.map_err(failure)?;
            let request = Request {
                method,
                target,
                body,
            };
            let mut redirected = None;
            let response = self
                .exchange(server, stream, &request, &mut redirected)
                .await;
            server.interpret(response, redirected.as_ref())
        })
    }
}

fn failure(message: String) -> CallError {
    CallError {
        error_code: None,
        message,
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
        let uri = http_url(&format!("{scheme}://{place}"))
            .filter(|uri| uri.query().is_none())
            .context(MALFORMED)?;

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
            tls: is_https(&uri)
                .then(|| {
                    properties
                        .with_verification()
                        .tls(tls_prefix(properties), [])
                })
                .transpose()?,
            uri,
        })
    }

    async fn connect(&self) -> Result<Stream> {
        Ok(http::connect(&self.uri, self.tls.as_ref()).await?)
    }

    /// The login goes along only if `url` is on this server.
    async fn send(&self, stream: Stream, url: &Uri, request: &Request<'_>) -> Result<Response> {
        let mut head = http::request(request.method, url)
            .header(header::USER_AGENT, USER_AGENT)
            .header(header::CONTENT_TYPE, MEDIA_TYPE)
            .header(header::ACCEPT, MEDIA_TYPE);
        if let Some(authorization) = &self.authorization
            && is_same_origin(url, &self.uri)
        {
            head = head.header(header::AUTHORIZATION, authorization);
        }
        Ok(http::exchange(stream, head, request.body.clone(), MAX_RESPONSE_BYTES).await?)
    }

    /// The body of a success, the registry's own error, or else one that says who has answered.
    fn interpret(
        &self,
        response: Result<(StatusCode, String)>,
        redirected: Option<&Uri>,
    ) -> Result<String, CallError> {
        let place = match redirected {
            Some(url) => format!("{} (redirected from {})", shown(url), self.uri),
            None => self.uri.to_string(),
        };
        let (status, body) = response.map_err(|error| {
            failure(format!(
                "no response from a schema registry at {place}: {error:#}"
            ))
        })?;
        // A gateway may redirect to its login page.
        if status.is_success()
            && (redirected.is_none() || serde_json::from_str::<IgnoredAny>(&body).is_ok())
        {
            return Ok(body);
        }
        let is_elsewhere = redirected.is_some_and(|url| !is_same_origin(url, &self.uri));
        let cause = match status {
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN if is_elsewhere => format!(
                "has answered with HTTP status {status}. A login does not follow a redirect to another server: if you \
                 trust that one, name it with --registry"
            ),
            StatusCode::UNAUTHORIZED if self.authorization.is_some() => {
                "has refused the login".to_owned()
            }
            StatusCode::UNAUTHORIZED => {
                "needs a login: add -X basic.auth.user.info=USER:PASSWORD".to_owned()
            }
            _ => match serde_json::from_str::<CallError>(&body) {
                Ok(error) if error.error_code.is_some() => return Err(error),
                Ok(error) => format!("has answered with HTTP status {status}: {error}"),
                Err(_) => {
                    format!("has answered with HTTP status {status}, and not as a schema registry")
                }
            },
        };
        Err(failure(format!("{place} {cause}")))
    }
}

/// TLS goes by `schema.registry.ssl.*`, or without any of those by the `ssl.*` that are used for the brokers.
fn tls_prefix(properties: &ClientProperties) -> &'static str {
    let is_own = |key: &str| {
        key.strip_prefix(PREFIX)
            .is_some_and(|it| it.contains("ssl."))
    };
    if properties.keys().any(is_own) {
        PREFIX
    } else {
        ""
    }
}
