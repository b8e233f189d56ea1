//! The memory of the node, and of each of its budgets.

use std::fmt;

use super::families::{Families, number};
use crate::node::Broker;

pub(super) fn encode(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    // A broker does this by itself.
    if !broker.config.current().quorum.roles.broker {
        (broker.parts.cluster.metadata_budget).count(&broker.controller.image());
    }
    let all = [broker.state_usage(), broker.request_usage()].concat();
    families.gauges(
        "highwater_memory_used_bytes",
        "Memory in use, by budget. The process budget covers the whole process, and takeover adds the reserve for \
         taking over other brokers' groups and transactions.",
        all.iter().map(|it| ([("budget", it.budget)], number(it.used))),
    )?;
    families.gauges(
        "highwater_memory_limit_bytes",
        "The memory use at which the broker begins to reject clients or make them wait, by budget.",
        (all.iter()).filter_map(|it| Some(([("budget", it.budget)], number(it.limit?)))),
    )
}
