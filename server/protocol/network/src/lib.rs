//! Sockets: listeners and their acceptors, connections, TLS and logins, frames, and the order of responses.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod acceptor;
mod audit;
mod census;
mod changes;
mod channel;
mod connection;
mod connection_rates;
pub mod context;
mod early_answers;
mod frame;
mod handler;
mod listener;
mod listening;
mod login;
mod loopbacks;
mod memory;
mod metrics;
mod observed;
mod opening;
mod registry;
mod response_queue;
mod security;
mod server;
mod session;
mod stop_flag;

#[cfg(test)]
mod in_memory_tests;

pub use census::{Census, ListenerTotals};
pub use changes::Author;
pub use connection_rates::AddressRates;
pub use context::RequestContext;
pub use early_answers::EarlyAnswers;
pub use handler::RequestHandler;
pub use listener::{BindError, Listener, ListenerConfig, ListenerKind};
pub use loopbacks::Loopbacks;
pub use memory::Draft;
pub use metrics::Stages;
pub use metrics::{ApiCounters, NetworkMetrics, TIME_BUCKETS};
pub use observed::History;
pub use registry::NetworkSettings;
pub use security::{ListenerSasl, ListenerSecurity, OfferedMechanism};
pub use server::{NetworkConfig, SocketServer};
pub use session::{ANONYMOUS, Proof, Session};
pub use stop_flag::StopFlag;
