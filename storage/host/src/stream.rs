//! A connection: TCP, or what a replaced host uses in its place.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

trait Io: AsyncRead + AsyncWrite + Send + Sync {}

impl<T: AsyncRead + AsyncWrite + Send + Sync> Io for T {}

/// One end of a connection. TCP is called directly, without a box or a virtual call.
pub struct Stream(Kind);

enum Kind {
    Tcp(TcpStream),
    Custom {
        io: Pin<Box<dyn Io>>,
        /// The task that read last. `try_read` must not replace its waker.
        reader: Waker,
    },
}

impl From<TcpStream> for Stream {
    fn from(tcp: TcpStream) -> Self {
        Self(Kind::Tcp(tcp))
    }
}

impl Stream {
    /// Wraps another transport, such as [`tokio::io::duplex`]. Like TCP, it must deliver writes without a flush.
    pub fn custom(io: impl AsyncRead + AsyncWrite + Send + Sync + 'static) -> Self {
        Self(Kind::Custom {
            io: Box::pin(io),
            reader: Waker::noop().clone(),
        })
    }

    /// Sets `TCP_NODELAY`, if this is TCP.
    pub fn enable_nodelay(&self) -> io::Result<()> {
        match &self.0 {
            Kind::Tcp(tcp) => tcp.set_nodelay(true),
            Kind::Custom { .. } => Ok(()),
        }
    }

    /// Sets `SO_KEEPALIVE`, if this is TCP.
    pub fn enable_keepalive(&self) -> io::Result<()> {
        match &self.0 {
            Kind::Tcp(tcp) => SockRef::from(tcp).set_keepalive(true),
            Kind::Custom { .. } => Ok(()),
        }
    }

    /// Pending while a read is known to find nothing. A read after `Ready` may still be pending.
    #[inline]
    pub fn poll_read_ready(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &self.0 {
            Kind::Tcp(tcp) => tcp.poll_read_ready(cx),
            Kind::Custom { .. } => Poll::Ready(Ok(())),
        }
    }

    /// Reads what has arrived, or fails with `WouldBlock`.
    #[inline]
    pub fn try_read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match &mut self.0 {
            Kind::Tcp(tcp) => tcp.try_read(buffer),
            Kind::Custom { io, reader } => {
                let mut buffer = ReadBuf::new(buffer);
                let mut cx = Context::from_waker(reader);
                match io.as_mut().poll_read(&mut cx, &mut buffer)? {
                    Poll::Ready(()) => Ok(buffer.filled().len()),
                    Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
                }
            }
        }
    }
}

impl AsyncRead for Stream {
    #[inline]
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match &mut self.0 {
            Kind::Tcp(tcp) => Pin::new(tcp).poll_read(cx, buffer),
            Kind::Custom { io, reader } => {
                reader.clone_from(cx.waker());
                io.as_mut().poll_read(cx, buffer)
            }
        }
    }
}

impl AsyncWrite for Stream {
    #[inline]
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match &mut self.0 {
            Kind::Tcp(tcp) => Pin::new(tcp).poll_write(cx, bytes),
            Kind::Custom { io, .. } => io.as_mut().poll_write(cx, bytes),
        }
    }

    #[inline]
    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match &mut self.0 {
            Kind::Tcp(tcp) => Pin::new(tcp).poll_write_vectored(cx, slices),
            Kind::Custom { io, .. } => io.as_mut().poll_write_vectored(cx, slices),
        }
    }

    #[inline]
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.0 {
            Kind::Tcp(tcp) => Pin::new(tcp).poll_flush(cx),
            Kind::Custom { io, .. } => io.as_mut().poll_flush(cx),
        }
    }

    #[inline]
    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.0 {
            Kind::Tcp(tcp) => Pin::new(tcp).poll_shutdown(cx),
            Kind::Custom { io, .. } => io.as_mut().poll_shutdown(cx),
        }
    }

    #[inline]
    fn is_write_vectored(&self) -> bool {
        match &self.0 {
            Kind::Tcp(tcp) => tcp.is_write_vectored(),
            Kind::Custom { io, .. } => io.is_write_vectored(),
        }
    }
}
