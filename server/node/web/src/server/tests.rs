//! Tests of the HTTP port over loopback.

use std::sync::atomic::Ordering;

use highwater_config::HTTP_LISTENERS;
use test_clock::{finish, step_by};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::*;
use crate::BrokerSite;
use crate::admission::{MAX_CONNECTIONS, MAX_WAITING};
use crate::test_pages::TestPages;

/// For the tests in which timeouts expire. The shortest of those lasts 200 such steps.
const STEP: Duration = Duration::from_millis(25);

fn take(addresses: &[HttpAddress]) -> io::Result<WebSockets> {
    WebSockets::bind(HTTP_LISTENERS, addresses, Loopback::AsNamed)
}

fn start(pages: Arc<TestPages>) -> WebServer {
    // Some tests have more than the 256 descriptors that macOS allows by default.
    highwater_host::system::raise_open_file_limit().expect("the limit is raised");
    let address = HttpAddress {
        host: "127.0.0.1".to_owned(),
        port: 0,
    };
    let sockets = take(&[address]).expect("bound");
    WebServer::start(
        sockets,
        BrokerSite::new(pages),
        WebSecurity::default(),
        None,
    )
    .expect("listening")
}

async fn ask(server: &WebServer, request: &str) -> String {
    let mut stream = TcpStream::connect(server.addresses()[0])
        .await
        .expect("connected");
    stream.write_all(request.as_bytes()).await.expect("sent");
    let mut response = String::new();
    finish("a response", stream.read_to_string(&mut response))
        .await
        .expect("received to the end");
    response
}

/// What comes until the server closes or resets the connection.
async fn rest_of(stream: &mut TcpStream) -> Vec<u8> {
    let mut rest = Vec::new();
    if let Err(error) = finish("the server hangs up", stream.read_to_end(&mut rest)).await {
        assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset);
    }
    rest
}

async fn get(server: &WebServer, path: &str) -> String {
    ask(server, &format!("GET {path} HTTP/1.1\r\nHost: x\r\n\r\n")).await
}

#[tokio::test]
async fn each_page_has_its_status_and_type() {
    let pages = Arc::new(TestPages::default());
    let server = start(Arc::clone(&pages));
    let metrics = get(&server, "/metrics").await;
    assert!(metrics.starts_with("HTTP/1.1 200 OK\r\n"), "{metrics}");
    assert!(
        metrics.contains("application/openmetrics-text"),
        "{metrics}"
    );
    assert!(metrics.ends_with("metric 1\n# EOF\n"), "{metrics}");
    assert!(
        get(&server, "/health?verbose")
            .await
            .starts_with("HTTP/1.1 200 OK\r\n")
    );
    let ready = get(&server, "/ready").await;
    assert!(
        ready.starts_with("HTTP/1.1 503 ") && ready.ends_with("starting\n"),
        "{ready}"
    );
    assert!(get(&server, "/x").await.starts_with("HTTP/1.1 404 "));
    let console = get(&server, "/").await;
    assert!(console.starts_with("HTTP/1.1 200 OK\r\n"), "{console}");
    assert!(console.contains("content-security-policy: default-src 'none'"));
    assert!(!console.contains("{nonce}"));
    let post = ask(
        &server,
        "POST /health HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nabc",
    )
    .await;
    assert!(
        post.starts_with("HTTP/1.1 405 ") && post.contains("allow: GET, HEAD\r\n"),
        "{post}"
    );
    pages.broken.store(true, Ordering::Relaxed);
    assert!(get(&server, "/metrics").await.starts_with("HTTP/1.1 500 "));
}

#[tokio::test]
async fn broken_requests_are_refused_and_the_next_is_served() {
    let server = start(Arc::default());
    for broken in [
        "\0\0\0\x12garbage\r\n\r\n",
        "GET / HTTP/9.9\r\n\r\n",
        "\r\n\r\n\r\n\x16\x03\x01\r\n\r\n",
    ] {
        let response = ask(&server, broken).await;
        assert!(
            response.is_empty() || response.starts_with("HTTP/1.1 400 "),
            "{broken:?}: {response}"
        );
    }
    let huge = format!(
        "GET /health HTTP/1.1\r\nX: {}\r\n\r\n",
        "x".repeat(2 * MAX_HEAD_BYTES)
    );
    let mut stream = TcpStream::connect(server.addresses()[0])
        .await
        .expect("connected");
    // The server may close before it has read everything.
    let _ = stream.write_all(huge.as_bytes()).await;
    let response = rest_of(&mut stream).await;
    assert!(!response.starts_with(b"HTTP/1.1 200 "));
    assert!(
        get(&server, "/health")
            .await
            .starts_with("HTTP/1.1 200 OK\r\n")
    );
}

#[tokio::test]
async fn clients_that_send_nothing_are_dropped_and_make_room_for_others() {
    step_by(STEP);
    let server = start(Arc::default());
    let mut silent = Vec::new();
    for _ in 0..MAX_CONNECTIONS {
        silent.push(
            TcpStream::connect(server.addresses()[0])
                .await
                .expect("connected"),
        );
    }
    for stream in &mut silent {
        let rest = rest_of(stream).await;
        assert!(!rest.starts_with(b"HTTP/1.1 200 "));
    }
    assert!(
        get(&server, "/health")
            .await
            .starts_with("HTTP/1.1 200 OK\r\n")
    );
}

