//! Members that join and leave, and how tasks change hands.

use super::*;

#[test]
fn a_task_moves_when_its_owner_no_longer_names_it() {
    let mut app = App::new();
    assert_eq!(app.told(joining("a", "p")), "2: 0_0 0_1 1_0 1_1");
    assert_eq!(app.told(joining("b", "q")), "3: ");
    assert_eq!(app.told(beat("a", 2)), "2: 0_0 1_0");
    assert_eq!(app.told(beat("a", 2)), "2", "silence releases nothing");
    assert_eq!(app.told(beat("b", 3)), "3");
    assert_eq!(app.described().state, "Reconciling");
    assert_eq!(app.told(owning("a", 2, "0_0 1_0")), "3");
    assert_eq!(app.told(beat("b", 3)), "3: 0_1 1_1");
    assert_eq!(app.described().state, "Stable");
}

#[test]
fn a_change_of_role_keeps_the_store_open() {
    let mut app = App::new();
    app.configure(|config| config.standby_replicas.default = 1);
    app.send(joining("a", "p")).unwrap();
    assert_eq!(app.told(joining("b", "q")), "3: / 1_0");
    assert_eq!(app.told(beat("a", 2)), "2: 0_0 1_0 / 1_1");
    assert_eq!(app.told(owning("a", 2, "0_0 1_0 / 1_1")), "3");
    assert_eq!(app.told(beat("b", 3)), "3: 0_1 1_1 / 1_0");
    app.send(beat("b", -1)).unwrap();
    assert_eq!(app.told(beat("a", 3)), "4: 0_0 0_1 1_0 1_1");
}

#[test]
fn an_answer_that_was_lost_is_repeated() {
    let mut app = App::two_members(0);
    app.send(beat("b", -1)).unwrap();
    for _ in 0..2 {
        assert_eq!(app.told(owning("a", 3, "0_0 1_0")), "4: 0_0 0_1 1_0 1_1");
    }
    assert_eq!(app.told(owning("a", 4, "0_0 0_1 1_0 1_1")), "4");
}

#[test]
fn a_member_that_missed_its_promotion_still_has_the_task() {
    let mut app = App::new();
    app.configure(|config| config.standby_replicas.default = 1);
    for request in [joining("a", "p"), joining("b", "q"), beat("a", -1)] {
        app.send(request).unwrap();
    }
    app.send(beat("b", 3)).unwrap();
    // That answer is lost, and "b" goes on with its standby.
    for member_id in ["c", "d", "e"] {
        app.send(joining(member_id, "q")).unwrap();
    }
    assert_eq!(app.told(owning("b", 4, "/ 1_0")), "4: 0_0");
    assert_eq!(app.told(owning("b", 4, "0_0 / 1_0")), "4: 0_0");
    assert_eq!(app.told(owning("b", 4, "0_0")), "7");
}

#[test]
fn other_epochs_are_fenced_and_may_join_again() {
    let mut app = App::two_members(0);
    for request in [
        beat("a", 4),
        beat("a", 2),
        owning("a", 2, "0_1"),
        owning("a", 1, ""),
    ] {
        assert_eq!(app.told(request), "FencedMemberEpoch");
    }
    assert_eq!(app.told(beat("c", 3)), "UnknownMemberId");
    assert_eq!(app.told(joining("a", "p")), "3: 0_0 1_0");
}

#[test]
fn silent_and_slow_members_are_removed() {
    let mut app = App::two_members(0);
    app.advance(STREAMS_SESSION_MS - 1);
    app.send(beat("a", 3)).unwrap();
    app.advance(1);
    assert_eq!(app.told(beat("a", 3)), "4: 0_0 0_1 1_0 1_1");

    app.send(joining("c", "q")).unwrap();
    assert_eq!(app.told(beat("a", 4)), "4: 0_0 1_0");
    app.advance(i64::from(REBALANCE_MS) - 1);
    assert_eq!(app.told(beat("a", 4)), "4");
    app.advance(1);
    assert_eq!(app.told(beat("a", 4)), "UnknownMemberId");
    assert_eq!(app.told(beat("c", 5)), "6: 0_0 0_1 1_0 1_1");
}

