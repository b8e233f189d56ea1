//! One HTTP/1.1 request on a connection of its own, with or without TLS.
//!
//! [`connect`] and [`exchange`] are separate steps, because callers give each its own timeout, and may try another
//! server only as long as nothing has been sent. Neither step has a timeout, retries, or follows redirects.

use std::error::Error as _;
use std::io;
use std::pin::{Pin, pin};

use highwater_host::net::{self, Stream};
use highwater_host::task::spawn_blocking;
use http_body_util::BodyExt as _;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::http::request::Builder;
pub use hyper::{Request, StatusCode, Uri, header};
use hyper_util::rt::TokioIo;

use crate::tls::{ClientTls, HandshakeError};

#[derive(Debug)]
pub struct Response {
    pub status: StatusCode,
    /// The header `Location`.
    pub location: Option<String>,
    pub body: Vec<u8>,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The name is unknown, or the port takes no connection.
    #[error(transparent)]
    Connect(#[from] io::Error),
    #[error(transparent)]
    Tls(#[from] HandshakeError),
    /// The request has a malformed method, path or header.
    #[error(transparent)]
    Request(#[from] hyper::http::Error),
    /// The connection broke or ended, or the response is malformed.
    #[error(transparent)]
    Exchange(#[from] hyper::Error),
    /// The body is cut off at the limit.
    #[error("length limit exceeded")]
    TooLarge(Response),
}

impl Error {
    /// Whether another attempt would end the same way.
    pub fn is_fatal(&self) -> bool {
        match self {
            Self::Connect(_) | Self::Exchange(_) => false,
            Self::Tls(error) => error.is_fatal(),
            Self::Request(_) | Self::TooLarge(_) => true,
        }
    }

    /// Whether the server sent something other than HTTP, or closed the connection without a response.
    pub fn is_not_http(&self) -> bool {
        matches!(self, Self::Exchange(error) if !error.source().is_some_and(|it| it.is::<io::Error>()))
    }
}

/// The host of a URL, without the brackets of an IPv6 address.
pub(crate) fn host_of(url: &Uri) -> &str {
    url.host().unwrap_or_default().trim_matches(['[', ']'])
}

/// Connects to the server of a URL.
pub async fn connect(url: &Uri, tls: Option<&ClientTls>) -> Result<Stream, Error> {
    let default_port = if tls.is_some() { 443 } else { 80 };
    connect_to(host_of(url), url.port_u16().unwrap_or(default_port), tls).await
}

/// As [`connect`], for a server that has no URL.
pub async fn connect_to(host: &str, port: u16, tls: Option<&ClientTls>) -> Result<Stream, Error> {
    let name = host.to_owned();
    let resolved = spawn_blocking(move || net::resolve(&name, port)).await;
    let stream = net::connect(&resolved.map_err(io::Error::other)??, None).await?;
    Ok(match tls {
        Some(tls) => tls.connect(host, stream).await?.into_stream(),
        None => stream,
    })
}

/// Begins a request for a URL.
pub fn request(method: &str, url: &Uri) -> Builder {
    let target = url.path_and_query().map_or("/", |it| it.as_str());
    let host = url.authority().map_or("", |it| it.as_str());
    let request = Request::builder().method(method).uri(target);
    request.header(header::HOST, host)
}

/// Sends a request, and reads at most `max_bytes` of the response's body. The future is boxed, so that hyper's client
/// is compiled only in this crate.
pub fn exchange(
    stream: Stream,
    request: Builder,
    body: String,
    max_bytes: usize,
) -> Pin<Box<dyn Future<Output = Result<Response, Error>> + Send>> {
    Box::pin(async move {
        let request = request.body(body)?;
        let (sender, connection) = handshake(TokioIo::new(stream)).await?;
        let mut response = pin!(ask(sender, request, max_bytes));
        tokio::select! {
            biased;
            response = &mut response => return response,
            // The connection's errors reach the response.
            _ = connection => {}
        }
        response.await
    })
}

async fn ask(
    mut sender: SendRequest<String>,
    request: Request<String>,
    max_bytes: usize,
) -> Result<Response, Error> {
    let (head, mut frames) = sender.send_request(request).await?.into_parts();
    let (status, mut body) = (head.status, Vec::new());
    let location = head.headers.get(header::LOCATION);
    let location = location.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
    while let Some(frame) = frames.frame().await.transpose()? {
        let data = frame.into_data().unwrap_or_default();
        let room = max_bytes - body.len();
        body.extend_from_slice(&data[..data.len().min(room)]);
        if data.len() > room {
            return Err(Error::TooLarge(Response {
                status,
                location,
                body,
            }));
        }
    }
    Ok(Response {
        status,
        location,
        body,
    })
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;

    use super::*;

    /// Asks a server that sends `answer`, with a limit of five bytes.
    async fn ask_one_that_answers(answer: String) -> Result<Response, Error> {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = server.local_addr().unwrap();
        let serving = std::thread::spawn(move || {
            let (mut stream, _) = server.accept().unwrap();
            let lines = BufReader::new(&stream).lines().map(Result::unwrap);
            let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
            stream.write_all(answer.as_bytes()).unwrap();
            head
        });
        let url = format!("http://{address}/a?b").parse().unwrap();
        let stream = connect(&url, None).await.unwrap();
        let outcome = exchange(stream, request("GET", &url), String::new(), 5).await;
        let head = serving.join().unwrap();
        assert_eq!(head, ["GET /a?b HTTP/1.1", &format!("host: {address}")]);
        outcome
    }

    #[tokio::test]
    async fn a_body_may_reach_the_limit_and_is_cut_off_there() {
        let chunked = |last: &str| {
            let head = "HTTP/1.1 409 Conflict\r\ntransfer-encoding: chunked\r\n\r\n";
            format!("{head}3\r\nabc\r\n{}\r\n{last}\r\n0\r\n\r\n", last.len())
        };
        let whole = ask_one_that_answers(chunked("de")).await.unwrap();
        assert_eq!(
            (whole.status, &*whole.body),
            (StatusCode::CONFLICT, &b"abcde"[..])
        );
        let error = ask_one_that_answers(chunked("def")).await.unwrap_err();
        assert!(error.is_fatal());
        assert!(matches!(error, Error::TooLarge(start) if start.body == b"abcde"));
    }

    #[tokio::test]
    async fn another_protocol_is_told_from_a_broken_response() {
        for (answer, is_not_http) in [
            ("", true),
            ("SSH-2.0-server\r\n", true),
            ("HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nab", false),
        ] {
            let error = ask_one_that_answers(answer.into()).await.unwrap_err();
            assert_eq!(error.is_not_http(), is_not_http, "{error:?}");
            assert!(!error.is_fatal());
        }
    }
}
