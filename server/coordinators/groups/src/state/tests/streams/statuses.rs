//! What members are told besides their tasks: statuses, the next heartbeat, and endpoints.

use super::*;

/// The codes of the statuses, and the interval.
fn paced(app: &mut App, request: StreamsHeartbeat) -> (Vec<i8>, i32) {
    let reply = app.send(request).unwrap();
    let codes = reply.statuses.iter().map(|status| status.code);
    (codes.collect(), reply.heartbeat_interval_ms)
}

#[test]
fn a_group_is_not_ready_until_its_topics_are_there_and_fit() {
    let mut app = App::without_topics();
    assert_eq!(paced(&mut app, joining("a", "p")).0, [1]);
    app.create_topic("in", 2);
    let reply = app.send(beat("a", 2)).unwrap();
    assert_eq!(reply.statuses[0].code, 3);
    assert_eq!(app.described().state, "NotReady");
    assert_eq!(reply.missing_topics.len(), 2);
    for topic in reply.missing_topics.iter() {
        app.create_topic(&topic.name, topic.partitions);
    }
    assert_eq!(app.told(beat("a", 3)), "4: 0_0 0_1 1_0 1_1");
    let counting = &app.described().topology.unwrap().subtopologies[1];
    assert_eq!(counting.state_changelog_topics[0].partitions, 2);

    app.delete_topic("log");
    app.create_topic("log", 3);
    let reply = app.send(beat("a", 4)).unwrap();
    assert_eq!((reply.statuses[0].code, reply.tasks), (2, Some(tasks(""))));
}

#[test]
fn other_topics_do_not_disturb_a_group() {
    let mut app = App::two_members(0);
    let records = app.log.len();
    app.create_topic("other", 1);
    assert_eq!(app.told(beat("a", 3)), "3");
    assert_eq!(app.log.len(), records);
}

#[test]
fn a_missing_source_topic_is_never_told_with_a_short_interval() {
    let mut app = App::without_topics();
    app.configure(|config| config.initial_rebalance_delay.default = 3_000);
    assert_eq!(paced(&mut app, joining("a", "p")), (vec![5, 1], 5_000));
    app.advance(3_000);
    assert_eq!(paced(&mut app, beat("a", 1)), (vec![1], 5_000));
    app.create_topic("in", 2);
    assert_eq!(paced(&mut app, beat("a", 2)), (vec![3], 500));
    app.delete_topic("in");
    assert_eq!(paced(&mut app, beat("a", 3)), (vec![1], 5_000));
}

#[test]
fn the_interval_is_short_for_a_while_after_a_change_unless_it_was_set() {
    let mut app = App::new();
    assert_eq!(
        paced(&mut app, joining("a", "p")).1,
        5_000,
        "it takes tasks up"
    );
    app.advance(4_999);
    assert_eq!(paced(&mut app, owning("a", 2, "0_0 0_1 1_0 1_1")).1, 500);
    app.advance(1);
    assert_eq!(paced(&mut app, beat("a", 2)).1, 5_000);
    app.configure(|config| config.is_heartbeat_interval_set = true);
    assert_eq!(paced(&mut app, joining("b", "q")).1, 5_000);
}

#[test]
fn the_first_assignment_waits_for_more_members() {
    let mut app = App::new();
    app.configure(|config| config.initial_rebalance_delay.default = 3_000);
    for epoch in [3, 7] {
        assert_eq!(paced(&mut app, joining("a", "p")), (vec![5], 3_000));
        app.advance(1_000);
        assert_eq!(paced(&mut app, joining("b", "q")), (vec![5], 2_000));
        app.advance(1_999);
        assert_eq!(app.described().state, "Assigning");
        app.advance(1);
        assert_eq!(app.described().assignment_epoch, epoch);
        for member_id in ["a", "b"] {
            let reply = app.send(beat(member_id, epoch - 2)).unwrap();
            assert_eq!(
                (reply.statuses, reply.tasks.unwrap().active.len()),
                (vec![], 2)
            );
        }
        app.advance(STREAMS_SESSION_MS - 1_000);
        app.send(beat("a", -1)).unwrap();
        app.send(beat("b", -1)).unwrap();
    }
}

#[test]
fn later_assignments_wait_for_the_interval() {
    let mut app = App::new();
    app.configure(|config| config.assignment_interval.default = 1_000);
    app.send(joining("a", "p")).unwrap();
    app.advance(300);
    assert_eq!(paced(&mut app, joining("b", "q")), (vec![5], 700));
    app.advance(700);
    assert_eq!(app.told(beat("a", 2)), "2: 0_0 1_0");
}

