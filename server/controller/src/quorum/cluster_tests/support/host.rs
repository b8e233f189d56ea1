//! The machine under a cluster. Its network is in memory, since simulated time would not wait for the kernel's.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::task::{Context, Poll};
use std::time::{Duration, SystemTime};

use highwater_host::Host;
use highwater_host::clock::{self, Instant};
use highwater_host::net::{BindOptions, BoundSocket, Connecting, ListeningSocket, Stream};
use parking_lot::Mutex;
use tokio::sync::mpsc;

/// How long a connection or a request takes to arrive. If it took no time, a node that retries at once would stop the
/// clock.
pub(super) const LATENCY: Duration = Duration::from_millis(1);
const SOCKET_BUFFER_BYTES: usize = 1 << 20;

pub(super) struct ClusterHost {
    listeners: Mutex<HashMap<SocketAddr, mpsc::UnboundedSender<Stream>>>,
    started: (SystemTime, Instant),
}

impl ClusterHost {
    pub(super) fn new() -> Self {
        Self {
            listeners: Mutex::default(),
            started: (SystemTime::now(), clock::now()),
        }
    }
}

impl Host for ClusterHost {
    fn wall_time(&self) -> SystemTime {
        let (wall_time, instant) = self.started;
        wall_time + instant.elapsed()
    }

    fn connect(&self, address: SocketAddr, _: Option<usize>) -> Connecting {
        let listener = self.listeners.lock().get(&address).cloned();
        Box::pin(async move {
            tokio::time::sleep(LATENCY).await;
            let (near, far) = tokio::io::duplex(SOCKET_BUFFER_BYTES);
            match listener.map(|queue| queue.send(Stream::custom(far))) {
                Some(Ok(())) => Ok(Stream::custom(near)),
                _ => Err(io::ErrorKind::ConnectionRefused.into()),
            }
        })
    }

    fn bind(&self, address: SocketAddr, _: BindOptions) -> io::Result<Box<dyn BoundSocket>> {
        let (sender, queue) = mpsc::unbounded_channel();
        let former = self.listeners.lock().insert(address, sender);
        assert!(
            former.is_none_or(|it| it.is_closed()),
            "{address} is in use"
        );
        Ok(Box::new(Listener { address, queue }))
    }

    /// With the inode, because a test may copy a file within the tick of the kernel's clock in which it was created.
    fn birth(&self, path: &Path) -> io::Result<String> {
        let metadata = path.metadata()?;
        Ok(format!("{} {:?}", metadata.ino(), metadata.created().ok()))
    }

    /// The real disk need not be waited for: `Cluster::kill` itself cuts off what a node has not synced.
    fn sync_all(&self, _: &File) -> io::Result<()> {
        Ok(())
    }

    fn sync_data(&self, file: &File) -> io::Result<()> {
        self.sync_all(file)
    }
}

#[derive(Debug)]
struct Listener {
    address: SocketAddr,
    queue: mpsc::UnboundedReceiver<Stream>,
}

impl BoundSocket for Listener {
    fn listen(self: Box<Self>, _: i32) -> io::Result<Box<dyn ListeningSocket>> {
        Ok(self)
    }
}

impl ListeningSocket for Listener {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }

    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<(Stream, SocketAddr)>> {
        let accepted = self.queue.poll_recv(cx);
        accepted.map(|stream| Ok((stream.expect("the host lives"), self.address)))
    }
}
