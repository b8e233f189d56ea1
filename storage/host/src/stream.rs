//! A connection: TCP, or what a replaced host uses in its place.
//!
//! On plaintext connections, large ranges of a file are sent with `sendfile`. Sending old data through the memory map
//! takes three times the CPU, because each page has to be mapped first. `sendfile` is used only where it does not wait
//! for pages that are already cached: see `system/sendfile.rs`.
//!
//! Responses still hold slices of the map, and this module finds the file by the slice's address. So TLS, other
//! operating systems and the simulation need no second kind of response. After any error of `sendfile`, the bytes are
//! written from the map, which reveals the cause.
//!
//! If the kernel evicts a page while a slow consumer is receiving its response, the network thread reads that page from
//! disk again, with `sendfile` as with the map.

use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
use std::os::fd::AsFd as _;
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};

use rustix::io::ioctl_fionread;
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::net::TcpStream;

use crate::read_errors::source_of;
use crate::system::{MIN_SENDFILE_BYTES, send_before_more, send_queue_bytes, sendfile};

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
        self.tcp().map_or(Ok(()), |tcp| tcp.set_nodelay(true))
    }

    /// Sets `SO_KEEPALIVE`, if this is TCP.
    pub fn enable_keepalive(&self) -> io::Result<()> {
        (self.tcp()).map_or(Ok(()), |tcp| SockRef::from(tcp).set_keepalive(true))
    }

    /// Asks the kernel whether the peer has closed the connection, which it knows before any task is woken for that.
    pub fn has_peer_closed(&self) -> bool {
        let peek = |tcp| SockRef::from(tcp).peek(&mut [MaybeUninit::uninit()]);
        matches!(self.tcp().map(peek), Some(Ok(0)))
    }

    /// The bytes that have arrived and wait in the kernel; 0 if that is not known.
    pub fn unread_bytes(&self) -> usize {
        let unread = self.tcp().and_then(|tcp| ioctl_fionread(tcp).ok());
        unread.unwrap_or(0) as usize
    }

    /// The bytes that were written and that the peer has not acknowledged; 0 if that is not known.
    pub fn unacknowledged_bytes(&self) -> usize {
        let queued = self.tcp().and_then(|tcp| send_queue_bytes(tcp.as_fd()));
        queued.unwrap_or(0)
    }

    fn tcp(&self) -> Option<&TcpStream> {
        match &self.0 {
            Kind::Tcp(tcp) => Some(tcp),
            Kind::Custom { .. } => None,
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

    /// As a vectored write, but a large slice of a log's map leaves by `sendfile` where the system can. Its pages must be
    /// in the page cache, and so must [those behind it](crate::system::SENDFILE_MARGIN_BYTES).
    #[inline]
    pub fn poll_write_mapped(
        &mut self,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut large = (slices.iter().enumerate()).filter(|(_, s)| s.len() >= MIN_SENDFILE_BYTES);
        if let Kind::Tcp(tcp) = &self.0
            && let Some((at, (file, position))) = large.find_map(|(i, s)| Some((i, source_of(s)?)))
        {
            let before = &slices[..at];
            let send = || {
                if before.iter().all(|slice| slice.is_empty()) {
                    sendfile(tcp.as_fd(), &file, position, slices[at].len())
                } else {
                    send_before_more(SockRef::from(tcp), before)
                }
            };
            loop {
                ready!(tcp.poll_write_ready(cx))?;
                match tcp.try_io(Interest::WRITABLE, send) {
                    Ok(sent @ 1..) => return Poll::Ready(Ok(sent)),
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                    // The file is short or unreadable, or the socket is broken. The write from the map finds out which.
                    Ok(0) | Err(_) => break,
                }
            }
        }
        Pin::new(self).poll_write_vectored(cx, slices)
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

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::io::{Read as _, Write as _};
    use std::sync::Arc;

    use super::*;
    use crate::read_errors::{register, set_source, unregister};

    #[tokio::test]
    async fn a_large_slice_of_a_map_is_sent_from_its_file_for_as_far_as_that_goes() {
        // Memory stands for the map. Its bytes differ from the file's, which shows where each one came from.
        let (map, in_file) = (vec![0xff; 8 << 20], 6 << 20);
        let contents: Vec<u8> = (0..in_file).map(|i| (i % 251) as u8).collect();
        let file = Arc::new(tempfile::tempfile().expect("a file"));
        (&*file).write_all(&contents).expect("written");
        register(&map, &Arc::default());
        set_source(&map, &file);
        let mut records = map.clone();
        if crate::system::prepare_sendfile(&file) {
            records[..in_file].copy_from_slice(&contents);
        }

        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("bound");
        let tcp = TcpStream::connect(listener.local_addr().expect("known")).await;
        let mut stream = Stream::from(tcp.expect("connected"));
        let (mut peer, _) = listener.accept().expect("accepted");
        let receiver = std::thread::spawn(move || {
            let mut received = Vec::new();
            peer.read_to_end(&mut received).map(|_| received)
        });
        let mut slices = [&b"head"[..], &map[1000..], b"tail"].map(IoSlice::new);
        let mut left = &mut slices[..];
        while !left.is_empty() {
            let sent = poll_fn(|cx| stream.poll_write_mapped(cx, left)).await;
            IoSlice::advance_slices(&mut left, sent.expect("sent"));
        }
        drop(stream);
        unregister(&map);
        let received = receiver.join().expect("no panic").expect("received");
        assert!(received == [b"head", &records[1000..], b"tail"].concat());
    }
}