#[test]
fn new_settings_of_the_assignor_raise_the_epoch() {
    let mut app = App::two_members(0);
    app.configure(|config| config.standby_replicas.default = 1);
    assert_eq!(app.told(beat("a", 3)), "4: 0_0 1_0 / 1_1");
    app.configure(|config| config.rack_aware_tags = vec!["zone".to_owned()]);
    assert_eq!(paced(&mut app, beat("a", 4)).0, [6]);
    let mut old_client = beat("a", 5);
    old_client.knows_missing_tags = false;
    assert!(paced(&mut app, old_client).0.is_empty());
    let mut tagged = beat("a", 5);
    tagged.tags = Some([("zone".into(), "z".into())].into());
    assert!(paced(&mut app, tagged).0.is_empty());
    assert_eq!(
        app.common
            .rebalances
            .load(std::sync::atomic::Ordering::Relaxed),
        5
    );
}

#[test]
fn a_shutdown_is_told_to_all_until_the_group_is_empty() {
    let shutting_down = |member_id| StreamsHeartbeat {
        shutdown_application: true,
        ..beat(member_id, -1)
    };
    let mut app = App::two_members(0);
    assert_eq!(app.told(shutting_down("c")), "UnknownMemberId");
    assert!(paced(&mut app, beat("a", 3)).0.is_empty());
    app.send(shutting_down("b")).unwrap();
    assert_eq!(paced(&mut app, beat("a", 3)).0, [4]);
    assert_eq!(paced(&mut app, joining("c", "q")).0, [4]);
    app.advance(STREAMS_SESSION_MS);
    assert!(paced(&mut app, joining("d", "q")).0.is_empty());
}

#[test]
fn a_shutdown_is_over_when_every_static_member_has_stopped() {
    let mut app = App::new();
    let join = |app: &mut App, member_id, instance_id| {
        let statuses = paced(app, of_instance(joining(member_id, "p"), instance_id)).0;
        statuses.contains(&4)
    };
    let stop = |app: &mut App, member_id, instance_id, shutdown_application| {
        let request = StreamsHeartbeat {
            shutdown_application,
            ..of_instance(beat(member_id, -2), instance_id)
        };
        app.send(request).unwrap();
    };
    assert!(!join(&mut app, "a", "one") && !join(&mut app, "b", "two"));
    stop(&mut app, "a", "one", true);
    assert!(join(&mut app, "c", "one"));
    stop(&mut app, "b", "two", false);
    stop(&mut app, "c", "one", false);
    assert!(!join(&mut app, "d", "one") && !join(&mut app, "e", "two"));
}

#[test]
fn endpoints_are_told_when_they_or_their_tasks_change() {
    let mut app = App::two_members(1);
    let mut known_epoch = 0;
    let mut news = |app: &mut App, epoch| {
        let mut request = beat("a", epoch);
        request.endpoint_epoch = known_epoch;
        let reply = app.send(request).unwrap();
        known_epoch = reply.endpoint_epoch;
        reply.endpoints.map(|list| list.to_vec())
    };
    assert_eq!(news(&mut app, 3), None);
    let request = with_endpoint(beat("b", 3), "h");
    let of_b = vec![EndpointPartitions {
        endpoint: request.endpoint.clone().unwrap(),
        active: vec![("in".into(), vec![1]), ("rep".into(), vec![1])],
        standby: vec![("rep".into(), vec![0])],
    }];
    app.send(request).unwrap();
    assert_eq!(news(&mut app, 3), Some(of_b));
    assert_eq!(news(&mut app, 4), None);
    app.reload();
    app.send(with_endpoint(beat("b", 4), "moved")).unwrap();
    assert_eq!(&*news(&mut app, 4).unwrap()[0].endpoint.host, "moved");
    app.send(beat("b", -1)).unwrap();
    assert_eq!(news(&mut app, 5), Some(vec![]));
}

#[test]
fn a_member_with_an_endpoint_learns_of_a_missing_source() {
    let mut app = App::without_topics();
    let reply = app.send(with_endpoint(joining("a", "p"), "h")).unwrap();
    assert_eq!(
        (reply.statuses[0].code, reply.endpoints),
        (1, Some(Arc::default()))
    );
}
