//! Epochs, revocation, deadlines and static members.

use ResponseError::*;

use super::*;

fn instance(request: ConsumerHeartbeat) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        instance_id: Some("i".into()),
        ..request
    }
}

#[test]
fn a_partition_changes_hands_only_after_its_owner_has_given_it_up() {
    let mut h = Harness::with_topic(2);
    assert_eq!(h.told(joining("a")), Ok((2, Some(vec![0, 1]))));
    assert_eq!(h.told(joining("b")), Ok((3, Some(vec![]))));
    assert_eq!(h.told(beat("a", 2)), Ok((2, Some(vec![0]))));
    for still_owning in [beat("a", 2), owning("a", 2, &[0, 1])] {
        assert_eq!(h.told(still_owning), Ok((2, Some(vec![0]))));
        assert_eq!(h.told(beat("b", 3)), Ok((3, None)));
    }
    assert_eq!(h.described().state, ConsumerGroupState::Reconciling);
    assert_eq!(h.told(owning("a", 2, &[0])), Ok((3, None)));
    assert_eq!(h.told(beat("b", 3)), Ok((3, Some(vec![1]))));
    assert_eq!(h.described().state, ConsumerGroupState::Stable);
}

#[test]
fn an_assignment_is_repeated_until_the_member_shows_that_it_has_arrived() {
    let mut h = Harness::with_topic(2);
    h.told(joining("a")).unwrap();
    h.told(joining("b")).unwrap();
    h.told(beat("a", 2)).unwrap();
    h.told(owning("a", 2, &[0])).unwrap();
    // "b" gains a partition within its epoch.
    for _ in 0..3 {
        assert_eq!(h.told(beat("b", 3)), Ok((3, Some(vec![1]))));
    }
    assert_eq!(h.told(owning("b", 3, &[1])), Ok((3, None)));
    assert_eq!(h.told(beat("b", 3)), Ok((3, None)));

    // "a" gains one with a new epoch.
    h.told(beat("b", -1)).unwrap();
    for _ in 0..3 {
        assert_eq!(h.told(owning("a", 3, &[0])), Ok((4, Some(vec![0, 1]))));
    }
    assert_eq!(h.told(beat("a", 4)), Ok((4, None)));
}

/// "b" has gained a partition within its epoch, and has to give it up again.
fn with_gain_to_revoke() -> Harness {
    let mut h = Harness::with_topic(2);
    for request in [
        joining("a"),
        joining("b"),
        beat("a", 2),
        owning("a", 2, &[0]),
    ] {
        h.told(request).unwrap();
    }
    assert_eq!(h.told(beat("b", 3)), Ok((3, Some(vec![1]))));
    h.delete_topic(T);
    h
}

#[test]
fn a_revocation_waits_until_the_gain_is_acknowledged() {
    let mut h = with_gain_to_revoke();
    assert_eq!(h.told(beat("b", 3)), Ok((3, Some(vec![1]))));
    assert_eq!(h.told(owning("b", 3, &[1])), Ok((3, Some(vec![]))));
}

#[test]
fn a_revocation_waits_for_two_intervals_from_the_return_of_the_member() {
    let mut h = with_gain_to_revoke();
    for (after_ms, told) in [(20_000, vec![1]), (9_999, vec![1]), (1, vec![])] {
        h.advance(after_ms);
        assert_eq!(h.told(beat("b", 3)), Ok((3, Some(told))));
    }
}

#[test]
fn a_revocation_waits_for_one_answer_after_a_load() {
    let mut h = with_gain_to_revoke();
    h.restart();
    for told in [vec![1], vec![]] {
        assert_eq!(h.told(beat("b", 3)), Ok((3, Some(told))));
    }
}

