//! A broker as a whole: its replicas, their replication and its log directories.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use highwater_records::refusals::RefusalReason;
use highwater_replication::runtime::partition::Partition;

use super::families::{Families, number};
use super::partitions::{Health, is_only_growing};
use crate::node::{Broker, Stage};

/// The stage of the start, as the number of Kafka's `BrokerState`.
pub(super) fn encode_state(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    let state: i64 = match broker.stage() {
        _ if broker.is_stopping() => 6,
        Stage::Registering => 1,
        Stage::Recovering | Stage::Unfencing => 2,
        Stage::CreatingTopics | Stage::Running => 3,
    };
    families.gauge(
        "kafka_server_kafkaserver_brokerstate",
        "Broker state: 1 during startup, 2 during log recovery, 3 while running, 6 during shutdown.",
        state,
    )
}

pub(super) fn encode(
    families: &mut Families<'_>,
    broker: &Broker,
    hosted: &[Arc<Partition>],
) -> fmt::Result {
    replicas(families, broker, hosted)?;
    families.gauge(
        "kafka_server_fetchsessioncache_numincrementalfetchsessions",
        "Incremental fetch sessions in the cache.",
        number(broker.fetch_sessions.len()),
    )?;
    families.counter(
        "kafka_server_fetchsessioncache_incrementalfetchsessionevictions",
        "Incremental fetch sessions that were evicted from the cache.",
        broker.fetch_sessions.evictions(),
    )
}

fn replicas(
    families: &mut Families<'_>,
    broker: &Broker,
    partitions: &[Arc<Partition>],
) -> fmt::Result {
    let (mut led, mut under_replicated, mut under_min_isr, mut waiting) = (0, 0, 0, 0);
    let mut at_min_isr = 0;
    let image = broker.image();
    for partition in partitions {
        waiting += partition.high_watermark_watch().waiting() + partition.log_end_watch().waiting();
        let health = Health::of(&partition.view());
        led += usize::from(health.is_led);
        under_replicated +=
            usize::from(health.is_under_replicated && !is_only_growing(&image, partition));
        under_min_isr += usize::from(health.is_under_min_isr);
        at_min_isr += usize::from(health.is_at_min_isr);
    }
    let prefix = "kafka_server_replicamanager";
    for (name, help, value) in [
        (
            "partitioncount",
            "Partitions that this broker hosts.",
            partitions.len(),
        ),
        ("leadercount", "Partitions that this broker leads.", led),
        (
            "offlinereplicacount",
            "Offline replicas: partitions whose log on this broker cannot be used.",
            broker.replicas.offline_count(),
        ),
        (
            "underreplicatedpartitions",
            "Partitions led by this broker whose ISR is smaller than their replication factor.",
            under_replicated,
        ),
        (
            "underminisrpartitioncount",
            "Partitions led by this broker whose ISR is smaller than min.insync.replicas.",
            under_min_isr,
        ),
        (
            "atminisrpartitioncount",
            "Partitions led by this broker whose ISR size equals min.insync.replicas.",
            at_min_isr,
        ),
    ] {
        families.gauge(&format!("{prefix}_{name}"), help, number(value))?;
    }
    replication(families, broker)?;
    families.gauges(
        "kafka_server_delayedoperationpurgatory_purgatorysize",
        "Requests that are waiting for new records or for records to be committed, counted once per partition.",
        [([("delayedoperation", "Fetch")], number(waiting))],
    )
}

