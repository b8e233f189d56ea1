//! The schema registry, if the node runs one.

use std::fmt;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

use super::families::Families;
use crate::node::Broker;

/// What the schema registry counts.
#[derive(Debug, Default)]
pub struct SchemaRegistryMetrics {
    pub is_unavailable: AtomicBool,
    pub successes: AtomicU64,
    pub client_errors: AtomicU64,
    pub server_errors: AtomicU64,
    pub stale_responses: AtomicU64,
}

impl Broker {
    /// From the first call on, the node's metrics include these.
    pub fn schema_registry_metrics(&self) -> &SchemaRegistryMetrics {
        self.parts.schema_registry.get_or_init(Default::default)
    }
}

pub(super) fn encode(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    let Some(metrics) = broker.parts.schema_registry.get() else {
        return Ok(());
    };
    families.gauge(
        "highwater_schema_registry_available",
        "1 if the schema registry can read the topic _schemas to its end, and otherwise 0.",
        i64::from(!metrics.is_unavailable.load(Relaxed)),
    )?;
    let responses = [
        ("2xx", &metrics.successes),
        ("4xx", &metrics.client_errors),
        ("5xx", &metrics.server_errors),
    ];
    families.counters(
        "highwater_schema_registry_responses",
        "Responses of the schema registry, by class of HTTP status.",
        responses.map(|(status, count)| ([("status", status)], count.load(Relaxed))),
    )?;
    families.counter(
        "highwater_schema_registry_stale_responses",
        "Responses that the schema registry gave from memory because it could not read the topic _schemas.",
        metrics.stale_responses.load(Relaxed),
    )
}