#[test]
fn a_loaded_group_tells_each_member_its_assignment_once_and_a_revocation_until_it_is_done() {
    let mut h = Harness::with_topic(2);
    h.told(joining("a")).unwrap();
    h.told(joining("b")).unwrap();
    h.told(beat("a", 2)).unwrap();
    h.restart();
    for _ in 0..3 {
        assert_eq!(h.told(beat("a", 2)), Ok((2, Some(vec![0]))));
    }
    h.told(owning("a", 2, &[0])).unwrap();
    h.told(beat("b", 3)).unwrap();
    h.restart();
    assert_eq!(h.told(beat("b", 3)), Ok((3, Some(vec![1]))));
    assert_eq!(h.told(beat("b", 3)), Ok((3, None)));
}

#[test]
fn a_member_is_hurried_only_while_it_has_no_partitions_to_take_up() {
    let mut h = Harness::with_topic(2);
    let requests = [
        joining("a"),
        owning("a", 2, &[0, 1]),
        joining("b"),
        owning("a", 2, &[0]),
        beat("b", 3),
    ];
    let intervals = requests.map(|request| {
        let token = h.send(&request);
        match &h.replies[&token] {
            GroupReply::Heartbeat(Ok(reply)) => reply.heartbeat_interval_ms,
            other => panic!("{other:?}"),
        }
    });
    assert_eq!(intervals, [5_000, 500, 500, 500, 5_000]);
}

#[test]
fn heartbeats_without_news_write_nothing() {
    let mut h = Harness::with_topic(2);
    h.told(joining("a")).unwrap();
    h.told(joining("b")).unwrap();
    h.told(beat("a", 2)).unwrap();
    let written = h.log.len();
    h.create_topic("unrelated", U, 1);
    for request in [beat("a", 2), beat("b", 3), beat("b", 3)] {
        h.told(request).unwrap();
    }
    assert_eq!(h.log.len(), written);
}

#[test]
fn a_member_that_never_revokes_is_removed_after_its_rebalance_timeout() {
    let mut h = Harness::with_topic(2);
    h.told(joining("a")).unwrap();
    h.told(joining("b")).unwrap();
    h.told(beat("a", 2)).unwrap();
    h.advance(i64::from(REBALANCE_MS) - 1);
    assert_eq!(h.told(owning("a", 2, &[0, 1])), Ok((2, Some(vec![0]))));
    h.advance(1);
    assert_eq!(h.told(beat("a", 2)), Err(UnknownMemberId));
    assert_eq!(h.told(beat("b", 3)), Ok((4, Some(vec![0, 1]))));
}

#[test]
fn a_silent_member_is_removed_after_its_session_also_by_the_next_coordinator() {
    let mut h = Harness::two_members();
    h.advance(CONSUMER_SESSION_MS - 1);
    h.restart();
    h.advance(CONSUMER_SESSION_MS - 1);
    assert_eq!(h.told(beat("b", 3)), Ok((3, Some(vec![1]))));
    h.advance(1);
    assert_eq!(h.told(beat("b", 3)), Ok((4, Some(vec![0, 1]))));
    assert_eq!(h.shard.sessions.len(), 1);
}

#[test]
fn the_previous_epoch_is_accepted_only_with_partitions_that_are_still_assigned() {
    let mut h = Harness::two_members();
    assert_eq!(h.told(owning("a", 2, &[0])), Ok((3, None)));
    for fenced in [
        owning("a", 2, &[0, 1]),
        beat("a", 2),
        owning("a", 1, &[]),
        beat("a", 4),
    ] {
        assert_eq!(h.told(fenced), Err(FencedMemberEpoch));
    }
    assert_eq!(h.told(joining("a")), Ok((3, Some(vec![0]))));
    assert_eq!(h.described().members.len(), 2);
}

#[test]
fn a_partition_that_comes_back_before_its_release_keeps_one_owner() {
    let mut h = Harness::with_topic(2);
    for request in [joining("a"), joining("b"), beat("a", 2), beat("b", -1)] {
        h.told(request).unwrap();
    }
    assert_eq!(h.told(owning("a", 2, &[0])), Ok((4, Some(vec![0, 1]))));
    assert_eq!(h.told(beat("b", -1)), Err(UnknownMemberId));
}

