//! The process, under the names that Prometheus' own clients use.
//!
//! Dashboards for Kafka also ask for its JVM. Those names have the nearest quantities of this process.

use std::fmt;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use highwater_host::system::{ProcessStats, ProcessWork};

use super::families::{Families, number};
use crate::release;

/// Log lines that the process has left out because clients caused too many, or its output could not be written.
pub static LINES_LEFT_OUT: AtomicU64 = AtomicU64::new(0);

pub(super) fn encode(families: &mut Families<'_>) -> fmt::Result {
    families.info(
        "highwater_build",
        "Information about this build of Highwater.",
        [("version", release::VERSION), ("commit", release::commit())],
    )?;
    families.counter(
        "highwater_log_lines_left_out",
        "Log lines that were dropped because clients caused too many of them, or because the output could not be \
         written.",
        LINES_LEFT_OUT.load(Relaxed),
    )?;
    families.counter(
        "highwater_http_connections_displaced",
        "Waiting HTTP connections that were closed to make room for new connections.",
        highwater_web::DISPLACED.load(Relaxed),
    )?;
    let (stats, work) = (ProcessStats::read(), ProcessWork::read());
    if let Some(seconds) = stats.cpu_seconds {
        families.counter(
            "process_cpu_seconds",
            "CPU time used by the process, in seconds.",
            seconds,
        )?;
    }
    if let Some(seconds) = stats.start_seconds {
        families.gauge(
            "process_start_time_seconds",
            "Start time of the process, in seconds since the Unix epoch.",
            seconds,
        )?;
    }
    for (name, help, value) in [
        (
            "process_resident_memory_bytes",
            "Resident memory.",
            stats.resident_bytes,
        ),
        (
            "process_anonymous_memory_bytes",
            "Resident memory of the process, excluding memory-mapped files.",
            stats.anonymous_bytes,
        ),
        ("process_threads", "Threads.", stats.threads),
        (
            "process_open_fds",
            "Open file descriptors.",
            stats.open_descriptors,
        ),
        ("jvm_threads_current", "Threads.", stats.threads),
        (
            "kafka_server_kafkaserver_linux_disk_read_bytes",
            "Bytes read from disks.",
            work.disk_read_bytes,
        ),
        (
            "kafka_server_kafkaserver_linux_disk_write_bytes",
            "Bytes written to disks.",
            work.disk_write_bytes,
        ),
    ] {
        if let Some(value) = value {
            families.gauge(name, help, value)?;
        }
    }
    memory(families, &stats, &work)
}

fn memory(families: &mut Families<'_>, stats: &ProcessStats, work: &ProcessWork) -> fmt::Result {
    let heap = |bytes| ([("area", "heap")], bytes);
    families.gauges(
        "jvm_memory_used_bytes",
        "Resident memory of the process, excluding memory-mapped files.",
        stats.anonymous_bytes.map(heap),
    )?;
    if families.has_confluent_names {
        families.gauges(
            "jvm_memory_bytes_max",
            "Memory that the process may use.",
            [heap(number(highwater_host::process_memory()))],
        )?;
    }
    let Some((runs, seconds)) = work.purges else {
        return Ok(());
    };
    let labels = [("gc", "jemalloc")];
    families.untyped(
        "jvm_gc_collection_seconds_count",
        "Times that the allocator's background threads have run to return free memory to the operating system.",
        [(labels, runs)],
    )?;
    families.untyped(
        "jvm_gc_collection_seconds_sum",
        "CPU time of the allocator's background threads. They do not pause any other thread.",
        [(labels, seconds)],
    )
}
