use super::Guarantee::{AtLeastOnce, ExactlyOnce};
use super::Verdict::*;
use super::*;

const COMMITTED: Evidence = Evidence {
    course: Course::Completed,
    has_moved_on: true,
    has_check_failed: false,
    has_other_output: false,
};
const UNCOMMITTED: Evidence = Evidence {
    has_moved_on: false,
    ..COMMITTED
};

/// Each word is a record whose key is its first letter. `a1@1` is in partition 1, and `dead:a1` in the topic `dead`.
/// `?a1` lacks the fields of `--id`.
fn output(words: &str) -> Vec<Delivery> {
    let delivery = |word: &str| {
        let (topic, word) = word.split_once(':').unwrap_or(("out", word));
        let (id, partition) = word.split_once('@').unwrap_or((word, "0"));
        let has_id = !id.starts_with('?');
        Delivery {
            has_id,
            item: Item {
                topic: topic.to_owned(),
                id: if has_id { id } else { "null" }.to_owned(),
            },
            partition: partition.parse().unwrap(),
            key: id[..1].to_owned(),
            words: super::words(&id.into()),
        }
    };
    words.split_whitespace().map(delivery).collect()
}

fn compare(reference: &str, words: &str) -> Comparison {
    let reference = output(reference);
    let mut expected = Expected::of(&reference, &reference).unwrap();
    expected.ordered = keys_in_one_partition(&reference);
    expected.compare(&output(words))
}

/// The verdicts for at-least-once and exactly-once, both with order.
fn verdicts(words: &str, evidence: Evidence) -> [Verdict; 2] {
    let found = compare("a1 b1 a2 b2", words);
    [AtLeastOnce, ExactlyOnce].map(|guarantee| verdict(guarantee, &found, evidence))
}

fn flawless(count: usize) -> Comparison {
    Comparison {
        count,
        ..Comparison::default()
    }
}

fn ids(items: &[Item]) -> Vec<&str> {
    items.iter().map(|it| &*it.id).collect()
}

#[test]
fn the_same_records_pass_in_any_order_of_the_keys() {
    assert_eq!(verdicts("b1 b2 a1 a2", COMMITTED), [Passed; 2]);
    assert_eq!(verdicts("a1 b1 a2 b2", UNCOMMITTED), [Passed; 2]);
}

#[test]
fn a_missing_record_is_lost_only_if_the_application_has_moved_on() {
    assert_eq!(verdicts("a1 a2 b2", COMMITTED), [Lost; 2]);
    assert_eq!(verdicts("a1 a2 b2", UNCOMMITTED), [Stuck; 2]);
    assert_eq!(verdicts("a1 a1 a2 b2", COMMITTED), [Lost; 2]);
    assert_eq!(ids(&compare("a1 b1 a2", "b1").missing), ["a1", "a2"]);
}

#[test]
fn a_replay_breaks_only_exactly_once_and_is_no_reordering() {
    assert_eq!(verdicts("a1 b1 a2 a1 a2 b2", COMMITTED), [Passed, Doubled]);
    assert_eq!(verdicts("a1 a1", UNCOMMITTED), [Stuck, Doubled]);
    assert_eq!(ids(&compare("a1", "a1 a1 a1").duplicates), ["a1", "a1"]);
}

#[test]
fn a_first_delivery_behind_a_later_one_of_its_key_is_reordered() {
    assert_eq!(verdicts("a2 b1 a1 b2", COMMITTED), [Reordered; 2]);
    assert_eq!(
        ids(&compare("a1 a2 a3", "a3 a1 a2").reordered),
        ["a1", "a2"]
    );
}

#[test]
fn order_counts_only_if_asked_for_and_within_a_partition() {
    let reference = output("a1 a2");
    let unordered = Expected::of(&reference, &reference).unwrap();
    assert_eq!(unordered.compare(&output("a2 a1")), flawless(2));
    assert_eq!(compare("a1 a2", "a2 a1@1"), flawless(2));
    assert_eq!(compare("a2 a1@1", "a1 a2"), flawless(2));
}

#[test]
fn a_fault_that_was_not_reached_never_passes_and_hides_no_failure() {
    let [committed, uncommitted] = [COMMITTED, UNCOMMITTED].map(|evidence| Evidence {
        course: Course::FaultNotReached,
        ..evidence
    });
    assert_eq!(verdicts("a1 b1 a2 b2", committed), [FaultNotReached; 2]);
    assert_eq!(verdicts("a1", uncommitted), [FaultNotReached; 2]);
    assert_eq!(verdicts("a1", committed), [Lost; 2]);
}

#[test]
fn a_time_out_before_the_last_step_never_passes() {
    let timed_out = Evidence {
        course: Course::TimedOut,
        ..UNCOMMITTED
    };
    assert_eq!(verdicts("a1 b1 a2 b2", timed_out), [Stuck; 2]);
}

#[test]
fn a_failed_check_needs_the_same_evidence_as_a_loss() {
    for (evidence, expected) in [(COMMITTED, CheckFailed), (UNCOMMITTED, Stuck)] {
        let evidence = Evidence {
            has_check_failed: true,
            ..evidence
        };
        assert_eq!(verdicts("a1 b1 a2 b2", evidence), [expected; 2]);
    }
}

#[test]
fn a_record_with_other_content_is_not_called_lost() {
    assert_eq!(verdicts("a1 b1 a2 b9", COMMITTED), [NotJudged; 2]);
    assert_eq!(verdicts("a1 b1 b9", COMMITTED), [Lost; 2]);
    assert_eq!(verdicts("a1 b1 a2 b2 c1", COMMITTED), [Passed, NotJudged]);
}

