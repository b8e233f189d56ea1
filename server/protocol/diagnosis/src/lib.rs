//! Finds out what is wrong with a client.
//!
//! Each broker keeps [`Recent`] events in memory. When it is asked, it adds what is true now and sends a [`Report`],
//! [restricted](Report::restrict) to what the caller may see. [`diagnose`] turns the reports of all brokers into
//! [`Finding`]s, so it also sees causes that span brokers. Reports have ages instead of times, because clocks differ.
//!
//! Nothing here uses I/O, a clock or a lock.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod event;
mod finding;
pub mod groups;
mod recent;
mod refusal;
mod report;
mod rules;
mod scope;
pub mod text;
pub mod transport;

pub use event::{About, Address, Client, Denial, Event, Limit, RECENT_MS, Rejection, What};
pub use finding::{Cause, Finding, Symptom};
pub use recent::Recent;
pub use refusal::Attention;
pub use report::{
    ConnectedClient, LastError, ListenerState, Report, Resource, TopicProblem, Viewer,
};
pub use rules::{diagnose, suspicions};
pub use scope::Scope;
pub use transport::{NoReport, Query};
