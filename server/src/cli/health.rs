//! `highwater health`: asks a node whether it works, for health checks of containers and service managers.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use highwater_config::{BrokerConfig, HttpAddress};
use highwater_host::net::Stream;
use highwater_security::http_client::{self as http, Request, StatusCode, header};
use highwater_security::tls::{ClientTls, Settings};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::settings::SettingsArguments;
use super::{print, secure};

/// Most that is read of what the node answers.
const MAX_ANSWER_BYTES: usize = 64 * 1024;

/// Selects the check of the image, whose command line is fixed.
const CHECK_VARIABLE: &str = "HIGHWATER_HEALTH_CHECK";

/// How far a node must be to pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Check {
    Live,
    Ready,
    CaughtUp,
}

impl Check {
    /// The check that applies when no flag selects one.
    pub(super) fn from_environment() -> anyhow::Result<Self> {
        let value = std::env::var_os(CHECK_VARIABLE).unwrap_or_default();
        match value.to_string_lossy().trim().to_lowercase().as_str() {
            "live" => Ok(Self::Live),
            "ready" | "" => Ok(Self::Ready),
            other => bail!("{CHECK_VARIABLE} is '{other}', but live or ready is expected"),
        }
    }

    fn probes(self) -> &'static [&'static str] {
        match self {
            Self::Live => &["/health"],
            Self::Ready => &["/health", "/ready"],
            Self::CaughtUp => &["/health", "/caught-up"],
        }
    }
}

/// Whom to ask, and how long to wait.
#[derive(Debug, Args)]
pub(super) struct HealthArguments {
    #[command(flatten)]
    settings: SettingsArguments,

    /// Also check that the node has caught up since startup, so that a rolling restart can continue with the next node;
    /// requires http.listeners
    #[arg(long)]
    caught_up: bool,

    /// Check only that the node is alive, so that it passes while it starts or waits for other nodes
    /// [env: HIGHWATER_HEALTH_CHECK=live]
    #[arg(long, conflicts_with = "caught_up")]
    live: bool,

    /// Timeout for the health check, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1..=3_600_000))]
    timeout_ms: u64,
}

/// Asks the HTTP port, which knows most, or else a listener.
pub(super) fn health(arguments: &HealthArguments) -> anyhow::Result<ExitCode> {
    let check = if arguments.caught_up {
        Check::CaughtUp
    } else if arguments.live {
        Check::Live
    } else {
        Check::from_environment()?
    };
    let settings = &arguments.settings;
    let config = match settings.load(std::env::vars_os()) {
        // A start script may have completed the variables, which a health check does not see.
        Err(error) if settings.container => {
            let of_http = std::env::vars_os()
                .filter(|(name, _)| name.as_encoded_bytes().ends_with(b"_HTTP_LISTENERS"));
            settings.load(of_http).map_err(|_| error)?
        }
        loaded => loaded?,
    };
    let time_limit = Duration::from_millis(arguments.timeout_ms);
    let config = config.current();
    let registry = &config.schema_registry.listeners;
    within(time_limit, ask_node(&config, registry, check))?;
    Ok(print("healthy\n"))
}

fn within(
    time_limit: Duration,
    asking: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let asked = runtime.block_on(async { tokio::time::timeout(time_limit, asking).await });
    // Dropping the runtime would wait for a name lookup that hangs.
    runtime.shutdown_background();
    asked.unwrap_or_else(|_| bail!("no answer within {} ms", time_limit.as_millis()))
}

async fn ask_node(
    config: &BrokerConfig,
    registry: &[HttpAddress],
    check: Check,
) -> anyhow::Result<()> {
    let no_key = Settings::new();
    if let Some(http) = config.http_listeners.first() {
        ensure!(
            http.port != 0,
            "http.listeners has no fixed port for the health check to connect to"
        );
        let host = loopback_of(&http.host);
        let tls = config.http_security.https.contains(&0).then_some(&no_key);
        for path in check.probes() {
            let asked = ask_http(host, http.port, tls, path).await;
            asked.with_context(|| format!("{host}:{} is not healthy", http.port))?;
        }
        return Ok(());
    }
    ensure!(
        check != Check::CaughtUp,
        "--caught-up needs the HTTP port, but http.listeners is not set"
    );
    // One without TLS, or else one that is sure to accept this node's own certificate.
    let tls_of = |name: &str| Some(&config.security.listeners.get(name)?.tls.as_ref()?.0);
    let listeners = config.listeners.iter().chain(&config.controller_listeners);
    let listener = listeners
        .filter(|listener| listener.port != 0)
        .min_by_key(|listener| {
            listener
                .protocol
                .has_tls()
                .then(|| listener.name != config.inter_broker_listener_name)
        });
    let listener = listener.context(
        "neither http.listeners nor listeners has a fixed port for the health check to connect to",
    )?;
    let (host, port, tls) = (
        loopback_of(&listener.host),
        listener.port,
        tls_of(&listener.name),
    );
    if check == Check::Live {
        // A starting node has bound its listeners, but does not answer on them yet.
        let connected = connect(host, port, None).await.map(drop);
        return connected.with_context(|| format!("{host}:{port} is not healthy"));
    }
    // A health check does not see whether the node was started with --tls.
    let may_have_flag = tls.is_none() && secure::has_made_certificates(config);
    if !may_have_flag || ask_listener(host, port, Some(&no_key)).await.is_err() {
        let asked = ask_listener(host, port, tls).await;
        asked.with_context(|| format!("{host}:{port} is not healthy"))?;
    }
    // The registry starts after the broker, and its ports refuse connections until then.
    for address in registry.iter().filter(|address| address.port != 0) {
        let (host, port) = (loopback_of(&address.host), address.port);
        let connected = connect(host, port, None).await;
        connected.with_context(|| format!("the schema registry is not open on {host}:{port}"))?;
    }
    Ok(())
}

