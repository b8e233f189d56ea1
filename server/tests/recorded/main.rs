//! Raw frames to the unoptimised binary, alone and as three brokers, against answers recorded from Apache Kafka.
//!
//! The modules for one broker are those of the suite `raw` of `compat-tests`, but need no installed program here.

#![cfg(target_os = "linux")]
#![allow(
    dead_code,
    unused_imports,
    reason = "the other suites use more of their support code"
)]

#[path = "../../../compat-tests/tests/raw/acls.rs"]
mod acls;
#[path = "../../../compat-tests/tests/raw/api_versions.rs"]
mod api_versions;
#[path = "../../../compat-tests/tests/cluster/support.rs"]
mod cluster_support;
#[path = "../../../compat-tests/tests/raw/compare.rs"]
mod compare;
#[path = "../../../compat-tests/tests/raw/consumer_protocol/mod.rs"]
mod consumer_protocol;
#[path = "../../../compat-tests/tests/raw/requests/mod.rs"]
mod requests;
#[path = "../../../compat-tests/tests/raw/rights/mod.rs"]
mod rights;
#[path = "../../../compat-tests/tests/raw/scripts.rs"]
mod scripts;
#[path = "../../../compat-tests/tests/raw/security_metadata/mod.rs"]
mod security_metadata;
#[path = "../../../compat-tests/tests/raw/streams_groups/mod.rs"]
mod streams_groups;
#[path = "../../../compat-tests/tests/raw/support.rs"]
mod support;
mod three_brokers;
#[path = "../../../compat-tests/tests/raw/versions.rs"]
mod versions;
