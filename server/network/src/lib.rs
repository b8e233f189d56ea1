//! Sockets: listeners and their acceptors, connections, frames, and the order of responses.

mod acceptor;
mod connection;
pub mod context;
mod frame;
mod listener;
mod metrics;
mod response_queue;
mod server;

pub use context::RequestContext;
pub use listener::{BindError, Listener, ListenerConfig, ListenerKind};
pub use metrics::{ApiCounters, NetworkMetrics, TIME_BUCKETS};
pub use server::{NetworkConfig, NetworkSettings, RequestHandler, SocketServer};