/// The address of this machine that is sure to be among those that a listener on `host` is bound to.
fn loopback_of(host: &str) -> &str {
    match host {
        "" | "0.0.0.0" => "127.0.0.1",
        "::" => "::1",
        host => host,
    }
}

async fn connect(host: &str, port: u16, tls: Option<&Settings>) -> anyhow::Result<Stream> {
    let tls = tls.map(ClientTls::for_health_check).transpose()?;
    Ok(http::connect_to(host, port, tls.as_ref()).await?)
}

async fn ask_http(host: &str, port: u16, tls: Option<&Settings>, path: &str) -> anyhow::Result<()> {
    let stream = connect(host, port, tls).await?;
    let request = Request::get(path)
        .header(header::HOST, "localhost")
        .header(header::CONNECTION, "close");
    let response = match http::exchange(stream, request, String::new(), MAX_ANSWER_BYTES).await {
        // The status decides, however long the reason is.
        Ok(response) | Err(http::Error::TooLarge(response)) => response,
        Err(error) if error.is_not_http() => {
            bail!("the service on that port did not respond with HTTP")
        }
        Err(error) => return Err(error.into()),
    };
    ensure!(
        response.status == StatusCode::OK,
        "status {}: {}",
        response.status.as_u16(),
        String::from_utf8_lossy(&response.body).trim()
    );
    Ok(())
}

/// A node that answers ApiVersions has its data open and serves. It does so once before a login. It refuses this
/// client id with BROKER_NOT_AVAILABLE until it has loaded its initial data.
async fn ask_listener(host: &str, port: u16, tls: Option<&Settings>) -> anyhow::Result<()> {
    /// Length, key 18, version 0, correlation id 1 and client id.
    const REQUEST: &[u8] = b"\0\0\0\x1a\0\x12\0\0\0\0\0\x01\0\x10highwater-health";
    let mut stream = connect(host, port, tls).await?;
    stream.write_all(REQUEST).await?;
    let length = stream
        .read_u32()
        .await
        .context("the connection was closed")?;
    let mut answer = vec![0; MAX_ANSWER_BYTES.min(length as usize)];
    stream.read_exact(&mut answer).await?;
    // The correlation id and the error code.
    match answer[..] {
        [0, 0, 0, 1, 0, 0, ..] => Ok(()),
        [0, 0, 0, 1, 0, 8, ..] => bail!("starting: loading initial.schemas and initial.records"),
        _ => bail!("the service on that port is not a Kafka broker"),
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;

    use super::super::in_full;
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(60);

    fn ask_one_that_answers(answer: &'static str) -> Result<(), String> {
        let server = TcpListener::bind("127.0.0.1:0").expect("bound");
        let port = server.local_addr().expect("an address").port();
        let serving = std::thread::spawn(move || {
            let (mut stream, _) = server.accept().expect("a connection");
            let mut request = BufReader::new(stream.try_clone().expect("a handle"));
            let mut line = String::new();
            while line != "\r\n" {
                line.clear();
                let bytes = request.read_line(&mut line).expect("a line");
                assert!(bytes > 0, "the request ends inside its head");
            }
            stream.write_all(answer.as_bytes()).expect("written");
        });
        let asked = within(TIMEOUT, ask_http("127.0.0.1", port, None, "/health"))
            .map_err(|error| in_full(&error));
        serving.join().expect("served");
        asked
    }

    #[test]
    fn the_status_decides_and_the_reason_is_told() {
        assert_eq!(
            ask_one_that_answers("HTTP/1.1 200 OK\r\n\r\nhealthy\n"),
            Ok(())
        );
        let ill = "HTTP/1.1 503 Service Unavailable\r\ncontent-length: 5\r\n\r\nill!\n";
        assert_eq!(
            ask_one_that_answers(ill),
            Err("status 503: ill!".to_owned())
        );
        let other = "the service on that port did not respond with HTTP";
        assert_eq!(ask_one_that_answers(""), Err(other.to_owned()));
    }

    #[test]
    fn every_interface_is_asked_on_this_machine() {
        assert_eq!(loopback_of(""), "127.0.0.1");
        assert_eq!(loopback_of("0.0.0.0"), "127.0.0.1");
        assert_eq!(loopback_of("::"), "::1");
        assert_eq!(loopback_of("192.0.2.1"), "192.0.2.1");
    }
}
