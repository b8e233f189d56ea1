//! Sockets: listeners and their acceptors, connections, frames, and the order of responses.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod acceptor;
mod connection;
pub mod context;
mod frame;
mod handler;
mod listener;
mod listening;
mod metrics;
mod registry;
mod response_queue;
mod server;
mod session;
mod stop_flag;

#[cfg(test)]
mod in_memory_tests;

pub use context::RequestContext;
pub use handler::RequestHandler;
pub use listener::{BindError, Listener, ListenerConfig, ListenerKind};
pub use metrics::{ApiCounters, NetworkMetrics, TIME_BUCKETS};
pub use registry::NetworkSettings;
pub use server::{NetworkConfig, SocketServer};
pub use session::{ANONYMOUS, Proof, Session};
pub use stop_flag::StopFlag;
