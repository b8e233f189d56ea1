//! A URL from the settings: a file, or an HTTP server that is asked within bounds of time and size.

use std::io::{self, Read};
use std::path::PathBuf;
use std::time::Duration;

use highwater_host::net::Stream;
use highwater_host::{fs, task};
use tokio::time::{sleep, timeout};

use crate::http_client::{self as http, Response, Uri, header};
use crate::sasl::error::SaslError;
use crate::sasl::jaas::JaasEntry;
use crate::sasl::settings::{self, JAAS_CONFIG, Settings};
use crate::sasl::step::for_log;
use crate::tls::ClientTls;

const MAX_BYTES: usize = 1 << 20;
/// For connecting and for the answer, where Kafka would wait for ever.
const DEFAULT_TIMEOUT_MS: u64 = 10_000;

pub(super) enum Endpoint {
    File(PathBuf),
    Http(Box<HttpServer>),
}

pub(super) struct HttpServer {
    uri: Uri,
    tls: Option<ClientTls>,
    connect_timeout: Duration,
    read_timeout: Duration,
}

/// A form to post.
pub(super) struct Form {
    pub(super) authorization: String,
    pub(super) body: String,
}

/// Pauses between attempts, which double until together they reach `total`.
#[derive(Clone, Copy, Default)]
pub(super) struct Retries {
    first: Duration,
    pub(super) total: Duration,
}

struct Failure {
    reason: String,
    may_pass: bool,
}

impl Retries {
    /// By the keys `<prefix>.retry.backoff.ms` and `.max.ms`.
    pub(super) fn new(settings: &Settings, prefix: &str) -> Result<Self, SaslError> {
        let millis = |end, default| {
            settings::millis(settings, &format!("{prefix}.retry.backoff.{end}"), default)
        };
        Ok(Self {
            first: millis("ms", 100)?.max(Duration::from_millis(1)),
            total: millis("max.ms", 10_000)?,
        })
    }
}

impl Endpoint {
    /// The URL in `key`. As in Kafka, the options `ssl.*` of the JAAS entry say whom HTTPS trusts.
    pub(super) fn new(
        settings: &Settings,
        key: &str,
        entry: Option<&JaasEntry>,
    ) -> Result<Self, SaslError> {
        let wrong = |reason: &str| SaslError::new(key, reason);
        let url = settings::text(settings, key).ok_or_else(|| wrong("it is not set"))?;
        if let Some(path) = url.strip_prefix("file:") {
            return Ok(Self::File(path.strip_prefix("//").unwrap_or(path).into()));
        }
        let uri = (url.parse::<Uri>().ok())
            .filter(|uri| matches!(uri.scheme_str(), Some("http" | "https")))
            .ok_or_else(|| wrong("a URL with https://, http:// or file: is expected"))?;
        if (uri.authority()).is_none_or(|authority| authority.as_str().contains('@')) {
            return Err(wrong("the URL must have a host, and no user or password"));
        }
        let tls = || {
            let options = entry.iter().flat_map(|entry| entry.options_with("ssl."));
            let options = options.map(|(key, value)| (format!("ssl.{key}"), value.to_owned()));
            ClientTls::new(&options.collect())
                .map_err(|error| SaslError::new(JAAS_CONFIG, format!("for {key}: {error}")))
        };
        let limit = |key| {
            // For Java, 0 is no limit.
            let limit = settings::millis(settings, key, DEFAULT_TIMEOUT_MS)?;
            Ok(Some(limit)
                .filter(|limit| !limit.is_zero())
                .unwrap_or(Duration::from_millis(DEFAULT_TIMEOUT_MS)))
        };
        Ok(Self::Http(Box::new(HttpServer {
            tls: (uri.scheme_str() == Some("https")).then(tls).transpose()?,
            uri,
            connect_timeout: limit("sasl.login.connect.timeout.ms")?,
            read_timeout: limit("sasl.login.read.timeout.ms")?,
        })))
    }

    /// Whether what it says can be changed on the way.
    pub(super) fn is_unprotected(&self) -> bool {
        let Self::Http(server) = self else {
            return false;
        };
        let host = http::host_of(&server.uri);
        let is_local = match host.parse::<std::net::IpAddr>() {
            Ok(address) => address.is_loopback(),
            Err(_) => host == "localhost",
        };
        server.tls.is_none() && !is_local
    }

