//! Appends that wait, are refused, or are lost.

use ResponseError::*;

use super::*;

#[test]
fn answers_and_readers_wait_for_the_commit() {
    let mut h = Harness::with_topic(2);
    h.told(joining("a")).unwrap();
    h.holds_commits = true;
    let tokens = [joining("b"), beat("a", 2), beat("b", 3)].map(|request| h.send(&request));
    assert!(tokens.iter().all(|token| h.is_parked(*token)));
    assert_eq!((h.described().epoch, h.described().members.len()), (2, 1));
    h.commit();
    assert_eq!(h.answer(tokens[1]), Ok((2, Some(vec![0]))));
    assert_eq!(h.answer(tokens[2]), Ok((3, None)));
    assert_eq!(h.described().epoch, 3);
}

#[test]
fn a_refused_append_is_undone_and_the_one_before_it_stays() {
    let mut h = Harness::with_topic(2);
    h.holds_commits = true;
    let first = h.send(&joining("a"));
    h.append_error = Some(CoordinatorNotAvailable);
    assert_eq!(h.told(joining("b")), Err(CoordinatorNotAvailable));
    let next = h.send(&beat("a", 2));
    h.commit();
    assert_eq!(h.answer(first), Ok((2, Some(vec![0, 1]))));
    assert_eq!(h.answer(next), Ok((2, None)));
    assert_eq!(h.shard.sessions.len(), 1);
}

#[test]
fn a_classic_group_that_cannot_be_stored_gives_out_no_member_id() {
    let mut h = Harness::with_topic(1);
    h.append_error = Some(CoordinatorNotAvailable);
    let token = h.join(JoinRequest {
        requires_known_member_id: true,
        ..newcomer("g", "c")
    });
    assert_eq!(h.join_error(token), Some(CoordinatorNotAvailable));
    assert_eq!((h.shard.list().count(), h.shard.timers.len()), (0, 1));
}

#[test]
fn sessions_share_a_timer_and_still_end_at_their_own_time() {
    let mut h = Harness::with_topic(1);
    h.told(joining("a")).unwrap();
    let first_look_ms = h.shard.next_deadline_ms();
    h.advance(100);
    h.told(joining("b")).unwrap();
    h.advance(first_look_ms.unwrap() - 100);
    assert_eq!(h.shard.next_deadline_ms(), Some(CONSUMER_SESSION_MS));
    h.advance(CONSUMER_SESSION_MS - 1 - h.now.monotonic_ms);
    assert_eq!(h.described().members.len(), 2);
    h.advance(1);
    assert_eq!(h.described().members.len(), 1);
}

#[test]
fn a_removal_that_was_refused_is_tried_again() {
    let mut h = Harness::with_topic(1);
    h.told(joining("a")).unwrap();
    h.append_error = Some(CoordinatorNotAvailable);
    h.advance(CONSUMER_SESSION_MS);
    assert_eq!(h.described().members.len(), 1);
    h.advance(500);
    assert_eq!(h.described().state, ConsumerGroupState::Empty);
    assert_eq!((h.shard.sessions.len(), h.shard.timers.len()), (0, 1));
}

#[test]
fn a_deleted_group_can_be_made_again_before_the_commit() {
    let mut h = Harness::with_topic(1);
    h.must_commit(&commit("g", "", -1, 5));
    h.told(joining("a")).unwrap();
    h.told(beat("a", -1)).unwrap();
    h.holds_commits = true;
    let token = h.token();
    let (_, effects) = h.shard.delete_groups(&["g".into()], token);
    h.run_effects(effects);
    let join = h.send(&joining("b"));
    assert_eq!((h.described().epoch, h.group("g").offsets().len()), (3, 1));
    h.commit();
    assert_eq!(h.answer(join), Ok((2, Some(vec![0]))));
    assert!(h.shard.group("g").is_none());
}

#[test]
fn any_compaction_of_the_log_loads_to_the_same_group() {
    let mut h = Harness::two_members();
    for request in [joining("c"), beat("a", -1), beat("c", 4), beat("b", 3)] {
        h.told(request).unwrap();
    }
    let key = |record: &ReplayedRecord| match record {
        ReplayedRecord::Plain(record, _) => record.key().unwrap(),
        other => panic!("{other:?}"),
    };
    let (whole, expected) = (h.log.clone(), h.described());
    let is_superseded = |at: usize| {
        whole[at + 1..]
            .iter()
            .any(|later| key(later) == key(&whole[at]))
    };
    for seed in 0..50 {
        let mut random = fastrand::Rng::with_seed(seed);
        let kept = (0..whole.len()).filter(|at| !is_superseded(*at) || random.bool());
        h.log = kept.map(|at| whole[at].clone()).collect();
        h.restart();
        assert_eq!(h.described(), expected);
        assert!(h.shard.consumers["g"].index.owners.values().eq(&[1, 1]));
    }
}

#[test]
fn an_assignment_whose_member_is_missing_times_out() {
    let mut h = Harness::two_members();
    h.log.retain(|record| {
        !matches!(record, ReplayedRecord::Plain(GroupRecord::Consumer {
            record: ConsumerRecord::Member(id, _), ..
        }, _) if &**id == "b")
    });
    h.restart();
    h.advance(CONSUMER_SESSION_MS - 1);
    h.told(beat("a", 3)).unwrap();
    h.advance(1);
    assert_eq!(h.told(beat("a", 3)), Ok((4, Some(vec![0, 1]))));
}

#[test]
fn a_classic_group_that_an_earlier_release_put_over_a_consumer_group_holds() {
    let mut earlier = Harness::without_delay();
    earlier.stable("g", &["c"]);
    let mut h = Harness::two_members();
    h.log.extend(earlier.log);
    h.restart();
    assert_eq!(h.shard.group_type("g"), Some(GroupType::Classic));
    assert_eq!(h.heartbeat("g", "c", 1), Ok(()));
}
