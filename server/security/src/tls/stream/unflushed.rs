//! TLS for writers that never flush.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::TlsStream;

/// While encrypted bytes wait for the socket, the last byte that was taken is not reported as written. So the writer
/// comes back with it, and that call sends the rest.
pub(super) struct Unflushed {
    stream: TlsStream,
    owes_a_byte: bool,
}

impl Unflushed {
    pub(super) fn new(stream: TlsStream) -> Self {
        Self {
            stream,
            owes_a_byte: false,
        }
    }
}

impl AsyncRead for Unflushed {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, to)
    }
}

impl AsyncWrite for Unflushed {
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
        if slices.iter().all(|slice| slice.is_empty()) {
            return Poll::Ready(Ok(0));
        }
        ready!(self.stream.poll_send(cx))?;
        if std::mem::take(&mut self.owes_a_byte) {
            return Poll::Ready(Ok(1));
        }
        let count = self.stream.encrypt(slices)?;
        self.owes_a_byte = self.stream.poll_send(cx)?.is_pending();
        match count - usize::from(self.owes_a_byte) {
            0 => Poll::Pending,
            count => Poll::Ready(Ok(count)),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream.poll_send(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
