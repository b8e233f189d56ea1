//! Raw frames to the unoptimised binary, alone and as three brokers, against answers recorded from Apache Kafka.
//!
//! The modules for one broker are those of the suite `raw` of `compat-tests`, which runs them on the release build.

#![cfg(target_os = "linux")]
#![allow(
    dead_code,
    unused_imports,
    reason = "the other suites use more of their support code"
)]

#[path = "../../../compat-tests/tests/raw/acls.rs"]
mod acls;
#[path = "../../../compat-tests/tests/cluster/support.rs"]
mod cluster_support;
#[path = "../../../compat-tests/tests/raw/compare.rs"]
mod compare;
#[path = "../../../compat-tests/tests/raw/consumer_protocol/mod.rs"]
mod consumer_protocol;
#[path = "../../../compat-tests/tests/raw/requests.rs"]
mod requests;
#[path = "../../../compat-tests/tests/raw/requests_admin/mod.rs"]
mod requests_admin;
#[path = "../../../compat-tests/tests/raw/requests_cluster.rs"]
mod requests_cluster;
#[path = "../../../compat-tests/tests/raw/requests_consumer_groups.rs"]
mod requests_consumer_groups;
#[path = "../../../compat-tests/tests/raw/requests_share_groups.rs"]
mod requests_share_groups;
#[path = "../../../compat-tests/tests/raw/requests_transactions.rs"]
mod requests_transactions;
#[path = "../../../compat-tests/tests/raw/rights/mod.rs"]
mod rights;
#[path = "../../../compat-tests/tests/raw/security_metadata/mod.rs"]
mod security_metadata;
#[path = "../../../compat-tests/tests/raw/support.rs"]
mod support;
mod three_brokers;
#[path = "../../../compat-tests/tests/raw/versions.rs"]
mod versions;
