//! The bytes of a connection, in the clear or through TLS. Neither way has a dynamic call.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use highwater_host::net::Stream;
use highwater_security::tls::TlsStream;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};

pub(crate) enum Channel {
    Plain(Stream),
    Tls(Box<TlsStream>),
}

/// Takes the pieces of responses, some of which may be mapped from files that cannot be read.
pub(crate) trait PieceWriter {
    /// Takes some of `slices`. Bytes that could not be read never leave.
    fn poll_write_pieces(
        &mut self,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>>;
}

impl<W: AsyncWrite + Unpin> PieceWriter for W {
    #[inline]
    fn poll_write_pieces(
        &mut self,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        highwater_host::read_errors::write_intact(slices, || {
            Pin::new(self).poll_write_vectored(cx, slices)
        })
    }
}

impl PieceWriter for Channel {
    #[inline]
    fn poll_write_pieces(
        &mut self,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let tls = match self {
            Self::Plain(stream) => {
                return highwater_host::read_errors::write_intact(slices, || {
                    stream.poll_write_mapped(cx, slices)
                });
            }
            Self::Tls(tls) => tls,
        };
        ready!(tls.poll_send(cx))?;
        let _call = highwater_host::read_errors::begin_sending(slices);
        let taken = tls.encrypt(slices)?;
        // With TLS this thread reads the mapped file itself, and gets zeros in place of a page that cannot be read.
        // Returning an error ends the connection before the encrypted bytes are sent.
        let mut slices = slices.iter();
        slices.try_for_each(|slice| highwater_host::read_errors::check_intact(slice))?;
        Poll::Ready(Ok(taken))
    }
}

impl Channel {
    pub(crate) fn socket(&self) -> &Stream {
        match self {
            Self::Plain(stream) => stream,
            Self::Tls(tls) => tls.socket(),
        }
    }

    /// Pending while a read is known to find nothing.
    #[inline]
    pub(crate) fn poll_read_ready(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self {
            Self::Plain(stream) => stream.poll_read_ready(cx),
            Self::Tls(tls) => tls.poll_read_ready(cx),
        }
    }

    /// Whether bytes that were taken have yet to reach the socket.
    #[inline]
    pub(crate) fn has_unsent(&self) -> bool {
        matches!(self, Self::Tls(tls) if tls.has_unsent())
    }

    /// Hands the unsent bytes to the socket.
    #[inline]
    pub(crate) fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self {
            Self::Plain(_) => Poll::Ready(Ok(())),
            Self::Tls(tls) => tls.poll_send(cx),
        }
    }

    /// Tells the client that nothing more comes.
    pub(crate) async fn shutdown(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(stream) => stream.shutdown().await,
            Self::Tls(tls) => tls.shutdown().await,
        }
    }
}

impl AsyncRead for Channel {
    #[inline]
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_read(cx, buffer),
            Self::Tls(tls) => match ready!(Pin::new(tls).poll_read(cx, buffer)) {
                // Many clients just close. Frames have a length, so a cut one is never taken for whole.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Poll::Ready(Ok(())),
                read => Poll::Ready(read),
            },
        }
    }
}
