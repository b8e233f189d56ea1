//! The stores are those of `tests/stores`, which the script there makes.

mod drawn;
mod handshakes;
mod rules;
mod stores;
mod streams;

use highwater_host::net::Stream;

use crate::tls::{ClientTls, HandshakeError, ServerTls, Settings, TlsStream};

fn path(name: &str) -> String {
    format!("{}/tests/stores/{name}", env!("CARGO_MANIFEST_DIR"))
}

fn text(name: &str) -> String {
    std::fs::read_to_string(path(name)).unwrap()
}

/// From words like `keystore.password=secret`. A location is the name of a store; PEM text is that of the files named
/// after `@`.
fn settings(words: &str) -> Settings {
    let pair = |word: &str| {
        let (key, value) = word.split_once('=').unwrap();
        let value = match value.strip_prefix('@') {
            Some(names) => names.split(',').map(text).collect(),
            None if key.ends_with("location") && !value.starts_with('/') => path(value),
            None => value.to_owned(),
        };
        (format!("ssl.{key}"), value)
    };
    words.split_whitespace().map(pair).collect()
}

fn pem(key: &str, chain: &str) -> String {
    format!("keystore.key=@{key} keystore.certificate.chain=@{chain}")
}

fn server(words: &str) -> ServerTls {
    ServerTls::new(&settings(words)).unwrap_or_else(|error| panic!("{words}: {error}"))
}

fn client(words: &str) -> ClientTls {
    ClientTls::new(&settings(words)).unwrap_or_else(|error| panic!("{words}: {error}"))
}

const TRUST: &str = "truststore.location=ca.pem";

type Accepted = Result<(TlsStream, Option<String>), HandshakeError>;

/// Over a pipe that holds `pipe_bytes`.
async fn shake(
    server: &ServerTls,
    client: &ClientTls,
    host: &str,
    pipe_bytes: usize,
) -> (Accepted, Result<TlsStream, HandshakeError>) {
    let (a, b) = tokio::io::duplex(pipe_bytes);
    tokio::join!(
        server.accept(Stream::custom(a)),
        client.connect(host, Stream::custom(b))
    )
}

#[track_caller]
fn assert_says<T>(result: Result<T, impl ToString>, expected: &str) {
    let text = result
        .err()
        .map_or("no error".to_owned(), |error| error.to_string());
    assert!(text.contains(expected), "expected `{expected}` in `{text}`");
}

/// `bytes` with a few of them changed, and perhaps cut.
fn damaged(bytes: &[u8], random: &mut fastrand::Rng) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    for _ in 0..random.usize(1..4) {
        let at = random.usize(..bytes.len());
        bytes[at] = [0, 0x80, 0x84, 0xff, random.u8(..)][random.usize(..5)];
    }
    if random.u8(..4) == 0 {
        bytes.truncate(random.usize(..bytes.len()));
    }
    bytes
}
