//! Raw frames to the unoptimised binary, alone and as three brokers, against answers recorded from Apache Kafka.
//!
//! The modules for one broker are those of the suite `raw` of `compat-tests`, but need no installed program here.

#![cfg(target_os = "linux")]
#![allow(
    dead_code,
    unused_imports,
    reason = "the other suites use more of their support code"
)]

#[path = "../../../compat-tests/tests/cluster/support.rs"]
mod cluster_support;
#[path = "../../../compat-tests/tests/raw"]
mod raw {
    pub(crate) mod acls;
    pub(crate) mod api_versions;
    pub(crate) mod compare;
    pub(crate) mod consumer_protocol;
    pub(crate) mod requests;
    pub(crate) mod rights;
    pub(crate) mod scripts;
    pub(crate) mod security_metadata;
    pub(crate) mod streams_groups;
    pub(crate) mod support;
    pub(crate) mod versions;
}
mod three_brokers;

// Those modules name each other from the root of their program.
use raw::*;
