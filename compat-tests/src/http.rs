//! The test kit's HTTP client on the connections of this crate.

use anyhow::Result;
pub use test_kit::http::{HttpClient, Response, get};

use crate::raw::Connection;

/// Takes over the socket of `connection`, with its timeouts and its TLS session.
pub fn client_on(connection: Connection) -> Result<HttpClient> {
    let host = connection.stream().peer_addr()?.to_string();
    Ok(match connection.into_parts() {
        (socket, Some(tls)) => HttpClient::over(host, rustls::StreamOwned::new(tls, socket)),
        (socket, None) => HttpClient::over(host, socket),
    })
}