#[test]
fn a_static_member_comes_back_without_a_rebalance() {
    let mut app = App::new();
    let as_i = |request| of_instance(request, "i");
    app.send(as_i(joining("a", "p"))).unwrap();
    assert_eq!(app.told(as_i(joining("a", "p"))), "2: 0_0 0_1 1_0 1_1");
    assert_eq!(app.told(as_i(joining("b", "p"))), "UnreleasedInstanceId");
    assert_eq!(app.told(as_i(beat("a", -2))), "-2");
    let mut again = as_i(joining("b", "p"));
    again.member.client_id = "another".into();
    assert_eq!(app.told(again), "2: 0_0 0_1 1_0 1_1");
    assert_eq!(app.told(as_i(beat("a", 2))), "FencedInstanceId");

    app.send(as_i(beat("b", -2))).unwrap();
    assert_eq!(app.told(as_i(joining("c", "q"))), "3: 0_0 0_1 1_0 1_1");
}

#[test]
fn a_static_member_does_not_bring_a_task_to_a_process_that_has_it() {
    let mut app = App::new();
    app.configure(|config| config.standby_replicas.default = 1);
    app.send(of_instance(joining("a", "p"), "i")).unwrap();
    assert_eq!(app.told(joining("b", "q")), "3: / 1_0");
    app.send(of_instance(beat("a", -2), "i")).unwrap();
    let back = app.send(of_instance(joining("c", "q"), "i")).unwrap();
    assert_eq!(back.tasks.unwrap().role_of(&("1".into(), 0)), None);
}

#[test]
fn a_full_group_takes_no_new_member() {
    let mut app = App::two_members(0);
    app.configure(|config| config.max_size = 2);
    assert_eq!(app.told(joining("c", "p")), "GroupMaxSizeReached");
    assert_eq!(app.told(beat("c", 3)), "UnknownMemberId");
    assert_eq!(app.told(joining("b", "q")), "3: 0_1 1_1");
}

#[test]
fn a_restarted_process_gets_the_tasks_whose_state_it_has() {
    for (on_disk, partition) in [("a", 1), ("b", 1), ("a", 0), ("b", 0)] {
        let mut app = App::new();
        app.configure(|config| config.initial_rebalance_delay.default = 3_000);
        let offsets = Arc::new(TaskOffsets::from([(("1".into(), partition), 42)]));
        for member_id in ["a", "b"] {
            let mut request = joining(member_id, member_id);
            request.task_offsets = (member_id == on_disk).then(|| offsets.clone());
            app.send(request).unwrap();
        }
        app.advance(3_000);
        let mut members = app.described().members.into_iter();
        let member = members
            .find(|member| *member.member_id == *on_disk)
            .unwrap();
        assert!(member.target.active.contains(&("1".into(), partition)));
        assert_eq!(member.offsets.offsets, offsets);
    }
}

#[test]
fn task_offsets_are_kept_only_if_the_budget_has_room() {
    use highwater_coordinator::StateBudget;
    use highwater_host::memory::{Account, Bound, NodeMemory};

    let mut app = App::new();
    let bound = Bound {
        key: "",
        limit: Some(4 << 20),
        is_set: true,
        eighths: |_| 5,
    };
    let budget = StateBudget::new(Account::new(&NodeMemory::new(1 << 30), bound), 1 << 20);
    app.shard.charge.set(&budget, Default::default());
    app.configure(|config| config.initial_rebalance_delay.default = 3_000);
    let id = SubtopologyId::from("1");
    let kept = [
        ("a", 1_000),
        ("b", crate::state::streams::MAX_LISTED_TASKS as i32),
    ]
    .map(|(member_id, tasks)| {
        let offsets = (0..tasks).map(|partition| ((id.clone(), partition), 0));
        let offsets = Some(Arc::new(TaskOffsets::from_iter(offsets)));
        let mut request = joining(member_id, "p");
        (request.task_offsets, request.task_end_offsets) = (offsets.clone(), offsets);
        app.send(request).unwrap();
        let described = app.described().members.pop().unwrap();
        !described.offsets.offsets.is_empty()
    });
    assert_eq!(kept, [true, false]);
}