    /// The file, or the answer to a GET or to `form`. The error begins with the place.
    pub(super) async fn fetch(
        &self,
        form: Option<&Form>,
        retries: Retries,
    ) -> Result<Vec<u8>, String> {
        let fetched = match self {
            Self::File(path) => read_file(path.clone()).await.map_err(|e| e.to_string()),
            Self::Http(server) => server.ask_with_retries(form, retries).await,
        };
        fetched.map_err(|reason| format!("{self}: {reason}"))
    }
}

/// Without the query, which may hold a secret.
impl std::fmt::Display for Endpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(f),
            Self::Http(server) => {
                let scheme = server.uri.scheme_str().unwrap_or_default();
                write!(f, "{scheme}://{}{}", server.authority(), server.uri.path())
            }
        }
    }
}

impl HttpServer {
    fn authority(&self) -> &str {
        self.uri.authority().map_or("", |it| it.as_str())
    }

    async fn ask_with_retries(
        &self,
        form: Option<&Form>,
        retries: Retries,
    ) -> Result<Vec<u8>, String> {
        let started = highwater_host::clock::now();
        let mut pause = retries.first;
        loop {
            let failure = match self.ask(form).await {
                Ok(body) => return Ok(body),
                Err(failure) => failure,
            };
            let left = retries.total.saturating_sub(started.elapsed());
            if !failure.may_pass || left.is_zero() {
                return Err(failure.reason);
            }
            sleep(pause.min(left)).await;
            pause = pause.saturating_mul(2);
        }
    }

    async fn ask(&self, form: Option<&Form>) -> Result<Vec<u8>, Failure> {
        let connecting = http::connect(&self.uri, self.tls.as_ref());
        let stream = (timeout(self.connect_timeout, connecting).await)
            .map_err(|_| passing("timed out while connecting"))??;
        let Response { status, body, .. } =
            (timeout(self.read_timeout, self.exchange(stream, form)).await)
                .map_err(|_| passing("no answer in time"))??;
        if status.is_success() {
            return Ok(body);
        }
        // Only the code of RFC 6749: a description may repeat what was sent.
        let json: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
        let code = json["error"]
            .as_str()
            .map(|code| format!(" ({})", for_log(code)));
        Err(Failure {
            reason: format!(
                "the endpoint responded with HTTP status {status}{}",
                code.unwrap_or_default()
            ),
            may_pass: status.is_server_error() || matches!(status.as_u16(), 408 | 429),
        })
    }

    async fn exchange(&self, stream: Stream, form: Option<&Form>) -> Result<Response, http::Error> {
        let request = http::request("GET", &self.uri)
            .header(header::USER_AGENT, "highwater")
            .header(header::ACCEPT, "application/json")
            .header(header::CACHE_CONTROL, "no-cache")
            .header(header::CONNECTION, "close");
        let (request, body) = match form {
            None => (request, String::new()),
            Some(form) => {
                let request = (request.method("POST"))
                    .header(header::AUTHORIZATION, &form.authorization)
                    .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
                (request, form.body.clone())
            }
        };
        http::exchange(stream, request, body, MAX_BYTES).await
    }
}

impl From<http::Error> for Failure {
    fn from(error: http::Error) -> Self {
        Self {
            may_pass: !error.is_fatal(),
            reason: match error {
                http::Error::TooLarge(_) => too_large().to_string(),
                other => other.to_string(),
            },
        }
    }
}

async fn read_file(path: PathBuf) -> io::Result<Vec<u8>> {
    let read = move || {
        let mut bytes = Vec::new();
        (fs::open(path)?.take(MAX_BYTES as u64 + 1)).read_to_end(&mut bytes)?;
        if bytes.len() > MAX_BYTES {
            return Err(too_large());
        }
        Ok((bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes)).to_vec())
    };
    task::spawn_blocking(read).await?
}

fn too_large() -> io::Error {
    io::Error::other(format!("the content has more than {MAX_BYTES} bytes"))
}

fn passing(reason: &str) -> Failure {
    Failure {
        reason: reason.to_owned(),
        may_pass: true,
    }
}
