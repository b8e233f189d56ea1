//! How busy the threads are that serve requests.
//!
//! Kafka has one pool for the sockets and one for the handlers, with a queue between them. Here the runtime's workers
//! do both, so both pools have their figure.

use std::fmt;

use tokio::runtime::Handle;

use super::families::{Families, number};
use super::recent::Recent;

pub(super) fn encode(
    families: &mut Families<'_>,
    runtime: &Handle,
    recent: &mut Recent<'_>,
) -> fmt::Result {
    let metrics = runtime.metrics();
    let workers = metrics.num_workers();
    let busy = (0..workers).map(|worker| metrics.worker_total_busy_duration(worker));
    let busy_us = busy.map(|time| time.as_micros() as u64).sum();
    let busy_share = recent.rate("busy", busy_us) / 1e6 / workers as f64;
    for name in [
        "kafka_network_socketserver_networkprocessoravgidle_percent",
        "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
    ] {
        families.gauge(
            name,
            "Fraction of recent time, from 0 to 1, for which the worker threads that serve requests were idle.",
            (1.0 - busy_share).max(0.0),
        )?;
    }
    families.gauge(
        "kafka_network_requestchannel_requestqueuesize",
        "Tasks in the shared queue of the worker threads that serve requests.",
        number(metrics.global_queue_depth()),
    )
}