#[test]
fn bad_requests_are_refused_and_leave_nothing() {
    type Spoil = fn(&mut StreamsHeartbeat);
    fn first(request: &mut StreamsHeartbeat) -> &mut Subtopology {
        &mut Arc::make_mut(request.topology.as_mut().unwrap()).subtopologies[0]
    }
    fn long() -> Arc<str> {
        "x".repeat(20_000).into()
    }
    let cases: [(Spoil, i16, &str); 14] = [
        (|r| r.member.member_id = " ".into(), 42, "MemberId can't"),
        (
            |r| r.member.rebalance_timeout_ms = None,
            42,
            "RebalanceTimeoutMs must",
        ),
        (
            |r| r.are_lists_empty[1] = None,
            42,
            "StandbyTasks must be empty",
        ),
        (
            |r| r.are_lists_empty[2] = Some(false),
            42,
            "WarmupTasks must be empty",
        ),
        (|r| r.topology = None, 42, "Topology must be non-null"),
        (|r| r.member.epoch = -2, 42, "InstanceId can't be null"),
        (|r| r.member.epoch = -3, 42, "MemberEpoch is -3"),
        (|r| r.member.epoch = 1, 42, "Topology can only"),
        (
            |r| (r.member.epoch, r.are_lists_empty[0]) = (1, None),
            42,
            "If one task-type",
        ),
        (
            |r| first(r).source_topic_regex.push(".*".into()),
            42,
            "Regular expressions",
        ),
        (|r| first(r).source_topics.clear(), 130, "No source topics"),
        (|r| r.process_id = Some(long()), 42, "ProcessId is longer"),
        (|r| *r = with_endpoint(r.clone(), &long()), 42, "The host"),
        (
            |r| r.tags = Some([(long(), long())].into()),
            42,
            "ClientTags has more",
        ),
    ];
    let mut app = App::new();
    for (spoil, code, start) in cases {
        let mut request = joining("a", "p");
        spoil(&mut request);
        let refusal = app.send(request).unwrap_err();
        assert_eq!(refusal.error.code(), code, "{start}");
        assert!(refusal.message.unwrap().starts_with(start), "{start}");
    }
    assert_eq!(app.told(beat("a", 1)), "GroupIdNotFound");
    assert_eq!(app.told(beat("a", -1)), "GroupIdNotFound");
    assert!(app.log.is_empty() && app.shard.consumers.is_empty());
}

#[test]
fn a_member_may_name_only_tasks_that_exist_or_that_it_was_given() {
    let mut app = App::two_members(0);
    for owned in ["0_2", "0_-1", "/ 2_0"] {
        assert_eq!(app.told(owning("a", 3, owned)), "InvalidRequest");
    }
    for name in ["in", "rep", "log"] {
        app.delete_topic(name);
        app.create_topic(name, 1);
    }
    assert_eq!(app.told(owning("b", 3, "0_1 1_1")), "3: ");
}

#[test]
fn the_first_topology_stays_until_the_group_is_deleted() {
    let mut app = App::new();
    let joining_with = |epoch, source: &str| {
        let mut topology = Topology {
            epoch,
            ..counting()
        };
        topology.subtopologies[0].source_topics = vec![source.into()];
        StreamsHeartbeat {
            topology: Some(Arc::new(topology)),
            ..joining("a", "p")
        }
    };
    app.send(joining_with(1, "in")).unwrap();
    let stale = app.send(joining_with(0, "other")).unwrap();
    assert_eq!(
        (stale.statuses[0].code, stale.tasks.unwrap().active.len()),
        (0, 4)
    );
    assert_eq!(app.delete_group(), Err(ResponseError::NonEmptyGroup));
    app.send(beat("a", -1)).unwrap();
    for request in [joining_with(1, "other"), joining_with(2, "in")] {
        assert_eq!(app.told(request), "InvalidRequest");
    }
    assert_eq!(app.described().state, "Empty");
    assert_eq!(app.delete_group(), Ok(()));
    assert_eq!(app.told(joining_with(1, "other")), "2: ");
}
