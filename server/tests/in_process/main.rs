//! The tests that run brokers, or parts of them, inside their own process. They are one program, because each program
//! has to be linked with the whole broker.

mod broker;
#[path = "support/child.rs"]
mod child;
#[path = "support/client.rs"]
mod client;
mod controller;
mod docs;
mod groups;
mod limits;
mod network;
#[path = "support/node.rs"]
mod node;
#[path = "support/runtime.rs"]
mod runtime;