#[tokio::test]
async fn silent_clients_keep_nobody_waiting_and_the_oldest_gives_way() {
    // The clock stands still, so no timeout makes room.
    step_by(Duration::ZERO);
    let server = start(Arc::default());
    let connect = || TcpStream::connect(server.addresses()[0]);
    let mut silent = Vec::new();
    for _ in 0..MAX_WAITING {
        silent.push(connect().await.expect("connected"));
    }
    let before = crate::DISPLACED.load(Ordering::Relaxed);
    for path in ["/health", "/metrics"] {
        assert!(get(&server, path).await.starts_with("HTTP/1.1 200 OK\r\n"));
    }
    assert!(crate::DISPLACED.load(Ordering::Relaxed) > before);
    assert_eq!(rest_of(&mut silent[0]).await, b"");
}

#[tokio::test]
async fn an_address_in_use_is_named() {
    let server = start(Arc::default());
    let address = HttpAddress {
        host: "127.0.0.1".to_owned(),
        port: server.addresses()[0].port(),
    };
    let error = take(&[address]).err().expect("in use");
    assert!(
        error
            .to_string()
            .starts_with("cannot listen on http.listeners=127.0.0.1:"),
        "{error}"
    );
}

#[tokio::test]
async fn a_broker_that_does_not_answer_is_not_healthy() {
    step_by(STEP);
    let pages = Arc::new(TestPages::default());
    pages.broken.store(true, Ordering::Relaxed);
    let server = start(pages);
    let health = get(&server, "/health").await;
    assert!(
        health.starts_with("HTTP/1.1 503 ") && health.ends_with("no answer in time\n"),
        "{health}"
    );
}

/// Connects and asks for the events with rows of so many bytes.
async fn watch(server: &WebServer, bytes: usize) -> TcpStream {
    let mut stream = TcpStream::connect(server.addresses()[0])
        .await
        .expect("connected");
    let request = format!("GET /events?skip={bytes} HTTP/1.1\r\nHost: x\r\n\r\n");
    stream.write_all(request.as_bytes()).await.expect("sent");
    stream
}

/// Reads until this text has come.
async fn until(stream: &mut TcpStream, text: &str) -> String {
    let mut received = String::new();
    while !received.contains(text) {
        let mut piece = [0; 4096];
        let read = finish(text, stream.read(&mut piece)).await.expect("more");
        assert!(read > 0, "ended: {received}");
        received += &String::from_utf8_lossy(&piece[..read]);
    }
    received
}

#[tokio::test]
async fn a_stream_of_events_outlasts_other_requests() {
    step_by(STEP);
    let server = start(Arc::default());
    let mut watcher = watch(&server, 0).await;
    let head = until(&mut watcher, "\"look\":0").await;
    assert!(head.contains("content-type: text/event-stream"), "{head}");
    until(&mut watcher, "\"look\":100").await;
}

#[tokio::test]
async fn only_so_many_watch_and_a_place_is_free_when_one_goes() {
    step_by(STEP);
    let server = start(Arc::default());
    let mut watchers = Vec::new();
    for _ in 0..8 {
        let mut watcher = watch(&server, 0).await;
        until(&mut watcher, "\"look\"").await;
        watchers.push(watcher);
    }
    let refused = get(&server, "/events").await;
    assert!(
        refused.starts_with("HTTP/1.1 503 ") && refused.contains("retry-after: "),
        "{refused}"
    );
    assert!(
        get(&server, "/health")
            .await
            .starts_with("HTTP/1.1 200 OK\r\n")
    );
    drop(watchers.pop());
    finish("a place is free", async {
        loop {
            let mut next = watch(&server, 0).await;
            let mut head = [0; 12];
            next.read_exact(&mut head).await.expect("an answer");
            if head == *b"HTTP/1.1 200" {
                break;
            }
        }
    })
    .await;
}

#[tokio::test]
async fn a_watcher_that_takes_nothing_is_dropped() {
    step_by(STEP);
    let pages = Arc::new(TestPages::default());
    let server = start(Arc::clone(&pages));
    let mut stuck = watch(&server, 32 << 20).await;
    // What it was sent before it was given up is all that it gets.
    tokio::time::sleep(WRITE_TIMEOUT * 3).await;
    let looks = pages.looks.load(Ordering::Relaxed);
    assert!(
        (1..=2).contains(&looks),
        "{looks} looks for one that takes nothing"
    );
    let received = rest_of(&mut stuck).await;
    assert!(received.len() < 32 << 20, "{} bytes", received.len());
}