#[test]
fn a_static_member_gets_its_partitions_back_without_a_new_epoch() {
    let mut h = Harness::with_topic(2);
    h.told(instance(joining("a"))).unwrap();
    assert_eq!(h.told(instance(joining("b"))), Err(UnreleasedInstanceId));
    assert_eq!(h.told(instance(beat("a", -2))), Ok((-2, None)));
    h.restart();
    assert_eq!(h.told(instance(joining("b"))), Ok((2, Some(vec![0, 1]))));
    assert_eq!(h.told(instance(beat("a", 2))), Err(FencedInstanceId));
    assert_eq!((h.described().epoch, h.shard.sessions.len()), (2, 1));
    h.told(instance(beat("b", -2))).unwrap();
    h.advance(CONSUMER_SESSION_MS);
    assert_eq!(h.described().state, ConsumerGroupState::Empty);
}

#[test]
fn a_storm_of_joins_makes_few_assignments() {
    let mut h = Harness::with_topic(1_000);
    h.configure(|config| config.assignment_interval.default = 1_000);
    for member in 0..1_000 {
        h.told(joining(&format!("m{member}"))).unwrap();
        h.advance(2);
    }
    let is_assignment = |record: &&ReplayedRecord| {
        matches!(
            record,
            ReplayedRecord::Plain(
                GroupRecord::Consumer {
                    record: ConsumerRecord::TargetMetadata(_),
                    ..
                },
                _
            )
        )
    };
    assert_eq!(h.log.iter().filter(is_assignment).count(), 2);
    h.told(beat("m0", 2)).unwrap();
    let members = h.described().members;
    assert!(
        members
            .iter()
            .all(|member| member.target[0].partitions.len() == 1)
    );
}

#[test]
fn a_wall_clock_that_goes_back_holds_up_no_assignment() {
    let mut h = Harness::with_topic(2);
    h.configure(|config| config.assignment_interval.default = 1_000);
    h.told(joining("a")).unwrap();
    assert_eq!(h.told(joining("b")), Ok((2, Some(vec![]))));
    h.now.wall_ms -= 60_000;
    assert_eq!(h.told(beat("a", 2)), Ok((2, Some(vec![0]))));
}

#[test]
fn an_older_epoch_commits_only_what_the_member_has_had_since() {
    let mut h = Harness::two_members();
    let mut commit_by = |member_id, epoch, partition| {
        let request = CommitRequest {
            unknown_group_error: GroupIdNotFound,
            offsets: vec![to_commit("t", partition, 5)],
            ..commit("g", member_id, epoch, 5)
        };
        h.commit_request(&request).0.map(drop)
    };
    assert_eq!(commit_by("a", 2, 0), Ok(()));
    assert_eq!(commit_by("a", 2, 1), Err(StaleMemberEpoch));
    assert_eq!(commit_by("b", 2, 1), Err(StaleMemberEpoch));
    assert_eq!(commit_by("b", 4, 1), Err(StaleMemberEpoch));
    assert_eq!(commit_by("", -1, 1), Err(UnknownMemberId));
    let (old_version, _) = h.commit_request(&commit("g", "a", 3, 5));
    assert_eq!(old_version, Err(UnsupportedVersion));
}

#[test]
fn offsets_expire_once_their_topic_is_not_consumed_and_the_group_with_them() {
    let mut h = Harness::with_topic(1);
    h.configure(|config| config.session_timeout.default = i32::MAX);
    h.must_commit(&commit("g", "", -1, 5));
    h.told(joining("a")).unwrap();
    h.advance(h.config.offsets_retention_ms + 600_000);
    assert_eq!(h.group("g").offsets().len(), 1);
    h.told(beat("a", -1)).unwrap();
    h.advance(h.config.offsets_retention_ms - 1);
    assert_eq!(
        h.group("g").offsets().len(),
        1,
        "it has not been empty for long"
    );
    h.advance(600_001);
    assert_eq!(h.shard.list().count(), 0);
    assert_eq!(h.replayed().list().count(), 0);
}
