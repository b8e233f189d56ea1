//! What is measured. A workload drives one product for one round; rounds and pairing are the runner's.

pub(crate) mod application;
pub(crate) mod client_waits;
pub(crate) mod clusters;
pub(crate) mod distance;
pub(crate) mod fetch;
pub(crate) mod groups;
pub(crate) mod growth;
pub(crate) mod idle;
pub(crate) mod many_clients;
pub(crate) mod open_loop;
pub(crate) mod produce;
pub(crate) mod real_clients;
pub(crate) mod restarts;
pub(crate) mod schema_registry;
pub(crate) mod share;
pub(crate) mod size;
pub(crate) mod tools;
pub(crate) mod transactions;
