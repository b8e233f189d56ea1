//! The groups that this broker coordinates.

use std::fmt;

use highwater_groups::GroupType;
use highwater_groups::state::GroupState::{
    self, CompletingRebalance, Empty, PreparingRebalance, Stable,
};

use super::families::{Families, number};
use crate::node::Broker;

const PREFIX: &str = "kafka_server_group_coordinator_metrics";

pub(super) fn encode(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    // None are counted while a partition is being loaded.
    let groups = broker.groups.list().unwrap_or_default();
    let of_type = |wanted| {
        groups
            .iter()
            .filter(move |group| group.group_type == wanted)
    };
    let in_state = |wanted, state: &str| {
        let groups = of_type(wanted).filter(|group| group.state.eq_ignore_ascii_case(state));
        number(groups.count())
    };
    families.gauge(
        "kafka_coordinator_group_groupmetadatamanager_numgroups",
        "Groups that this broker coordinates.",
        number(groups.len()),
    )?;
    for state in [Empty, PreparingRebalance, CompletingRebalance, Stable].map(GroupState::as_str) {
        families.gauge(
            &format!(
                "kafka_coordinator_group_groupmetadatamanager_numgroups{}",
                state.to_lowercase()
            ),
            "Groups that use the classic protocol and are in this state.",
            in_state(GroupType::Classic, state),
        )?;
    }
    families.gauges(
        &format!("{PREFIX}_group_count"),
        "Groups that this broker coordinates, by protocol.",
        [
            GroupType::Classic,
            GroupType::Consumer,
            GroupType::Share,
            GroupType::Streams,
        ]
        .map(|each| ([("protocol", each.as_str())], number(of_type(each).count()))),
    )?;
    families.gauges(
        &format!("{PREFIX}_consumer_group_count"),
        "Groups that use the consumer protocol, by state.",
        ["empty", "assigning", "reconciling", "stable"]
            .map(|state| ([("state", state)], in_state(GroupType::Consumer, state))),
    )?;
    families.counter(
        &format!("{PREFIX}_consumer_group_rebalance_count"),
        "Rebalances (new group epochs) of groups that use the consumer protocol.",
        broker.groups.consumer_group_rebalances(),
    )?;
    families.gauges(
        &format!("{PREFIX}_share_group_count"),
        "Share groups, by state.",
        ["Empty", "Stable"].map(|state| ([("state", state)], in_state(GroupType::Share, state))),
    )?;
    families.counter(
        &format!("{PREFIX}_share_group_rebalance_count"),
        "Rebalances (new group epochs) of share groups.",
        broker.groups.share_group_rebalances(),
    )?;
    families.gauges(
        &format!("{PREFIX}_streams_group_count"),
        "Streams groups, by state.",
        ["Empty", "NotReady", "Assigning", "Reconciling", "Stable"]
            .map(|state| ([("state", state)], in_state(GroupType::Streams, state))),
    )?;
    families.counter(
        &format!("{PREFIX}_streams_group_rebalance_count"),
        "Rebalances (new group epochs) of Streams groups.",
        broker.groups.streams_group_rebalances(),
    )?;
    let times = broker.groups.load_times();
    families.load_times(PREFIX, "__consumer_offsets", times.max, times.average)
}
