//! HTTP: the server that the port of a broker and the playground share, and what it is given to answer with.
//!
//! It is bounded: a few connections, a small head, no keep-alive, and little time for each request, except for the
//! streams of events, of which the handler allows some. A slow or broken client holds nothing up. The schema registry
//! runs a second server, which keeps many connections alive and leaves the limits of a request to its handler.
//!
//! The server is built on hyper, and the metrics are encoded by prometheus-client. Highwater uses well-maintained
//! libraries for everything other than the log, the protocol and replication.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod admission;
mod broker_pages;
mod budget;
pub mod events;
mod handler;
pub mod host;
mod kept_alive;
mod login;
pub mod page;
pub mod rows;
mod scrape_format;
mod security;
mod server;
#[cfg(test)]
mod test_pages;
mod write_deadline;

pub use admission::DISPLACED;
pub use broker_pages::{BrokerSite, ConsoleQuery, PARTITIONS_PER_PAGE, Pages, WriteMetrics};
pub use budget::{Reserved, ResponseBudget};
pub use handler::{Body, Handler, response, text};
pub use kept_alive::ConnectionLimits;
pub use login::basic_user;
pub use security::WebSecurity;
pub use server::{WebServer, WebSockets};
