//! Members, their epochs and sessions, and the ids of other groups.

use kafka_protocol::ResponseError::*;

use super::*;

#[tokio::test(start_paused = true)]
async fn a_first_member_is_called_back_soon_and_does_not_wait_for_the_assignment_interval() {
    let world = World::new();
    world.groups.set_share_config(ShareGroupConfig::default());
    let joined = world.send(joining("a")).await.unwrap();
    assert_eq!(joined.heartbeat_interval_ms, 500);
    assert_eq!(world.told(beat("a", 2)).await, Ok((3, Some(vec![0, 1]))));
    assert_eq!(world.stored(), [(2, -1), (2, -1)]);
    pass(25_000).await;
    let quiet = world.send(beat("a", 3)).await.unwrap();
    assert_eq!(
        (quiet.heartbeat_interval_ms, quiet.assignment),
        (5_000, None)
    );
    assert_eq!(world.groups.share_group_rebalances(), 2);
    assert_eq!(world.groups.consumer_group_rebalances(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_heartbeat_is_checked_by_itself() {
    let world = World::new();
    let blank_rack = ConsumerHeartbeat {
        rack_id: Some("".into()),
        ..joining("a")
    };
    let ids = ["", " ", &"x".repeat(37)].map(joining);
    let others = [
        beat("a", 0),
        subscribing("a", 0, &[]),
        beat("a", -2),
        blank_rack,
    ];
    for request in ids.into_iter().chain(others) {
        assert_eq!(world.told(request).await, Err(InvalidRequest));
    }
    assert_eq!(world.told(beat("a", 1)).await, Err(GroupIdNotFound));
    assert_eq!(world.told(beat("a", -1)).await, Err(GroupIdNotFound));
    assert!(world.log.records.lock().is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_previous_epoch_passes_and_is_told_the_assignment() {
    let world = World::with_member().await;
    assert_eq!(world.told(beat("a", 2)).await, Ok((3, Some(vec![0, 1]))));
    assert_eq!(world.told(beat("a", 3)).await, Ok((3, None)));
    assert_eq!(world.told(beat("a", 1)).await, Err(FencedMemberEpoch));
    assert_eq!(world.told(beat("a", 4)).await, Err(FencedMemberEpoch));
    assert_eq!(world.told(beat("z", 3)).await, Err(UnknownMemberId));
    assert_eq!(world.told(joining("a")).await, Ok((3, Some(vec![0, 1]))));
}

#[tokio::test(start_paused = true)]
async fn a_full_group_takes_only_its_members() {
    let world = World::with_member().await;
    world.configure(|config| config.max_size = 1);
    assert_eq!(world.told(joining("b")).await, Err(GroupMaxSizeReached));
    assert_eq!(world.told(joining("a")).await, Ok((3, Some(vec![0, 1]))));
}

#[tokio::test(start_paused = true)]
async fn a_silent_member_goes_also_after_a_load_and_its_empty_group_stays() {
    let mut world = World::with_member().await;
    assert_eq!(world.told(joining("b")).await, Ok((4, Some(vec![1]))));
    world.fail_over().await;
    pass(30_000).await;
    assert_eq!(world.told(beat("b", 4)).await, Ok((4, None)));
    pass(20_000).await;
    assert_eq!(world.told(beat("b", 4)).await, Ok((5, Some(vec![0, 1]))));
    assert_eq!(world.groups.list().unwrap()[0].state, "Stable");
    pass(2 * config().offsets_retention_check_interval_ms as u64).await;
    let listed = ListedGroup {
        group_id: "g".into(),
        group_type: GroupType::Share,
        protocol_type: "share".into(),
        state: "Empty",
    };
    assert_eq!(world.groups.list(), Ok(vec![listed]));
}

#[tokio::test(start_paused = true)]
async fn a_refused_append_is_undone_and_calls_wait_for_their_commit() {
    let world = World::new();
    *world.log.refuses_after.lock() = Some(0);
    assert_eq!(world.told(joining("a")).await, Err(UNAVAILABLE));
    assert_eq!(world.groups.group_type("g"), Ok(None));
    world.log.hold();
    assert_eq!(world.told(joining("a")).await, Err(UNAVAILABLE));
    assert_eq!(world.stored(), []);
    assert_eq!(world.groups.group_type("g"), Ok(None));
    world.log.commit();
    assert_eq!(world.assigned("a").await, [0, 1]);
}

#[tokio::test(start_paused = true)]
async fn an_id_has_one_type_of_group() {
    let world = World::after_member().await;
    let groups = &world.groups;
    let consumer = |group_id: &str| ConsumerHeartbeat {
        group_id: group_id.into(),
        rebalance_timeout_ms: Some(1),
        owned: Some(Default::default()),
        ..joining("c")
    };
    let refusal = wait(groups.consumer_heartbeat(consumer("g"))).await;
    assert_eq!(refusal.unwrap_err().error, GroupIdNotFound);
    let joined = wait(groups.join(join_request("g", ""))).await;
    assert_eq!(joined.error, Some(InconsistentGroupProtocol));
    let commit = wait(groups.commit_offsets(&commit_request("g", 1))).await;
    assert_eq!(commit, Err(GroupIdNotFound));
    assert_eq!(
        wait(groups.delete_offsets("g", &[])).await,
        Err(GroupIdNotFound)
    );
    assert_eq!(groups.describe("g"), Ok(None));

    wait(groups.consumer_heartbeat(consumer("consumer")))
        .await
        .unwrap();
    wait(groups.commit_offsets(&commit_request("simple", 1)))
        .await
        .unwrap();
    world.log.hold();
    let _in_flight = groups.commit_offsets(&commit_request("coming", 1));
    for group_id in ["consumer", "simple", "coming"] {
        let request = ConsumerHeartbeat {
            group_id: group_id.into(),
            ..joining("a")
        };
        assert_eq!(world.told(request).await, Err(GroupIdNotFound));
    }
    world.log.commit();
    assert_eq!(world.delete_group().await, Ok(()));
    wait(groups.consumer_heartbeat(consumer("g")))
        .await
        .unwrap();
}
