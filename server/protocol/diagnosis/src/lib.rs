//! What a broker observes of its clients.
//!
//! Each broker keeps [`Recent`] events in memory. When it is asked, it adds what is true now and sends a [`Report`],
//! [restricted](Report::restrict) to what the caller may see. The crate `highwater-doctor` draws the conclusions from
//! the reports of all brokers. Reports have ages instead of times, because clocks differ.
//!
//! Releases exchange reports. So a field is never removed, a new one has a default, and a new variant is only for a
//! list that is read without the items that it does not know.
//!
//! Nothing here uses I/O, a clock or a lock.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod event;
pub mod groups;
pub mod lag;
mod mask;
pub mod outages;
mod recent;
mod refusal;
pub mod replicas;
mod report;
pub mod samples;
pub mod scrub;
pub mod stored;
pub mod text;
pub mod traffic;
pub mod transport;

pub use event::{
    About, Address, Client, Denial, Event, KEPT_MS, LASTING_MS, Limit, RECENT_MS, Rejection, What,
};
pub use mask::MaskKey;
pub use recent::Recent;
pub use refusal::Attention;
pub use report::{
    Certificate, ConnectedClient, LastError, ListenerState, Report, Resource, TopicProblem, Viewer,
};
pub use transport::{NoReport, Query};
