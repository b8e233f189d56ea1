//! Share groups (KIP-932). The `.txt` files of this folder are [scripts](crate::scripts).

use compat_tests::broker::BrokerKind;
use compat_tests::raw::GroupScript;

use crate::consumer_protocol::FAILED;
use crate::scripts::{answers, compare};

#[test]
fn members_and_administrators_are_answered_alike() {
    let scripts = ["members", "offsets", "settings", "state"];
    compare(
        "share",
        "members",
        &GroupScript::share_broker_options(),
        &scripts,
    );
}

#[test]
fn records_are_delivered_alike() {
    let scripts = ["sessions", "acquiring", "changes"];
    let options = GroupScript::share_broker_options().set("log.cleaner.backoff.ms", 100);
    compare("share", "records", &options, &scripts);
}

#[test]
fn acknowledgements_are_taken_alike() {
    let scripts = ["acknowledging", "dead_letters"];
    compare(
        "share",
        "acknowledgements",
        &GroupScript::share_broker_options(),
        &scripts,
    );
}

#[test]
fn limits_and_the_feature_are_kept_alike() {
    let options = GroupScript::share_broker_options()
        .set("group.share.max.size", 2)
        .set("group.share.max.share.sessions", 2)
        .set("errors.deadletterqueue.auto.create.topics.enable", true);
    compare("share", "limits", &options, &["limits"]);
}

#[test]
fn a_restart_loses_nothing_and_no_fault_of_apache_kafka_is_ours() {
    compare(
        "share",
        "faults",
        &GroupScript::share_broker_options(),
        &["faults", "restarts"],
    );
}

#[test]
fn the_safeguards_that_apache_kafka_lacks_hold() {
    let options = GroupScript::share_broker_options();
    for transcript in answers(BrokerKind::Highwater, "share", &options, &["safeguards"]).values() {
        assert!(!transcript.ends_with(FAILED), "{transcript}");
    }
}
