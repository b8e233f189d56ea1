//! The load: requests encoded once, one blocking socket and one thread a connection.

pub(crate) mod application;
pub(crate) mod consumer;
mod coordinator;
pub(crate) mod fetch;
pub(crate) mod librdkafka;
pub(crate) mod member;
pub(crate) mod paced;
pub(crate) mod perf_tools;
pub(crate) mod produce;
mod samples;
pub(crate) mod session;
pub(crate) mod share;
mod socket;
mod tls;
mod topic;
pub(crate) mod transactional;
mod window;

pub(crate) use samples::{PERCENTILES, Samples};
pub(crate) use topic::{Acks, Topic};
pub(crate) use window::{Length, LoadThread, Measured, join, run_window};
