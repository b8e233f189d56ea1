//! A TLS connection that ends when a new trust store refuses its server.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use highwater_config::settings::{ClientSecurity, SecurityLayers};
use highwater_host::net::Stream;
use highwater_security::tls::{PeerChain, TlsStream};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Looks at the trust store before each read and write, so that nothing passes after the change.
struct Trusted {
    stream: Stream,
    server: PeerChain,
    security: ClientSecurity,
    /// The security settings whose trust store has last accepted `server`.
    judge: Arc<SecurityLayers>,
}

/// The stream of a handshake that was made with `judge`, one of the states of `security`.
pub(crate) fn while_trusted(
    stream: TlsStream,
    security: &ClientSecurity,
    judge: &Arc<SecurityLayers>,
) -> Stream {
    match stream.peer_chain() {
        Some(server) => Stream::custom(Trusted {
            stream: stream.into_stream(),
            server,
            security: security.clone(),
            judge: Arc::clone(judge),
        }),
        None => stream.into_stream(),
    }
}

impl Trusted {
    fn stream(&mut self) -> io::Result<Pin<&mut Stream>> {
        let now = self.security.current();
        if !Arc::ptr_eq(&now, &self.judge) {
            if let Some(Err(reason)) = now.tls.as_ref().map(|tls| tls.still_trusts(&self.server)) {
                let text = format!("the new trust store refuses the server: {reason}");
                return Err(io::Error::new(io::ErrorKind::ConnectionAborted, text));
            }
            self.judge = now;
        }
        Ok(Pin::new(&mut self.stream))
    }
}

impl AsyncRead for Trusted {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.get_mut().stream()?.poll_read(cx, buffer)
    }
}

impl AsyncWrite for Trusted {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.get_mut().stream()?.poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.get_mut().stream()?.poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().stream()?.poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use highwater_security::tls::{ClientTls, ServerTls, Settings};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    fn settings(entries: &[(&str, &str)]) -> Settings {
        let entry = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
        entries.iter().map(entry).collect()
    }

    fn trusting(authority: &str) -> Option<ClientTls> {
        let settings = settings(&[
            ("ssl.truststore.type", "PEM"),
            ("ssl.truststore.certificates", authority),
            ("ssl.endpoint.identification.algorithm", ""),
        ]);
        Some(ClientTls::new(&settings).expect("a trust store"))
    }

    #[tokio::test]
    async fn a_connection_lasts_as_long_as_the_trust_in_its_server() {
        const AUTHORITY: &str = include_str!("../../../../security/tests/stores/intermediate.pem");
        let server = ServerTls::new(&settings(&[
            ("ssl.keystore.type", "PEM"),
            (
                "ssl.keystore.key",
                include_str!("../../../../security/tests/stores/rsa.key"),
            ),
            (
                "ssl.keystore.certificate.chain",
                include_str!("../../../../security/tests/stores/rsa.pem"),
            ),
        ]));
        let server = server.expect("a key store");
        let security = ClientSecurity::new(trusting(AUTHORITY), None);
        let layers = security.current();
        let (near, far) = tokio::io::duplex(64 << 10);
        let (connected, accepted) = tokio::join!(
            layers
                .tls
                .as_ref()
                .expect("TLS")
                .connect("localhost", Stream::custom(near)),
            server.accept(Stream::custom(far)),
        );
        let mut near = while_trusted(connected.expect("trusted"), &security, &layers);
        let (mut far, _) = accepted.expect("accepted");
        far.write_all(b"ab").await.expect("written");
        far.flush().await.expect("sent");

        security.replace(trusting(AUTHORITY), None);
        assert_eq!(near.read_u8().await.expect("still trusted"), b'a');

        let other = include_str!("../../../../security/tests/stores/self-signed.pem");
        security.replace(trusting(other), None);
        for error in [near.read_u8().await.map(drop), near.write_all(b"c").await] {
            let error = error.expect_err("no longer trusted").to_string();
            assert!(error.starts_with("the new trust store refuses"), "{error}");
        }
    }
}
