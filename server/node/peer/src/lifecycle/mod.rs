//! The life of a broker towards the controller (KIP-631): registration, heartbeats, fencing, controlled shutdown.
//!
//! [`Lifecycle`] decides, [`BrokerLifecycle`] carries out.
//!
//! A *run* is one process of a broker, from startup to exit. It has one broker epoch.

mod request;
mod state;
mod task;

#[cfg(test)]
mod tests;

pub use state::{BrokerState, Communication, HeartbeatAnswer, Lifecycle, RegistrationTimedOut};
pub use task::{BrokerLifecycle, LifecycleEnded};
