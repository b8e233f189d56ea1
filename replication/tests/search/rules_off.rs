//! The search bites: without any one of the model's safety rules, it finds a violation in a scope of the gate.

use crate::explore::Failure;
use crate::model::rules::Rule;
use crate::playback::Playback;
use crate::{explore_file, scopes};

/// Each rule, and a scope that needs it.
const NEEDED_BY: &[(Rule, &str)] = &[
    (Rule::FetchEpoch, "removed_and_added"),
    (Rule::PendingExpansion, "joining_follower"),
    (Rule::EpochStart, "new_leader"),
    (Rule::MinIsrBeforeAppend, "min_isr"),
    (Rule::PartitionEpoch, "late_proposal"),
    (Rule::BrokerEpoch, "restarted_follower"),
    (Rule::CleanElection, "below_min_isr"),
    (Rule::StaleAnswer, "diverged_logs"),
    (Rule::LaterEpochs, "late_read"),
    (Rule::DivergingHighWatermark, "diverged_logs"),
    (Rule::AmbiguousProposal, "late_proposal"),
    (Rule::CommittedMetadata, "controller_failover"),
    (Rule::OlderMetadata, "late_proposal"),
    (Rule::ConfirmingResponse, "confirmed_by_late_fetch"),
    (Rule::ConfirmingCandidate, "confirmed_with_candidate"),
    (Rule::ConfirmingMinimum, "confirmed_below_min_isr"),
    (Rule::FollowerSync, "witness_follower"),
    (Rule::LeaderSync, "witness_leader"),
    (Rule::VoidEvidence, "witness_syncs_off"),
    (Rule::CoveringLeader, "witness_syncs_off"),
    (Rule::FullSync, "witness_syncs_on_again"),
    (Rule::EvidenceInIsr, "witness_wiped"),
    (Rule::EvidenceOfLastRun, "witness_downgraded"),
    (Rule::EligibleWitness, "witness_and_leftovers"),
    (Rule::EnoughLogs, "witness_snapshot"),
    (Rule::LongerThanWitness, "witness_snapshot"),
];

#[test]
fn without_a_safety_rule_the_search_finds_a_script_that_needs_it() {
    let mut missed = Vec::new();
    for (rule, scope) in NEEDED_BY {
        let path = scopes().join(format!("gate/{scope}.txt"));
        let Err(Failure::Counterexample(script)) = explore_file(&path, Some(*rule)) else {
            missed.push(rule);
            continue;
        };
        eprintln!("without {rule:?}:\n{script}");
        let without = Playback::of(&script, Some(*rule));
        assert!(without.failure.is_some(), "no invariant breaks");
        assert_eq!(without.transcript, script);
        assert_eq!(Playback::of(&script, None).failure, None);
    }
    assert!(missed.is_empty(), "nothing is found without {missed:?}");
}
