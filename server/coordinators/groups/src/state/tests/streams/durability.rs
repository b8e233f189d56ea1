//! Appends that are refused or not yet committed, and logs that are compacted or have gaps.

use super::offsets::committing;
use super::*;

const REFUSED: Option<ResponseError> = Some(ResponseError::CoordinatorNotAvailable);

#[test]
fn a_refused_append_is_undone_and_its_request_can_be_repeated() {
    let requests = [
        joining("a", "p"),
        with_endpoint(of_instance(joining("b", "q"), "i"), "h"),
        beat("a", 2),
        owning("a", 2, "0_0 1_0 / 1_1"),
        beat("b", 3),
        of_instance(beat("b", -2), "i"),
        of_instance(joining("c", "q"), "i"),
        beat("a", -1),
        beat("c", -1),
    ];
    let (mut refusing, mut smooth) = (App::new(), App::new());
    for app in [&mut refusing, &mut smooth] {
        app.configure(|config| config.standby_replicas.default = 1);
    }
    for request in requests {
        refusing.append_error = REFUSED;
        assert_eq!(refusing.told(request.clone()), "CoordinatorNotAvailable");
        refusing.assert_matches_log();
        assert_eq!(refusing.told(request.clone()), smooth.told(request));
    }
    refusing.append_error = REFUSED;
    assert_eq!(refusing.delete_group().err(), REFUSED);
    refusing.append_error = REFUSED;
    assert_eq!(refusing.join_classic(), REFUSED);
    refusing.assert_matches_log();
    assert_eq!(refusing.log, smooth.log);
    assert_eq!(refusing.described(), smooth.described());
}

#[test]
fn a_refused_join_leaves_a_classic_group_as_it_was() {
    let mut app = App::new();
    app.commit(&committing("", -1, "in", 0)).unwrap();
    app.append_error = REFUSED;
    assert_eq!(app.told(joining("a", "p")), "CoordinatorNotAvailable");
    assert_eq!(app.shard.group_type("g"), Some(GroupType::Classic));
    assert_eq!(app.topics_with_offsets(), ["in"]);
}

#[test]
fn a_refused_first_assignment_is_made_at_the_next_heartbeat() {
    let mut app = App::new();
    app.configure(|config| config.initial_rebalance_delay.default = 3_000);
    app.send(joining("a", "p")).unwrap();
    app.append_error = REFUSED;
    app.advance(3_000);
    assert_eq!(
        (app.append_error, app.described().state),
        (None, "Assigning")
    );
    assert_eq!(app.told(beat("a", 1)), "2: 0_0 0_1 1_0 1_1");
}

#[test]
fn readers_see_only_what_is_committed() {
    let mut app = App::new();
    let (_, effects) = app.shard.streams_heartbeat(&joining("a", "p"), 1, app.now);
    assert!(effects.replies.is_empty());
    assert_eq!(app.shard.group_type("g"), None);
    app.written(effects).unwrap();
    assert_eq!(app.described().members.len(), 1);
}

#[test]
fn a_successor_goes_on_without_a_rebalance_and_times_members_out() {
    let mut app = App::two_members(1);
    app.commit(&committing("a", 3, "in", 0)).unwrap();
    let before = app.described();
    app.compact();
    // Compaction leaves the keys in any order: here the offset comes first, and the topology last.
    app.log.reverse();
    app.reload();
    assert_eq!(app.told(beat("a", 3)), "3");
    assert_eq!(app.described(), before);
    assert_eq!(app.topics_with_offsets(), ["in"]);
    app.advance(STREAMS_SESSION_MS);
    assert_eq!(app.described().state, "Empty");
    assert_eq!(app.shard.sessions.len(), 0);
}

#[test]
fn a_task_with_two_owners_in_the_log_is_free_when_both_are_gone() {
    let mut app = App::two_members(0);
    let of_b = app.log.iter().rfind(|(key, _)| key[1] == 22).unwrap();
    // A replica has missed the tombstone of the tasks of an earlier member "x".
    let mut orphan = of_b.clone();
    *orphan.0.last_mut().unwrap() = b'x';
    app.log.insert(0, orphan);
    app.reload();
    app.send(beat("b", -1)).unwrap();
    app.advance(STREAMS_SESSION_MS - 1);
    assert_eq!(app.told(beat("a", 3)), "4");
    app.advance(1);
    assert_eq!(app.told(beat("a", 4)), "5: 0_0 0_1 1_0 1_1");
}

#[test]
fn members_of_a_group_without_its_topology_bring_it_again() {
    let mut app = App::two_members(0);
    app.log.retain(|(key, _)| key[1] != 23);
    app.reload();
    assert_eq!(
        (app.described().state, app.described().topology),
        ("NotReady", None)
    );
    assert_eq!(app.told(beat("a", 3)), "FencedMemberEpoch");
    assert_eq!(app.told(joining("a", "p")), "3: 0_0 1_0");
}

#[test]
fn a_classic_group_that_an_earlier_release_put_over_a_streams_group_holds() {
    let mut earlier = App::new();
    assert_eq!(earlier.join_classic(), None);
    let mut app = App::two_members(0);
    app.log.extend(earlier.log);
    app.reload();
    assert_eq!(app.shard.group_type("g"), Some(GroupType::Classic));
    assert_eq!(app.told(beat("a", 3)), "GroupIdNotFound");
}
