//! One test body against a cluster of both implementations.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::OnceLock;

use super::{Cluster, ClusterOptions};
use crate::broker::BrokerKind;
use crate::each_broker::{Outcome, on_each, report, turn};

/// Runs `test` for each selected implementation; it starts its own cluster.
///
/// # Panics
/// When `test` panicked for one of them.
pub fn for_each_kind(test: impl Fn(BrokerKind)) {
    on_each(|kind| {
        let _turn = turn(kind);
        report(kind, "", catch_unwind(AssertUnwindSafe(|| test(kind))))
    });
}

/// Runs `test` against a fresh cluster of each selected implementation.
///
/// All of them are tried, also after a failure, so that one run tells on which an expectation holds.
///
/// # Panics
/// When `test` panicked on one of them; the ends of its nodes' logs are printed.
pub fn for_each_cluster(options: &ClusterOptions, test: impl Fn(&mut Cluster)) {
    on_each(|kind| on_fresh_cluster(kind, options, &test));
}

/// As [`for_each_cluster`], for what only Highwater does: no cluster of Apache Kafka is started.
///
/// # Panics
/// As there.
pub fn for_highwater_cluster(options: &ClusterOptions, test: impl Fn(&mut Cluster)) {
    on_each(|kind| match kind {
        BrokerKind::Highwater => on_fresh_cluster(kind, options, &test),
        BrokerKind::ApacheKafka => Ok(()),
    });
}

/// As [`for_highwater_cluster`], but `test` starts the nodes itself.
///
/// # Panics
/// As there.
pub fn for_stopped_highwater_cluster(options: &ClusterOptions, test: impl Fn(&mut Cluster)) {
    on_each(|kind| {
        if kind == BrokerKind::ApacheKafka {
            return Ok(());
        }
        let _turn = turn(kind);
        let mut cluster =
            Cluster::prepare(kind, options).unwrap_or_else(|error| panic!("{error:#}"));
        let result = catch_unwind(AssertUnwindSafe(|| test(&mut cluster)));
        report(kind, &cluster.ends_of_logs(25), result)
    });
}

fn on_fresh_cluster(
    kind: BrokerKind,
    options: &ClusterOptions,
    test: &impl Fn(&mut Cluster),
) -> Outcome {
    let _turn = turn(kind);
    let mut cluster = Cluster::start(kind, options).unwrap_or_else(|error| panic!("{error:#}"));
    let result = catch_unwind(AssertUnwindSafe(|| test(&mut cluster)));
    report(kind, &cluster.ends_of_logs(25), result)
}

/// Runs `test` against three combined nodes with the default options. Apache Kafka is slow to start, so all such tests
/// of this process share its cluster: they take topics and groups with names of their own, and leave every node
/// running. On Highwater each test gets a cluster of its own, so that they can run side by side.
///
/// # Panics
/// As [`for_each_cluster`].
pub fn for_each_shared_cluster(test: impl Fn(&Cluster)) {
    static APACHE_KAFKA: OnceLock<Cluster> = OnceLock::new();
    let options = ClusterOptions::new();
    on_each(|kind| {
        if kind == BrokerKind::Highwater {
            return on_fresh_cluster(kind, &options, &|cluster| test(cluster));
        }
        let _turn = turn(kind);
        let cluster = APACHE_KAFKA.get_or_init(|| {
            Cluster::start(kind, &options).unwrap_or_else(|error| panic!("{error:#}"))
        });
        let result = catch_unwind(AssertUnwindSafe(|| test(cluster)));
        report(kind, &cluster.ends_of_logs(25), result)
    });
}
