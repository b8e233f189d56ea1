//! A connection with TLS.
//!
//! This module drives rustls through its unbuffered API instead of using tokio-rustls. tokio-rustls uses the buffered
//! API, which reads 4 KiB at a time and keeps buffers allocated for idle connections.

mod buffer;
mod session;
mod unflushed;

use std::fmt;
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use highwater_host::clock;
use highwater_host::net::Stream;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};

use self::session::{HANDSHAKE, MAX_WIRE_RECORD_BYTES};
pub(crate) use self::session::{Session, Side};
use crate::tls::error::{HandshakeError, to_io_error};
use crate::tls::peer::PeerChain;

/// How long a refused peer has to read the alert. Closing on bytes that it still sends would reset the connection.
const LINGER: Duration = Duration::from_millis(250);

/// A connection after its handshake. It holds buffers only while bytes are on their way.
///
/// The end of the connection counts as the end of the stream even without close_notify, which many clients do not send:
/// Kafka's frames carry their own length.
pub struct TlsStream {
    socket: Stream,
    session: Box<Session>,
    is_closing: bool,
}

impl fmt::Debug for TlsStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsStream").finish_non_exhaustive()
    }
}

impl TlsStream {
    pub(crate) async fn handshake(
        socket: Stream,
        session: Box<Session>,
    ) -> Result<Self, HandshakeError> {
        let mut stream = Self {
            socket,
            session,
            is_closing: false,
        };
        let mut is_first = true;
        loop {
            if let Err(error) = stream.session.advance_handshake() {
                // Whether the alert arrives changes nothing about the result.
                let _ = tokio::time::timeout(LINGER, stream.send_alert()).await;
                return Err(error.into());
            }
            stream.session.received.park();
            poll_fn(|cx| stream.poll_send(cx)).await?;
            if !stream.session.state().is_handshaking() {
                return Ok(stream);
            }
            if stream.session.output.peer_has_closed
                || poll_fn(|cx| stream.poll_receive(cx)).await? == 0
            {
                let cause = "the peer closed the connection during the TLS handshake";
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, cause).into());
            }
            if std::mem::take(&mut is_first) {
                check_first_bytes(stream.session.received.filled())?;
            }
        }
    }

    async fn send_alert(&mut self) -> io::Result<()> {
        if self.has_unsent() {
            poll_fn(|cx| self.poll_send(cx)).await?;
            self.socket.shutdown().await?;
            loop {
                let received = &mut self.session.received;
                received.consume(received.filled().len());
                if poll_fn(|cx| self.poll_receive(cx)).await? == 0 {
                    break;
                }
            }
        }
        Ok(())
    }

    /// The connection that it runs over.
    pub fn socket(&self) -> &Stream {
        &self.socket
    }

    pub(crate) fn session(&self) -> &Session {
        &self.session
    }

    /// The certificates that the peer has shown, if any. Call it right after the handshake: it notes the time.
    pub fn peer_chain(&self) -> Option<PeerChain> {
        let (own, issuers) = self.session.state().peer_certificates()?.split_first()?;
        Some(PeerChain {
            own: own.clone(),
            issuers: issuers.to_vec(),
            shown_at_ms: clock::now_ms(),
        })
    }

    /// Reads the socket once.
    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        let received = &mut self.session.received;
        let result = self.socket.poll_read_ready(cx)?.map(|()| {
            let mut room = ReadBuf::new(received.room(MAX_WIRE_RECORD_BYTES));
            Pin::new(&mut self.socket)
                .poll_read(cx, &mut room)
                .map_ok(|()| room.filled().len())
        });
        if let Poll::Ready(Poll::Ready(result)) = result {
            return Poll::Ready(result.inspect(|&count| received.commit(count)));
        }
        received.park();
        Poll::Pending
    }

    /// Pending while a read is known to find nothing. A read after `Ready` may still be pending.
    pub fn poll_read_ready(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.session.is_readable() {
            Poll::Ready(Ok(()))
        } else {
            self.socket.poll_read_ready(cx)
        }
    }

    /// Encrypts from the front of `slices` and says how many bytes it took. It touches no socket, and takes nothing once
    /// 240 KiB are unsent.
    pub fn encrypt(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        if self.is_closing {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        self.session
            .encrypt(slices)
            .map_err(|error| to_io_error(&error))
    }

    /// Whether [`Self::poll_send`] has something to do.
    pub fn has_unsent(&self) -> bool {
        !self.session.output.unsent.filled().is_empty()
    }

    /// Writes what is encrypted to the socket. Ready when nothing is left.
    pub fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let unsent = &mut self.session.output.unsent;
        let result = loop {
            if unsent.filled().is_empty() {
                break Poll::Ready(Ok(()));
            }
            match Pin::new(&mut self.socket).poll_write(cx, unsent.filled())? {
                Poll::Ready(0) => break Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                Poll::Ready(count) => unsent.consume(count),
                Poll::Pending => break Poll::Pending,
            }
        };
        unsent.park();
        result
    }

    /// The connection underneath. What is unsent or unread is lost.
    #[cfg(test)]
    pub(crate) fn into_socket(self) -> Stream {
        self.socket
    }

    /// Makes it a [`Stream`], which delivers what is written without a flush. A writer that was told that only a part
    /// was written must go on with the rest.
    pub fn into_stream(self) -> Stream {
        Stream::custom(unflushed::Unflushed::new(self))
    }
}

fn check_first_bytes(bytes: &[u8]) -> Result<(), HandshakeError> {
    const ALERT: u8 = 21;
    let http = [
        b"GET ", b"POST", b"PUT ", b"HEAD", b"OPTI", b"DELE", b"PRI ", b"HTTP",
    ];
    match bytes {
        [ALERT | HANDSHAKE] | [ALERT | HANDSHAKE, 3, ..] => Ok(()),
        _ if http.iter().any(|start| bytes.starts_with(*start)) => Err(HandshakeError::Http),
        _ => Err(HandshakeError::NotTls),
    }
}

impl AsyncRead for TlsStream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let (this, before) = (self.get_mut(), to.filled().len());
        loop {
            let result = this.session.decrypt(to);
            // An error behind good bytes is told by the next read.
            if to.filled().len() > before
                || to.remaining() == 0
                || this.session.output.peer_has_closed
            {
                if !this.session.is_readable() {
                    this.session.received.park();
                }
                return Poll::Ready(Ok(()));
            }
            result.map_err(|error| to_io_error(&error))?;
            if ready!(this.poll_receive(cx))? == 0 {
                this.session.received.park();
                return Poll::Ready(Ok(()));
            }
        }
    }
}

impl AsyncWrite for TlsStream {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_send(cx))?;
        let count = self.encrypt(slices)?;
        let _ = self.poll_send(cx)?;
        Poll::Ready(Ok(count))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_send(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !std::mem::replace(&mut self.is_closing, true) && self.session.failure.is_none() {
            self.session.close().map_err(|error| to_io_error(&error))?;
        }
        ready!(self.poll_send(cx))?;
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}
