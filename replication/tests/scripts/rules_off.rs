//! The scripts bite: without one of these safety rules an invariant breaks.
//!
//! The whole-node simulation notices their absence seldom or never. The other rules are among its deliberate defects.

use std::fs;

use super::{folder, run};
use crate::model::rules::Rule;

/// Each rule, a script that needs it, and what is reported there without it.
#[rustfmt::skip]
const NEEDED_BY: &[(Rule, &str, &str)] = &[
    (Rule::FetchEpoch, "truncation/a_fetch_of_the_epoch_before", "candidate completeness"),
    (Rule::PendingExpansion, "isr/a_candidate_that_is_already_electable", "candidate completeness"),
    (Rule::EpochStart, "isr/nobody_joins_before_the_epoch_start", "candidate completeness"),
    (Rule::MinIsrBeforeAppend, "min_isr/refused_before_the_append", "appends for acks=all"),
    (Rule::PartitionEpoch, "isr/a_proposal_that_arrives_late", "candidate completeness"),
    (Rule::BrokerEpoch, "fencing/a_stale_fetch_that_the_leader_cannot_tell", "candidate completeness"),
    (Rule::CleanElection, "elections/nobody_who_may_lack_records", "no loss"),
    (Rule::StaleAnswer, "truncation/an_answer_from_before_the_cut", "candidate completeness"),
    (Rule::LaterEpochs, "truncation/records_of_a_later_epoch_after_a_cut", "log matching"),
    (Rule::DivergingHighWatermark, "truncation/three_epochs_two_rounds", "follower reads"),
    (Rule::AmbiguousProposal, "isr/lost_reply", "ISR superset"),
    (Rule::CommittedMetadata, "zombies/a_controller_fails_over_in_between", "metadata prefix"),
    (Rule::OlderMetadata, "isr/older_metadata_after_the_reply", "ISR superset"),
];

#[test]
fn without_a_safety_rule_an_invariant_breaks() {
    for (rule, script, expected) in NEEDED_BY {
        let text = fs::read_to_string(folder().join(format!("{script}.txt"))).expect("a script");
        let wrong = run(&text, Some(*rule)).err().unwrap_or_default();
        assert!(wrong.contains(expected), "without {rule:?}: {wrong:?}");
    }
}
