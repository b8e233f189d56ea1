//! The calls that a test or a simulation can replace, and which implementation a thread uses.

use std::cell::RefCell;
use std::fs::{File, OpenOptions};
use std::io;
use std::marker::PhantomData;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use uuid::Uuid;

#[cfg(feature = "tokio")]
use crate::socket::{self, BindOptions, BoundSocket, Connecting};

/// The machine under a node. Every method defaults to the operating system; replace those that you need.
///
/// The monotonic clock and the scheduling of tasks belong to the node's tokio runtime, and are replaced with it.
pub trait Host: Send + Sync + 'static {
    /// The time of day.
    fn wall_time(&self) -> SystemTime {
        SystemTime::now()
    }

    /// A random UUID, from which all other random values are derived.
    fn random_uuid(&self) -> Uuid {
        Uuid::new_v4()
    }

    /// Looks up the addresses of a host name. May block.
    fn resolve(&self, name: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        Ok((name, port).to_socket_addrs()?.collect())
    }

    /// Opens a connection.
    #[cfg(feature = "tokio")]
    fn connect(&self, address: SocketAddr, receive_buffer_bytes: Option<usize>) -> Connecting {
        Box::pin(socket::connect(address, receive_buffer_bytes))
    }

    /// Binds an address without listening on it yet.
    #[cfg(feature = "tokio")]
    fn bind(&self, address: SocketAddr, options: BindOptions) -> io::Result<Box<dyn BoundSocket>> {
        socket::bind(address, options)
    }

    /// Opens a file or a directory.
    fn open(&self, path: &Path, options: &OpenOptions) -> io::Result<File> {
        options.open(path)
    }

    /// Forces the contents of a file to disk.
    fn sync_data(&self, file: &File) -> io::Result<()> {
        file.sync_data()
    }

    /// Forces a file or a directory to disk, with its metadata.
    fn sync_all(&self, file: &File) -> io::Result<()> {
        file.sync_all()
    }

    /// Renames a file or a directory.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        std::fs::rename(from, to)
    }

    /// Removes a file.
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_file(path)
    }

    /// Creates a directory, and with `recursive` those above it.
    fn create_dir(&self, path: &Path, recursive: bool) -> io::Result<()> {
        std::fs::DirBuilder::new().recursive(recursive).create(path)
    }

    /// Removes a directory with all that is in it.
    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_dir_all(path)
    }
}

struct System;

impl Host for System {}

thread_local! {
    /// `None` is the operating system, so that production touches no shared counter.
    static CURRENT: RefCell<Option<Arc<dyn Host>>> = const { RefCell::new(None) };
}

pub(crate) fn current() -> Option<Arc<dyn Host>> {
    // A destructor of another thread-local may ask after this one is gone.
    CURRENT.try_with(|host| host.borrow().clone()).ok()?
}

pub(crate) fn replace(host: Option<Arc<dyn Host>>) -> Option<Arc<dyn Host>> {
    CURRENT.replace(host)
}

/// Calls the host of this thread.
pub(crate) fn with<R>(call: impl FnOnce(&dyn Host) -> R) -> R {
    call(current().as_deref().unwrap_or(&System))
}

/// Restores the previous host of the thread when dropped.
#[must_use = "the host is left when this is dropped"]
pub struct Entered {
    previous: Option<Arc<dyn Host>>,
    not_send: PhantomData<*const ()>,
}

impl Drop for Entered {
    fn drop(&mut self) {
        replace(self.previous.take());
    }
}

/// Makes `host` the host of this thread, and of all that it starts meanwhile.
pub fn enter(host: Arc<dyn Host>) -> Entered {
    Entered {
        previous: replace(Some(host)),
        not_send: PhantomData,
    }
}

/// Wraps `work` so that it has the host of this thread on whichever thread it runs.
pub fn inherit<R>(work: impl FnOnce() -> R) -> impl FnOnce() -> R {
    let host = current();
    move || {
        let _entered = host.map(enter);
        work()
    }
}
