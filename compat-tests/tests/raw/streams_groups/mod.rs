//! Streams groups (KIP-1071). The `.txt` files of this folder are [scripts](crate::scripts).

use compat_tests::raw::GroupScript;

use crate::scripts::compare;

#[test]
fn members_are_answered_alike() {
    let scripts = ["requests", "reconciliation", "static_members", "endpoints"];
    compare(
        "streams",
        "members",
        &GroupScript::streams_broker_options(),
        &scripts,
    );
}

#[test]
fn topics_offsets_and_administrators_are_treated_alike() {
    let scripts = ["topics", "offsets", "administration"];
    compare(
        "streams",
        "topics",
        &GroupScript::streams_broker_options(),
        &scripts,
    );
}

#[test]
fn limits_the_feature_and_restarts_are_alike() {
    let options = GroupScript::streams_broker_options().set("group.streams.max.size", 2);
    compare("streams", "limits", &options, &["limits"]);
}

#[test]
fn the_protocol_is_switched_off_alike() {
    let options = GroupScript::streams_broker_options()
        .set("group.coordinator.rebalance.protocols", "classic,consumer");
    compare("streams", "switched-off", &options, &["switched_off"]);
}