fn replication(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    let metrics = broker.replicas.context().metrics();
    for (name, help, counter) in [
        (
            "kafka_server_replicamanager_isrexpandspersec",
            "ISR expansions in partitions led by this broker.",
            &metrics.isr_expands,
        ),
        (
            "kafka_server_replicamanager_isrshrinkspersec",
            "ISR shrinks in partitions led by this broker.",
            &metrics.isr_shrinks,
        ),
        (
            "kafka_server_replicamanager_failedisrupdatespersec",
            "ISR changes that the controller rejected.",
            &metrics.failed_isr_updates,
        ),
        (
            "kafka_server_brokertopicmetrics_replicationbytesinpersec",
            "Bytes of records that this broker fetched from leaders for replication.",
            &metrics.replication_bytes_in,
        ),
        (
            "kafka_server_brokertopicmetrics_replicationbytesoutpersec",
            "Bytes of records that this broker read for followers' fetches.",
            &metrics.replication_bytes_out,
        ),
        (
            "highwater_replica_truncations",
            "Times that a follower on this broker truncated its log because it had diverged from the leader's log.",
            &metrics.truncations,
        ),
    ] {
        families.counter(name, help, counter.get())?;
    }
    let summary = broker.replicas.fetcher_summary();
    let prefix = "kafka_server_replicafetchermanager";
    for (name, help, value) in [
        (
            "fetchercount",
            "Number of replica fetchers on this broker.",
            number(summary.fetchers),
        ),
        (
            "failedpartitionscount",
            "Partitions that wait for a new leader epoch before they are fetched again.",
            number(summary.failed_partitions),
        ),
    ] {
        families.gauge(&format!("{prefix}_{name}"), help, value)?;
    }
    let (name, help) = (
        format!("{prefix}_maxlag"),
        "Maximum lag, in records, of any follower replica on this broker.",
    );
    if families.has_confluent_names {
        families.gauges(&name, help, [([("clientid", "Replica")], summary.max_lag)])
    } else {
        families.gauge(&name, help, summary.max_lag)
    }
}

/// What a node that is only a controller has too.
pub(super) fn encode_for_any_role(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    families.counters(
        "highwater_replication_refused",
        "Requests that were rejected under a replication rule, by reason.",
        RefusalReason::ALL.map(|reason| {
            let count = broker.refusals.count(reason);
            ([("reason", reason.as_str())], count)
        }),
    )?;
    let manager = broker.replicas.logs();
    // As for DescribeLogDirs: one failed log is enough, though the others in the directory go on.
    let failed = manager
        .logs()
        .into_iter()
        .filter(|log| log.failure().is_some());
    let unusable = manager.unusable_dirs().iter().map(|dir| dir.path.clone());
    let offline = BTreeSet::from_iter(failed.map(|log| log.log_dir()).chain(unusable));
    families.gauge(
        "kafka_log_logmanager_offlinelogdirectorycount",
        "Log directories that cannot be used, or in which a log has failed.",
        number(offline.len()),
    )?;
    let dirs = manager.log_dirs().into_iter();
    let mut dirs = Vec::from_iter(dirs.map(|dir| (dir.path.display().to_string(), dir)));
    let cordoned = dirs.iter().map(|(path, dir)| {
        let is_cordoned = manager.is_cordoned(&dir.path);
        ([("logDirectory", path.as_str())], i64::from(is_cordoned))
    });
    let cordoned = Vec::from_iter(cordoned);
    families.gauge(
        "kafka_log_logmanager_cordonedlogdirectorycount",
        "Cordoned log directories, which receive no new partitions.",
        cordoned.iter().map(|(_, one)| one).sum::<i64>(),
    )?;
    families.gauges(
        "kafka_log_logmanager_logdirectorycordoned",
        "1 if the log directory is listed in cordoned.log.dirs, otherwise 0.",
        cordoned,
    )?;
    dirs.retain(|(_, dir)| dir.total_bytes > 0);
    families.gauges(
        "highwater_log_dir_total_bytes",
        "Total size in bytes of the file system that holds a log directory.",
        dirs.iter()
            .map(|(path, dir)| ([("log_dir", path.as_str())], number(dir.total_bytes))),
    )?;
    families.gauges(
        "highwater_log_dir_usable_bytes",
        "Bytes that can still be written to a log directory.",
        dirs.iter()
            .map(|(path, dir)| ([("log_dir", path.as_str())], number(dir.usable_bytes))),
    )
}
