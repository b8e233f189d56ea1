//! The tests that run brokers, or parts of them, inside their own process. They are one program, because each program
//! has to be linked with the whole broker.

mod broker;
mod controller;
mod docs;
mod groups;
mod limits;
mod network;
mod runtime;
#[path = "../support/mod.rs"]
mod support;

use support::{child, client, node};
