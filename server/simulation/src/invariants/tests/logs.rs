use highwater_storage::ProducerStateView;

use super::samples::{batch, broken, follower, leader, with_batches};
use crate::invariants::judges::committed::Committed;
use crate::invariants::judges::replica::{self, Kept, Step};
use crate::invariants::judges::{derived, stopped};
use crate::invariants::sample::{Answers, ReplicaSample};

/// Offsets 0 to 2, of epochs 0, 2 and 2.
fn committed() -> Committed {
    let mut committed = Committed::new(0);
    committed
        .on_leader(&leader(2, &[0, 2, 2, 2], 3), 1, &|_| false)
        .unwrap();
    committed
}

fn step<'a>(before: Option<&'a ReplicaSample>, now: &'a ReplicaSample) -> Step<'a> {
    Step {
        before,
        now,
        kept: None,
        min_isr: None,
        is_compacted: false,
    }
}

fn judge(step: Step<'_>) -> Option<&'static str> {
    broken(replica::check(&step))
}

#[test]
fn a_new_leader_has_what_was_committed_unless_excused() {
    let elect = |epochs, is_excused| {
        let mut committed = committed();
        let verdict = committed.on_leader(&leader(3, epochs, 0), 2, &|_| is_excused);
        broken(verdict).map_or(Ok(committed.end_offset), Err)
    };
    assert_eq!(elect(&[0, 2, 2], false), Ok(3));
    assert_eq!(elect(&[0, 2], false), Err("leader-has-committed"));
    assert_eq!(elect(&[0, 1, 1], false), Err("leader-has-committed"));
    assert_eq!(elect(&[0, 1, 1], true), Ok(1));
}

#[test]
fn a_record_that_the_new_leader_had_deleted_is_no_excuse_for_the_next() {
    let elect = |epochs| {
        let mut committed = committed();
        committed.on_deleted_below(1);
        broken(committed.on_leader(&leader(3, epochs, 0), 2, &|_| false))
    };
    assert_eq!(elect(&[1, 2, 2]), None);
    assert_eq!(elect(&[1, 1, 2]), Some("leader-has-committed"));
}

#[test]
fn a_log_of_the_right_length_may_lack_what_is_committed() {
    let has_all = |epochs| committed().ends_in(&follower(epochs, 0).contents);
    assert!(has_all(&[0, 2, 2]));
    assert!(!has_all(&[0, 2]));
    assert!(!has_all(&[0, 1, 1]));
}

#[test]
fn a_replica_differs_only_in_a_tail_that_it_will_truncate() {
    let compare = |sample, has_branches| {
        let mut committed = committed();
        committed.has_branches = has_branches;
        broken(committed.compare(&sample, 0))
    };
    assert_eq!(compare(follower(&[0, 1, 1], 1), false), None);
    assert_eq!(compare(follower(&[0, 1, 1], 2), true), None);
    let unequal = Some("committed-equal");
    assert_eq!(compare(follower(&[0, 1, 1], 2), false), unequal);
    assert_eq!(compare(follower(&[0, 1, 2], 0), true), unequal);
    let changed = with_batches(follower(&[0], 0), &[batch(0, 0, Some("other"))]);
    assert_eq!(compare(changed, true), unequal);
}

#[test]
fn offsets_and_epoch_starts_fit_the_batches() {
    let mut sample = follower(&[0, 1, 1], 3);
    assert_eq!(judge(step(None, &sample)), None);
    sample.status.epochs[1].1 = 2;
    assert_eq!(judge(step(None, &sample)), Some("leader-epochs"));
    assert_eq!(
        judge(step(None, &follower(&[0], 2))),
        Some("offsets-ordered")
    );
    let hole = with_batches(follower(&[0, 0], 0), &[batch(1, 0, None)]);
    assert_eq!(judge(step(None, &hole)), Some("valid-batches"));
}

#[test]
fn a_leaders_high_watermark_only_grows_and_needs_the_minimum_isr() {
    let (low, high) = (leader(0, &[0], 0), leader(0, &[0], 1));
    assert_eq!(judge(step(Some(&high), &low)), Some("offsets-grow"));
    assert_eq!(judge(step(Some(&high), &follower(&[0], 0))), None);
    let commit = |min_isr| {
        judge(Step {
            min_isr,
            ..step(Some(&low), &high)
        })
    };
    assert_eq!(commit(Some(1)), None);
    assert_eq!(commit(Some(2)), Some("min-isr"));
}

#[test]
fn a_restart_keeps_the_log_and_a_power_cut_its_flushed_part() {
    let mut refetched = follower(&[0, 0, 0], 0);
    refetched.status.recovered_end_offset = 1;
    let restart = |kept| {
        judge(Step {
            kept: Some(kept),
            ..step(None, &refetched)
        })
    };
    let kept = Kept {
        start_offset: 0,
        end_offset: 3,
        flushed_offset: 1,
    };
    assert_eq!(restart(kept), Some("restart-keeps-log"));
    assert_eq!(restart(kept.after_power_cut()), None);
}

#[test]
fn compaction_neither_loses_a_value_nor_brings_one_back() {
    let batches = [batch(0, 0, Some("value")), batch(1, 0, None)];
    let compact = |before, now| {
        let [before, now] = [before, now].map(|kept| with_batches(follower(&[0, 0], 2), kept));
        judge(Step {
            is_compacted: true,
            ..step(Some(&before), &now)
        })
    };
    assert_eq!(compact(&batches[..], &batches[1..]), None);
    // Both records may go, but not the header of the last batch.
    assert_eq!(compact(&batches[..], &[]), Some("log-end"));
    assert_eq!(compact(&batches[..], &batches[..1]), Some("compaction"));
    assert_eq!(compact(&batches[..1], &[]), Some("compaction"));
}

#[test]
fn each_wrong_answer_of_derived_state_is_found() {
    let judge = |spoil: fn(&mut ProducerStateView, &mut Answers)| {
        let mut producer = ProducerStateView {
            producer_id: 7,
            producer_epoch: 0,
            last_sequence: 2,
            last_timestamp: 20,
            coordinator_epoch: -1,
            current_txn_start_offset: None,
        };
        let mut answers = Answers {
            by_offset: vec![(1, Some(1))],
            by_time: vec![(5, Some(1)), (21, None)],
            segment_max_timestamps: vec![Some(20)],
            ..Answers::default()
        };
        spoil(&mut producer, &mut answers);
        let mut sample = follower(&[0, 0, 0], 0);
        sample.status.producers.push(producer);
        broken(derived::check(&sample, &answers))
    };
    assert_eq!(judge(|_, _| {}), None);
    assert_eq!(
        judge(|_, a| a.by_offset[0].1 = Some(2)),
        Some("offset-index")
    );
    assert_eq!(judge(|_, a| a.by_time[0].1 = Some(2)), Some("time-index"));
    assert_eq!(
        judge(|_, a| a.segment_max_timestamps[0] = Some(10)),
        Some("time-index")
    );
    assert_eq!(judge(|p, _| p.last_sequence = 3), Some("producer-state"));
    assert_eq!(judge(|p, _| p.producer_id = 8), Some("producer-state"));
    assert_eq!(
        judge(|_, a| a.checkpoints.cleaner_offset = Some(1)),
        Some("checkpoints")
    );
    assert_eq!(
        judge(|_, a| a.checkpoints.recovery_point = Some(4)),
        Some("checkpoints")
    );
}

#[test]
fn stopped_replicas_differ_only_by_retention_and_compaction() {
    let compare = |other: &ReplicaSample, is_compacted| {
        let copies = [
            (1, follower(&[0, 0], 0).contents),
            (2, other.contents.clone()),
        ];
        stopped::check_equal(&copies, 2, 2, is_compacted).is_ok()
    };
    assert!(!compare(&follower(&[0], 0), true));
    assert!(!compare(&follower(&[0, 1], 0), true));
    let mut thinned = with_batches(follower(&[0, 0], 0), &[batch(1, 0, Some("value"))]);
    assert!(compare(&thinned, true));
    assert!(!compare(&thinned, false));
    thinned.contents.start_offset = 1;
    assert!(compare(&thinned, false));
}
