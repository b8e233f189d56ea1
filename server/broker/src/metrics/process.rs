//! The process, under the names that Prometheus' own clients use.

use std::fmt;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use highwater_host::system::ProcessStats;

use super::families::Families;
use crate::release;

/// Log lines that the process has left out because clients caused too many.
pub static LINES_LEFT_OUT: AtomicU64 = AtomicU64::new(0);

pub(super) fn encode(families: &mut Families<'_>) -> fmt::Result {
    families.info(
        "highwater_build",
        "This program.",
        [("version", release::VERSION), ("commit", release::commit())],
    )?;
    families.counter(
        "highwater_log_lines_left_out",
        "Log lines that were left out because clients caused too many.",
        LINES_LEFT_OUT.load(Relaxed),
    )?;
    families.counter(
        "highwater_http_connections_displaced",
        "Waiting HTTP connections that were closed to make room for later ones.",
        highwater_web::DISPLACED.load(Relaxed),
    )?;
    let stats = ProcessStats::read();
    if let Some(seconds) = stats.cpu_seconds {
        families.counter("process_cpu_seconds", "Processor time used.", seconds)?;
    }
    if let Some(seconds) = stats.start_seconds {
        families.gauge(
            "process_start_time_seconds",
            "When the process began, in seconds since 1970.",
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
            "Resident memory that is no file's.",
            stats.anonymous_bytes,
        ),
        ("process_threads", "Threads.", stats.threads),
        (
            "process_open_fds",
            "Open file descriptors.",
            stats.open_descriptors,
        ),
    ] {
        if let Some(value) = value {
            families.gauge(name, help, value)?;
        }
    }
    Ok(())
}