#[test]
fn a_dead_letter_is_not_called_lost() {
    assert_eq!(verdicts("a1 b1 b2 dead:a2", COMMITTED), [Passed; 2]);
    let unread = Evidence {
        has_other_output: true,
        ..COMMITTED
    };
    assert_eq!(verdicts("a1 b1 b2", unread), [NotJudged; 2]);
}

#[test]
fn a_copy_in_one_topic_does_not_make_up_for_another_topic() {
    assert_eq!(ids(&compare("a1 audit:a1", "a1 a1").missing), ["a1"]);
}

#[test]
fn equal_records_are_counted() {
    assert_eq!(ids(&compare("a1 a1", "a1").missing), ["a1"]);
    assert_eq!(compare("a1 a1", "a1 a1"), flawless(2));
}

#[test]
fn the_reference_is_what_both_runs_have() {
    let expected = |first, second| Expected::of(&output(first), &output(second));
    assert!(expected("a1 a2", "a1 a3").is_none());
    assert!(expected("a1", "a1 a2").is_none());
    let agreed = expected("a1 a1 b1 b1 a2", "a1 b1 b1 a2 a2").unwrap();
    assert_eq!((agreed.count(), agreed.ambiguous()), (4, 1));
}

#[test]
fn dead_letters_count_for_the_records_that_they_quote() {
    assert_eq!(
        verdicts("a1 b1 dead:error,a2 dead:error,b2", COMMITTED),
        [Passed; 2]
    );
    assert_eq!(
        verdicts(r#"a1 b1 dead:[\"a2\",\"b2\"]"#, COMMITTED),
        [Passed; 2]
    );
    for unquoted in ["dead:failed", "dead:failed dead:again", "dead:error,a2,b22"] {
        assert_eq!(
            verdicts(&format!("a1 b1 {unquoted}"), COMMITTED),
            [NotJudged; 2]
        );
    }
}

#[test]
fn dead_letters_may_quote_the_input_instead() {
    let reference = output("a1 a2 a3");
    let mut expected = Expected::of(&reference, &reference).unwrap();
    expected.input_words = Vec::from(["in-1", "in-2", "in-3"].map(|it| words(&it.into())));
    assert!(
        expected
            .compare(&output("a1 dead:in-2,in-3"))
            .missing
            .is_empty()
    );
    assert_eq!(expected.compare(&output("a1 dead:in-2")).missing.len(), 2);
}

#[test]
fn each_quotation_excuses_one_record() {
    let missing = |reference, input: &[&str], letters| {
        let reference = output(reference);
        let mut expected = Expected::of(&reference, &reference).unwrap();
        expected.input_words = Vec::from_iter(input.iter().map(|it| words(&(*it).into())));
        expected.compare(&output(letters)).missing.len()
    };
    assert_eq!(missing("paid paid", &[], "dead:error,paid"), 2);
    assert_eq!(missing("paid paid", &["paid"; 2], "dead:paid"), 1);
    assert_eq!(missing("paid paid", &[], "dead:paid,paid"), 0);
    assert_eq!(missing("paid paid", &[], "dead:paid dead:error,paid"), 0);
    assert_eq!(missing("a1 a2", &["paid"; 2], "dead:paid"), 2);
    assert_eq!(missing("a1 a2", &["paid"; 2], "dead:paid dead:paid"), 0);
    assert_eq!(missing("paid paid,late", &[], "dead:x,paid,late"), 2);
    assert_eq!(missing("paid paid,late", &[], "dead:paid,late,paid"), 0);
}

#[test]
fn an_allowance_excuses_only_what_the_fault_explains() {
    let reference = output("a1 a2 a3");
    let mut expected = Expected::of(&reference, &reference).unwrap();
    expected.ordered = keys_in_one_partition(&reference);
    let judge = |words, allowance| {
        verdict(
            AtLeastOnce,
            &expected.compare_with(&output(words), allowance),
            COMMITTED,
        )
    };
    assert_eq!(judge("a1 a3 a2 a3", None), Reordered);
    assert_eq!(judge("a1 a3 a2 a3", Some(Allowance::ReplayedOrder)), Passed);
    assert_eq!(judge("a1 a3 a2", Some(Allowance::ReplayedOrder)), Reordered);
    assert_eq!(judge("a1 a8 a9", None), NotJudged);
    assert_eq!(judge("a1 a8 a9", Some(Allowance::MovedRecords)), Passed);
    assert_eq!(judge("a1 a9", Some(Allowance::MovedRecords)), Lost);
}

#[test]
fn a_topic_that_is_used_without_faults_can_take_dead_letters() {
    let judge = |reference, more| {
        let whole = output(&format!("a1 a2 {reference}"));
        let mut expected = Expected::of(&whole, &whole).unwrap();
        expected.input_words = Vec::from(["in1", "in2", "bad"].map(|value| words(&value.into())));
        let found = expected.compare(&output(&format!("a1 {reference} {more}")));
        verdict(ExactlyOnce, &found, COMMITTED)
    };
    assert_eq!(judge("dead:bad", "dead:in2"), Passed);
    assert_eq!(judge("dead:?bad", "dead:?in2"), Passed);
    assert_eq!(judge("dead:?bad", "dead:?error,a2"), Passed);
    assert_eq!(judge("dead:?failed", "dead:?failed"), NotJudged);
    assert_eq!(judge("dead:?bad", "dead:?bad"), Lost);
    assert_eq!(judge("audit:?in1 audit:?in2", "audit:?in2,later"), Lost);
}