#[tokio::test]
async fn a_foreign_host_gets_only_the_probes() {
    let server = start(Arc::default());
    for (path, status) in [
        ("/", 403),
        ("/events", 403),
        ("/metrics", 403),
        ("/health", 200),
        ("/ready", 503),
    ] {
        let request = format!("GET {path} HTTP/1.1\r\nHost: site.example:9644\r\n\r\n");
        let response = ask(&server, &request).await;
        assert!(
            response.starts_with(&format!("HTTP/1.1 {status} ")),
            "{path}: {response}"
        );
    }
}

#[tokio::test]
async fn a_secured_port_asks_for_a_login_and_follows_its_files() {
    let dir = tempfile::tempdir().unwrap();
    let (keys, token) = (dir.path().join("keys"), dir.path().join("token"));
    let renew = |word: &str| {
        let validity = 0..highwater_host::clock::now_ms() * 2;
        let authority = highwater_security::tls::Authority::new("ca", validity.clone()).unwrap();
        let issued = authority.issue("a", &["localhost"], validity).unwrap();
        std::fs::write(&keys, issued.key_pem() + &issued.certificate_pem()).unwrap();
        std::fs::write(&token, format!("{word}\r\n")).unwrap();
        let trust = (
            "ssl.truststore.certificates".to_owned(),
            authority.own().certificate_pem(),
        );
        highwater_security::tls::ClientTls::new(&[trust].into()).unwrap()
    };
    let client = renew("first");
    let mut config = highwater_config::HttpSecurityConfig {
        https: vec![1],
        login: highwater_config::HttpLogin::Own {
            basic: Vec::new(),
            token_file: Some(token.clone()),
        },
        ..Default::default()
    };
    let error = WebSecurity::load(HTTP_LISTENERS, config.clone(), None)
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("ssl.keystore.location: is not set"),
        "{error}"
    );
    config.tls.0.insert(
        "ssl.keystore.location".to_owned(),
        keys.display().to_string(),
    );
    let security =
        WebSecurity::load(HTTP_LISTENERS, config, Some(Duration::from_millis(10))).unwrap();
    let address = HttpAddress {
        host: "127.0.0.1".to_owned(),
        port: 0,
    };
    let sockets = take(&[address.clone(), address]).unwrap();
    let site = BrokerSite::new(Arc::new(TestPages::default()));
    let server = WebServer::start(sockets, site, security, None).unwrap();

    for path in ["/", "/events", "/metrics", "/health/../metrics"] {
        assert!(
            get(&server, path).await.starts_with("HTTP/1.1 401"),
            "{path}"
        );
    }
    assert!(get(&server, "/health").await.ends_with("healthy\n"));
    assert!(get(&server, "/ready").await.ends_with("\r\nunavailable\n"));

    let ask = async |client: &highwater_security::tls::ClientTls, path: &str, token: &str| {
        let stream = TcpStream::connect(server.addresses()[1]).await.unwrap();
        let mut response = String::new();
        if let Ok(mut stream) = client.connect("localhost", stream.into()).await {
            let request = format!("GET {path} HTTP/1.1\r\nAuthorization: Bearer {token}\r\n\r\n");
            stream.write_all(request.as_bytes()).await.unwrap();
            stream.read_to_string(&mut response).await.unwrap();
        }
        response
    };
    assert!(
        ask(&client, "/ready", "first")
            .await
            .ends_with("starting\n")
    );
    let client = renew("second");
    finish("the new files are used", async {
        while !ask(&client, "/metrics", "second")
            .await
            .ends_with("# EOF\n")
        {
            sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    assert!(
        ask(&client, "/metrics", "first")
            .await
            .starts_with("HTTP/1.1 401")
    );
}

#[tokio::test]
#[cfg_attr(
    not(target_os = "linux"),
    ignore = "elsewhere, an empty read may not show that nothing has arrived"
)]
async fn a_kept_alive_connection_takes_no_place_until_it_sends() {
    const REQUEST: &str = "GET /health HTTP/1.1\r\nConnection: close\r\n\r\n";
    let address = HttpAddress {
        host: "127.0.0.1".to_owned(),
        port: 0,
    };
    let sockets = take(&[address]).unwrap();
    let site = BrokerSite::new(Arc::new(TestPages::default()));
    let limits = ConnectionLimits { open: 2, served: 1 };
    let server = WebServer::start(sockets, site, WebSecurity::default(), Some(limits)).unwrap();
    let mut silent = TcpStream::connect(server.addresses()[0]).await.unwrap();
    assert!(ask(&server, REQUEST).await.starts_with("HTTP/1.1 200"));

    silent.write_all(REQUEST.as_bytes()).await.unwrap();
    let mut response = String::new();
    finish("a response", silent.read_to_string(&mut response))
        .await
        .unwrap();
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
}

#[tokio::test(start_paused = true)]
async fn a_wrong_login_keeps_its_place_when_its_client_hangs_up() {
    let places = Arc::new(tokio::sync::Semaphore::new(1));
    let delay = delay_failed_login(Arc::clone(&places).try_acquire_owned().unwrap());
    assert!(timeout(FAILED_LOGIN_DELAY / 2, delay).await.is_err());
    assert_eq!(places.available_permits(), 0);
    assert!(timeout(FAILED_LOGIN_DELAY, places.acquire()).await.is_ok());
}
