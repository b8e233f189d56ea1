//! Name lookups, connections and listeners.

use std::hash::{Hash, Hasher};
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Weak};

use crate::host::{self, Host};
pub use crate::socket::{BindOptions, BoundSocket, Connecting, ListeningSocket};
pub use crate::stream::Stream;

/// Returns the addresses of a host name, with `port`. Blocks, unless the name is an IP address.
pub fn resolve(name: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    match name.parse() {
        Ok(ip) => Ok(vec![SocketAddr::new(ip, port)]),
        Err(_) => host::with(|host| host.resolve(name, port)),
    }
}

/// Connects to the first address that accepts, or returns the last error.
pub async fn connect(
    addresses: &[SocketAddr],
    receive_buffer_bytes: Option<usize>,
) -> io::Result<Stream> {
    let mut last_error = None;
    for &address in addresses {
        match host::with(|host| host.connect(address, receive_buffer_bytes)).await {
            Ok(stream) => return Ok(stream),
            Err(error) => last_error = Some(error),
        }
    }
    Err(last_error.unwrap_or_else(no_address))
}

/// Binds the first address of `name` that can be bound, or returns the last error. Blocks as [`resolve`] does.
pub fn bind(name: &str, port: u16, options: BindOptions) -> io::Result<Box<dyn BoundSocket>> {
    let mut last_error = None;
    for address in resolve(name, port)? {
        match host::with(|host| host.bind(address, options)) {
            Ok(socket) => return Ok(socket),
            Err(error) => last_error = Some(error),
        }
    }
    Err(last_error.unwrap_or_else(no_address))
}

fn no_address() -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, "the host has no address")
}

/// Identifies the [`Host`] that answers [resolve], so that a cache keeps the answers of different ones apart.
#[derive(Debug)]
pub struct ResolverId(Option<Weak<dyn Host>>);

impl ResolverId {
    /// The id of this thread's host.
    pub fn current() -> Self {
        Self(host::current().as_ref().map(Arc::downgrade))
    }

    /// The host's address in memory. No other host can get it, since the weak reference keeps the allocation.
    fn address(&self) -> Option<usize> {
        self.0.as_ref().map(|host| host.as_ptr().addr())
    }
}

impl PartialEq for ResolverId {
    fn eq(&self, other: &Self) -> bool {
        self.address() == other.address()
    }
}

impl Eq for ResolverId {}

impl Hash for ResolverId {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.address().hash(state);
    }
}
