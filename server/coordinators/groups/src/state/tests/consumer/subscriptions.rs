//! Topics that come, grow and go, and regular expressions.

use super::*;

pub(super) fn by_regex(member_id: &str, regex: &str) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        regex: Some(regex.into()),
        ..joining_to(member_id, &[])
    }
}

#[test]
fn each_change_of_a_subscribed_topic_is_one_epoch() {
    let mut h = Harness::with_topic(1);
    assert_eq!(h.told(joining_to("a", &["u"])), Ok((2, Some(vec![]))));
    h.create_topic("u", U, 1);
    assert_eq!(h.told(beat("a", 2)), Ok((3, Some(vec![0]))));
    h.add_partitions(U, 1..3);
    assert_eq!(h.told(beat("a", 3)), Ok((4, Some(vec![0, 1, 2]))));
    h.delete_topic(U);
    h.create_topic("u", Uuid::from_u128(9), 1);
    assert_eq!(h.told(beat("a", 4)), Ok((4, Some(vec![]))));
    assert_eq!(h.told(owning("a", 4, &[])), Ok((5, Some(vec![0]))));
    h.restart();
    assert_eq!(h.told(beat("a", 5)), Ok((5, Some(vec![0]))));
}

#[test]
fn a_regex_matches_whole_names_and_finds_later_topics() {
    let mut h = Harness::with_topic(1);
    h.create_topic("tt", U, 2);
    assert_eq!(h.told(by_regex("a", "[tv]")), Ok((1, Some(vec![]))));
    h.told(beat("a", 1)).unwrap();
    assert_eq!(h.searches.len(), 1);
    h.run_searches();
    assert_eq!(h.told(beat("a", 1)), Ok((2, Some(vec![0]))));

    h.create_topic("v", Uuid::from_u128(9), 1);
    h.told(beat("a", 2)).unwrap();
    assert!(h.searches.is_empty());
    h.advance(10_001);
    h.told(beat("a", 2)).unwrap();
    h.run_searches();
    assert_eq!(h.told(beat("a", 2)), Ok((3, Some(vec![0, 0]))));
    h.advance(10_001);
    h.told(beat("a", 3)).unwrap();
    assert!(h.searches.is_empty());
}

#[test]
fn an_invalid_regex_changes_nothing() {
    let mut h = Harness::with_topic(1);
    let invalid = ConsumerHeartbeat {
        regex_error: Some("missing closing )".to_owned()),
        ..by_regex("a", "(")
    };
    assert_eq!(
        h.told(invalid),
        Err(ResponseError::InvalidRegularExpression)
    );
    assert!(h.log.is_empty() && h.shard.consumers.is_empty());
}

#[test]
fn partitions_of_a_member_whose_new_regex_matches_nothing_go_to_the_others() {
    let mut h = Harness::with_topic(2);
    h.told(by_regex("a", "t")).unwrap();
    h.told(by_regex("b", "t")).unwrap();
    h.run_searches();
    assert_eq!(h.told(beat("a", 1)), Ok((2, Some(vec![0]))));
    h.advance(10_001);
    assert_eq!(h.told(by_regex("b", "none")), Ok((2, Some(vec![]))));
    h.run_searches();
    assert_eq!(h.told(beat("a", 2)), Ok((3, Some(vec![0, 1]))));
}
